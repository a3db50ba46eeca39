//! The code of "Converting NTP64 timestamps" in the guide.
#![allow(clippy::cast_possible_truncation, reason = "the milliseconds and their ticks fit")]

use quorate_vclock::HlcStamp;

/// The NTP64 time at which a millisecond begins.
fn first_tick(millis: u64) -> u128 {
    (u128::from(millis) << 32) / 1_000
}

/// Takes `timestamp.get_time().as_u64()`.
fn from_ntp64(ntp: u64) -> HlcStamp {
    let ticks = u128::from(ntp);
    let wall = ((ticks * 1_000 + 999) >> 32) as u64;
    HlcStamp::new(wall, (ticks - first_tick(wall)) as u32)
}

/// Returns the number for `NTP64(…)`, or `None` if the timestamp does not fit.
fn to_ntp64(stamp: HlcStamp) -> Option<u64> {
    let ticks = first_tick(stamp.wall) + u128::from(stamp.logical);
    let ntp = u64::try_from(ticks).ok()?;
    (from_ntp64(ntp) == stamp).then_some(ntp)
}

#[test]
fn timestamps_keep_their_order_and_convert_back() {
    let stored = (1_700_000_000 << 32) + (1 << 31); // half a second after 1,700,000,000 s
    assert_eq!(from_ntp64(stored), HlcStamp::new(1_700_000_000_500, 0));
    for ntp in [0, stored - 1, stored, stored + 4_294_966, u64::MAX - 1] {
        assert!(from_ntp64(ntp) < from_ntp64(ntp + 1));
        assert_eq!(to_ntp64(from_ntp64(ntp)), Some(ntp));
    }
    assert_eq!(to_ntp64(HlcStamp::new(1_700_000_000_500, 5_000_000)), None);

    // At startup, continue after the greatest stored timestamp.
    let clock =
        quorate_vclock::SystemHlc::new(std::time::Duration::from_millis(500), Some(from_ntp64(stored)));
    assert!(to_ntp64(clock.now()) > Some(stored));
}

/// This file has the guide's code between its header and its tests.
#[test]
fn the_guide_has_the_tested_code() {
    let (_, rest) = include_str!("ntp64.rs").split_once("\n\n").unwrap();
    let (code, _) = rest.split_once("\n#[test]").unwrap();
    assert!(include_str!("../../docs/guide.md").contains(&format!("```rust\n{code}```\n")));
}
