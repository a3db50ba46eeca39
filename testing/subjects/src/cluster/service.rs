//! The application on each node of a replicated log: one register. Log entries write it, and clients read it
//! at `Readable`.

use bytes::{Buf, BufMut, Bytes, BytesMut};
use litemap::LiteMap;
use quorate_consistency::spec::{RegisterOp, RegisterRet};
use quorate_machine::Tag;
use quorate_sim::{Answers, App, Call};

use super::{
    Cluster, Protocol,
    api::{Command, Entry, Event, Index, Log, Refusal, compaction, names_voters, number, rejection, term_of},
};
use crate::{observe::extend_hash, plans::ELECTION_TIMEOUT};

/// The operations on the register, with their results. No value is written twice, and the initial value 0 is
/// never written.
pub(super) type Op = Call<RegisterOp<u64>, RegisterRet<u64>>;

/// The request of a command.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Request {
    Read,
    /// Several writes in one command are ordered but not atomic. Each is an operation of its own, and all
    /// stay open until the command ends.
    Write(Vec<u64>),
}

/// Each write of a command is a client of its own in the history. No command has this many writes.
const CLIENTS_PER_COMMAND: u64 = 8;

/// The client of one write in a command.
const fn client(tag: Tag, part: u64) -> Tag {
    Tag(tag.0 * CLIENTS_PER_COMMAND + part)
}

/// The command to which this client belongs.
pub(super) const fn command_of(client: Tag) -> Tag {
    Tag(client.0 / CLIENTS_PER_COMMAND)
}

impl Request {
    fn of(command: &Command) -> Option<Self> {
        match command {
            Command::Propose(payload) => Some(Self::Write(vec![value(payload)])),
            Command::ProposeAll(payloads) => {
                Some(Self::Write(payloads.iter().map(|payload| value(payload)).collect()))
            }
            Command::Read => Some(Self::Read),
            _ => None,
        }
    }

    /// The operations of a command, with their clients.
    fn ops(&self, tag: Tag) -> impl Iterator<Item = (Tag, RegisterOp<u64>)> {
        let ops = match self {
            Self::Read => vec![RegisterOp::Read],
            Self::Write(values) => values.iter().copied().map(RegisterOp::Write).collect(),
        };
        (0..).zip(ops).map(move |(part, op)| (client(tag, part), op))
    }
}

/// When the application takes a snapshot, besides when the log is full.
#[derive(Clone, Copy, Debug, Hash)]
pub(super) enum Snapshots {
    /// After the delivery that completes this many entries since the last one.
    Every(u64),
    /// After each entry with a chance of one in this many, also in the middle of a delivery.
    OneIn(u64),
}

/// One node's replica of the register, in memory or on the application's own disk.
#[derive(Clone, Debug, Hash)]
#[expect(clippy::struct_excessive_bools, reason = "the flags are independent")]
pub struct Service {
    pub value: u64,
    pub applied: Index,
    /// A hash over all applied entries in order.
    pub chain: u64,
    /// The commands without an outcome.
    pending: LiteMap<Tag, Request>,
    snapshots: Snapshots,
    /// The size of the chunks into which it splits a snapshot.
    chunk_bytes: usize,
    /// The last index in the latest snapshot.
    snapshot_at: Index,
    /// Whether the log has asked for a newer snapshot.
    is_snapshot_requested: bool,
    /// Whether it has noticed that the log is full, and will take a snapshot.
    is_snapshot_scheduled: bool,
    /// Whether the register survives a crash. Otherwise it is rebuilt from the log.
    has_disk: bool,
    /// Whether the node's own disk says who votes.
    pub(super) knows_voters: bool,
    /// How many more commands its clients submit in reaction to events.
    reactions: u8,
    /// How often the node has lost its disk.
    pub(crate) disks_lost: u32,
}

/// The payload of one write of command number `k`. Each is a different, positive number.
pub(super) fn write(k: u64, part: u64) -> Bytes {
    let mut bytes = BytesMut::new();
    bytes.put_u64(1 + k * CLIENTS_PER_COMMAND + part);
    bytes.freeze()
}

/// The value that an entry writes, if it is a proposal.
pub(super) fn value_of(entry: &Entry) -> Option<u64> {
    entry.payload.data().map(|payload| value(payload))
}

/// Decodes the payload of a [`write()`].
pub(super) fn value(mut payload: &[u8]) -> u64 {
    payload.get_u64()
}

impl Service {
    pub(super) fn new(snapshots: Snapshots, chunk_bytes: usize, has_disk: bool) -> Self {
        Self {
            value: 0,
            applied: Index::ZERO,
            chain: 0,
            pending: LiteMap::new(),
            snapshots,
            chunk_bytes,
            snapshot_at: Index::ZERO,
            is_snapshot_requested: false,
            is_snapshot_scheduled: false,
            has_disk,
            knows_voters: false,
            reactions: 0,
            disks_lost: 0,
        }
    }

    #[must_use]
    pub(crate) fn reacting(self, reactions: u8) -> Self {
        Self { reactions, ..self }
    }

    #[allow(dead_code, reason = "only the service of `wals.rs` loses its disk")]
    pub(crate) fn on_wipe(&mut self) {
        let empty = Self::new(self.snapshots, self.chunk_bytes, self.has_disk);
        *self = Self { reactions: self.reactions, disks_lost: self.disks_lost + 1, ..empty };
    }

    /// Sometimes submits a command in the same instant as the event, as a fast caller would.
    fn react(&mut self, event: &Event, answers: &mut Answers<'_, Command, Op>) {
        if self.reactions == 0 {
            return;
        }
        if let Some(command) = Cluster::react(event, answers.node(), answers.rng()) {
            self.reactions -= 1;
            let request = Request::of(&command);
            let tag = answers.submit(command);
            self.invoke(tag, request, answers);
        }
    }

    fn invoke(&mut self, tag: Tag, request: Option<Request>, answers: &mut Answers<'_, Command, Op>) {
        let Some(request) = request else { return };
        for (client, op) in request.ops(tag) {
            answers.invoke(client, Call::asked(op));
        }
        self.pending.insert(tag, request);
    }

    /// The index up to which a new process has everything on disk.
    pub(crate) fn durable(&self) -> Index {
        if self.has_disk { self.applied } else { Index::ZERO }
    }

    /// Ends this command, and returns its operations.
    fn complete(&mut self, tag: Tag) -> Vec<(Tag, RegisterOp<u64>)> {
        self.pending.remove(&tag).map_or_default(|request| request.ops(tag).collect())
    }

    fn apply(&mut self, index: Index, entry: &Entry) {
        assert_eq!(index, self.applied.next(), "entries are delivered one after the other");
        self.applied = index;
        self.knows_voters |= names_voters(entry);

        let written = value_of(entry).unwrap_or(0);
        // The term goes into the high bits, which no written value reaches.
        let term_bits = number(term_of(entry)) << 40;
        self.chain = extend_hash(self.chain, written ^ term_bits);
        if written != 0 {
            self.value = written;
        }
    }

    fn snapshot(&mut self) -> Command {
        self.snapshot_at = self.applied;
        self.is_snapshot_requested = false;
        let mut state = BytesMut::new();
        for field in [self.value, self.applied.0, self.chain] {
            state.put_u64(field);
        }
        let parts = state.chunks(self.chunk_bytes).map(Bytes::copy_from_slice).collect();
        compaction(self.applied, parts)
    }
}

impl App<Log> for Service {
    type Op = Op;

    fn on_client(&mut self, _: u64, tag: Tag, command: &Command, answers: &mut Answers<'_, Command, Op>) {
        self.invoke(tag, Request::of(command), answers);
    }

    fn on_event(&mut self, event: &Event, answers: &mut Answers<'_, Command, Op>) {
        match event {
            Event::Committed { first, entries } => {
                for (nth, entry) in entries.iter().enumerate() {
                    self.apply(first.plus(nth as u64), entry);

                    let ends_delivery = nth + 1 == entries.len();
                    let is_due = match self.snapshots {
                        Snapshots::Every(interval) => {
                            ends_delivery && self.applied.distance_from(self.snapshot_at) >= interval
                        }
                        Snapshots::OneIn(mean) => answers.rng().below(mean) == 0,
                    };
                    if is_due {
                        let command = self.snapshot();
                        answers.submit(command);
                    }
                }
            }
            Event::Restore { snapshot } => {
                let state = snapshot.parts().concat();
                let mut state = state.as_slice();
                self.value = state.get_u64();
                self.applied = Index(state.get_u64());
                self.chain = state.get_u64();
                assert_eq!(self.applied, snapshot.last.index, "a snapshot holds what it says");
                self.is_snapshot_requested = false;
                self.snapshot_at = self.applied;
            }
            Event::Proposed { tag, .. } => {
                for (client, op) in self.complete(*tag) {
                    answers.ok(client, Call::answered(op, RegisterRet::Written));
                }
            }
            Event::Readable { tag, .. } => {
                for (client, op) in self.complete(*tag) {
                    answers.ok(client, Call::answered(op, RegisterRet::Value(self.value)));
                }
            }
            Event::SnapshotNeeded { .. } => self.is_snapshot_requested = true,
            Event::Unknown { tag } => {
                for (client, op) in self.complete(*tag) {
                    answers.info(client, Call::asked(op));
                }
            }
            _ => {}
        }

        if let Some((tag, refusal)) = rejection(event) {
            assert!(!matches!(refusal, Refusal::Empty | Refusal::TooLarge { .. }), "{refusal}");
            for (client, op) in self.complete(tag) {
                answers.fail(client, Call::asked(op));
            }
        }
        if let Some(command) = Cluster::correct(event) {
            answers.submit(command);
        }
        self.react(event, answers);
    }

    /// Compacts a full log, but slowly, so that the protocol must also work while its log is full.
    fn after_step(&mut self, log: &Log, answers: &mut Answers<'_, Command, Op>) {
        if log.needs_snapshot() && self.is_snapshot_requested && !self.is_snapshot_scheduled {
            self.is_snapshot_scheduled = true;
            answers.later(2 * ELECTION_TIMEOUT, 0);
        }
    }

    fn on_timer(&mut self, _: u64, answers: &mut Answers<'_, Command, Op>) {
        self.is_snapshot_scheduled = false;
        let command = self.snapshot();
        answers.submit(command);
    }

    fn on_crash(&mut self) {
        if self.has_disk {
            self.pending.clear();
            self.is_snapshot_requested = false;
            self.is_snapshot_scheduled = false;
        } else {
            let Self { knows_voters, reactions, disks_lost, .. } = *self;
            *self = Self {
                knows_voters,
                reactions,
                disks_lost,
                ..Self::new(self.snapshots, self.chunk_bytes, false)
            };
        }
    }
}
