//! The windows between a leader and a follower follow the rate of their link. The figures are those of the
//! example in `src/replication/link.rs`.

use core::time::Duration;

use bytes::Bytes;
use quorate_machine::Tag;
use quorate_raft::{Body, Command, Index, Refusal};

use crate::{
    clients::is_forward,
    lab::{HEARTBEAT, Lab, carries_entries, id},
    restored::receive,
};

const MB: usize = 1_000_000;
const PROPOSAL_BYTES: usize = 220_000;

/// n1 leads n2, and has just sent it an entry of this size.
fn with_append_in_flight(bytes: usize) -> Lab {
    let mut lab = Lab::with_leader(2);
    lab.submit(id(1), Command::Propose(vec![0; bytes].into()));
    lab.flush(id(1));
    lab
}

/// n2 has forwarded a small proposal, and the response has arrived behind an append of this size.
fn with_response_behind(bytes: usize, latency: Duration) -> Lab {
    let mut lab = with_append_in_flight(bytes);
    lab.propose_and_flush(id(2), "x");
    lab.wait(id(2), latency);
    lab.run();
    lab
}

/// Submits more than any window holds, in one message per proposal. Returns the last proposal's tag.
fn overload(lab: &mut Lab, node: u64) -> Tag {
    let command = Command::Propose(Bytes::from(vec![0; PROPOSAL_BYTES]));
    for _ in 0..50 {
        lab.submit(id(node), command.clone());
        lab.flush(id(node));
    }

    let last = lab.submit(id(node), command);
    lab.flush(id(node));
    last
}

#[test]
fn a_leaders_window_is_measured_by_the_echo_of_a_heartbeat_behind_a_long_queue() {
    let default_window = 8 << 20;
    for (case, bytes_ahead, window) in [("a long queue", MB, 6 * MB), ("a short one", 1_000, default_window)]
    {
        let mut lab = with_append_in_flight(bytes_ahead);
        lab.wake_at_deadline(id(1));

        // This response was sent before the heartbeat arrived, so it measures nothing.
        receive(&mut lab, 2, 1, Body::Appended { matched: Index(1), round: 0 });
        lab.wait(id(1), Duration::from_millis(100));
        lab.run();

        overload(&mut lab, 1);
        assert_eq!(lab.intercept(carries_entries).len(), window.div_ceil(PROPOSAL_BYTES), "{case}");
    }
}

#[test]
fn a_followers_window_is_measured_by_a_response_behind_a_long_queue_of_appends() {
    let batches_after = |bytes_ahead, millis| {
        let mut lab = with_response_behind(bytes_ahead, Duration::from_millis(millis));
        overload(&mut lab, 2);
        lab.intercept(is_forward).len()
    };

    assert_eq!(batches_after(MB, 100), (3 * MB).div_ceil(PROPOSAL_BYTES));
    assert_eq!(batches_after(10_000, 1), batches_after(0, 100), "a short queue shows no rate");
}

/// The outcome timeout is 60 heartbeats.
#[test]
fn after_a_stall_a_proposal_waits_for_the_window_for_most_of_its_timeout() {
    for (heartbeats, is_rejected) in [(35, false), (55, true)] {
        let mut lab = with_response_behind(MB, 40 * HEARTBEAT);
        lab.lose(is_forward);
        let tag = overload(&mut lab, 2);
        lab.run_heartbeats(id(1), heartbeats);
        lab.propose_and_flush(id(2), "later");

        let is_busy = lab.refusal(tag) == Some(Refusal::Busy);
        assert_eq!(is_busy, is_rejected, "after {heartbeats} heartbeats");
    }
}
