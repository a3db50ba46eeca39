//! Heartbeat histories: a sliding [`Window`], or an exponentially weighted moving average ([`Decay`]).

mod decay;
mod window;

use core::{fmt::Debug, hash::Hash};

pub(crate) use self::window::{VALUE_BITS, deviation, square};
#[doc(hidden)]
pub use self::{decay::DecayStats, window::WindowStats};
pub use self::{
    decay::{Decay, DecayError},
    window::{Beyond, Window, WindowError},
};
use crate::model::{Learned, Sealed};

/// A history of heartbeat intervals, with their mean and standard deviation. All operations take O(1) and
/// allocate nothing. Only [`Window`] and [`Decay`] implement this trait.
#[doc(alias = "HeartbeatHistory")]
pub trait Memory: Clone + Debug + Sealed {
    /// The per-peer state other than the ring buffer.
    type Stats: Copy + Debug + Default + PartialEq + Eq + Hash;

    /// The length of a peer's ring buffer.
    #[doc(hidden)]
    fn slots(&self) -> usize;

    /// The longest interval that is learned unchanged, in nanoseconds.
    fn longest(&self) -> u64;

    /// Adds an interval in nanoseconds.
    #[doc(hidden)]
    fn push(&self, stats: &mut Self::Stats, ring: &mut [u32], interval: u64) -> Learned;

    /// The number of stored intervals.
    fn len(&self, stats: &Self::Stats) -> u32;

    /// The mean in nanoseconds; 0 if there are no intervals.
    fn mean(&self, stats: &Self::Stats) -> f64;

    /// The standard deviation of the population in nanoseconds; 0 if there are no intervals.
    fn deviation(&self, stats: &Self::Stats) -> f64;
}
