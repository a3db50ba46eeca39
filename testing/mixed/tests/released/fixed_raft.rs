//! The adapter of the released type `Raft`, as `Durable::recover` creates it: without membership changes.

use quorate_machine as lab;
use released_raft::{Command, Config, Durable, Event, Image, Index, NodeId, Raft, Role, Tag, Time, Voters};

use super::{driver::Adapter, raft::configure};
use crate::{
    node::{Report, Request, Start, Status},
    settings::CHUNK_BYTES,
};

impl Adapter for Raft {
    fn start(start: &Start, image: Image, seed: u64, now: Time) -> Self {
        let voters = Voters::majority((1..=start.settings.initial_members).map(NodeId)).unwrap();
        let mut config = Config::new(NodeId(start.id.0), voters);
        configure(&mut config, start);
        Self::recover(config, image, seed, now).expect("the node must start")
    }

    fn command(&mut self, _: Time, _: Tag, request: Request) -> Option<Command> {
        match request {
            Request::Write(list) => Some(Command::ProposeAll(list.into_iter().map(Into::into).collect())),
            Request::Read => Some(Command::Read),
            Request::Compact { upto, state } => {
                let parts = state.chunks(CHUNK_BYTES).map(|chunk| chunk.to_vec().into()).collect();
                Some(Command::Compact { upto: Index(upto), parts })
            }
            Request::Change { .. } | Request::Transfer(_) => unreachable!("this type cannot do {request:?}"),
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
            voters: self.members().voters().ids().iter().map(|id| lab::NodeId(id.0)).collect(),
            invalid_messages: status.counters.nonsense,
            ..Status::default()
        }
    }

    fn snapshot_due(&self) -> Option<u64> {
        self.should_compact().then(|| self.status().delivered.0)
    }
}
