//! The adapter of `RaftNode`.

use quorate_machine as lab;

use super::{
    driver::Adapter,
    raft::{Builder, Change, Command, Config, Event, Image, Index, NodeId, RaftNode, Role, Seed, Time},
};
use crate::{
    node::{Membership, Report, Request, Start, Status},
    settings::{CHUNK_BYTES, PROPOSAL_BYTES_MAX, Protocol},
};

impl Adapter for RaftNode {
    fn start(start: &Start, mut image: Image, seed: Seed, now: Time) -> Self {
        image.incarnation = image.incarnation.max(start.incarnation_min);
        let members = (1..=start.settings.initial_members).map(|id| (NodeId(id), address(id)));
        let builder = Builder::new(NodeId(start.id.0), members)
            .unwrap()
            .lease_reads(start.settings.lease_reads)
            .configure(|config| configure(config, start));

        let mut node = builder.start(image, seed, now).expect("the node must start");
        if start.settings.protocol == Protocol::FixedRaft {
            node.leave_members_unrecorded();
        }
        node
    }

    fn command(&self, request: Request) -> Option<Command> {
        Some(match request {
            Request::NewCluster => Command::NewCluster,
            Request::Write(list) => Command::ProposeAll(list.into_iter().map(Into::into).collect()),
            Request::Read => Command::Read,
            Request::Compact { upto, state } => Command::Compact { upto: Index(upto), state: state.into() },
            Request::Change { id, to } => Command::ChangeMembership(vec![change(NodeId(id.0), to)]),
            Request::Transfer(id) => Command::TransferLeadership(Some(NodeId(id.0))),
        })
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
            Event::Removed => Report::Removed,
            Event::Rejected { tag, .. } => Report::Rejected(lab::Tag(tag.0)),
            Event::Unknown { tag } => Report::Unknown(lab::Tag(tag.0)),
            other => Report::Succeeded(lab::Tag(other.tag()?.0)),
        })
    }

    fn summary(&self) -> Status {
        let status = self.status();
        let members = self.members();
        Status {
            is_leader: status.role == Role::Leader,
            committed: status.committed.0,
            last: status.last.index.0,
            voters: members.voters().ids().iter().map(|id| lab::NodeId(id.0)).collect(),
            learners: members.learners().iter().map(|id| lab::NodeId(id.0)).collect(),
            is_changing: members.are_changing(),
            invalid_messages: status.counters.nonsense,
        }
    }
}

fn configure(config: &mut Config, start: &Start) {
    config.applied = Index(start.applied);
    config.proposal_bytes_max = PROPOSAL_BYTES_MAX;
    config.snapshot_part_bytes_max = CHUNK_BYTES;
    config.batch_bytes_max = start.settings.batch_bytes_max;
    config.batch_entries_max = start.settings.batch_entries_max;
    config.inflight_messages_max = start.settings.inflight_messages_max;
    config.inflight_bytes_max = start.settings.inflight_bytes_max;
    config.log_bytes_max = start.settings.log_bytes_max;
    config.log_keep_entries = start.settings.log_keep_entries;
}

fn change(id: NodeId, to: Membership) -> Change {
    let address = address(id.0).into();
    match to {
        Membership::Voter => Change::AddVoter { id, address },
        Membership::Learner => Change::AddLearner { id, address },
        Membership::Absent => Change::Remove { id },
    }
}

fn address(id: u64) -> String {
    format!("host-{id}")
}
