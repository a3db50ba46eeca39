//! Operations as closed intervals of one clock, compared with an oracle that uses only times.

use crate::common::{
    Rng,
    intervals::{interval_oracle, random_intervals},
};
use quorate_consistency::{History, check, spec::Register};
use quorate_sim::depth;

#[test]
fn intervals_that_touch_are_concurrent() {
    let mut linearizable = 0;
    let mut touching = 0;
    for seed in 0..depth::scaled(100_000) {
        let mut rng = Rng(seed);
        let shortest = rng.below(2) as u64;
        let intervals = random_intervals(&mut rng, shortest);
        let expected = interval_oracle(&intervals);
        linearizable += u32::from(expected);

        let is_return_time = |time: u64| {
            intervals.iter().any(|interval| interval.returned.as_ref().is_some_and(|(end, _)| *end == time))
        };
        touching += u32::from(intervals.iter().any(|interval| is_return_time(interval.called)));

        let history = History::from_intervals(intervals.iter().cloned()).unwrap();
        assert_eq!(
            check(&Register { initial: 0 }, &history).is_linearizable(),
            Some(expected),
            "{intervals:?}"
        );
    }

    println!("{linearizable} of 100000 are linearizable, in {touching} some intervals touch");
    if depth::is_full() {
        assert!((10_000..90_000).contains(&linearizable), "{linearizable} {touching}");
        assert!(touching > 50_000, "{linearizable} {touching}");
    }
}
