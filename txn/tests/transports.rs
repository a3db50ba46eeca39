//! Recovery from overload on transports that reorder or lose messages.

use quorate_sim::overload::{Limits, Transport, assert_recovers_on, scenarios};

use crate::overload::Transactions;

#[test]
fn most_runs_recover_with_jitter() {
    assert_recovers_on::<Transactions>(Transport::Jitter, scenarios::<Transactions>(120), Limits::BASIC, 2);
}

#[test]
fn most_runs_recover_with_one_stream_per_message() {
    assert_recovers_on::<Transactions>(Transport::Streams, scenarios::<Transactions>(120), Limits::BASIC, 15);
}

#[test]
fn most_runs_recover_with_loss() {
    assert_recovers_on::<Transactions>(Transport::Lossy, scenarios::<Transactions>(120), Limits::BASIC, 10);
}
