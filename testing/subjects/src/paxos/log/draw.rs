//! Random messages, commands and configurations that are related to a machine's state.

use std::sync::Arc;

use quickcheck::{Arbitrary, Gen};
use quorate_machine::NodeId;
use quorate_paxos::{
    identity::{Envelope, Peer},
    log::{
        Body, Chunk, Command, Config, Entries, Entry, Epoch, Index, Log, LogId, Members, Message, Payload,
        Role, Vote,
    },
    synod::Ballot,
};
use quorate_quorum::Voters;
use quorate_sim::{
    Plan,
    laws::{below, near, some_node},
};

use super::{VOTER_SETS, voter_set};
use crate::{
    paxos::envelopes::{envelope_for, random_envelope, random_hello},
    properties::{SettingsGenerator, bytes},
};

/// The numbers in a machine's state. Random values are usually equal to one of them, or close to it.
#[derive(Clone, Copy, Debug)]
pub(super) struct Scene {
    ballot: Ballot,
    epoch: u64,
    last: u64,
    committed: u64,
    delivered: u64,
    role: Role,
    /// That of a message from a voter.
    envelope: Envelope,
}

impl Scene {
    pub(super) fn of(log: &Log) -> Self {
        let status = log.status();
        Self {
            ballot: status.ballot,
            epoch: status.epoch.0,
            last: status.last.index.0,
            committed: status.committed.0,
            delivered: status.delivered.0,
            role: status.role,
            envelope: envelope_for(log.identity()),
        }
    }

    fn ballot(self, g: &mut Gen) -> Ballot {
        if below(g, 2) == 0 {
            return self.ballot;
        }
        Ballot { round: near(g, self.ballot.round), node: some_node(g, 5) }
    }

    fn index(self, g: &mut Gen) -> Index {
        let around = [self.last, self.committed, self.delivered];
        let at = around[usize::from(u8::arbitrary(g)) % around.len()];
        Index(near(g, at))
    }

    fn id(self, g: &mut Gen) -> LogId {
        LogId { ballot: self.ballot(g), index: self.index(g) }
    }

    fn epoch(self, g: &mut Gen) -> Index {
        Index(if below(g, 8) == 0 { near(g, self.epoch) } else { self.epoch })
    }

    fn entries(self, g: &mut Gen) -> Entries {
        let ballot = self.ballot(g);
        (0..below(g, 5)).map(|_| Entry { ballot, payload: self.payload(g) }).collect()
    }

    fn payload(self, g: &mut Gen) -> Payload {
        if below(g, 16) == 0 { Payload::Voters(self.members(g)) } else { Payload::Data(bytes(g, 40)) }
    }

    fn members(self, g: &mut Gen) -> Arc<Members> {
        let voters = voters(g);
        let peers = voters.incoming().map(|node| Peer { node, wal: random_envelope(g, self.envelope).from });
        Arc::new(Members::new(peers).expect("distinct ids"))
    }
}

fn voters(g: &mut Gen) -> Voters {
    voter_set(below(g, VOTER_SETS))
}

/// An incarnation and a sequence number in it.
fn request_id(g: &mut Gen) -> (u64, u64) {
    (near(g, 1), near(g, 2))
}

/// The id of a read request. The encoding has other uses for the highest sequence numbers, which no node reaches.
fn read_id(g: &mut Gen) -> (u64, u64) {
    let (incarnation, sequence) = request_id(g);
    (incarnation, sequence.min(u64::MAX / 2))
}

/// A message of any kind. Purely random messages rarely elect a leader, so a third of the messages have
/// the node's own ballot, and grant a candidate's latest request.
pub(super) fn message(g: &mut Gen, scene: Scene) -> Message {
    let is_favorable = below(g, 3) == 0;
    let body = match scene.role {
        Role::PreCandidate if is_favorable => Body::PreVoted { free: true },
        Role::Candidate if is_favorable => Body::Promised { vote: Vote::default(), last: Index::ZERO },
        _ => body(g, scene),
    };
    let ballot = if is_favorable { scene.ballot } else { scene.ballot(g) };
    let envelope = random_envelope(g, scene.envelope);
    Message { envelope, epoch: scene.epoch(g), ballot, committed: scene.index(g), body }
}

fn body(g: &mut Gen, scene: Scene) -> Body {
    match below(g, 23) {
        0 => Body::PreVote,
        1 => Body::PreVoted { free: bool::arbitrary(g) },
        2 => Body::Prepare,
        3 => {
            let vote = Vote { epoch: scene.epoch(g), ballot: scene.ballot(g) };
            Body::Promised { vote, last: scene.index(g) }
        }
        4..8 => {
            let prev = scene.id(g);
            let entries = scene.entries(g);
            Body::Accept { prev, entries, found: scene.index(g) }
        }
        8 => Body::Accepted { upto: scene.index(g) },
        9 => Body::Commit,
        10 => {
            // No snapshot ends before the first entry, so the encoding has other uses for that id.
            let held = bool::arbitrary(g).then(|| (scene.id(g), u32::arbitrary(g) % 4));
            let held = held.filter(|(last, _)| *last != LogId::ZERO);
            Body::Fetch { after: scene.index(g), held }
        }
        11 => {
            let prev = scene.id(g);
            let entries = scene.entries(g);
            Body::Fetched { prev, entries }
        }
        12 | 13 => {
            let part = u32::try_from(below(g, 3)).unwrap_or(0);
            let parts = if below(g, 8) == 0 { u32::arbitrary(g) } else { 2 };
            let epoch = Epoch { since: scene.epoch(g), voters: scene.members(g) };
            Body::Part(Box::new(Chunk { last: scene.id(g), epoch, part, parts, bytes: bytes(g, 30) }))
        }
        14 => {
            let (incarnation, sequence) = request_id(g);
            Body::Forward { incarnation, sequence, entries: scene.entries(g) }
        }
        15 => {
            let (incarnation, sequence) = request_id(g);
            let first = bool::arbitrary(g).then(|| scene.index(g));
            Body::Forwarded { incarnation, sequence, first }
        }
        16 => {
            let (incarnation, sequence) = read_id(g);
            Body::AskRead { incarnation, sequence }
        }
        17 => {
            let (incarnation, sequence) = read_id(g);
            Body::AnsweredRead { incarnation, sequence, upto: scene.index(g) }
        }
        18 => Body::Nudge,
        19 => Body::Probe { target: scene.index(g) },
        20 => Body::FetchWithRanges { after: scene.index(g) },
        21 => Body::Hello(random_hello(g, scene.envelope)),
        _ => Body::MissingRange { after: scene.index(g), upto: scene.index(g) },
    }
}

/// A command of any kind. Some exceed a limit.
pub(super) fn command(g: &mut Gen, scene: Scene) -> Command {
    match below(g, 13) {
        0..4 => Command::Propose(bytes(g, 70)),
        4 => Command::ProposeAll((0..below(g, 4)).map(|_| bytes(g, 70)).collect()),
        5..8 => Command::Read,
        8 => Command::ChangeVoters(voters(g)),
        9 => Command::NewCluster,
        _ => Command::Compact { upto: Index(near(g, scene.delivered)), state: bytes(g, 70) },
    }
}

/// Any configuration. Some limits and durations are zero, tiny, or the largest possible number.
pub(super) fn config(g: &mut Gen, id: NodeId, plan: &Plan) -> Config {
    let voters = Voters::majority((1..=u64::from(plan.nodes)).map(NodeId)).expect("distinct ids");
    let mut settings = SettingsGenerator::of_log(g);
    Config {
        proposal_bytes_max: settings.size(64),
        batch_bytes_max: settings.size(512),
        batch_entries_max: settings.size(64),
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
        applied: Index(settings.number(0)),
        ..Config::new(id, voters)
    }
}
