//! Operations as closed intervals of one clock, compared with an oracle that uses only times.

use crate::common::{
    Rng,
    intervals::{interval_oracle, random_intervals},
};
use quorate_consistency::{History, check, spec::Register};
use quorate_sim::depth;

#[test]
fn intervals_that_touch_are_concurrent() {
    let mut good = 0;
    let mut touching = 0;
    for seed in 0..depth::scaled(100_000) {
        let mut rng = Rng(seed);
        let shortest = rng.below(2) as u64;
        let intervals = random_intervals(&mut rng, shortest);
        let expected = interval_oracle(&intervals, 0, 0);
        good += u32::from(expected);
        let ends = |index: u64| {
            intervals.iter().any(|one| one.returned.as_ref().is_some_and(|(end, _)| *end == index))
        };
        touching += u32::from(intervals.iter().any(|one| ends(one.called)));
        let history = History::from_intervals(intervals.iter().cloned()).unwrap();
        assert_eq!(
            check(&Register { initial: 0 }, &history).is_linearizable(),
            Some(expected),
            "{intervals:?}"
        );
    }

    println!("{good} of 100000 are linearizable, in {touching} some intervals touch");
    assert!(!depth::is_full() || (10_000..90_000).contains(&good) && touching > 50_000, "{good} {touching}");
}
