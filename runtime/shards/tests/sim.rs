//! Requests, moves and splits under all faults of the simulator. `SHARDS_SEEDS=1000..9000` runs other plans.

use quorate_sim::{
    depth::{is_full, scaled},
    sweep,
};

use crate::cluster::{Cluster, plan};

#[test]
fn calls_are_strictly_serializable_and_all_comes_to_rest() {
    #[expect(clippy::disallowed_methods, reason = "it only chooses the plans")]
    let seeds = std::env::var("SHARDS_SEEDS").unwrap_or_else(|_| format!("0..{}", scaled(400)));
    let (first, end) = seeds.split_once("..").unwrap();
    let (first, end): (u64, u64) = (first.parse().unwrap(), end.parse().unwrap());
    let middle = first.midpoint(end);
    for (seeds, expects_checkpoints) in [(first..middle, false), (middle..end, true)] {
        let tally = sweep(&Cluster { expects_checkpoints }, seeds, plan)
            .unwrap_or_else(|failure| panic!("{failure}"));
        println!("{tally}");
        if is_full() {
            assert_eq!(tally.marks.missed(), Vec::<&str>::new(), "no run has tested this");
        }
    }
}
