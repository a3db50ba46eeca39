use quorate_machine::Rng;
use quorate_sim::depth;
use quorate_vclock::{Hlc, HlcError, HlcStamp};

use super::execution::{Execution, Kind};

/// The maximum deviation of physical clocks from real time, in both directions.
const EPSILON: u64 = 5;

/// An execution with timestamps, by actors whose physical clocks deviate and jump back.
struct Stamped {
    execution: Execution,
    physical: Vec<u64>,
    stamps: Vec<HlcStamp>,
}

impl Stamped {
    fn random(seed: u64) -> Self {
        let execution = Execution::random(seed, 4, 120);
        let mut rng = Rng::new(seed).fork(1);
        let mut clocks = vec![Hlc::new(2 * EPSILON); execution.actors];
        let mut physical = Vec::new();
        let mut stamps: Vec<HlcStamp> = Vec::new();
        for event in &execution.events {
            let reads = event.instant - EPSILON + rng.below(2 * EPSILON + 1);
            let clock = &mut clocks[event.actor];
            let stamp = match event.kind {
                Kind::Local | Kind::Send => clock.now(reads),
                Kind::Receive(sent) => clock.receive(reads, stamps[sent]),
            };
            stamps.push(stamp.unwrap_or_else(|error| panic!("seed {seed}: {error}")));
            physical.push(reads);
        }
        Self { execution, physical, stamps }
    }
}

/// A cause has a lower timestamp than its effect (Kulkarni et al. 2014, theorem 1).
#[test]
pub(crate) fn stamps_rise_along_happened_before() {
    for seed in 0..40 {
        let Stamped { execution, stamps, .. } = Stamped::random(seed);
        for (cause, effect) in execution.causes() {
            assert!(stamps[cause] < stamps[effect], "seed {seed}: event {cause} led to {effect}");
        }
    }
}

/// A timestamp is never behind the physical clock, and ahead of it by at most the difference between clocks.
/// Its time is the greatest physical time in the event's past, and its counter is at most the number of past
/// events in that tick (theorems 2 and 3, corollaries 1 and 2).
#[test]
pub(crate) fn stamps_stay_near_the_physical_clock() {
    for seed in 0..40 {
        let Stamped { execution, physical, stamps } = Stamped::random(seed);
        for (event, stamp) in stamps.iter().enumerate() {
            let past: Vec<usize> =
                (0..event).filter(|earlier| execution.led_to(*earlier, event)).chain([event]).collect();
            let latest_seen = past.iter().map(|earlier| physical[*earlier]).max().unwrap_or(0);
            let beside = past.iter().filter(|earlier| stamps[**earlier].wall == stamp.wall).count() - 1;
            let ahead = stamp.wall.wrapping_sub(physical[event]);
            assert!(ahead <= 2 * EPSILON, "seed {seed}: {stamp} is {ahead} ahead");
            assert_eq!(stamp.wall, latest_seen, "seed {seed}");
            assert!(u64::from(stamp.logical) <= super::count(beside), "seed {seed}: {stamp}");
        }
    }
}

/// The events up to any timestamp include all causes of each of them (§6.1).
#[test]
pub(crate) fn the_events_up_to_a_stamp_form_a_consistent_cut() {
    for seed in 0..depth::scaled(20) {
        let Stamped { execution, stamps, .. } = Stamped::random(seed);
        for cut in &stamps {
            for (cause, effect) in execution.causes() {
                if stamps[effect] <= *cut {
                    assert!(
                        stamps[cause] <= *cut,
                        "seed {seed}: the cut at {cut} has an effect without its cause"
                    );
                }
            }
        }
    }
}

/// If the physical clock stands still, the counter increases to its maximum. Then there are no more
/// timestamps, instead of timestamps with a later tick.
#[test]
pub(crate) fn the_counter_never_carries_into_time() {
    const LEFT: u32 = 1000;
    let mut clock = Hlc::after(HlcStamp::new(7, u32::MAX - LEFT), 10);
    for logical in u32::MAX - LEFT + 1..=u32::MAX {
        let stamp = clock.now(7);
        assert_eq!(stamp, Ok(HlcStamp::new(7, logical)), "7,{logical} comes next, not {stamp:?}");
    }

    let full = clock.clone();
    let refused = [clock.now(7), clock.now(6), clock.receive(7, HlcStamp::new(7, 3))];
    assert_eq!(refused, [Err(HlcError::LogicalOverflow { wall: 7 }); 3]);
    assert_eq!(clock, full);

    let mut fresh = Hlc::new(10);
    let last = HlcStamp::new(9, u32::MAX);
    assert_eq!(fresh.receive(7, last), Err(HlcError::LogicalOverflow { wall: 9 }));
    assert_eq!(fresh, Hlc::new(10));
    assert_eq!(clock.now(8), Ok(HlcStamp::new(8, 0)));
}

/// A timestamp that is ahead by exactly the allowed drift is accepted. One tick more is rejected, and nothing
/// changes. Timestamps from the past have no limit.
#[test]
pub(crate) fn drift_is_checked_forwards_and_before_anything_changes() {
    for max in [0, 1, 10, 1000] {
        for physical in [5000, 1 << 40] {
            for logical in [0, 5, u32::MAX - 1] {
                let mut clock = Hlc::new(max);
                clock.now(physical).unwrap();
                let before = clock.clone();
                let ahead = clock.receive(physical, HlcStamp::new(physical + max + 1, logical));
                assert_eq!(ahead, Err(HlcError::RemoteAhead { by: max + 1, max }));
                assert_eq!(clock, before);

                let past = clock.receive(physical, HlcStamp::new(0, logical));
                assert_eq!(past, Ok(HlcStamp::new(physical, 1)));

                let edge = clock.receive(physical, HlcStamp::new(physical + max, logical));
                assert_eq!(edge.map(|stamp| stamp.wall), Ok(physical + max), "{max} ticks ahead: {edge:?}");
            }
        }
    }
}

/// A process that persists its bound, and may stop at any time.
struct Process {
    clock: Hlc,
    disk: u64,
    /// The bound that is being written, and when the write ends.
    writing: Option<(u64, u64)>,
}

const WINDOW: u64 = 8;

impl Process {
    fn start(disk: u64, max_drift: u64) -> Self {
        Self { clock: Hlc::restore(disk, max_drift), disk, writing: None }
    }

    /// One step of a driver that persists bounds in the background. Returns the timestamp, if there is one.
    fn step(&mut self, rng: &mut Rng, physical: u64) -> Option<HlcStamp> {
        if let Some((bound, left)) = self.writing.take() {
            if left == 0 {
                self.disk = bound;
                self.clock.persisted(bound);
            } else {
                self.writing = Some((bound, left - 1));
            }
        } else if let Some(bound) = self.clock.needs_persist(physical, WINDOW) {
            self.writing = Some((bound, rng.below(3)));
        }
        let remote = HlcStamp::new(physical + rng.below(6), 0);
        let stamp =
            if rng.below(3) == 0 { self.clock.receive(physical, remote) } else { self.clock.now(physical) };
        stamp.ok()
    }
}

/// Every timestamp is greater than all earlier ones, wherever the process stops and whatever the clock shows
/// after the restart. A bound that was being written may or may not be on disk.
#[test]
pub(crate) fn no_stamp_is_reused_after_a_restart() {
    let mut crashes = 0;
    let mut restarted = 0;
    for seed in 0..30 {
        for crash in 0..60 {
            for written in [false, true] {
                let mut rng = Rng::new(seed);
                let mut process = Process::start(0, u64::MAX);
                let mut physical = 1000;
                let mut highest = None;
                for _ in 0..crash {
                    physical = drifts(&mut rng, physical);
                    highest = highest.max(process.step(&mut rng, physical));
                }

                let disk = match process.writing {
                    Some((bound, _)) if written => bound,
                    _ => process.disk,
                };
                let mut process = Process::start(disk, u64::MAX);
                physical = physical.saturating_sub(rng.below(500));
                for _ in 0..12 {
                    physical = drifts(&mut rng, physical);
                    let Some(stamp) = process.step(&mut rng, physical) else { continue };
                    assert!(
                        Some(stamp) > highest,
                        "seed {seed}, crash at {crash}: {stamp} comes after {highest:?}"
                    );
                    highest = Some(stamp);
                    restarted += 1;
                }
                crashes += 1;
            }
        }
    }
    assert!(
        restarted >= 10 * crashes / 2,
        "only {restarted} stamps after {crashes} restarts: nothing was tried"
    );
}

/// The restart recipe of the documentation, with its numbers. Returns the timestamp, and updates the bound on
/// `disk`.
fn recipe(
    clock: &mut Hlc,
    disk: &mut u64,
    physical: u64,
    remote: Option<HlcStamp>,
) -> Result<HlcStamp, HlcError> {
    let mut attempt = || {
        if let Some(bound) = clock.needs_persist(physical, 1_000) {
            *disk = bound;
            clock.persisted(bound);
        }
        match remote {
            Some(remote) => clock.receive(physical, remote),
            None => clock.now(physical),
        }
    };
    attempt().or_else(|_| attempt())
}

/// However far a peer is ahead within the drift, and however rarely it sends, one retry suffices. Writes stay
/// rare.
#[test]
pub(crate) fn the_recipe_accepts_every_stamp_within_the_drift() {
    for ahead in [0, 499, 1_000, 2_000, 5_000] {
        for pause in [1, 100, 10_000] {
            let mut clock = Hlc::restore(0, 5_000);
            let mut disk = 0;
            let mut writes = 0;
            for physical in (0..1_000).map(|nth| 1_000_000 + nth * pause) {
                let remote = HlcStamp::new(physical + ahead, 0);
                let before = disk;
                let stamp = recipe(&mut clock, &mut disk, physical, Some(remote));
                assert!(
                    stamp.is_ok_and(|stamp| stamp > remote && stamp.wall < disk),
                    "{ahead} ahead, every {pause}: {stamp:?} with the bound {disk}"
                );
                writes += u64::from(disk != before);
            }
            assert!(writes <= 2 + 2 * pause, "{ahead} ahead, every {pause}: {writes} writes");
        }
    }
}

/// Neither a crash loop nor a timestamp that is no longer within the drift moves the bound far into the
/// future.
#[test]
pub(crate) fn the_bound_stays_near_the_physical_clock() {
    let mut disk = 0;
    for physical in (1_000_000..1_010_000).step_by(100) {
        let _ = recipe(&mut Hlc::restore(disk, 5_000), &mut disk, physical, None);
        assert!(disk <= physical + 6_000, "restarts have moved the bound to {disk} at {physical}");
    }

    let mut clock = Hlc::restore(0, 5_000);
    let _ = clock.receive(9_000_000, HlcStamp::new(9_000_000, 0));
    assert_eq!(clock.needs_persist(1_000_000, 1_000), Some(1_001_000), "the wall clock was corrected");
}

/// A physical clock that mostly advances, and sometimes jumps.
fn drifts(rng: &mut Rng, physical: u64) -> u64 {
    match rng.below(12) {
        0 => physical.saturating_sub(rng.below(40)),
        1 => physical + rng.below(20),
        _ => physical + rng.below(3),
    }
}

/// Figure 5 of the paper, with our limits: the new `(l, c)` of a clock at `(l, c)` with the time `physical`,
/// after receiving the timestamp if there is one.
fn figure_5(
    last: HlcStamp,
    physical: u64,
    received: Option<HlcStamp>,
    max: u64,
    bound: u64,
) -> Result<HlcStamp, HlcError> {
    let m = received.unwrap_or(HlcStamp::new(0, 0));
    if m.wall > physical && m.wall - physical > max {
        return Err(HlcError::RemoteAhead { by: m.wall - physical, max });
    }
    let l = if received.is_some() { last.wall.max(m.wall).max(physical) } else { last.wall.max(physical) };
    let ours = u64::from(last.logical);
    let theirs = u64::from(m.logical);
    let c = match (l == last.wall, received.is_some() && l == m.wall) {
        (true, true) => ours.max(theirs) + 1,
        (true, false) => ours + 1,
        (false, true) => theirs + 1,
        (false, false) => 0,
    };
    if l - physical > max {
        return Err(HlcError::LocalAhead { by: l - physical, max });
    }
    if l >= bound {
        return Err(HlcError::BeyondBound { wall: l, bound });
    }
    u32::try_from(c).map(|c| HlcStamp::new(l, c)).map_err(|_| HlcError::LogicalOverflow { wall: l })
}

/// Every step of every small clock follows figure 5, and rejected steps change nothing.
#[test]
fn every_small_step_matches_the_paper() {
    let stamps: Vec<HlcStamp> = (0..4)
        .flat_map(|wall| [0, 1, 2, u32::MAX - 1, u32::MAX].map(|logical| HlcStamp::new(wall, logical)))
        .collect();
    for last in &stamps {
        for bound in [None, Some(2), Some(4)] {
            for max in 0..3 {
                let clock = Hlc::after(*last, max);
                // A clock with a bound was restored, and has advanced since.
                let clock = match bound {
                    None => clock,
                    Some(bound) => match restored(*last, max, bound) {
                        Some(clock) => clock,
                        None => continue,
                    },
                };
                for physical in 0..5 {
                    for received in stamps.iter().copied().map(Some).chain([None]) {
                        let mut stepped = clock.clone();
                        let found = match received {
                            Some(stamp) => stepped.receive(physical, stamp),
                            None => stepped.now(physical),
                        };
                        let expected = figure_5(*last, physical, received, max, bound.unwrap_or(u64::MAX));
                        assert_eq!(found, expected, "{clock:?} reads {physical}, receives {received:?}");
                        match found {
                            Ok(stamp) => assert_eq!(stepped.last(), stamp),
                            Err(_) => assert_eq!(stepped, clock),
                        }
                    }
                }
            }
        }
    }
}

/// A clock with this bound and this last timestamp.
fn restored(last: HlcStamp, max: u64, bound: u64) -> Option<Hlc> {
    let mut clock = Hlc::restore(0, max);
    clock.persisted(bound);
    let before = HlcStamp::new(last.wall, last.logical.checked_sub(1)?);
    clock.receive(last.wall, before).ok().map(|_| clock)
}
