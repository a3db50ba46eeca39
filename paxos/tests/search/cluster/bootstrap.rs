//! A majority is lost, and the operator starts a new cluster as the guide says. The faults continue in it.

use quorate_machine::{Durable, NodeId, Seed, Time};
use quorate_paxos::log::{Image, Index, Log, LogId};

use super::{Cluster, Network, Node};

impl Cluster<'_> {
    pub(super) fn lose_majority(&mut self) {
        while self.nodes.len() as u64 > self.shape.nodes / 2 {
            self.nodes.swap_remove(self.dice.position(self.nodes.len()));
        }
        let survivors = self.nodes.iter().map(|node| node.log.machine());
        let survivor = survivors.max_by_key(|log| log.status().delivered).expect("a survivor");
        let index = if self.dice.hits(100) { Index::ZERO } else { survivor.status().delivered };
        // A node that is about to restore a snapshot has no ballot for its state.
        let last = LogId { ballot: survivor.ballot_at(index).unwrap_or_default(), index };
        let state = self.dice.bytes().repeat(self.dice.pick(&[0, 1, self.shape.chunks]));

        self.shape.voters = 1;
        self.shape.edits_lists = false;
        let config = self.shape.config(NodeId(1), &mut self.dice);
        let mut disk = Image::default();
        let seed = Seed::from_parts(self.dice.0.draw(), 0);
        for record in config.bootstrap(last, state.clone(), seed).expect("a valid start") {
            let starts =
                Log::recover(config.clone(), disk.clone(), Seed::from_parts(0, 0), Time::ZERO).is_ok();
            assert!(!starts || disk == Image::default(), "a node starts from an interrupted bootstrap");
            Log::absorb(&mut disk, record).expect("the records fit together");
        }
        assert!(disk.promised >= last.ballot, "the new cluster can reuse the ballot of its state");

        self.nodes = vec![Node::start(config.id, &self.shape, disk, &mut self.dice)];
        for id in (2..=self.shape.nodes).map(NodeId) {
            self.nodes.push(Node::start(id, &self.shape, Image::default(), &mut self.dice));
        }
        self.network = Network::default();
        self.oracle.on_bootstrap(last, self.nodes[0].log.machine().identity().own, state);
        self.rates.change = 40; // the other nodes become voters
    }
}
