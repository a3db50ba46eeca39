//! The adapter of the Paxos log.

use quorate_machine as lab;

use super::{
    driver::Adapter,
    paxos::{
        Durable, NodeId, Seed, Time, Voters,
        log::{Command, Config, Event, Image, Index, Log, Role},
    },
};
use crate::{
    node::{Report, Request, Start, Status},
    settings::{CHUNK_BYTES, PROPOSAL_BYTES_MAX},
};

impl Adapter for Log {
    fn start(start: &Start, mut image: Image, seed: Seed, now: Time) -> Self {
        image.incarnation = image.incarnation.max(start.incarnation_min);
        let settings = &start.settings;
        let voters = Voters::majority((1..=settings.initial_members).map(NodeId)).unwrap();

        let mut config = Config::new(NodeId(start.id.0), voters);
        config.applied = Index(start.applied);
        config.proposal_bytes_max = PROPOSAL_BYTES_MAX;
        config.snapshot_part_bytes_max = CHUNK_BYTES;
        config.batch_bytes_max = settings.batch_bytes_max;
        config.batch_entries_max = settings.batch_entries_max;
        config.inflight_bytes_max = settings.inflight_bytes_max;
        config.log_bytes_max = settings.log_bytes_max;
        config.log_keep_entries = settings.log_keep_entries;
        Self::recover(config, image, seed, now).expect("the node must start")
    }

    fn command(&self, request: Request) -> Option<Command> {
        match request {
            Request::NewCluster => Some(Command::NewCluster),
            Request::Write(list) => Some(Command::ProposeAll(list.into_iter().map(Into::into).collect())),
            Request::Read => Some(Command::Read),
            Request::Compact { upto, state } => {
                Some(Command::Compact { upto: Index(upto), state: state.into() })
            }
            Request::Change { id, to } => {
                let ids = self.summary().voters_after(id, to);
                let voters = Voters::majority(ids.iter().map(|id| NodeId(id.0))).ok()?;
                Some(Command::ChangeVoters(voters))
            }
            Request::Transfer(_) => unreachable!("the Paxos log has no leadership transfer"),
        }
    }

    fn report(event: Event) -> Option<Report> {
        Some(match event {
            Event::Committed { first, entries } => {
                let entries = entries.iter().map(|entry| entry.payload.data().map(|data| data.to_vec()));
                Report::Committed { first: first.0, entries: entries.collect() }
            }
            Event::Restore { snapshot } => {
                Report::Restore { upto: snapshot.last.index.0, state: snapshot.parts().concat() }
            }
            Event::SnapshotNeeded { upto } => Report::SnapshotNeeded { upto: upto.0 },
            Event::Refused { tag, .. } => Report::Rejected(lab::Tag(tag.0)),
            Event::Unknown { tag } => Report::Unknown(lab::Tag(tag.0)),
            other => Report::Succeeded(lab::Tag(other.tag()?.0)),
        })
    }

    fn summary(&self) -> Status {
        let status = self.status();
        Status {
            is_leader: status.role == Role::Leader,
            committed: status.committed.0,
            last: status.last.index.0,
            voters: self.voters().ids().iter().map(|id| lab::NodeId(id.0)).collect(),
            invalid_messages: status.counters.nonsense,
            ..Status::default()
        }
    }
}
