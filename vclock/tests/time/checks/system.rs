//! `SystemHlc`, with a wall clock that the test sets.
#![allow(clippy::disallowed_types, reason = "the clock under test reads a `SystemTime`")]

use std::{
    cell::Cell,
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use quorate_machine::Rng;
use quorate_vclock::{Hlc, HlcError, HlcStamp, SystemHlc};

const NOON: u64 = 1_700_000_000_000;

thread_local! {
    static MILLIS: Cell<u64> = const { Cell::new(0) };
}

fn wall() -> SystemTime {
    UNIX_EPOCH + Duration::from_millis(MILLIS.get())
}

fn clock_at_noon(max_drift: Duration) -> SystemHlc {
    MILLIS.set(NOON);
    SystemHlc::with_clock(max_drift, None, wall)
}

/// The wall clock jumps by up to an hour in both directions. The model is an `Hlc` without a drift limit.
#[test]
pub(crate) fn stamps_increase_with_any_wall_clock() {
    let clock = clock_at_noon(Duration::from_millis(500));
    let mut model = Hlc::new(u64::MAX);
    let mut rng = Rng::new(47);
    let mut last = HlcStamp::default();
    let mut rejected = 0;
    for _ in 0..5_000 {
        let jump = if rng.below(50) == 0 { 3_600_000 } else { 2 };
        MILLIS.set(MILLIS.get() + rng.below(2 * jump + 1) - jump);
        let physical = MILLIS.get();
        let remote = HlcStamp::new(physical + rng.below(1_200) - 600, u32::try_from(rng.below(9)).unwrap());
        let stamp = if rng.below(2) == 0 {
            let stamp = clock.now();
            assert_eq!(model.now(physical), Ok(stamp));
            stamp
        } else if remote.wall > physical + 500 {
            assert_eq!(
                clock.update(remote),
                Err(HlcError::RemoteAhead { by: remote.wall - physical, max: 500 })
            );
            rejected += 1;
            continue;
        } else {
            let stamp = clock.update(remote).unwrap();
            assert_eq!(model.receive(physical, remote), Ok(stamp));
            stamp
        };
        assert!(stamp > last);
        last = stamp;
    }
    assert!(rejected > 0);
}

#[test]
pub(crate) fn the_drift_limit_is_exact_and_does_not_accumulate() {
    let clock = clock_at_noon(Duration::from_millis(500));
    assert_eq!(clock.update(HlcStamp::new(NOON + 500, 7)), Ok(HlcStamp::new(NOON + 500, 8)));
    assert_eq!(clock.update(HlcStamp::new(NOON + 501, 0)), Err(HlcError::RemoteAhead { by: 501, max: 500 }));
    assert_eq!(clock.now(), HlcStamp::new(NOON + 500, 9));
}

#[test]
pub(crate) fn no_received_stamp_exhausts_the_clock() {
    let clock = clock_at_noon(Duration::MAX);
    assert_eq!(clock.update(HlcStamp::new(NOON, u32::MAX)), Ok(HlcStamp::new(NOON + 1, 0)));
    assert!(clock.update(HlcStamp::new(u64::MAX, u32::MAX)).is_err());
    assert_eq!(clock.now(), HlcStamp::new(NOON + 1, 1));
}

/// While a peer is ahead, all timestamps have its time, and only the counter increases.
#[test]
pub(crate) fn every_stamp_can_be_packed() {
    let clock = clock_at_noon(Duration::from_millis(500));
    clock.update(HlcStamp::new(NOON + 400, 65_533)).unwrap();
    let stamps = [clock.now(), clock.now(), clock.update(HlcStamp::new(NOON + 450, 70_000)).unwrap()];
    let expected = [(400, 65_535), (401, 0), (451, 0)];
    assert_eq!(stamps, expected.map(|(ahead, logical)| HlcStamp::new(NOON + ahead, logical)));
    assert!(stamps.iter().all(|stamp| stamp.pack(0).is_ok()));
}

/// A peer was ahead, so the wall clock is behind the stored timestamp.
#[test]
pub(crate) fn a_restarted_clock_continues_after_the_stored_stamp() {
    let max_drift = Duration::from_millis(500);
    let stored = clock_at_noon(max_drift).update(HlcStamp::new(NOON + 500, 0)).unwrap();
    let restart = |last| SystemHlc::with_clock(max_drift, Some(last), wall).now();
    assert_eq!(restart(stored), HlcStamp::new(NOON + 500, 2));

    // The wall clock was stepped back, or the host has booted without the time.
    for millis in [NOON - 1, NOON - 3_600_000, 0] {
        MILLIS.set(millis);
        assert_eq!(restart(stored), HlcStamp::new(NOON + 500, 2));
    }

    assert_eq!(restart(HlcStamp::new(u64::MAX, u32::MAX)).wall, u64::MAX, "the time wraps around");
}
