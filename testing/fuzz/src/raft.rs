//! Fuzzes a Raft node with arbitrary messages, and its recovery with arbitrary log records.

use core::time::Duration;
use std::collections::BTreeSet;

use bytes::Bytes;
use quorate_machine::{
    Durable as _, Effect, EffectOf, Input, Machine as _, NodeId, OutboxOf, Seed, Tag, Ticket, Time,
};
use quorate_quorum::Voters;
use quorate_raft::{
    ClusterId, Command, Config, Event, Identity, Image, Index, Message, Peer, RaftNode, Record, Stage, WalId,
};
use serde::{Deserialize, Serialize};

use crate::{
    encoding::{check_encoding, values},
    node::{Node, Protocol, START, fold_of_checkpoint},
};

/// The node under test.
pub const ID: NodeId = NodeId(1);
/// Its seed at every start, which also gives an empty WAL its id.
pub const SEED: u64 = 7;

/// An input, with the time since the last one.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Turn {
    /// In microseconds. Negative if the clock goes backwards.
    pub after_us: i32,
    /// The input.
    pub happening: Happening,
}

/// An input of the node.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Happening {
    /// A message arrives.
    Receive {
        /// The sender, which may not exist.
        from: u8,
        /// The message.
        message: Message,
    },
    /// A wake at the current time.
    Wake,
    /// A wake at the deadline, if that is within the next hour.
    WakeWhenDue,
    /// The disk acknowledges a ticket, which may never have been issued.
    Persisted(u64),
    /// The disk acknowledges everything.
    AllPersisted,
    /// The caller proposes entries.
    Propose(Vec<Bytes>),
    /// The caller asks for a read.
    Read,
    /// The caller has taken a snapshot up to this index.
    Compact(Index, Vec<Bytes>),
    /// The process crashes and restarts. It loses at most this many records, and no acknowledged ones.
    Crash(u16),
    /// The process restarts with an empty disk. From then on, messages need the id of that WAL in their envelopes.
    Wipe,
    /// The caller asks for a new cluster.
    NewCluster,
}

/// Small limits, so that inputs reach them. The first byte of the input selects them.
pub fn config(choice: u8, id: NodeId) -> Config {
    let pick = |bit: u8, values: [usize; 2]| values[usize::from(choice >> bit & 1)];
    let voters = Voters::majority((1..=1 + u64::from(choice % 4) * 2).map(NodeId)).expect("distinct ids");
    Config {
        outcome_timeout: Duration::from_secs(2),
        batch_entries_max: pick(2, [3, 64]),
        batch_bytes_max: pick(3, [400, 4096]),
        proposal_bytes_max: 64,
        inflight_messages_max: pick(4, [2, 16]),
        inflight_bytes_max: pick(5, [300, 100_000]),
        log_bytes_max: pick(6, [4_000, 1_000_000]),
        outstanding_max: 16,
        snapshot_part_bytes_max: 24,
        snapshot_parts_max: 16,
        log_keep_entries: pick(7, [0, 5]) as u64,
        ..Config::new(id, voters)
    }
}

/// Feeds arbitrary inputs at arbitrary times, and checks that:
///
/// - nothing panics;
/// - committed entries are in the log, delivered entries are committed, and neither index decreases;
/// - each command gets at most one response;
/// - a wake moves the deadline forward, and an early wake changes nothing;
/// - steps, messages and records stay within their limits;
/// - a checkpoint folds to the same image as the records;
/// - the node recovers from a crash that keeps all acknowledged records.
///
/// The node begins as a member whose ids are all zero, so that messages without an envelope reach it.
///
/// The first byte selects the configuration. Then follow [`Turn`]s in postcard. Invalid ones are skipped byte
/// by byte.
pub fn machine(data: &[u8]) {
    let Some((choice, rest)) = data.split_first() else { return };
    let mut harness = Harness::new(config(*choice, ID));
    for turn in values::<Turn>(rest) {
        harness.play(turn);
    }
    harness.node.check_checkpoint();
}

struct Harness {
    node: Node<Checks>,
    /// The time on the node's clock.
    now: Time,
}

impl Harness {
    fn new(config: Config) -> Self {
        let own = Peer { node: ID, wal: WalId::ZERO };
        let identity =
            Identity { own, stage: Stage::Admitted, cluster: ClusterId::ZERO, initial: Vec::new() };
        let disk = Image { identity: Some(identity), ..Image::default() };
        Self { node: Node::with_disk(ID, Checks::new(config), disk, SEED, START), now: START }
    }

    fn play(&mut self, Turn { after_us, happening }: Turn) {
        self.now = Time::from_nanos(self.now.as_nanos().saturating_add_signed(i64::from(after_us) * 1_000));
        match happening {
            Happening::Receive { from, message } => {
                // The driver authenticates senders, so a machine never receives messages from itself.
                if NodeId(u64::from(from)) != ID {
                    self.node.receive(self.now, NodeId(u64::from(from)), message);
                }
            }
            Happening::Wake => self.node.wake(self.now),
            Happening::WakeWhenDue => {
                let due = self.node.deadline().filter(|due| due.since(self.now) < Duration::from_secs(3600));
                if let Some(due) = due {
                    self.now = self.now.max(due);
                    self.node.wake(self.now);
                }
            }
            Happening::Persisted(ticket) => self.node.acknowledge(self.now, Ticket(ticket)),
            Happening::AllPersisted => self.node.acknowledge(self.now, self.node.issued()),
            Happening::Propose(payloads) => match <[Bytes; 1]>::try_from(payloads) {
                Ok([payload]) => self.submit(Command::Propose(payload)),
                Err(payloads) => self.submit(Command::ProposeAll(payloads)),
            },
            Happening::Read => self.submit(Command::Read),
            Happening::Compact(upto, chunks) => self.submit(Command::CompactChunks { upto, chunks }),
            Happening::Crash(lost) => self.node.crash(self.now, usize::from(lost)),
            Happening::Wipe => {
                self.node = Node::new(ID, Checks::new(self.node.protocol().config.clone()), SEED, self.now);
            }
            Happening::NewCluster => self.submit(Command::NewCluster),
        }
    }

    fn submit(&mut self, command: Command) {
        let now = self.now;
        self.node.submit(now, |_, raft, tag, out| raft.step(now, Input::Submit { tag, command }, out));
    }
}

struct Checks {
    config: Config,
    delivered: Index,
    committed: Index,
    /// The limit for the size of sent messages, from the largest one received: received entries may be sent
    /// again.
    received_max: usize,
    /// The nodes that have sent a message.
    senders: BTreeSet<NodeId>,
    /// The number of effects of the current step.
    effects: usize,
}

impl Protocol for Checks {
    type Machine = RaftNode;

    fn start(&mut self, image: Image, _: Seed, now: Time) -> RaftNode {
        self.delivered = Index::ZERO;
        self.committed = Index::ZERO;
        RaftNode::recover(self.config.clone().into(), image, Seed::from_parts(SEED, 0), now)
            .expect("an image of its own records")
    }

    fn tag_of(event: &Event) -> Option<Tag> {
        event.tag()
    }

    fn on_receive(&mut self, from: NodeId, message: &Message) {
        self.senders.insert(from);
        check_encoding(message, message.bytes_bound());
        self.received_max = self.received_max.max(message.bytes_bound());
    }

    fn check_effect(&mut self, effect: &EffectOf<RaftNode>, _: &Image) {
        self.effects += 1;
        let limit = self.config.batch_bytes_max.max(self.received_max);
        match effect {
            Effect::Send { to, message } => {
                // An unknown sender may be a member according to entries that this node lacks.
                assert!(
                    self.config.voters.contains(*to) || self.senders.contains(to),
                    "{message:?} for {to}"
                );
                check_encoding(message, message.bytes_bound());
                assert!(message.bytes_bound() <= limit, "{message:?} is over {limit}");
            }
            Effect::Persist { record, .. } => {
                check_encoding(record, record.bytes_bound());
                assert!(record.bytes_bound() <= limit, "{record:?} is over {limit}");
            }
            Effect::Emit(Event::Committed { first, entries }) => {
                assert_eq!(*first, self.delivered.next(), "not the next entries");
                self.delivered = self.delivered.plus(entries.len() as u64);
            }
            Effect::Emit(Event::Restore { snapshot }) => {
                assert!(snapshot.last.index > self.delivered, "an old snapshot");
                self.delivered = snapshot.last.index;
            }
            Effect::Emit(_) => {}
        }
    }

    fn check_state(&mut self, raft: &RaftNode, _: &Image) {
        assert!(self.effects <= self.effects_max(), "{} effects in one step", self.effects);
        self.effects = 0;

        let status = raft.status();
        assert_eq!(status.delivered, self.delivered, "{status:?}");
        assert!(status.delivered <= status.committed, "{status:?}");
        assert!(status.committed <= status.last.index, "{status:?}");
        assert!(status.durable <= status.last.index, "{status:?}");
        assert!(status.last.term <= status.term, "{status:?}");
        assert!(status.committed >= self.committed, "{status:?} after {:?}", self.committed);
        assert!(status.outstanding <= self.config.outstanding_max, "{status:?}");

        self.committed = status.committed;
    }
}

impl Checks {
    const fn new(config: Config) -> Self {
        Self {
            config,
            delivered: Index::ZERO,
            committed: Index::ZERO,
            received_max: 0,
            senders: BTreeSet::new(),
            effects: 0,
        }
    }

    /// Allows for all outcomes and all answers to reads at once, full windows, and a complete snapshot.
    fn effects_max(&self) -> usize {
        let Config { outstanding_max, inflight_messages_max, snapshot_parts_max, .. } = &self.config;
        let peers = self.config.voters.ids().len();
        2 * outstanding_max + peers * (inflight_messages_max + 8) + *snapshot_parts_max as usize + 16
    }
}

/// Decodes records from arbitrary bytes. They are either rejected or fold to an image. If a node accepts that
/// image, its checkpoint equals the image, and it can be woken.
///
/// The first byte selects the configuration. Then follow records in postcard. Invalid ones are skipped byte
/// by byte.
pub fn records(data: &[u8]) {
    let Some((choice, rest)) = data.split_first() else { return };
    let mut image = Image::default();
    for record in values::<Record>(rest) {
        check_encoding(&record, record.bytes_bound());
        if RaftNode::absorb(&mut image, record).is_err() {
            return; // after an error, the image is not used
        }
    }

    let Ok(mut raft) =
        RaftNode::recover(config(*choice, ID).into(), image.clone(), Seed::from_parts(SEED, 0), START)
    else {
        return;
    };
    assert_eq!(fold_of_checkpoint(&raft), image, "the recovered node differs from its image");

    let mut out = OutboxOf::<RaftNode>::new();
    for _ in 0..8 {
        let due = raft.deadline().unwrap_or(START);
        raft.step(due, Input::Wake, &mut out);
        for effect in out.drain() {
            if let Effect::Persist { record, .. } = effect {
                RaftNode::absorb(&mut image, record).expect("its own records fold");
            }
        }

        assert_eq!(fold_of_checkpoint(&raft), image, "checkpoint and records differ");
        let status = raft.status();
        assert!(status.delivered <= status.committed, "{status:?}");
        assert!(status.committed <= status.last.index, "{status:?}");
    }
}
