//! Recovery from overload on transports that reorder or lose messages.

use quorate_sim::overload::{Limits, Transport, assert_recovers_on};

use crate::{overload::disturbances, overload_clients::InMemory};

#[track_caller]
fn assert_most_recover(transport: Transport, failing_percent_max: usize) {
    assert_recovers_on::<InMemory>(
        transport,
        disturbances::<InMemory>(24),
        Limits::BASIC,
        failing_percent_max,
    );
}

#[test]
fn most_runs_recover_with_jitter() {
    let failing_percent_max = 2;
    assert_most_recover(Transport::Jitter, failing_percent_max);
}

#[test]
fn most_runs_recover_with_one_stream_per_message() {
    let failing_percent_max = 15;
    assert_most_recover(Transport::Streams, failing_percent_max);
}

#[test]
fn most_runs_recover_with_loss() {
    let failing_percent_max = 10;
    assert_most_recover(Transport::Lossy, failing_percent_max);
}
