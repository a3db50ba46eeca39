use core::{f64::consts::LOG10_E, time::Duration};

use thiserror::Error;

use crate::{
    Threshold,
    grain::{coarse, least},
    memory::{Memory, Window},
    model::{Learned, Model, Sample},
    nanos::{nanos, to_float},
};

/// Assumes exponentially distributed intervals, as Cassandra does: φ is `log₁₀ e` times the silence, divided
/// by the mean interval.
///
/// φ increases by 1 for every 2.3 mean intervals, however regular the heartbeats are: with a threshold of 8,
/// a peer is suspected after 18.4 intervals. Choose it if heartbeats come by gossip or over many hops, or if
/// losses make finer models inaccurate. It is slow, and has few false positives. It needs only the mean, for
/// which a few intervals are enough.
///
/// ```
/// use core::time::Duration;
/// use quorate_phi_detector::{Detector, Threshold, Time, memory::Window, model::Exponential};
///
/// let model = Exponential::new(Window::new(1000, Duration::from_secs(10))?, Duration::from_secs(2))?;
/// let mut peer = Detector::new(model, Time::ZERO);
/// peer.heartbeat(Time::ZERO);
/// let at = peer.deadline(&Threshold::new(8.0)?).expect("the time does not overflow");
/// assert_eq!(at.as_nanos(), 36_841_361_488); // 2 s · 8 · ln 10
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Exponential<H = Window> {
    memory: H,
    pub(crate) first: u64,
    pub(crate) weight: u16,
}

impl<H: Memory> Exponential<H> {
    /// Before the first interval, the model assumes intervals of `first`.
    ///
    /// This initial interval is stored like a real one, until it leaves the memory. It determines when a peer
    /// is suspected after its first heartbeat, so err on the long side. It may exceed the longest interval
    /// that the memory learns; a [`Decay`](crate::memory::Decay) then drops it with the first real one.
    ///
    /// # Errors
    /// `first` is zero, or longer than a day.
    pub fn new(memory: H, first: Duration) -> Result<Self, ExponentialError> {
        if first.is_zero() || nanos(first) > memory.longest().max(nanos(Window::LONGEST_MAX)) {
            return Err(ExponentialError { first });
        }
        Ok(Self { memory, first: nanos(first), weight: 0 })
    }

    /// Gives the initial interval a permanent weight, as a number of intervals in addition to the stored
    /// ones. This is additive smoothing as in chitchat. With 0 it counts once and leaves the memory, as in
    /// [`Exponential::new`].
    #[must_use]
    pub fn with_weight(self, weight: u16) -> Self {
        Self { weight, ..self }
    }

    /// The memory.
    pub const fn memory(&self) -> &H {
        &self.memory
    }

    /// The weight of the initial interval in addition to the stored ones. If it is too long to be stored, it
    /// counts for as long as it would have stayed in the window.
    fn first_weight(&self, stats: &H::Stats) -> u16 {
        if self.weight > 0 || self.first <= self.memory.longest() {
            return self.weight;
        }
        let is_filling = (self.memory.len(stats) as usize) < self.memory.slots().max(1);
        u16::from(is_filling)
    }

    /// The mean interval, at least a nanosecond.
    fn mean(&self, stats: &H::Stats) -> f64 {
        let mean = self.memory.mean(stats);
        let weight = self.first_weight(stats);
        if weight == 0 {
            return mean.max(1.0);
        }

        let len = f64::from(self.memory.len(stats));
        let weight = f64::from(weight);
        ((mean * len + to_float(self.first) * weight) / (len + weight)).max(1.0)
    }
}

/// The increase of φ per nanosecond.
fn rate(mean: f64) -> f64 {
    LOG10_E / mean
}

/// φ after a silence of this length.
fn decades(silence: u64, rate: f64) -> f64 {
    to_float(coarse(silence)) * rate
}

impl<H: Memory> Model for Exponential<H> {
    type Stats = H::Stats;

    fn slots(&self) -> usize {
        self.memory.slots()
    }

    fn start(&self, ring: &mut [u32]) -> H::Stats {
        let mut stats = H::Stats::default();
        if self.first_weight(&stats) == 0 {
            self.memory.push(&mut stats, ring, self.first);
        }
        stats
    }

    fn observe(&self, stats: &mut H::Stats, ring: &mut [u32], sample: Sample) -> Learned {
        self.memory.push(stats, ring, sample.interval)
    }

    fn phi(&self, stats: &H::Stats, silence: u64) -> f64 {
        decades(silence, rate(self.mean(stats)))
    }

    fn timeout(&self, stats: &H::Stats, threshold: &Threshold) -> u64 {
        let mean = self.mean(stats);
        let rate = rate(mean);
        least(mean * threshold.nats(), |silence| decades(silence, rate) >= threshold.phi())
    }

    fn expected(&self, stats: &H::Stats) -> f64 {
        self.mean(stats)
    }
}

/// The initial interval is out of range. It must not be zero, because a peer would be suspected directly
/// after its first heartbeat.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
#[error("the first interval must be above zero and at most a day, not {first:?}")]
pub struct ExponentialError {
    /// The rejected value.
    pub first: Duration,
}
