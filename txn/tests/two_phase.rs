//! `examples/two_phase.rs` under crashes, and messages that are lost, late and repeated.

use std::time::Duration;

use quorate_machine::{Chance, Lab, NodeId, Rng};
use quorate_sim::depth;

#[path = "../examples/two_phase.rs"]
#[allow(dead_code, unreachable_pub, reason = "it is a program")]
mod example;

use example::{Log, Node};

#[test]
fn all_participants_reach_the_same_outcome() {
    let mut committed = 0;
    for seed in depth::seeds(20_000) {
        let mut rng = Rng::new(seed);
        let coordinator = NodeId(1);
        let subordinates: Vec<_> = (2..=2 + rng.below(3)).map(NodeId).collect();
        let refuses = |id: NodeId| seed % 4 == 0 && id == subordinates[0];
        let mut lab: Lab<Node> = Lab::with_seed(seed);
        let start = |lab: &mut Lab<Node>, id| {
            let Ok(()) = lab.start(id, !refuses(id));
        };
        start(&mut lab, coordinator);
        for id in &subordinates {
            start(&mut lab, *id);
        }
        let mut losses = rng.fork(1);
        let mut delays = rng.fork(2);
        let loss = Chance::ppm(u32::try_from(rng.below(300_000)).unwrap());
        lab.lose(move |_, _, _| losses.chance(loss));
        lab.delay(move |_, _, _| delays.span(Duration::from_millis(1)..Duration::from_millis(60)));

        let mut ends = Vec::new();
        lab.submit(coordinator, subordinates.clone());
        for _ in 0..rng.below(5) {
            lab.run(rng.span(Duration::ZERO..Duration::from_millis(100)));
            ends.extend(lab.take_events());
            let id = NodeId(1 + rng.below(1 + subordinates.len() as u64));
            start(&mut lab, id); // what was not on its disk is lost
            for (from, to, message) in lab.lost() {
                lab.send(from, to, message.clone()); // late, and twice
                lab.send(from, to, message);
            }
        }
        lab.lose(|_, _, _| false);
        lab.run(Duration::from_secs(2));
        ends.extend(lab.take_events());

        let commits = ends.iter().any(|(_, (commit, _))| *commit);
        assert!(ends.iter().all(|(_, (commit, _))| *commit == commits), "seed {seed}: {ends:?}");
        assert!(!commits || seed % 4 != 0, "seed {seed}: one has refused, and others commit");
        for id in &subordinates {
            let expected = if commits { Log::Committed } else { Log::Nothing };
            assert_eq!(lab.disk(*id), Some(&expected), "seed {seed}: the disk of {id}");
        }
        if commits {
            committed += 1;
        }
    }
    assert!(
        !depth::requires_coverage() || (2_000..18_000).contains(&committed),
        "{committed} transactions committed"
    );
}
