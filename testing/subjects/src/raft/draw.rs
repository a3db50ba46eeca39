//! Random messages, records and commands that are related to a machine's state.

use core::time::Duration;

use quickcheck::{Arbitrary, Gen};
use quorate_machine::NodeId;
use quorate_quorum::Voters;
use quorate_raft::{
    Batches, Body, Chunk, ClusterId, Command, Config, Entries, Entry, Envelope, Hello, Identity, Index,
    LogId, Message, Payload, Peer, RaftNode, Record, Role, Stage, Standing, Term, WalId,
};
use quorate_sim::{
    Plan,
    laws::{below, near, some_node},
};

use crate::properties::{SettingsGenerator, bytes};

/// The numbers in a machine's state. Random values are usually equal to one of them, or close to it.
#[derive(Clone, Copy, Debug, Default)]
pub struct Scene {
    pub term: u64,
    pub last: u64,
    pub committed: u64,
    pub delivered: u64,
    /// The role in its term, if there is a machine.
    pub role: Option<Role>,
    /// That of a message from a member.
    pub envelope: Envelope,
}

impl Scene {
    pub fn of(raft: &RaftNode) -> Self {
        let status = raft.status();
        let identity = raft.identity();
        Self {
            term: status.term.0,
            last: status.last.index.0,
            committed: status.committed.0,
            delivered: status.delivered.0,
            role: Some(status.role),
            envelope: Envelope { cluster: identity.cluster, from: super::SHARED_WAL, to: identity.own.wal },
        }
    }

    /// Numbers of every magnitude, so that encodings of every length occur.
    pub fn anywhere(g: &mut Gen) -> Self {
        let mut some = || u64::arbitrary(g) >> (u32::arbitrary(g) % 64);
        let ids = Envelope { cluster: ClusterId(some()), from: WalId(some()), to: WalId(some()) };
        let envelope = if some() % 2 == 0 { Envelope::ZERO } else { ids };
        Self { term: some(), last: some(), committed: some(), delivered: some(), role: None, envelope }
    }

    fn term(self, g: &mut Gen) -> Term {
        Term(near(g, self.term))
    }

    fn index(self, g: &mut Gen) -> Index {
        let around = [self.last, self.committed, self.delivered];
        let at = around[usize::from(u8::arbitrary(g)) % around.len()];
        Index(near(g, at))
    }

    fn id(self, g: &mut Gen) -> LogId {
        LogId { term: self.term(g), index: self.index(g) }
    }

    /// Entries whose terms usually increase up to the current one.
    fn entries(self, g: &mut Gen) -> Entries {
        let mut term = if below(g, 4) == 0 { near(g, self.term) } else { self.term };
        (0..below(g, 5))
            .map(|_| {
                if below(g, 8) == 0 {
                    term = near(g, term);
                }
                Entry { term: Term(term), payload: payload(g) }
            })
            .collect()
    }
}

/// The register's writes have eight bytes. Other lengths come only from unknown clients.
fn payload(g: &mut Gen) -> Payload {
    if below(g, 4) == 0 { Payload::Noop } else { Payload::Data(bytes(g, 40)) }
}

/// A round or a sequence number. The encoding reserves those with the highest bit.
fn counter(g: &mut Gen, around: u64) -> u64 {
    near(g, around).min(u64::MAX / 2)
}

/// An incarnation and a sequence number in it.
fn request_id(g: &mut Gen) -> (u64, u64) {
    (counter(g, 1), counter(g, 2))
}

/// A message of any kind. Purely random messages rarely elect a leader, and soon depose it. So a third of the
/// messages to a candidate grant its latest request, and a leader usually receives messages of its own term.
pub fn message(g: &mut Gen, scene: Scene) -> Message {
    let mut envelope = scene.envelope;
    match below(g, 64) {
        0 => envelope.cluster.0 ^= 1,
        1 => envelope.from.0 ^= 1,
        2 => envelope.to.0 ^= 1,
        _ => {}
    }

    let grants_request = below(g, 3) == 0;
    match scene.role {
        Some(Role::PreCandidate) if grants_request => {
            let campaign = Term(scene.term.saturating_add(1));
            Message { envelope, term: Term(scene.term), body: Body::PreVoted { campaign, granted: true } }
        }
        Some(Role::Candidate) if grants_request => {
            Message { envelope, term: Term(scene.term), body: Body::Voted { granted: true } }
        }
        Some(Role::Leader) if below(g, 16) > 0 => {
            Message { envelope, term: Term(scene.term), body: body(g, scene) }
        }
        _ => Message { envelope, term: scene.term(g), body: body(g, scene) },
    }
}

/// A report of any identity.
pub fn hello(g: &mut Gen, scene: Scene) -> Message {
    let hello = Hello {
        wal: WalId(near(g, scene.envelope.from.0)),
        stage: stage(g),
        cluster: ClusterId(near(g, scene.envelope.cluster.0)),
        list: u64::arbitrary(g),
        is_request: bool::arbitrary(g),
        standing: *g.choose(&[Standing::Unknown, Standing::OtherWal, Standing::LostMajority]).expect("three"),
        is_upgraded: false,
    };
    Message { envelope: Envelope::ZERO, term: scene.term(g), body: Body::Hello(hello) }
}

fn stage(g: &mut Gen) -> Stage {
    *g.choose(&[Stage::Empty, Stage::Requested, Stage::Pledged, Stage::Admitted, Stage::Restored])
        .expect("five stages")
}

fn body(g: &mut Gen, scene: Scene) -> Body {
    let round = counter(g, 1);
    match below(g, 22) {
        0 => Body::PreVote { last: scene.id(g) },
        1 => {
            let campaign = Term(near(g, scene.term.saturating_add(1)));
            Body::PreVoted { campaign, granted: bool::arbitrary(g) }
        }
        2 => Body::Vote { last: scene.id(g) },
        3 => Body::Voted { granted: bool::arbitrary(g) },
        4..8 => {
            let prev = scene.id(g);
            let entries = scene.entries(g);
            Body::Append { prev, entries, committed: scene.index(g), round }
        }
        8 => Body::Appended { matched: scene.index(g), round },
        9 => Body::Rejected { prev: scene.index(g), hint: scene.id(g), round },
        10 => Body::Commit { committed: scene.index(g).max(Index(1)) },
        11 => {
            let part = u32::try_from(below(g, 3)).unwrap_or(0);
            let parts = if below(g, 8) == 0 { u32::arbitrary(g) } else { 2 };
            Body::Snapshot { last: scene.id(g), part, parts, bytes: bytes(g, 30), round }
        }
        12 => Body::Received { last: scene.id(g), parts: u32::arbitrary(g) % 4, round },
        13 => {
            let (incarnation, sequence) = request_id(g);
            let payloads = (0..below(g, 4)).map(|_| bytes(g, 80)).collect();
            Body::Forward { incarnation, sequence, payloads }
        }
        14 => {
            let (incarnation, sequence) = request_id(g);
            let first = bool::arbitrary(g).then(|| scene.index(g));
            Body::Forwarded { incarnation, sequence, first }
        }
        15 => {
            let (incarnation, sequence) = request_id(g);
            Body::AskRead { incarnation, sequence }
        }
        16 => {
            let (incarnation, sequence) = request_id(g);
            Body::AnsweredRead { incarnation, sequence, index: scene.index(g) }
        }
        17 => Body::Nudge,
        _ => rare_body(g, scene, round),
    }
}

fn rare_body(g: &mut Gen, scene: Scene, round: u64) -> Body {
    let (incarnation, sequence) = request_id(g);
    match below(g, 8) {
        0 => Body::SteppedDown,
        1 => Body::TimeoutNow,
        2 => Body::NotAppended { incarnation, batches: Batches::One(sequence) },
        3 => Body::NotAppended { incarnation, batches: Batches::After(sequence) },
        4 => Body::Removed { at: scene.index(g) },
        5 => Body::MissingRange { after: Index(counter(g, scene.committed)), upto: scene.index(g) },
        6 => Body::Promised { round, duration: promise(g) },
        _ => Body::RejectedWithRanges { prev: scene.index(g), hint: scene.id(g), round },
    }
}

fn promise(g: &mut Gen) -> Duration {
    Duration::from_nanos(near(g, 300_000_000))
}

/// A record of any kind.
pub fn record(g: &mut Gen, scene: Scene) -> Record {
    match below(g, 7) {
        6 => Record::Promise(promise(g)),
        5 => {
            let peer = |g: &mut Gen| Peer { node: some_node(g, 5), wal: WalId(near(g, scene.envelope.to.0)) };
            let initial = (0..below(g, 4)).map(|_| peer(g)).collect();
            Record::Identity(Identity {
                own: peer(g),
                stage: stage(g),
                cluster: scene.envelope.cluster,
                initial,
            })
        }
        0 => Record::Incarnation(near(g, scene.term)),
        1 => {
            let node = some_node(g, 5).0;
            let vote = bool::arbitrary(g).then(|| NodeId(near(g, node)));
            Record::Vote { term: scene.term(g), vote }
        }
        2 => {
            let first = scene.index(g);
            let entries = scene.entries(g);
            Record::Append { first, entries, committed: scene.index(g) }
        }
        3 => Record::Part {
            last: scene.id(g),
            part: u32::arbitrary(g),
            bytes: Chunk::from_stored(bytes(g, 400)),
        },
        _ => {
            let last = scene.id(g);
            let base = scene.id(g);
            Record::Snapshot { last, parts: u32::arbitrary(g), base, keep: bool::arbitrary(g) }
        }
    }
}

/// A proposal, a read or a compaction. Some exceed a limit.
pub fn command(g: &mut Gen, scene: Scene) -> Command {
    match below(g, 10) {
        0..4 => Command::Propose(bytes(g, 70)),
        4 => Command::ProposeAll((0..below(g, 4)).map(|_| bytes(g, 70)).collect()),
        5..8 => Command::Read,
        8 => Command::Compact { upto: Index(near(g, scene.delivered)), state: bytes(g, 70) },
        _ => {
            let chunks = (0..below(g, 4)).map(|_| bytes(g, 26)).collect();
            Command::CompactChunks { upto: Index(near(g, scene.delivered)), chunks }
        }
    }
}

/// Any configuration. Some limits and durations are zero, tiny, or the largest possible number.
pub fn config(g: &mut Gen, id: NodeId, plan: &Plan) -> Config {
    let voters = Voters::majority((1..=u64::from(plan.nodes)).map(NodeId)).expect("distinct ids");
    let lease_reads = bool::arbitrary(g);
    let mut settings = SettingsGenerator::of_log(g);
    Config {
        proposal_bytes_max: settings.size(64),
        batch_bytes_max: settings.size(512),
        batch_entries_max: settings.size(64),
        inflight_messages_max: settings.size(16),
        inflight_bytes_max: settings.size(4_096),
        log_bytes_max: settings.size(100_000),
        outstanding_max: settings.size(100),
        snapshot_part_bytes_max: settings.size(64),
        snapshot_parts_max: u32::try_from(settings.number(64)).unwrap_or(u32::MAX),
        election_timeout: settings.millis(300),
        heartbeat: settings.millis(50),
        disk_timeout: settings.millis(200),
        outcome_timeout: settings.millis(2_000),
        log_keep_entries: settings.number(5),
        catch_up_bytes_max: settings.size(1_000),
        lease_reads,
        applied: Index(settings.number(0)),
        ..Config::new(id, voters)
    }
}
