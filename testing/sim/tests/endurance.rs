//! Lasting faults and finite bandwidth, with a register that only n1 writes.

use std::time::Duration;

use quorate_machine::{NodeId, Rng, Tag};
use quorate_sim::{Bandwidth, ConfigOf, Endurance, Marks, NodeSet, Plan, Step, Subject, Verdict, View, run};
use quorate_subjects::{
    register::{Event, Message, Version},
    toy::{Toy, broken::Node},
};

#[derive(Clone, Copy, Default)]
struct RegisterUnderLoad {
    /// One of these nodes gets a lasting fault.
    broken: NodeSet,
    bandwidth: Bandwidth,
    /// The version that the writer must have on disk by the end.
    version_min: u64,
}

impl Subject for RegisterUnderLoad {
    type Machine = Node;
    type App = ();

    fn config(&self, id: NodeId, plan: &Plan, (): &()) -> ConfigOf<Self> {
        Toy::default().config(id, plan, &())
    }

    fn app(&self, _: NodeId, _: &Plan) {}

    fn command(&self, k: u64, _: &mut Rng) -> u64 {
        k
    }

    fn tag_of(&self, event: &Event) -> Option<Tag> {
        Toy::default().tag_of(event)
    }

    fn core(&self, _: &Plan, healthy: NodeSet, _: &mut Rng) -> NodeSet {
        healthy
    }

    fn marks(&self) -> &'static [&'static str] {
        &["down", "crash loop", "hung process", "slow disk", "hung disk", "send only", "receive only"]
    }

    fn mark(&self, view: &View<'_, Self>, _: &Step<'_, Self>, marks: &mut Marks) {
        for fault in view.nodes().iter().filter_map(quorate_sim::Node::lasting_fault) {
            marks.hit(fault.name());
        }
    }

    fn bandwidth(&self, _: &Plan) -> Bandwidth {
        self.bandwidth
    }

    fn message_bytes(&self, _: &Message) -> usize {
        1 << 20
    }

    fn record_bytes(&self, _: &Version) -> usize {
        1 << 20
    }

    fn endurance(&self, _: &Plan) -> Option<Endurance> {
        let endurance = Endurance::new(Duration::from_secs(8), Duration::from_millis(20));
        Some(endurance.stall_max(Duration::from_millis(900)).breaking(1, self.broken))
    }

    fn is_success(&self, event: &Event) -> bool {
        matches!(event, Event::Written { .. })
    }

    fn under_load(&self, view: &View<'_, Self>) -> Result<(), String> {
        let version = view.nodes()[0].image().number;
        if version >= self.version_min { Ok(()) } else { Err(format!("only version {version}")) }
    }
}

/// The invariant on which the run gets stuck, or `None` if it passes.
fn stuck_invariant(subject: RegisterUnderLoad, seed: u64) -> Option<&'static str> {
    match run(&subject, &Plan { seed, ..Plan::default() }).verdict {
        Verdict::Passed => None,
        Verdict::Stuck { invariant, .. } => Some(invariant),
        Verdict::Violated { .. } | Verdict::Undecided { .. } | Verdict::Unrecoverable { .. } => {
            unreachable!("the register has no bug, and no disk is lost")
        }
    }
}

#[test]
fn a_majority_endures_every_fault_of_another_node() {
    let subject = RegisterUnderLoad {
        broken: [2, 3].map(NodeId).into_iter().collect(),
        ..RegisterUnderLoad::default()
    };
    let mut marks = Marks::new(subject.marks());
    for seed in 0..40 {
        let report = run(&subject, &Plan { seed, ..Plan::default() });
        assert_eq!(report.verdict, Verdict::Passed, "seed {seed}");
        marks += &report.marks;
    }

    assert_eq!(marks.missed(), Vec::<&str>::new());
}

#[test]
fn a_protocol_that_needs_the_broken_node_is_stuck() {
    let subject = RegisterUnderLoad { broken: NodeSet::first(1), ..RegisterUnderLoad::default() };
    assert!((0..20).all(|seed| stuck_invariant(subject, seed) == Some("progress under lasting faults")));
}

#[test]
fn links_and_disks_limit_the_throughput() {
    let unlimited = RegisterUnderLoad { version_min: 100, ..RegisterUnderLoad::default() };
    assert_eq!(stuck_invariant(unlimited, 0), None);
    // Each message and record takes a mebibyte, so these rates allow ten per second.
    for bandwidth in [Bandwidth::default().link(10 << 20), Bandwidth::default().disk(10 << 20)] {
        assert!(stuck_invariant(RegisterUnderLoad { bandwidth, ..unlimited }, 0).is_some(), "{bandwidth:?}");
    }
    let ample = Bandwidth::default().link(1 << 30).disk(1 << 30);
    assert_eq!(stuck_invariant(RegisterUnderLoad { bandwidth: ample, ..unlimited }, 0), None);
    assert_eq!(stuck_invariant(RegisterUnderLoad { version_min: 1_000, ..unlimited }, 0), Some("under load"));
}
