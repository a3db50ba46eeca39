//! `examples/swim.rs` under crashes, restarts, partitions, and messages that are lost, late and repeated.

use std::time::Duration;

use quorate_machine::{Chance, Lab, NodeId, Rng, Time};
use quorate_sim::depth;

#[path = "../examples/swim.rs"]
#[allow(dead_code, unreachable_pub, reason = "it is a program")]
mod example;

use example::{Member, State};

const CHAOS: Duration = Duration::from_secs(60);

#[test]
fn swim_converges_to_exactly_the_live_members() {
    for seed in depth::seeds(300) {
        let mut rng = Rng::new(seed);
        let all: Vec<_> = (1..=2 + rng.below(6)).map(NodeId).collect();
        let mut lab: Lab<Member> = Lab::with_seed(seed);
        let start = |lab: &mut Lab<Member>, id| {
            let Ok(()) = lab.start(id, (id, all.clone()));
        };
        for id in &all {
            start(&mut lab, *id);
        }
        let mut losses = rng.fork(1);
        let mut delays = rng.fork(2);
        let loss = Chance::ppm(u32::try_from(rng.below(600_000)).unwrap_or(0));
        lab.lose(move |_, _, _| losses.chance(loss));
        lab.delay(move |_, _, _| delays.span(Duration::from_millis(1)..Duration::from_millis(400)));

        let mut live = all.clone();
        while lab.now() < Time::ZERO + CHAOS {
            lab.run(rng.span(Duration::ZERO..Duration::from_secs(8)));
            let id = all[usize::try_from(rng.below(all.len() as u64)).unwrap_or(0)];
            if live.contains(&id) {
                lab.crash(id);
                live.retain(|other| *other != id);
            } else {
                start(&mut lab, id);
                live.push(id);
            }
            for (from, to, message) in lab.lost().into_iter().step_by(3) {
                lab.send(from, to, message.clone()); // late, and twice
                lab.send(from, to, message);
            }
        }

        lab.lose(|_, _, _| false);
        lab.delay(|_, _, _| Duration::from_millis(1));
        lab.run(Duration::from_secs(60));
        for id in &live {
            for other in &all {
                let expected = if live.contains(other) { State::Alive } else { State::Dead };
                let state = lab.node(*id).map(|node| node.members[other].claim.state);
                assert_eq!(state, Some(expected), "seed {seed}: what {id} believes of {other}");
            }
        }
    }
}
