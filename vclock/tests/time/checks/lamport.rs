use std::collections::BTreeSet;

use quorate_vclock::{Lamport, LamportStamp};

use super::execution::{Execution, Kind};

/// A cause has a lower timestamp than its effect, and no two timestamps are equal.
#[test]
pub(crate) fn stamps_rise_along_happened_before() {
    for seed in 0..40 {
        let execution = Execution::random(seed, 4, 120);
        let stamps = stamped(&execution);
        for (cause, effect) in execution.causes() {
            assert!(stamps[cause] < stamps[effect], "seed {seed}: event {cause} led to {effect}");
            assert!(stamps[cause].time < stamps[effect].time, "seed {seed}: event {cause} led to {effect}");
        }
        let distinct: BTreeSet<_> = stamps.iter().collect();
        assert_eq!(distinct.len(), stamps.len(), "seed {seed}");
    }
}

fn stamped(execution: &Execution) -> Vec<LamportStamp<usize>> {
    let mut clocks = vec![Lamport::new(); execution.actors];
    let mut stamps: Vec<LamportStamp<usize>> = Vec::new();
    for event in &execution.events {
        let clock = &mut clocks[event.actor];
        let time = match event.kind {
            Kind::Local | Kind::Send => clock.tick(),
            Kind::Receive(sent) => clock.observe(stamps[sent].time),
        };
        stamps.push(LamportStamp::new(time.unwrap(), event.actor));
    }
    stamps
}
