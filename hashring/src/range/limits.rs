//! Limits that decide when a range is too hot or too cold.

use core::time::Duration;

/// Thresholds for load-based splitting and merging, and how long the load must stay beyond them.
///
/// The caller defines the cost of a request, so the unit may be requests, bytes or microseconds of CPU time.
/// The defaults count requests.
///
/// With the feature `serde`, a configuration file may give a duration as text, such as `"500ms"` or `"1m30s"`.
/// If it omits `merge_rate`, that is a quarter of `split_rate`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
pub struct LoadLimits {
    /// Split a range with at least this load per second. Default: 2,500, as in CockroachDB.
    pub split_rate: u64,
    /// Merge ranges with less than this load per second. Default: 625. It must be at most half of
    /// `split_rate`, so that ranges do not flap between splitting and merging.
    pub merge_rate: u64,
    /// The window over which a rate is measured. Default: 1 second.
    pub window: Duration,
    /// How long the rate must stay high before a split. Keys are sampled during this time. Default: 10
    /// seconds, as in CockroachDB and TiKV.
    pub sustained: Duration,
    /// How long the rate must stay low before a merge. Default: 5 minutes.
    pub calm: Duration,
    /// The number of candidate keys for a split, 1 to [`LoadLimits::SAMPLES_MAX`]. Each request to a hot
    /// range takes as many comparisons. Default: 20.
    pub samples: usize,
    /// The minimum load that a candidate must have seen. Default: 100.
    pub seen_min: u64,
    /// The maximum difference between the two sides, in thousandths of their sum. Default: 250.
    pub imbalance_max: u32,
    /// The maximum load of requests that span the candidate, in thousandths of the total. Default: 500.
    pub spanning_max: u32,
}

impl Default for LoadLimits {
    fn default() -> Self {
        Self {
            split_rate: 2_500,
            merge_rate: 625,
            window: Duration::from_secs(1),
            sustained: Duration::from_secs(10),
            calm: Duration::from_secs(300),
            samples: 20,
            seen_min: 100,
            imbalance_max: 250,
            spanning_max: 500,
        }
    }
}

/// The limits are invalid.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum LoadLimitsError {
    /// `split_rate` is 0, so every range would be split.
    #[error("the split rate must not be 0")]
    SplitAlways,
    /// `merge_rate` is more than half of `split_rate`, so merged ranges could be split again immediately.
    #[error("the merge rate {merge_rate} is more than half of the split rate {split_rate}")]
    Flaps {
        /// The rejected merge rate.
        merge_rate: u64,
        /// The split rate.
        split_rate: u64,
    },
    /// The window is 0.
    #[error("the window must not be 0")]
    NoWindow,
    /// The number of candidates is 0 or above the maximum.
    #[error("there must be 1 to {} candidates, not {samples}", LoadLimits::SAMPLES_MAX)]
    Samples {
        /// The rejected number.
        samples: usize,
    },
    /// A limit in thousandths is above 1000.
    #[error("a limit of {thousandths} thousandths is above 1000")]
    Thousandths {
        /// The rejected number.
        thousandths: u32,
    },
}

impl LoadLimits {
    /// The maximum number of candidates.
    pub const SAMPLES_MAX: usize = 1_024;

    pub(crate) const fn check(&self) -> Result<(), LoadLimitsError> {
        if self.split_rate == 0 {
            return Err(LoadLimitsError::SplitAlways);
        }
        if self.merge_rate > self.split_rate / 2 {
            return Err(LoadLimitsError::Flaps { merge_rate: self.merge_rate, split_rate: self.split_rate });
        }
        if self.window.is_zero() {
            return Err(LoadLimitsError::NoWindow);
        }
        if self.samples == 0 || self.samples > Self::SAMPLES_MAX {
            return Err(LoadLimitsError::Samples { samples: self.samples });
        }
        if self.imbalance_max > 1_000 {
            return Err(LoadLimitsError::Thousandths { thousandths: self.imbalance_max });
        }
        if self.spanning_max > 1_000 {
            return Err(LoadLimitsError::Thousandths { thousandths: self.spanning_max });
        }
        Ok(())
    }
}
