//! Raft, with a log so short that the node that was down needs a snapshot of several chunks.

use alloc::vec;

use quorate_machine::{NodeId, Seed, Time};
use quorate_raft::{Builder, Change, Command, Event, RaftNode};

use crate::{
    cluster::{self, Application, IDS, Image, payload},
    digest::Digest,
};

const LEARNER: NodeId = NodeId(4);

pub(crate) fn run(digest: &mut Digest) {
    let tally = cluster::run::<Writer>(digest);
    tally.assert_at_least(20, "Lost");
    tally.assert_at_least(50, "Proposed");
    tally.assert_at_least(10, "Readable");
    tally.assert_at_least(1, "Restore");
    tally.assert_at_least(1, "LearnerAdded");
}

#[derive(Default)]
struct Writer;

impl Application for Writer {
    type Machine = RaftNode;

    fn start(id: NodeId, image: Image<Self>, seed: Seed, now: Time) -> RaftNode {
        let builder = Builder::new(id, IDS.map(|id| (id, "address"))).unwrap().configure(|config| {
            config.log_bytes_max = 2_000;
            config.log_keep_entries = 4;
            config.snapshot_part_bytes_max = 300;
        });
        builder.start(image, seed, now).unwrap()
    }

    fn new_cluster() -> Option<Command> {
        Some(Command::NewCluster)
    }

    fn command(number: u64) -> Command {
        match number {
            20..23 => Command::TransferLeadership(None),
            230..233 => {
                Command::ChangeMembership(vec![Change::AddLearner { id: LEARNER, address: "new".into() }])
            }
            _ if number.is_multiple_of(5) => Command::Read,
            _ => Command::Propose(payload(number)),
        }
    }

    fn digest(event: &Event, digest: &mut Digest) {
        match event {
            Event::Committed { entries, .. } => drop(digest.encode(entries)),
            Event::Restore { snapshot } => drop(digest.encode(&snapshot.parts().to_vec())),
            _ => {}
        }
    }

    fn label(event: &Event) -> Option<&'static str> {
        let Event::Membership(members) = event else { return None };
        members.learners().contains(&LEARNER).then_some("LearnerAdded")
    }

    fn react(&mut self, event: Event) -> Option<Command> {
        let Event::SnapshotNeeded { upto } = event else { return None };
        Some(Command::Compact { upto, state: payload(upto.0).repeat(100).into() })
    }
}
