//! The retransmission rule: what is only queued is not sent again, and what is lost is.

use std::time::Duration;

use quorate_machine::{
    Time,
    pacer::{self, Pacer, Sent},
};

const TIMEOUT: Duration = Duration::from_millis(100);

fn at(millis: u64) -> Time {
    Time::ZERO + Duration::from_millis(millis)
}

/// Ten requests, a millisecond apart.
fn requests() -> Vec<Sent> {
    (0..10).map(|millis| Sent::at(at(millis))).collect()
}

/// How many of the requests are sent again.
fn resend(pacer: &mut Pacer, now: Time, requests: &mut [Sent]) -> usize {
    let mut count = 0;
    for request in requests {
        if pacer.should_resend(now, request, TIMEOUT) {
            count += 1;
        }
    }
    count
}

#[test]
fn nothing_is_resent_while_responses_arrive_in_order() {
    let mut pacer = Pacer::default();
    let mut waiting = requests();

    for nth in 1..=10 {
        let now = at(90 * nth);
        assert_eq!(resend(&mut pacer, now, &mut waiting), 0);
        pacer.on_response(now, Some(waiting.remove(0)));
    }
}

#[test]
fn overtaken_requests_are_resent_after_one_timeout() {
    let mut pacer = Pacer::default();
    let mut waiting = requests();
    pacer.on_response(at(50), Some(waiting.remove(3)));

    assert_eq!(resend(&mut pacer, at(99), &mut waiting), 0);
    assert_eq!(resend(&mut pacer, at(110), &mut waiting), 3);
}

#[test]
fn an_unresponsive_peer_gets_single_probes_with_bounded_backoff() {
    let mut pacer = Pacer::default();
    let mut waiting = requests();

    let mut probes = Vec::new();
    for millis in 0..5_000 {
        for _ in 0..resend(&mut pacer, at(millis), &mut waiting) {
            probes.push(millis);
        }
    }
    assert_eq!(probes, [100, 300, 700, 1_500, 3_100, 4_700]);
}

#[test]
fn all_requests_are_resent_if_only_the_probe_gets_a_response() {
    let mut pacer = Pacer::default();
    let mut waiting = requests();
    assert_eq!(resend(&mut pacer, at(110), &mut waiting), 1);
    pacer.on_response(at(120), Some(waiting.remove(0)));

    assert_eq!(resend(&mut pacer, at(219), &mut waiting), 0, "the response may be to the first copy");
    assert_eq!(resend(&mut pacer, at(220), &mut waiting), 9);
}

#[test]
fn a_needless_probe_raises_the_timeout_for_a_while() {
    let mut pacer = Pacer::default();
    let mut slow = Sent::at(at(0));
    assert!(pacer.should_resend(at(100), &mut slow, TIMEOUT));
    pacer.on_response(at(250), Some(slow));
    assert_eq!(pacer.due_at(Sent::at(at(600)), TIMEOUT), at(700), "the first copy may have been lost");

    pacer.on_response(at(500), None);
    assert_eq!(pacer.due_at(Sent::at(at(600)), TIMEOUT), at(1_100));

    pacer.on_response(at(4_001), Some(Sent::at(at(4_000))));
    assert_eq!(pacer.due_at(Sent::at(at(5_000)), TIMEOUT), at(5_100));
}

#[test]
fn backoff_is_forgotten_on_an_idle_link() {
    let mut pacer = Pacer::default();
    let mut abandoned = requests();
    for millis in 0..3_000 {
        resend(&mut pacer, at(millis), &mut abandoned);
    }

    let mut request = Sent::at(at(60_000));
    assert_eq!(pacer.due_at(request, TIMEOUT), at(60_100));
    assert!(pacer.should_resend(at(60_100), &mut request, TIMEOUT));
    assert_eq!(pacer.due_at(request, TIMEOUT), at(60_300));
}

#[test]
fn a_copy_outside_the_pacer_postpones_the_next_one() {
    let mut request = Sent::at(at(0));
    request.on_resent(at(70));
    assert_eq!(Pacer::default().due_at(request, TIMEOUT), at(170));
}

#[test]
fn a_small_probe_needs_no_backoff() {
    let mut pacer = Pacer::default();
    let mut request = Sent::at(at(0));
    assert!(pacer.should_resend(at(100), &mut request, TIMEOUT));

    pacer.reset_backoff();
    assert_eq!(pacer.due_at(request, TIMEOUT), at(200));
}

#[test]
fn the_timeout_stays_high_while_responses_are_nearly_as_slow() {
    let mut pacer = Pacer::default();
    pacer.on_response(at(400), Some(Sent::at(at(0))));
    for second in 1..10 {
        pacer.on_response(at(1_000 * second + 300), Some(Sent::at(at(1_000 * second))));
    }
    assert_eq!(pacer.due_at(Sent::at(at(10_000)), TIMEOUT), at(10_800), "twice the slowest response");
}

#[test]
fn a_load_is_light_if_it_has_few_bytes_with_its_headers() {
    assert!(pacer::is_light_load(10, 1_000), "a few small requests");
    assert!(!pacer::is_light_load(1, 1_000_000), "one large request");
    assert!(!pacer::is_light_load(100_000, 0), "many empty requests");
}

#[test]
fn bytes_and_times_convert_by_the_rate_of_the_link() {
    assert_eq!(pacer::time_for_copy(125_000), Duration::from_secs(1));
    assert_eq!(pacer::bytes_within(TIMEOUT * 3, 1_000, TIMEOUT * 2), 1_500);
    assert_eq!(pacer::bytes_within(Duration::MAX, 1_000, Duration::ZERO), usize::MAX);
}
