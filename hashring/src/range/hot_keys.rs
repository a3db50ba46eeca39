//! Finds the most requested keys in bounded memory.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    vec::Vec,
};

use crate::{
    nodes::NodeIx,
    place::{Place, PlaceExt as _},
};

/// Hot key detection: finds the most frequent keys (heavy hitters) of a stream with a fixed number of
/// counters. This is the Space-Saving algorithm (Metwally, Agrawal and El Abbadi 2005).
///
/// With `m` counters, each count is at most `total / m` too high, and its possible error is known. No key
/// with more than `total / m` is missed. Recording a request takes O(log m).
///
/// Use it to find keys that are too hot for a single node, and [`HotKeys::route`] to serve those from several
/// nodes.
///
/// ```
/// use quorate_hashring::HotKeys;
///
/// let mut keys = HotKeys::new(10)?;
/// for request in 0..1_000 {
///     let key = if request % 3 == 0 { "home".to_owned() } else { format!("page-{request}") };
///     keys.record(&key, 1);
/// }
/// let (key, times) = keys.top().next().expect("something was recorded");
/// assert_eq!(key, "home");
/// assert!((times.at_least..=times.at_most).contains(&334));
/// assert!(times.at_most - times.at_least <= 100);
/// # Ok::<(), quorate_hashring::range::HotKeysError>(())
/// ```
#[doc(alias("HeavyHitters", "TopK", "SpaceSaving"))]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HotKeys<K> {
    capacity: usize,
    total: u64,
    /// The position of each key's counter in `counters`.
    counter: BTreeMap<K, usize>,
    counters: Vec<Counter<K>>,
    /// The count and the position of each counter, ordered by count.
    by_count: BTreeSet<(u64, usize)>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Counter<K> {
    key: K,
    count: u64,
    /// The part of the count that may belong to other keys.
    error: u64,
}

/// Bounds for the true count of a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Estimate {
    /// The lower bound.
    pub at_least: u64,
    /// The upper bound.
    pub at_most: u64,
}

/// When a key counts as hot, and how many nodes then serve it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FanOut {
    /// A key is hot if it certainly has more than `1 / parts` of the load.
    pub parts: u64,
    /// The number of nodes that serve a hot key: its first preferences.
    pub copies: u32,
}

/// The number of counters is invalid.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("there must be 1 to {max} counters, not {capacity}", max = HotKeys::<()>::CAPACITY_MAX)]
pub struct HotKeysError {
    /// The rejected number.
    pub capacity: usize,
}

impl<K> HotKeys<K> {
    /// The maximum number of counters.
    pub const CAPACITY_MAX: usize = 1 << 20;
}

impl<K: Ord + Clone> HotKeys<K> {
    /// Creates this number of counters.
    ///
    /// # Errors
    ///
    /// The number is 0 or above the maximum.
    pub const fn new(capacity: usize) -> Result<Self, HotKeysError> {
        if capacity == 0 || capacity > Self::CAPACITY_MAX {
            return Err(HotKeysError { capacity });
        }
        Ok(Self {
            capacity,
            total: 0,
            counter: BTreeMap::new(),
            counters: Vec::new(),
            by_count: BTreeSet::new(),
        })
    }

    /// Records a request of this cost for a key.
    pub fn record(&mut self, key: &K, cost: u64) {
        if cost == 0 {
            return;
        }

        self.total = self.total.saturating_add(cost);
        if let Some(&index) = self.counter.get(key) {
            self.increment(index, cost);
        } else if self.counters.len() < self.capacity {
            let index = self.counters.len();
            self.counters.push(Counter { key: key.clone(), count: 0, error: 0 });
            self.counter.insert(key.clone(), index);
            self.increment(index, cost);
        } else if let Some(&(least, index)) = self.by_count.first() {
            // Reuse the lowest counter. The new key may have had up to that many uncounted requests.
            if let Some(old) = self.counters.get_mut(index) {
                self.counter.remove(&old.key);
                old.key = key.clone();
                old.error = least;
            }
            self.counter.insert(key.clone(), index);
            self.increment(index, cost);
        }
    }

    /// The total cost of all requests.
    pub const fn total(&self) -> u64 {
        self.total
    }

    /// The maximum error of any count. A key without a counter has at most this count.
    pub fn error(&self) -> u64 {
        if self.counters.len() < self.capacity {
            0
        } else {
            self.by_count.first().map_or(0, |&(least, _)| least)
        }
    }

    /// Bounds for the count of a key.
    pub fn estimate(&self, key: &K) -> Estimate {
        let counter = self.counter.get(key).and_then(|&index| self.counters.get(index));
        counter.map_or(Estimate { at_least: 0, at_most: self.error() }, Counter::estimate)
    }

    /// All keys with a counter, the highest count first.
    pub fn top(&self) -> impl Iterator<Item = (&K, Estimate)> {
        let counters = self.by_count.iter().rev().filter_map(|&(_, index)| self.counters.get(index));
        counters.map(|counter| (&counter.key, counter.estimate()))
    }

    /// Whether a key certainly has more than `1 / parts` of the load.
    pub fn is_hot(&self, key: &K, parts: u64) -> bool {
        u128::from(self.estimate(key).at_least) * u128::from(parts) > u128::from(self.total)
    }

    /// Routes request number `turn` of a key: to its owner, or for a hot key round-robin over the first nodes
    /// of its preference list. `None` exactly if there are no nodes.
    pub fn route<P: Place + ?Sized>(&self, place: &P, key: &K, turn: u64, fan_out: FanOut) -> Option<NodeIx>
    where
        K: AsRef<[u8]>,
    {
        let hash = place.hash(key.as_ref());
        if fan_out.copies <= 1 || !self.is_hot(key, fan_out.parts) {
            return place.locate(hash);
        }

        let skipped = usize::try_from(turn % u64::from(fan_out.copies)).unwrap_or(0);
        let mut nodes = place.preferences_of(hash).take(fan_out.copies as usize);
        if let Some(node) = nodes.nth(skipped) {
            return Some(node);
        }

        // There are fewer nodes, so use all of them.
        let all: Vec<_> = place.preferences_of(hash).take(fan_out.copies as usize).collect();
        all.get(skipped.checked_rem(all.len())?).copied()
    }

    /// Resets all counts.
    pub fn clear(&mut self) {
        self.total = 0;
        self.counter.clear();
        self.counters.clear();
        self.by_count.clear();
    }

    /// The number of counters.
    pub const fn capacity(&self) -> usize {
        self.capacity
    }

    /// Each key with its count and the possible error.
    #[cfg(feature = "serde")]
    pub(crate) fn counters(&self) -> impl Iterator<Item = (&K, u64, u64)> {
        self.counters.iter().map(|counter| (&counter.key, counter.count, counter.error))
    }

    /// Restores the counters; `None` if they do not fit together.
    #[cfg(feature = "serde")]
    pub(crate) fn restored(mut self, total: u64, counters: Vec<(K, u64, u64)>) -> Option<Self> {
        self.total = total;
        let mut sum = 0_u64;
        for (key, count, error) in counters {
            let index = self.counters.len();
            let is_duplicate = self.counter.insert(key.clone(), index).is_some();
            if is_duplicate || error >= count || index >= self.capacity {
                return None;
            }
            sum = sum.saturating_add(count);
            self.counters.push(Counter { key, count, error });
            self.by_count.insert((count, index));
        }

        // A reused counter keeps its count, so the counts always add up to the total.
        let has_errors = self.counters.iter().any(|counter| counter.error > 0);
        let is_full = self.counters.len() == self.capacity;
        if sum != total || (has_errors && !is_full) {
            return None;
        }
        Some(self)
    }

    fn increment(&mut self, index: usize, cost: u64) {
        let Some(counter) = self.counters.get_mut(index) else { return };
        self.by_count.remove(&(counter.count, index));
        counter.count = counter.count.saturating_add(cost);
        self.by_count.insert((counter.count, index));
    }
}

impl<K> Counter<K> {
    const fn estimate(&self) -> Estimate {
        Estimate { at_least: self.count.saturating_sub(self.error), at_most: self.count }
    }
}
