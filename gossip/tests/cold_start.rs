//! Members that start together, with the same seed addresses.

use std::{cell::Cell, rc::Rc, time::Duration};

use quorate_gossip::{Builder, Command, Gossip, Lab, NodeId};
use quorate_machine::Rng;
use quorate_sim::depth;
use quorate_subjects::gossip::start_member;

use super::driver::{SECOND, ms};

/// Starts the nodes in a random order, and loses all their messages until `outage` after the last start. The seed
/// nodes are 1 to `seeds`, so those above `nodes` are dead.
fn cold_start(run: u64, nodes: u64, seeds: u64, outage: Duration) -> Lab<Gossip> {
    let mut rng = Rng::new(run);
    let mut ids: Vec<_> = (1..=nodes).map(NodeId).collect();
    ids.sort_by_cached_key(|_| rng.draw());
    let seeds: Vec<_> = (1..=seeds).map(NodeId).collect();

    let mut lab = Lab::with_seed(run);
    lab.lose(|_, _, _| true);
    for id in ids {
        start_member(&mut lab, id, Builder::lan, &seeds);
        lab.run(ms(20));
    }

    lab.run(outage);
    lab.lose(|_, _, _| false);
    lab
}

#[track_caller]
fn assert_one_group_forms(nodes: u64, seeds: u64, outage: Duration) {
    for run in 0..depth::scaled(200).max(8) {
        let mut lab = cold_start(run, nodes, seeds, outage);
        lab.run(5 * SECOND);
        for id in (1..=nodes).map(NodeId) {
            let peers = lab.node(id).expect("it has started").peers().count() as u64;
            assert_eq!(peers, nodes - 1, "the peers of {id} in run {run}");
        }
    }
}

#[test]
pub(crate) fn members_that_start_together_form_one_group() {
    assert_one_group_forms(5, 3, Duration::ZERO);
    assert_one_group_forms(10, 3, Duration::ZERO);
    assert_one_group_forms(10, 10, Duration::ZERO);
    assert_one_group_forms(3, 32, Duration::ZERO);
}

/// The outage ends just after the nodes have tried to heal, so the next attempt would be too late.
#[test]
pub(crate) fn members_form_one_group_after_a_long_outage_at_their_start() {
    assert_one_group_forms(10, 3, 11 * SECOND);
}

/// Counts the messages that node 1 sends from now on to nodes other than 2.
fn count_pings_to_dead_seeds(lab: &mut Lab<Gossip>) -> Rc<Cell<u64>> {
    let count = Rc::new(Cell::new(0));
    let shared = Rc::clone(&count);
    lab.lose(move |from, to, _| {
        if from == NodeId(1) && to != NodeId(2) {
            shared.set(shared.get() + 1);
        }
        false
    });
    count
}

#[test]
pub(crate) fn dead_seeds_are_retried_only_a_few_times() {
    let mut lab = cold_start(1, 2, 32, Duration::ZERO);
    let pings = count_pings_to_dead_seeds(&mut lab);
    lab.run(9 * SECOND);
    assert!(pings.get() <= 4 * 30 + 1, "{} pings", pings.get());

    // A later `Join` pings its address once, and healing pings one seed address every ten seconds.
    pings.set(0);
    lab.submit(NodeId(1), Command::Join(vec![NodeId(3).to_string().into()]));
    lab.run(60 * SECOND);
    assert!(pings.get() <= 1 + 6, "{} pings", pings.get());
}
