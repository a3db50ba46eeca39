//! A node of raft-rs as a state machine of ours, with our timeouts, pre-vote, CheckQuorum and asynchronous writes.

use std::{collections::VecDeque, hash::Hasher, time::Duration};

use bytes::Bytes;
use protobuf::Message as _;
use quorate_machine::{Durable, Input, InputOf, Lab, Machine, NodeId, OutboxOf, Rng, Seed, Ticket, Time};
use quorate_sim::overload::IDS;
use raft::{
    Config, RawNode, StateRole,
    eraftpb::{Entry, HardState, Message},
    storage::MemStorage,
};
use serde::{Serialize, Serializer, ser::Error as _};

use crate::writes::Entrant;

const TICK: Duration = Duration::from_millis(10);
const HEARTBEAT_TICKS: usize = 5;
const ELECTION_TICKS: usize = 30;

#[derive(Clone, Copy)]
pub(crate) struct Settings {
    /// `max_inflight_msgs`.
    pub(crate) messages: usize,
    /// `max_size_per_msg`.
    pub(crate) message_bytes: u64,
    /// The inverse of `skip_bcast_commit`. Our logs broadcast commits only if followers have clients.
    pub(crate) broadcasts_commits: bool,
}

impl Default for Settings {
    fn default() -> Self {
        Self { messages: 256, message_bytes: 1 << 20, broadcasts_commits: false }
    }
}

/// A message, which takes the size of its Protocol Buffers encoding on a link.
#[derive(Clone)]
pub(crate) struct Encoded(Message);

impl Serialize for Encoded {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_bytes(&self.0.write_to_bytes().map_err(S::Error::custom)?)
    }
}

/// What is on a disk, or is to be added to it.
#[derive(Clone, Default, PartialEq)]
pub(crate) struct Stored {
    entries: Vec<Entry>,
    hard_state: Option<HardState>,
}

/// A `Ready` whose record is not on disk yet.
struct Syncing {
    ticket: Ticket,
    number: u64,
    /// The messages that must wait for it.
    messages: Vec<Message>,
}

pub(crate) struct RaftRs {
    node: RawNode<MemStorage>,
    syncing: VecDeque<Syncing>,
    /// raft-rs drops proposals while it knows no leader. They wait here, as they do in our logs.
    queued: VecDeque<Bytes>,
    tick_at: Time,
    /// Inputs of one instant share a `Ready`, as they share a flush in our logs.
    flush_at: Time,
    rng: Rng,
    /// The election timeout in ticks, and the term and the role for which it was drawn.
    timeout: usize,
    drawn_for: Option<(u64, StateRole)>,
}

/// The ids of raft-rs begin at 1.
const fn number_of(id: NodeId) -> u64 {
    id.0 + 1
}

fn send(messages: Vec<Message>, out: &mut OutboxOf<RaftRs>) {
    for message in messages {
        out.send(NodeId(message.to - 1), Encoded(message));
    }
}

impl RaftRs {
    /// raft-rs draws its election timeouts from the system. This draws them from the seed, so that runs repeat.
    fn tick(&mut self) {
        let raft = &mut self.node.raft;
        let state = Some((raft.term, raft.state));
        if self.drawn_for != state {
            let extra = self.rng.below(ELECTION_TICKS as u64);
            self.timeout = ELECTION_TICKS + usize::try_from(extra).expect("it is small");
            self.drawn_for = state;
        }
        raft.set_randomized_election_timeout(self.timeout);
        self.node.tick();
    }

    /// An error means that nothing was sent, so it is safe to try again.
    fn propose_queued(&mut self) {
        while let Some(payload) = self.queued.front() {
            if self.node.propose(Vec::new(), payload.to_vec()).is_err() {
                return;
            }
            self.queued.pop_front();
        }
    }

    fn handle_ready(&mut self, out: &mut OutboxOf<Self>) {
        let mut ready = self.node.ready();
        send(ready.take_messages(), out);

        let committed = ready.take_committed_entries();
        let applied = committed.last().map(|entry| entry.index);
        out.emit(committed);

        let record = Stored { entries: ready.take_entries(), hard_state: ready.hs().cloned() };
        store(self.node.store(), &record);
        let number = ready.number();
        let must_sync = ready.must_sync();
        let messages = ready.take_persisted_messages();
        self.node.advance_append_async(ready);
        if let Some(applied) = applied {
            self.node.advance_apply_to(applied);
        }

        if must_sync {
            self.syncing.push_back(Syncing { ticket: out.persist(record), number, messages });
            return;
        }

        out.note(record);
        if let Some(latest) = self.syncing.back_mut() {
            latest.number = number;
            latest.messages.extend(messages);
        } else {
            self.node.on_persist_ready(number);
            send(messages, out);
        }
    }

    fn on_persisted(&mut self, ticket: Ticket, out: &mut OutboxOf<Self>) {
        let count = self.syncing.partition_point(|syncing| syncing.ticket <= ticket);
        for synced in self.syncing.drain(..count) {
            self.node.on_persist_ready(synced.number);
            send(synced.messages, out);
        }
    }

    fn on_wake(&mut self, now: Time, out: &mut OutboxOf<Self>) {
        while self.tick_at <= now {
            self.tick();
            self.tick_at += TICK;
        }
        while self.node.has_ready() {
            self.handle_ready(out);
        }
        self.flush_at = Time::MAX;
    }
}

fn store(storage: &MemStorage, record: &Stored) {
    storage.wl().append(&record.entries).expect("the entries continue the log");
    if let Some(hard_state) = &record.hard_state {
        storage.wl().set_hardstate(hard_state.clone());
    }
}

impl Machine for RaftRs {
    type Message = Encoded;
    type Command = Bytes;
    type Record = Stored;
    /// Committed entries.
    type Event = Vec<Entry>;

    fn step(&mut self, now: Time, input: InputOf<Self>, out: &mut OutboxOf<Self>) {
        self.flush_at = now;
        match input {
            Input::Receive { message, .. } => drop(self.node.step(message.0)),
            Input::Submit { command, .. } => self.queued.push_back(command),
            Input::Persisted(ticket) => self.on_persisted(ticket, out),
            Input::Wake => self.on_wake(now, out),
        }
        self.propose_queued();
    }

    fn deadline(&self) -> Option<Time> {
        Some(self.tick_at.min(self.flush_at))
    }

    fn digest(&self, _: &mut dyn Hasher) {
        unreachable!("only the model checker asks for a digest");
    }
}

impl Durable for RaftRs {
    type Config = Config;
    type Image = Stored;
    type Error = raft::Error;

    fn absorb(image: &mut Stored, record: Stored) -> raft::Result<()> {
        if let Some(first) = record.entries.first() {
            image.entries.truncate(usize::try_from(first.index - 1).expect("the log is in memory"));
        }
        image.entries.extend(record.entries);
        if record.hard_state.is_some() {
            image.hard_state = record.hard_state;
        }
        Ok(())
    }

    fn recover(config: Config, image: Stored, seed: Seed, now: Time) -> raft::Result<Self> {
        let storage = MemStorage::new_with_conf_state((IDS.map(number_of), []));
        store(&storage, &image);

        let mut rng = Rng::new(seed.number()).fork(config.id);
        Ok(Self {
            node: RawNode::new(&config, storage, &slog::Logger::root(slog::Discard, slog::o!()))?,
            syncing: VecDeque::new(),
            queued: VecDeque::new(),
            tick_at: now + rng.span(Duration::ZERO..TICK),
            flush_at: now,
            rng,
            timeout: ELECTION_TICKS,
            drawn_for: None,
        })
    }

    fn checkpoint(&self, _: &mut dyn FnMut(Stored)) {
        unreachable!("a lab takes no checkpoints");
    }
}

impl Entrant for RaftRs {
    type Settings = Settings;

    fn start(lab: &mut Lab<Self>, id: NodeId, settings: Settings) {
        let config = Config {
            election_tick: ELECTION_TICKS,
            heartbeat_tick: HEARTBEAT_TICKS,
            pre_vote: true,
            check_quorum: true,
            batch_append: true,
            max_inflight_msgs: settings.messages,
            max_size_per_msg: settings.message_bytes,
            skip_bcast_commit: !settings.broadcasts_commits,
            ..Config::new(number_of(id))
        };
        lab.start(id, config).expect("the configuration is valid");
    }

    fn propose(payload: Bytes) -> Bytes {
        payload
    }

    fn delivered(entries: Vec<Entry>) -> Vec<(u64, Bytes)> {
        let writes = entries.into_iter().filter(|entry| !entry.data.is_empty());
        writes.map(|entry| (entry.index, entry.data)).collect()
    }

    fn is_leader(&self) -> bool {
        self.node.raft.state == StateRole::Leader
    }

    fn commit_index(&self) -> u64 {
        self.node.raft.raft_log.committed
    }
}
