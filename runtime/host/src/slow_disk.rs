//! Detects when the disk has become too slow, and when it has recovered.

use std::{
    sync::{Mutex, PoisonError},
    time::Duration,
};

use tokio::time::Instant;

/// A disk counts as fast again after this time without a slow sync.
const RECOVERED_AFTER: Duration = Duration::from_secs(60);

/// Judges the syncs of the journal.
#[derive(Debug, Default)]
pub(crate) struct SlowDisk(Mutex<Syncs>);

#[derive(Debug, Default)]
struct Syncs {
    /// Longer syncs are slow.
    limit: Option<Duration>,
    /// `None` while the disk is fast.
    slow: Option<SlowSyncs>,
}

/// The slow syncs since the disk was last fast.
#[derive(Clone, Copy, Debug)]
struct SlowSyncs {
    latest: Instant,
    count: u64,
}

/// A change of the disk's speed, which is logged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Transition {
    Slow,
    /// After this many slow syncs.
    FastAgain(u64),
}

impl SlowDisk {
    pub(crate) fn set_limit(&self, limit: Duration) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).limit = Some(limit);
    }

    pub(crate) fn classify(&self, now: Instant, took: Duration) -> Option<Transition> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).classify(now, took)
    }
}

impl Syncs {
    fn classify(&mut self, now: Instant, took: Duration) -> Option<Transition> {
        let is_slow = took > self.limit?;
        match self.slow {
            None if is_slow => {
                self.slow = Some(SlowSyncs { latest: now, count: 1 });
                Some(Transition::Slow)
            }
            Some(SlowSyncs { count, .. }) if is_slow => {
                self.slow = Some(SlowSyncs { latest: now, count: count + 1 });
                None
            }
            Some(SlowSyncs { latest, count }) if now.duration_since(latest) >= RECOVERED_AFTER => {
                self.slow = None;
                Some(Transition::FastAgain(count))
            }
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tokio::time::Instant;

    use super::{SlowDisk, Transition};

    #[test]
    fn a_slow_disk_is_reported_once_and_its_end_too() {
        let disk = SlowDisk::default();
        let start = Instant::now();
        let classify = |second, millis| {
            disk.classify(start + Duration::from_secs(second), Duration::from_millis(millis))
        };
        assert_eq!(classify(0, 5_000), None, "no limit is set");
        disk.set_limit(Duration::from_millis(100));
        let transitions = [(1, 100), (2, 101), (3, 900), (4, 1), (62, 1), (63, 1), (64, 1), (65, 101)]
            .map(|(second, millis)| classify(second, millis));
        let mut expected = [None; 8];
        expected[1] = Some(Transition::Slow);
        expected[5] = Some(Transition::FastAgain(2));
        expected[7] = Some(Transition::Slow);
        assert_eq!(transitions, expected);
    }
}
