//! Recovery from overload on transports that reorder or lose messages.

use quorate_sim::overload::{Limits, Transport, assert_recovers_on, scenarios};

use crate::overload_clients::InMemory;

#[test]
fn most_runs_recover_with_jitter() {
    assert_recovers_on::<InMemory>(Transport::Jitter, scenarios::<InMemory>(24), Limits::BASIC, 2);
}

#[test]
fn most_runs_recover_with_one_stream_per_message() {
    assert_recovers_on::<InMemory>(Transport::Streams, scenarios::<InMemory>(24), Limits::BASIC, 15);
}

#[test]
fn most_runs_recover_with_loss() {
    assert_recovers_on::<InMemory>(Transport::Lossy, scenarios::<InMemory>(24), Limits::BASIC, 10);
}
