//! Checks that the comparisons of consistency checkers reject wrong verdicts.

use std::time::Duration;

use quorate_bench::{linearizability::TimedVerdict, transactions::time_of};

#[test]
#[should_panic(expected = "the verdict is wrong")]
fn a_checker_that_accepts_a_wrong_read_is_rejected() {
    TimedVerdict { linearizable: true, time: Duration::ZERO, steps: 0 }.check(false);
}

#[test]
#[should_panic(expected = "the verdict is wrong")]
fn a_checker_that_gives_up_is_rejected() {
    time_of((None, Duration::ZERO));
}
