//! The hybrid clock that reads the system time.
#![allow(clippy::disallowed_types, reason = "the clock under test reads a `SystemTime`")]

use std::{
    thread,
    time::{Duration, UNIX_EPOCH},
};

use quorate_vclock::{HlcStamp, SystemHlc};

#[test]
fn threads_never_get_the_same_stamp() {
    let clock = SystemHlc::with_clock(Duration::ZERO, None, || UNIX_EPOCH + Duration::from_secs(1));
    let work = || (0..5_000).map(|_| clock.now()).collect::<Vec<_>>();
    let stamps =
        thread::scope(|scope| [(); 4].map(|()| scope.spawn(work)).map(|worker| worker.join().unwrap()));
    assert!(stamps.iter().all(|own| own.is_sorted()));
    let mut all = stamps.concat();
    all.sort();
    assert!(all.into_iter().eq((0..20_000).map(|logical| HlcStamp::new(1_000, logical))));
}

#[test]
fn a_wall_clock_before_1970_still_gives_stamps() {
    let clock = SystemHlc::with_clock(Duration::ZERO, None, || UNIX_EPOCH - Duration::from_secs(1));
    assert_eq!([clock.now(), clock.now()], [HlcStamp::new(0, 1), HlcStamp::new(0, 2)]);
    assert_eq!(clock.last(), HlcStamp::new(0, 2));
}

#[test]
fn the_system_time_is_read_in_milliseconds() {
    let years = SystemHlc::new(Duration::ZERO, None).now().wall / (365 * 86_400_000);
    assert!((30..1_000).contains(&years), "{years} years after 1970");
}
