use bytes::Bytes;
use quorate_machine::{Durable, Effect, Input, InputOf, NodeId, Seed, Time};
use quorate_paxos::log::{
    Command, Config, Event, Image, Index, Log as Paxos, Message, Record, RecoverError, Role,
};
use quorate_quorum::Voters;
use quorate_sim::{Invariant, NodeSet, Step, View};

use super::{
    BATCH_BYTES_MAX, CHUNK_BYTES, Cluster, INFLIGHT_BYTES_MAX, JOINING, LOG_BYTES_MAX, Log, Meaning,
    Progress, Request, Server, Settings,
};
use crate::paxos::log::{founded_image, spec::Refinement, voters_in};

impl Log for Paxos {
    shared_methods!();

    fn start(settings: &Settings, image: Image, seed: Seed, now: Time) -> Result<Self, RecoverError> {
        let voters = Voters::majority(settings.voters.iter().copied()).expect("distinct ids");
        let config = Config {
            log_bytes_max: LOG_BYTES_MAX,
            log_keep_entries: settings.log_keep_entries,
            proposal_bytes_max: CHUNK_BYTES,
            snapshot_part_bytes_max: CHUNK_BYTES,
            batch_bytes_max: BATCH_BYTES_MAX,
            inflight_bytes_max: INFLIGHT_BYTES_MAX,
            ..Config::new(settings.id, voters)
        };

        Self::recover(config, image, seed, now)
    }

    fn first_image(id: NodeId) -> Image {
        founded_image(id, &[1, 2, 3].map(NodeId))
    }

    fn compaction(upto: u64, chunks: Vec<Bytes>) -> Command {
        Command::Compact { upto: Index(upto), state: chunks.concat().into() }
    }

    fn add_voter(&self) -> Option<Command> {
        if self.voters().contains(JOINING) {
            return None;
        }
        let voters = Voters::majority([NodeId(1), NodeId(2), NodeId(3), JOINING]).expect("distinct ids");
        Some(Command::ChangeVoters(voters))
    }

    fn progress(&self) -> Progress {
        let status = self.status();
        Progress {
            first: status.first.0,
            snapshot: status.snapshot.index.0,
            log_bytes: status.log_bytes,
            has_joined: self.voters().contains(JOINING),
        }
    }

    fn rules() -> Vec<Box<dyn Invariant<Cluster<Self>>>> {
        let initial = |_: &_| Voters::majority([1, 2, 3].map(NodeId)).expect("distinct ids");
        let refinement = Refinement::new(|server: &Server<Self>| &server.log, initial);
        vec![Box::new(refinement), Box::new(NewVotersCanWrite { synced: None })]
    }
}

/// A membership change enters the log only after a quorum of the new voters has completed a write since it
/// was requested. A complete log alone does not show that a disk still works.
struct NewVotersCanWrite {
    /// The nodes that have completed a write since the first request. `None` before the first request.
    synced: Option<NodeSet>,
}

impl Invariant<Cluster<Paxos>> for NewVotersCanWrite {
    fn name(&self) -> &'static str {
        "new voters can write"
    }

    fn before(&mut self, node: NodeId, input: &InputOf<Server<Paxos>>) {
        match (input, &mut self.synced) {
            (Input::Submit { command: Request::Join, .. }, None) => self.synced = Some(NodeSet::EMPTY),
            (Input::Persisted(_), Some(synced)) => *synced = synced.with(node),
            _ => {}
        }
    }

    fn after(&mut self, _: &View<'_, Cluster<Paxos>>, step: &Step<'_, Cluster<Paxos>>) -> Result<(), String> {
        let Some(synced) = self.synced else { return Ok(()) };
        for effect in step.effects {
            let Effect::Persist { record: Record::Append { entries, .. }, .. } = effect else { continue };
            let mut changes = entries.iter().filter_map(voters_in);
            if let Some(voters) = changes.find(|voters| !voters.has_quorum(|id| synced.contains(id))) {
                return Err(format!("{} appends {voters:?}, but only {synced:?} have written", step.node));
            }
        }
        Ok(())
    }
}
