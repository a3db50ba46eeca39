//! A cluster in which only one node still reaches a quorum, and its log is older than those of the others. No
//! node whose log is up to date can lead, so Raft stalls.

use core::time::Duration;

use quorate_consistency::spec::RegisterOp;
use quorate_machine::{NodeId, Time};
use quorate_paxos::log::{Log, Role};
use quorate_sim::{Kind, Node, Observer, Plan, Run, Step, Verdict, View, depth};
use quorate_subjects::paxos::log::{Cluster, ELECTION_TIMEOUT};

/// When the leader, n5, is cut off from all.
const BROKEN_AT: Time = Time::from_nanos(2_500_000_000);

#[derive(Default)]
struct Watch {
    /// The leader at the time of the partition.
    leader: Option<NodeId>,
    /// The longest time after that without an acknowledged write.
    pause: Duration,
}

impl Observer<Cluster> for Watch {
    fn after(&mut self, view: &View<'_, Cluster>, _: &Step<'_, Cluster>) {
        if view.now() < BROKEN_AT {
            let leads = |log: &Log| log.role() == Role::Leader;
            let leader = view.nodes().iter().find(|node| node.machine().is_some_and(leads));
            self.leader = leader.map(Node::id).or(self.leader);
        }
    }

    fn at_end(&mut self, view: &View<'_, Cluster>, _: &Verdict) {
        let mut last = BROKEN_AT;
        for entry in view.history().entries() {
            let is_write = matches!(entry.op.op, RegisterOp::Write(_));
            if entry.kind == Kind::Ok && is_write && entry.at > last {
                self.pause = self.pause.max(entry.at.since(last));
                last = entry.at;
            }
        }
    }
}

#[test]
fn the_only_node_that_reaches_a_quorum_leads_soon() {
    let plan: Plan = include_str!("star.plan").parse().expect("a plan");
    let mut led_by_the_lost_node = 0;
    for seed in 0..depth::scaled(100) {
        let plan = Plan { seed, ..plan.clone() };
        let mut watch = Watch::default();
        let report = Run::new(&Cluster::default(), &plan).observed(&mut watch).go();
        assert!(report.verdict.is_passed(), "seed {seed}: {:?}", report.verdict);
        println!("seed {seed}: {:?} led, {:?} without a write", watch.leader, watch.pause);
        led_by_the_lost_node += u32::from(watch.leader == Some(NodeId(5)));
        assert!(watch.pause <= 4 * ELECTION_TIMEOUT, "seed {seed}: no write for {:?}", watch.pause);
    }
    assert!(!depth::is_full() || led_by_the_lost_node >= 10);
}
