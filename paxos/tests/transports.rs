//! Recovery from overload on transports that reorder or lose messages.

use quorate_sim::overload::{
    Limits, Scenario, Transport, assert_recovers_on, assert_snapshot_arrives, scenarios,
};

use crate::{log_overload::Proposals, registers_overload::Swaps};

#[test]
fn most_logs_recover_with_jitter() {
    assert_recovers_on::<Proposals>(Transport::Jitter, scenarios::<Proposals>(120), Limits::BASIC, 7);
}

#[test]
fn most_logs_recover_with_one_stream_per_message() {
    assert_recovers_on::<Proposals>(Transport::Streams, scenarios::<Proposals>(120), Limits::BASIC, 15);
}

#[test]
fn most_logs_recover_with_loss() {
    assert_recovers_on::<Proposals>(Transport::Lossy, scenarios::<Proposals>(120), Limits::BASIC, 10);
}

#[test]
fn most_registers_recover_with_jitter() {
    assert_recovers_on::<Swaps>(Transport::Jitter, scenarios::<Swaps>(120), Limits::BASIC, 2);
}

#[test]
fn most_registers_recover_with_one_stream_per_message() {
    assert_recovers_on::<Swaps>(Transport::Streams, scenarios::<Swaps>(120), Limits::BASIC, 15);
}

#[test]
fn most_registers_recover_with_loss() {
    assert_recovers_on::<Swaps>(Transport::Lossy, scenarios::<Swaps>(120), Limits::BASIC, 10);
}

#[test]
fn a_snapshot_arrives_within_twice_its_size() {
    for transport in [Transport::Ordered, Transport::Jitter, Transport::Streams, Transport::Lossy] {
        let scenarios = scenarios::<Proposals>(24).map(|scenario| Scenario { transport, ..scenario });
        assert_snapshot_arrives::<Proposals>(scenarios, 2.0);
    }
}
