//! Decides by load whether to split a range, merge it, or leave it alone.

use core::time::Duration;

use super::{
    hot_keys::HotKeys,
    limits::{LoadLimits, LoadLimitsError},
    split_finder::SplitFinder,
};

/// The keys that a request reads or writes.
#[derive(Debug, PartialEq, Eq)]
pub enum Touched<'a, K> {
    /// A single key.
    Key(&'a K),
    /// The keys from the first up to but excluding the second; if that is empty, the first key.
    Span(&'a K, &'a K),
}

impl<K> Clone for Touched<'_, K> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<K> Copy for Touched<'_, K> {}

impl<K: Ord> Touched<'_, K> {
    pub(super) const fn first(&self) -> &K {
        match self {
            Self::Key(key) | Self::Span(key, _) => key,
        }
    }

    /// Whether all keys of the request are below `border`.
    pub(super) fn is_left_of(&self, border: &K) -> bool {
        match self {
            Self::Key(key) => *key < border,
            Self::Span(from, to) => *from < border && *to <= border,
        }
    }
}

/// What to do with a range.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Decision<K> {
    /// Nothing.
    Keep,
    /// Split it at this key, which becomes the first key of the right half. Then use a new [`LoadSplit`] for
    /// each half.
    Split(K),
    /// A single key has more than half of the load, so a split does not help. Serve the key from several
    /// nodes ([`HotKeys::route`]), or cache it.
    HotKey(K),
    /// Merge it with an adjacent range that also returns `Merge`.
    Merge,
}

/// Load-based splitting for one range. Recommends a split if the load has been high for long enough and a key
/// divides it evenly, and a merge if it has been low for long enough.
///
/// A constant load never causes alternating splits and merges: after a split, at least one half has too much
/// load to merge. See [`LoadLimits::merge_rate`].
///
/// The caller passes the time, measured from any epoch. If it goes backwards, it counts as unchanged. Memory
/// is bounded by the limits. While the range is not hot, recording a request takes a single addition.
///
/// ```
/// use core::time::Duration;
/// use quorate_hashring::{LoadSplit, range::{Decision, LoadLimits, Touched}};
///
/// let mut load = LoadSplit::new(LoadLimits::default(), 42)?;
/// let mut now = Duration::ZERO;
/// for request in 0..60_000_u32 {
///     let key = request.wrapping_mul(2_654_435_761) % 1_000;
///     load.record(Touched::Key(&key), 1, now);
///     now += Duration::from_micros(200); // 5,000 per second
/// }
/// let Decision::Split(at) = load.decide(now) else { panic!("it is too hot") };
/// assert!((380..620).contains(&at));
/// # Ok::<(), quorate_hashring::range::LoadLimitsError>(())
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LoadSplit<K> {
    limits: LoadLimits,
    now: Duration,
    window: Option<Window>,
    /// When the range became hot and sampling started.
    hot_since: Option<Duration>,
    cold_since: Option<Duration>,
    finder: SplitFinder<K>,
    keys: HotKeys<K>,
}

/// The current window, with its load so far.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Window {
    began: Duration,
    load: u64,
}

impl<K: Ord + Clone> LoadSplit<K> {
    /// The number of counters for single keys. The share of a key is known to within a sixteenth of the load.
    const COUNTERS: usize = 16;

    /// Starts without any load. The seed determines which keys are sampled.
    ///
    /// # Errors
    ///
    /// The limits are invalid: see [`LoadLimitsError`].
    pub fn new(limits: LoadLimits, seed: u64) -> Result<Self, LoadLimitsError> {
        limits.check()?;
        let keys = HotKeys::new(Self::COUNTERS)
            .map_err(|error| LoadLimitsError::Samples { samples: error.capacity })?;
        Ok(Self {
            limits,
            now: Duration::ZERO,
            window: None,
            hot_since: None,
            cold_since: None,
            finder: SplitFinder::new(seed),
            keys,
        })
    }

    /// The limits.
    pub const fn limits(&self) -> &LoadLimits {
        &self.limits
    }

    /// Records a request of this cost.
    pub fn record(&mut self, touched: Touched<'_, K>, cost: u64, now: Duration) {
        self.advance(now);
        if let Some(window) = &mut self.window {
            window.load = window.load.saturating_add(cost);
        }

        if self.hot_since.is_some() && cost > 0 {
            self.finder.record(&touched, cost, self.limits.samples);
            if let Touched::Key(key) = touched {
                self.keys.record(key, cost);
            }
        }
    }

    /// The current recommendation. It stays the same until you follow it or the load changes.
    pub fn decide(&mut self, now: Duration) -> Decision<K> {
        self.advance(now);
        if let Some(since) = self.hot_since {
            return self.decide_split(since);
        }
        match self.cold_since {
            Some(since) if self.now.saturating_sub(since) >= self.limits.calm => Decision::Merge,
            _ => Decision::Keep,
        }
    }

    fn decide_split(&mut self, since: Duration) -> Decision<K> {
        if self.now.saturating_sub(since) < self.limits.sustained || self.finder.total() == 0 {
            return Decision::Keep;
        }

        let exceeds_half = |load: u64| u128::from(load) * 2 > u128::from(self.finder.total());
        let hottest = self.keys.top().next().map(|(key, load)| (key.clone(), load));
        match hottest {
            Some((key, load)) if exceeds_half(load.at_least) => return Decision::HotKey(key),
            Some((_, load)) if exceeds_half(load.at_most) => return self.resample(),
            _ => {}
        }

        match self.finder.best(&self.limits) {
            Some(key) => Decision::Split(key.clone()),
            None => self.resample(),
        }
    }

    /// Discards the sample if it allows no decision.
    fn resample(&mut self) -> Decision<K> {
        self.hot_since = Some(self.now);
        self.reset_sample();
        Decision::Keep
    }

    fn reset_sample(&mut self) {
        self.finder.clear();
        self.keys.clear();
    }

    /// Closes the windows that have ended.
    fn advance(&mut self, now: Duration) {
        self.now = self.now.max(now);
        let Some(Window { began, load }) = self.window else {
            self.window = Some(Window { began: self.now, load: 0 });
            return;
        };

        let elapsed = self.now.saturating_sub(began).as_nanos();
        let length = self.limits.window.as_nanos().max(1);
        if elapsed < length {
            return;
        }

        let ended = began.saturating_add(self.limits.window);
        self.record_window(began, ended, load);
        if elapsed >= 2 * length {
            self.record_window(ended, self.now, 0);
        }

        let began = self.now.saturating_sub(nanoseconds(elapsed % length));
        self.window = Some(Window { began, load: 0 });
    }

    /// Updates the hot and cold periods with the load of a window.
    fn record_window(&mut self, began: Duration, ended: Duration, load: u64) {
        const SECOND: u128 = 1_000_000_000;
        let window = self.limits.window.as_nanos();
        let reaches = |rate: u64| u128::from(load) * SECOND >= u128::from(rate).saturating_mul(window);

        if !reaches(self.limits.split_rate) {
            self.hot_since = None;
            self.reset_sample();
        } else if self.hot_since.is_none() {
            self.hot_since = Some(ended);
        }

        if reaches(self.limits.merge_rate) {
            self.cold_since = None;
        } else if self.cold_since.is_none() {
            self.cold_since = Some(began);
        }
    }
}

/// Converts a count of nanoseconds, which is less than a window.
fn nanoseconds(count: u128) -> Duration {
    const SECOND: u128 = 1_000_000_000;
    let whole = u64::try_from(count / SECOND).unwrap_or(u64::MAX);
    Duration::new(whole, u32::try_from(count % SECOND).unwrap_or(0))
}
