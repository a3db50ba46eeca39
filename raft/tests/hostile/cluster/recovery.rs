//! The recovery from a lost majority, as the guide describes it: the best surviving WAL bootstraps a new cluster.

use quorate_machine::{Durable as _, NodeId, Seed};
use quorate_raft::{Image, Index, LogId, RaftNode, Term};

use super::{super::node::State, Cluster, pick};

const FOUNDER: NodeId = NodeId(0);

impl Cluster {
    /// Loses all but a minority in the middle of some writes. Returns the end of the best log, and the state there.
    pub(super) fn lose_majority(&mut self) -> (LogId, State) {
        self.disturb_briefly();
        let disks: Vec<&Image> = self.nodes.values().map(|node| &node.disk).collect();
        let survivors = (0..disks.len() / 2).map(|_| pick(&mut self.rng, &disks));
        let last_term = |disk: &Image| disk.entries.back().map_or(disk.base.term, |entry| entry.term);
        let disk = survivors.max_by_key(|disk| (last_term(disk), disk.last())).expect("a survivor");

        let mut state = match &disk.snapshot {
            Some(snapshot) => State::decode(snapshot.last.index, &snapshot.parts().concat()),
            None => State::default(),
        };
        for (index, entry) in (disk.base.index.0 + 1..).zip(&disk.entries) {
            if Index(index) > state.applied {
                state = state.after(entry);
            }
        }
        (LogId { term: disk.term, index: disk.last() }, state)
    }

    /// Starts the only initial member from this state. The random membership changes add the other nodes.
    pub(super) fn bootstrap(&mut self, last: LogId, state: State) {
        self.settings.initial_members = 1;
        self.settings.changes_members = true;
        let builder = self.builder(FOUNDER);
        let mut disk = Image::default();
        let seed = Seed::from_parts(self.rng.draw(), 0);
        for record in builder.bootstrap(last, state.encode(self.rng.draw()), seed).expect("a sole member") {
            RaftNode::absorb(&mut disk, record).expect("the records of a bootstrap are valid");
        }

        let last = LogId { term: last.term.max(Term(1)), index: last.index.max(Index(1)) };
        let members = builder
            .start(disk.clone(), Seed::from_parts(0, 0), self.now)
            .expect("a node recovers")
            .members()
            .clone();
        assert_eq!((members.at(), members.target()), (last.index, vec![FOUNDER]), "the first membership");

        self.spec.bootstrap(FOUNDER, last, &members);
        self.oracle.history.insert(last.index, State { applied: last.index, ..state });
        self.oracle.memberships.insert(last.index, members);
        self.start(FOUNDER, disk, State::default());
    }
}
