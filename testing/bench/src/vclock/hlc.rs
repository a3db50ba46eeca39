//! Hybrid logical clocks. `SystemHlc` and `uhlc` take a lock, and `Hlc` does not. The physical clock is an
//! atomic integer, except in the contest that reads the system clock. `SystemHlc` and `uhlc` both get it as a
//! `SystemTime`, and convert it as they do the system clock.
#![expect(clippy::disallowed_types, reason = "the clocks under test take a `SystemTime`")]

use core::{
    hint::black_box,
    sync::atomic::{AtomicU64, Ordering},
    time::Duration,
};
use std::time::{SystemTime, UNIX_EPOCH};

use quorate_vclock::{Hlc, HlcStamp, SystemHlc};
use uhlc::{HLC, HLCBuilder, ID, NTP64, Timestamp};

use crate::contest::{Contest, Entrant};

/// The physical clock, in milliseconds. It is global, because `uhlc` takes a plain function as its clock.
static PHYSICAL: AtomicU64 = AtomicU64::new(0);

/// How far the physical clock moves between two timestamps.
const STEP: u64 = 1;

/// `uhlc` has 2³² units per second.
const UNITS_PER_MILLISECOND: u64 = (1_u64 << 32).div_ceil(1_000);

/// More than the received timestamps get ahead in the longest turn.
const DRIFT_MAX: Duration = Duration::from_secs(100_000);

fn physical_time() -> SystemTime {
    UNIX_EPOCH + Duration::from_millis(PHYSICAL.load(Ordering::Relaxed))
}

fn physical_ntp_time() -> NTP64 {
    physical_time().duration_since(UNIX_EPOCH).unwrap_or_default().into()
}

fn new_uhlc() -> HLC {
    PHYSICAL.store(STEP, Ordering::Relaxed);
    let id = ID::try_from([1]).unwrap_or_else(|_| ID::rand());
    HLCBuilder::new().with_id(id).with_clock(physical_ntp_time).with_max_delta(DRIFT_MAX).build()
}

fn new_hlc() -> Hlc {
    PHYSICAL.store(STEP, Ordering::Relaxed);
    Hlc::new(u64::MAX)
}

fn new_system_hlc() -> SystemHlc {
    PHYSICAL.store(STEP, Ordering::Relaxed);
    SystemHlc::with_clock(Duration::MAX, None, physical_time)
}

/// Advances the physical clock and returns its time.
fn advance(step: u64) -> u64 {
    let now = PHYSICAL.load(Ordering::Relaxed) + step;
    PHYSICAL.store(now, Ordering::Relaxed);
    now
}

pub(super) fn contests() -> Vec<Contest> {
    vec![
        stamps("a stamp, the physical clock stands still", 0),
        stamps("a stamp, the physical clock moves on", STEP),
        system_stamps(),
        received(),
    ]
}

fn contest(label: &str, entrants: [Entrant; 3]) -> Contest {
    Contest { label: label.to_owned(), operations: 1, entrants: entrants.into() }
}

/// Issues one timestamp and then `times` more. Returns how many of these are greater than the previous one.
fn count_rising<S: Ord>(times: u64, mut issue: impl FnMut() -> S) -> u64 {
    let mut last = issue();
    let mut rising = 0;
    for _ in 0..times {
        let stamp = issue();
        rising += u64::from(stamp > last);
        last = stamp;
    }
    rising
}

fn stamps(label: &str, step: u64) -> Contest {
    let plain = Entrant::new("quorate", move |times| {
        let mut clock = new_hlc();
        count_rising(times, || black_box(&mut clock).now(advance(step)).expect("the clock has no limit"))
    });

    let locked = Entrant::new("SystemHlc", move |times| {
        let clock = new_system_hlc();
        count_rising(times, || {
            advance(step);
            black_box(&clock).now()
        })
    });

    let peer = Entrant::new("uhlc", move |times| {
        let clock = new_uhlc();
        count_rising(times, || {
            advance(step);
            black_box(&clock).new_timestamp()
        })
    });
    contest(label, [plain, locked, peer])
}

/// `uhlc` has its default settings, and `SystemHlc` the same maximum drift.
fn system_stamps() -> Contest {
    let mut plain = new_hlc();
    let locked = SystemHlc::new(Duration::from_millis(500), None);
    let peer = HLC::default();
    let millis =
        || UNIX_EPOCH.elapsed().map_or(0, |elapsed| u64::try_from(elapsed.as_millis()).unwrap_or(u64::MAX));
    let entrants = [
        Entrant::new("quorate", move |times| {
            count_rising(times, || plain.now(millis()).expect("the clock has no limit"))
        }),
        Entrant::new("SystemHlc", move |times| count_rising(times, || locked.now())),
        Entrant::new("uhlc", move |times| count_rising(times, || peer.new_timestamp())),
    ];
    contest("a stamp, from the system clock", entrants)
}

/// Passes `times` timestamps to `accept`, each ahead of the physical clock and of all earlier ones. Returns how
/// many it has accepted, and the last one.
fn receive_all(times: u64, mut accept: impl FnMut(u64) -> bool) -> (u64, u64) {
    let mut accepted = 0;
    let mut last = 0;
    for message in 0..times {
        last = advance(STEP) + (message + 1) * STEP;
        accepted += u64::from(accept(last));
    }
    (accepted, last)
}

/// The result is the number of accepted messages, plus 1 if the clock is then ahead of the last. `uhlc` does less
/// work here, because it returns no timestamp.
fn received() -> Contest {
    let plain = Entrant::new("quorate", move |times| {
        let mut clock = new_hlc();
        let (accepted, last) = receive_all(times, |time| {
            black_box(&mut clock).receive(PHYSICAL.load(Ordering::Relaxed), HlcStamp::new(time, 3)).is_ok()
        });
        accepted + u64::from(clock.now(0).is_ok_and(|next| next > HlcStamp::new(last, 3)))
    });

    let locked = Entrant::new("SystemHlc", move |times| {
        let clock = new_system_hlc();
        let (accepted, last) =
            receive_all(times, |time| black_box(&clock).update(HlcStamp::new(time, 3)).is_ok());
        accepted + u64::from(clock.now() > HlcStamp::new(last, 3))
    });

    let peer = Entrant::new("uhlc", move |times| {
        let clock = new_uhlc();
        let stamp = |time: u64| Timestamp::new(NTP64(time * UNITS_PER_MILLISECOND + 3), *clock.get_id());
        let (accepted, last) =
            receive_all(times, |time| black_box(&clock).update_with_timestamp(&stamp(time)).is_ok());
        accepted + u64::from(clock.new_timestamp() > stamp(last))
    });
    contest("a stamp received, ahead of the clock", [plain, locked, peer])
}

#[cfg(test)]
mod tests {
    use super::{Entrant, count_rising, system_stamps};

    #[test]
    #[should_panic(expected = "(\"wrong\", 0)")]
    fn an_entrant_that_repeats_a_stamp_is_rejected() {
        let mut contest = system_stamps();
        contest.entrants.push(Entrant::new("wrong", |times| count_rising(times, || 7)));
        contest.check(3);
    }
}
