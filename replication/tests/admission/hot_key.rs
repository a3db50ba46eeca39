//! The same search with most commands on one key: sessions read it, merge its siblings and delete it.
//!
//! The ledger cannot follow that, so the steps are checked by the store's own `invariants.rs`.

use quorate_machine::NodeId;
use quorate_replication::store::{Command, Copies, Event};
use quorate_sim::depth;

use super::{Bytes, LEVELS, MIB, Run, WRITER, Workload, millis};
use crate::lab::{any, get, has_keys, nobody, put};

impl Run {
    /// Most commands have the token of a recent response. The first is that of a write which only one node has.
    pub(super) fn burst_on_one_key(&mut self) {
        let other = NodeId(any(&mut self.rng, &self.members));
        self.writes += 1;
        self.lab.submit(other, put((self.writes % 16).to_string(), Some("v"), Copies::One, &nobody()));
        self.wait(millis(2));

        let bytes = any(&mut self.rng, &[0, 0, MIB, 4 * MIB]);
        for _ in 0..=self.rng.below(8) {
            let seen = match self.outcomes.iter().nth_back(any(&mut self.rng, &[0, 0, 1, 2, usize::MAX])) {
                Some(Event::Got { seen, .. } | Event::Stored { seen, .. }) => seen.clone(),
                _ => nobody(),
            };
            let copies = any(&mut self.rng, &LEVELS);
            let command = match self.rng.below(8) {
                0 => get("hot", Copies::One, &nobody()),
                1..4 => get("hot", copies, &seen),
                4 => Command::Put { key: "hot".into(), value: None, copies, seen },
                _ => Command::Put { key: "hot".into(), value: Some(self.zeros.slice(..bytes)), copies, seen },
            };
            self.lab.submit(any(&mut self.rng, &[WRITER, WRITER, other]), command);
            self.wait(millis(2));
        }
    }

    /// For longer than the timeout, all clocks arrive, but only one node's values do, and only now and then.
    fn lose_values(&mut self) {
        let members = self.members.clone();
        let spared = any(&mut self.rng, &members);
        let end = self.lab.now() + self.ledger.config.give_up_after * 3 / 2;
        while self.lab.now() < end {
            if self.rng.below(4) == 0 {
                self.burst_on_one_key();
            }
            let is_open = self.rng.below(3) == 0;
            self.flight.retain(|envelope| (is_open && envelope.from == spared) || !has_keys(envelope));
            self.exchange(&members, 1);
        }
    }
}

#[test]
pub(crate) fn no_command_waits_without_a_reason() {
    let zeros = Bytes::from(vec![0; 5 * MIB]);
    for seed in depth::seeds(600) {
        println!("seed {seed}");
        let mut run = Run::new(seed, zeros.clone(), Workload::OneKey);
        run.exchange(&run.members.clone(), 10);
        for _ in 0..3 {
            run.lose_values();
            for _ in 0..15 {
                run.act();
            }
        }
        run.recover();
    }
}
