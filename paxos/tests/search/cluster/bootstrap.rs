//! A majority is lost, and the operator starts a new cluster as the guide says. The faults continue in it.

use quorate_machine::{Durable, NodeId, Seed, Time};
use quorate_paxos::log::{Image, Log, LogId};

use super::{super::recipe::best_survivor, Cluster, Network, Node};

fn recover_from_disk(node: &Node) -> Log {
    let log = Log::recover(node.load.config.clone(), node.disk.clone(), Seed::from_parts(0, 0), Time::ZERO);
    log.expect("a node recovers from its own records")
}

impl Cluster<'_> {
    /// Checks the operator's choice for each pair of survivors, and for all nodes. The run continues without a loss.
    pub(super) fn rehearse_lost_majority(&self) {
        let logs: Vec<Log> = self.nodes.iter().map(recover_from_disk).collect();
        self.last_of_best(&logs);
        for (at, first) in logs.iter().enumerate() {
            for second in &logs[..at] {
                self.last_of_best(&[first.clone(), second.clone()]);
            }
        }
    }

    /// The entry after which the new cluster starts.
    fn last_of_best(&self, survivors: &[Log]) -> LogId {
        let best = best_survivor(survivors).expect("a survivor");
        for survivor in survivors {
            self.oracle.check_rescue(best, survivor);
        }
        best.status().last
    }

    pub(super) fn lose_majority(&mut self) {
        while self.nodes.len() as u64 > self.shape.nodes / 2 {
            self.nodes.swap_remove(self.dice.position(self.nodes.len()));
        }
        let survivors: Vec<Log> = self.nodes.iter().map(recover_from_disk).collect();
        let last = if self.dice.hits(100) { LogId::ZERO } else { self.last_of_best(&survivors) };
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
