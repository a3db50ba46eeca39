//! Fuzzes a cluster of the Paxos log.

use core::time::Duration;

use quorate_machine::{
    Durable as _, Effect, EffectOf, Input, Machine as _, NodeId, OutboxOf, Seed, Tag, Time,
};
use quorate_paxos::{
    identity::{ClusterId, Identity, Peer, Stage, WalId},
    log::{Body, Command, Config, Event, Image, Index, Log, Message},
};
use quorate_quorum::Voters;
use serde::{Deserialize, Serialize};

use crate::{
    cluster::{self, Choice, Member, contains, payload},
    encoding::check_encoding,
    node::Protocol,
};

/// Runs the script of a [`crate::cluster`], and also checks that:
///
/// - entries are delivered in order and only when they are durable, and the committed index never decreases;
/// - a snapshot is requested for exactly the delivered entries;
/// - a promise is durable before it is sent;
/// - messages, records and outstanding commands stay within their limits.
pub fn log(data: &[u8]) {
    cluster::run::<Caller>(data);
}

/// A command.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Action {
    /// Proposes an entry of this length.
    Propose(u8),
    /// Proposes this many short entries.
    ProposeAll(u8),
    /// Asks for a read.
    Read,
    /// Takes a snapshot.
    Compact {
        /// How many of the delivered entries it lacks.
        behind: u8,
        /// Its size, in chunks.
        chunks: u8,
    },
    /// Changes the voters to this set of nodes.
    ChangeVoters(u8),
    /// Changes the voters to a joint quorum of the current ones and this set of nodes.
    JoinVoters(u8),
    /// Asks for a new cluster.
    NewCluster,
}

struct Caller {
    config: Config,
    /// Whether the application's state survives a crash, so that it starts the node with `Config::applied`.
    is_persistent: bool,
    delivered: Index,
    committed: Index,
    /// The size of the largest message received, whose entries may be stored and sent again.
    received_max: usize,
}

/// The nodes in this set, or the first node if it is empty.
fn voters(set: u8) -> Voters {
    let ids = (1..=8).map(NodeId).filter(|id| contains(set.max(1), *id));
    Voters::majority(ids).expect("the ids differ")
}

impl Member for Caller {
    type Action = Action;

    fn new(id: NodeId, choice: Choice) -> Self {
        // The other nodes join.
        let initial = choice.ids().take(choice.pick(2, [5, 2]));
        let voters = Voters::majority(initial).expect("the ids differ");
        let config = Config {
            outcome_timeout: Duration::from_secs(1),
            proposal_bytes_max: 64,
            batch_bytes_max: choice.pick(3, [4_096, 400]),
            batch_entries_max: choice.pick(3, [64, 3]),
            inflight_bytes_max: choice.pick(4, [100_000, 100]),
            log_bytes_max: choice.pick(5, [4_000, 500]),
            outstanding_max: 8,
            snapshot_part_bytes_max: 24,
            snapshot_parts_max: 16,
            log_keep_entries: choice.pick(6, [0, 5]),
            ..Config::new(id, voters)
        };

        let is_persistent = choice.pick(7, [false, true]);
        Self { config, is_persistent, delivered: Index::ZERO, committed: Index::ZERO, received_max: 0 }
    }

    /// The ids of the initial voters are all zero, so that forged messages without an envelope reach them.
    fn first_disk(&self) -> Image {
        let own = Peer { node: self.config.id, wal: WalId::ZERO };
        let identity =
            Identity { own, stage: Stage::Admitted, cluster: ClusterId::ZERO, initial: Vec::new() };
        Image { identity: self.config.voters.contains(own.node).then_some(identity), ..Image::default() }
    }

    fn submit(&mut self, log: &mut Log, now: Time, tag: Tag, action: Action, out: &mut OutboxOf<Log>) {
        let command = match action {
            Action::Propose(length) => Command::Propose(payload(length)),
            Action::ProposeAll(count) => Command::ProposeAll(vec![payload(1_u8); count.into()]),
            Action::NewCluster => Command::NewCluster,
            Action::Read => Command::Read,
            Action::Compact { behind, chunks } => {
                let upto = Index(self.delivered.0.saturating_sub(behind.into()));
                Command::Compact { upto, state: payload(24_u8).repeat(chunks.into()).into() }
            }
            Action::ChangeVoters(set) => Command::ChangeVoters(voters(set)),
            Action::JoinVoters(set) => match Voters::joint(log.voters().incoming(), voters(set).incoming()) {
                Ok(joint) => Command::ChangeVoters(joint),
                Err(_) => Command::ChangeVoters(voters(set)), // a forged message has set many voters
            },
        };
        log.step(now, Input::Submit { tag, command }, out);
    }
}

impl Protocol for Caller {
    type Machine = Log;

    fn start(&mut self, image: Image, seed: Seed, now: Time) -> Log {
        if !self.is_persistent {
            self.delivered = Index::ZERO;
        }
        self.committed = Index::ZERO;

        let config = Config { applied: self.delivered, ..self.config.clone() };
        Log::recover(config, image, seed, now).expect("an image of its own records")
    }

    fn tag_of(event: &Event) -> Option<Tag> {
        event.tag()
    }

    fn on_receive(&mut self, _: NodeId, message: &Message) {
        check_encoding(message, message.bytes_bound());
        self.received_max = self.received_max.max(message.bytes_bound());
    }

    fn check_effect(&mut self, effect: &EffectOf<Log>, durable: &Image) {
        let limit = self.config.batch_bytes_max.max(self.received_max);
        match effect {
            Effect::Send { message, .. } => {
                check_encoding(message, message.bytes_bound());
                assert!(message.bytes_bound() <= limit, "{message:?} is over {limit}");
                if matches!(message.body, Body::Promised { .. }) {
                    assert!(message.ballot <= durable.promised, "{message:?} is not durable");
                }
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
            Effect::Emit(Event::SnapshotNeeded { upto }) => {
                assert_eq!(*upto, self.delivered, "not the application's state");
            }
            Effect::Emit(_) => {}
        }
    }

    fn check_state(&mut self, log: &Log, durable: &Image) {
        let status = log.status();
        assert_eq!(status.delivered, self.delivered, "{status:?}");
        assert!(status.delivered <= durable.last(), "{status:?} with a durable log up to {}", durable.last());
        assert!(status.committed >= self.committed, "{status:?} after {:?}", self.committed);
        assert!(status.outstanding <= self.config.outstanding_max, "{status:?}");

        self.committed = status.committed;
    }
}
