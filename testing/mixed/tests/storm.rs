//! A storm: up to a few seconds of random faults and commands, during which one node is upgraded.

use std::time::Duration;

use quorate_machine::NodeId;

use crate::{
    cluster::Cluster,
    network::{Link, Network, Outage},
    node::{Membership, Request, Status},
    settings::{Draw, NODES, Protocol},
};

struct Storm<'a> {
    cluster: &'a mut Cluster,
    network: Network,
    /// Most faults hit this node, so that they combine.
    victim: NodeId,
    /// Whether the clients submit membership changes.
    has_changes: bool,
}

/// Runs a storm, and leaves its last faults in place. All nodes must be running.
pub fn run(cluster: &mut Cluster, upgraded: NodeId) {
    let leader = cluster.leaders().first().copied().unwrap_or(upgraded);
    let status = cluster.status(leader).unwrap();
    let victim = if cluster.rng.percent(40) { leader } else { cluster.rng.pick(&status.members()) };

    let network = Network::draw(&mut cluster.rng);
    cluster.set_network(&network);
    let has_changes = cluster.settings.protocol != Protocol::FixedRaft && cluster.rng.percent(60);
    let mut storm = Storm { cluster, network, victim, has_changes };
    if storm.cluster.rng.percent(50) {
        storm.cut_links(victim, Outage::AllMessages);
    }

    let steps = 20 + storm.cluster.rng.below(100);
    let upgrade_at = storm.cluster.rng.below(steps);
    let pace = storm.cluster.rng.pick(&[10, 30, 60]);
    for step in 0..steps {
        if step == upgrade_at {
            storm.cluster.upgrade(upgraded);
        }
        if storm.cluster.rng.percent(75) {
            storm.submit_command();
        } else {
            storm.change_faults();
        }

        let pause = storm.cluster.rng.millis_below(&[pace]);
        storm.cluster.run(pause);
    }
}

/// Draws a change of one node's membership that keeps at least three voters, if there are that many.
pub fn draw_change(cluster: &mut Cluster, status: &Status) -> Option<(NodeId, Membership)> {
    let mut changes = Vec::new();
    for id in NODES {
        for to in [Membership::Voter, Membership::Learner, Membership::Absent] {
            let from = status.membership(id);
            let is_supported = to != Membership::Learner || cluster.settings.protocol == Protocol::Raft;
            let keeps_voters = to == Membership::Voter || status.voters_after(id, to).len() >= 3;
            if is_supported && keeps_voters && to != from {
                changes.push((id, to));
            }
        }
    }
    (!changes.is_empty()).then(|| cluster.rng.pick(&changes))
}

impl Storm<'_> {
    fn submit_command(&mut self) {
        let cluster = &mut *self.cluster;
        let any = cluster.rng.pick(&NODES);
        let leaders = cluster.leaders();
        let leader = if leaders.is_empty() { any } else { cluster.rng.pick(&leaders) };
        let either = cluster.rng.pick(&[leader, any]);

        match cluster.rng.below(20) {
            0..7 => {
                for _ in 0..cluster.rng.pick(&[1, 1, 2, 5]) {
                    cluster.write(leader);
                    cluster.run(Duration::from_micros(100));
                }
            }
            7..11 => {
                cluster.write(any);
            }
            11..14 => {
                cluster.read(either);
            }
            14..18 => {
                let kept = cluster.rng.pick(&[0, 0, 2, 9]);
                cluster.compact(either, cluster.applied(either).saturating_sub(kept));
            }
            18 if cluster.settings.protocol == Protocol::Raft => {
                cluster.lab.submit(leader, Request::Transfer(any));
            }
            // A paused node would apply the change to a later membership.
            19 if self.has_changes && !cluster.lab.is_paused(either) => {
                let Some(status) = cluster.status(either) else { return };
                let Some((id, to)) = draw_change(cluster, &status) else { return };
                cluster.lab.submit(either, Request::Change { id, to });
            }
            _ => {}
        }
    }

    /// Begins or ends a fault.
    fn change_faults(&mut self) {
        let id = if self.cluster.rng.percent(70) { self.victim } else { self.cluster.rng.pick(&NODES) };
        match self.cluster.rng.below(14) {
            0 | 1 => self.cut_links(id, Outage::AllMessages),
            2 => self.cut_links(id, Outage::LongMessages),
            3 => self.partition(),
            4..7 => {
                self.network.outages.clear();
                self.cluster.set_network(&self.network);
            }
            7 | 8 => self.cluster.crash(id),
            9 => self.cluster.lab.pause(id),
            10 => {
                let latency = self.cluster.rng.millis_below(&[5, 60, 300]);
                self.cluster.lab.delay_disk(id, latency);
            }
            _ => {
                for id in NODES {
                    self.cluster.lab.resume(id);
                    self.cluster.start(id);
                }
            }
        }
    }

    /// Cuts a node's links in one direction or in both.
    fn cut_links(&mut self, id: NodeId, outage: Outage) {
        let (inward, outward) =
            self.cluster.rng.pick(&[(true, true), (true, true), (true, false), (false, true)]);
        for other in NODES {
            if inward {
                self.network.outages.insert(Link { from: other, to: id }, outage);
            }
            if outward {
                self.network.outages.insert(Link { from: id, to: other }, outage);
            }
        }
        self.cluster.set_network(&self.network);
    }

    /// Splits the nodes into two random groups.
    fn partition(&mut self) {
        let (left, right): (Vec<_>, Vec<_>) = NODES.into_iter().partition(|_| self.cluster.rng.percent(50));
        for &one in &left {
            for &other in &right {
                self.network.outages.insert(Link { from: one, to: other }, Outage::AllMessages);
                self.network.outages.insert(Link { from: other, to: one }, Outage::AllMessages);
            }
        }
        self.cluster.set_network(&self.network);
    }
}
