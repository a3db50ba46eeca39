//! An operator who changes the members without waiting, and restarts only some of them.
//!
//! The operator gives up a list that the first node rejects, stops each removed node, and keeps clients away from a new
//! one until it vouches.

use core::time::Duration;
use std::collections::BTreeSet;

use bytes::Bytes;
use quorate_machine::{NodeId, Rng};
use quorate_replication::store::{Command, Copies, Event};
use quorate_sim::depth;

use super::{majority_read, try_members};
use crate::lab::{Lab, any, nobody, some};

const NODES: u64 = 7;

struct Cluster {
    lab: Lab,
    rng: Rng,
    /// The latest list, whose nodes are running.
    members: Vec<u64>,
    /// The lowest id that has not been used.
    next: u64,
    /// The nodes that have vouched at some time.
    serving: BTreeSet<u64>,
    stored: Vec<Bytes>,
    rejections: usize,
}

impl Cluster {
    fn new(seed: u64) -> Self {
        let mut rng = Rng::new(seed);
        let size = any(&mut rng, &[3, 3, 4, 5]);
        let lab = Lab::with(NODES, |config| {
            config.members =
                if config.id.0 <= size { (1..=size).map(NodeId).collect() } else { vec![config.id] };
            config.give_up_after = Duration::from_millis(300);
            config.siblings_max = 1_000;
        });

        let members: Vec<_> = (1..=size).collect();
        let serving = members.iter().copied().collect();
        Self { lab, rng, members, next: size + 1, serving, stored: Vec::new(), rejections: 0 }
    }

    fn any_serving(&mut self, among: &[u64]) -> Option<u64> {
        self.serving.extend(self.members.iter().filter(|id| self.lab.status(**id).vouches));
        let serving: Vec<_> = among.iter().copied().filter(|id| self.serving.contains(id)).collect();
        if serving.is_empty() { None } else { Some(any(&mut self.rng, &serving)) }
    }

    fn change(&mut self) {
        let (additions, removals) =
            any(&mut self.rng, &[(1, 0), (1, 0), (0, 1), (0, 1), (2, 0), (0, 2), (1, 1)]);
        let mut members = self.members.clone();
        for _ in 0..removals {
            let removed = any(&mut self.rng, &self.members);
            members.retain(|id| *id != removed);
        }

        let Some(first) = self.any_serving(&members) else { return };
        let added = self.next..(self.next + additions).min(NODES + 1);
        members.extend(added.clone());
        if !self.restart(first, &members) {
            return;
        }

        self.next = added.end;
        for id in added {
            self.lab.wipe_with(id, &members);
        }
        self.members = members;
    }

    /// Restarts a node with this list, unless it rejects that.
    fn restart(&mut self, id: u64, members: &[u64]) -> bool {
        if try_members(&self.lab, id, members).is_err() {
            self.rejections += 1;
            return false;
        }
        self.lab.restart_with(id, members);
        true
    }

    /// Writes on one side of a partition, and reads on the other.
    fn write_and_read(&mut self) {
        let members = self.members.clone();
        let Some(writer) = self.any_serving(&members) else { return };
        let side = some(&members, &mut self.rng, writer);
        let value = Bytes::from(self.rng.draw().to_string());
        let put = Command::Put {
            key: "key".into(),
            value: Some(value.clone()),
            copies: Copies::Majority,
            seen: nobody(),
        };
        if matches!(self.lab.run(writer, put, &side), Event::Stored { .. }) {
            self.stored.push(value);
        }

        let others: Vec<_> = members.into_iter().filter(|id| !side.contains(id)).collect();
        self.read(&others);
    }

    fn read(&mut self, among: &[u64]) {
        let Some(reader) = self.any_serving(among) else { return };
        if let Event::Got { values, .. } = majority_read(&mut self.lab, reader, among) {
            let missed = self.stored.iter().find(|value| !values.contains(value));
            assert_eq!(missed, None, "a read on node {reader} of {:?} misses a stored write", self.members);
        }
    }
}

#[test]
pub(crate) fn no_write_is_hidden_if_the_operator_does_not_wait() {
    let mut rejections = 0;
    for seed in depth::seeds(600) {
        let mut cluster = Cluster::new(seed);
        for _ in 0..20 {
            let members = cluster.members.clone();
            let id = any(&mut cluster.rng, &members);
            match cluster.rng.below(8) {
                0..3 => cluster.change(),
                3 => {
                    cluster.restart(id, &members);
                }
                4 => cluster.lab.meet(&some(&members, &mut cluster.rng, id)),
                _ => cluster.write_and_read(),
            }
        }

        let members = cluster.members.clone();
        cluster.lab.meet(&members);
        cluster.read(&members);
        rejections += cluster.rejections;
    }
    assert!(!depth::requires_coverage() || rejections > 600, "only {rejections} rejections");
}
