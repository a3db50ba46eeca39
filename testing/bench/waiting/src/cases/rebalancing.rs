//! A rebalancing plan of hashring. It holds no commands, so the backlog is the moves that have not begun.

use quorate_hashring::{Node, Nodes, Plan, SlotSpec, Slots, plan::Progress};

use crate::{
    case::{Backlog, Case},
    meter::{Kind, Meter},
};

pub(super) fn cases() -> Vec<Case> {
    vec![Case::new("rebalancing: live replicas of the last region", live_replicas).backlog(Backlog::Stays)]
}

/// Every slot moves from one node to another.
fn live_replicas(meter: &mut Meter<'_>) {
    let count = u32::try_from(meter.size).expect("a small number");
    let plan =
        Plan::between(&slots_on("old", count), &slots_on("new", count), 1).expect("the slots are the same");
    let progress = Progress::new(&plan);
    meter.measurement.waiting = plan.moves().count();

    let last = plan.changes().len() - 1;
    let mut live = None;
    meter.count(Kind::Command, &mut || {
        live = plan.live(&progress, last).expect("the progress is that of the plan");
        0
    });
    assert_eq!(live, Some(vec!["old".into()]));
}

fn slots_on(name: &str, count: u32) -> Slots {
    let nodes = Nodes::of([Node::new(name)]).expect("one name");
    Slots::new(SlotSpec { count, copies: 1, ..SlotSpec::default() }).expect("a valid count").with_nodes(nodes)
}
