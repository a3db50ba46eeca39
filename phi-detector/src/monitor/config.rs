use alloc::{vec, vec::Vec};
use core::time::Duration;

use quorate_machine::NodeId;
use thiserror::Error;

use super::default_beat;
use crate::{
    Model, Threshold,
    model::{IntervalError, Normal},
};

/// The configuration of a monitor. The defaults suit a hundred thousand peers on a local network.
///
/// ```
/// use core::time::Duration;
/// use quorate_phi_detector::monitor::{Config, ConfigError, Monitor};
/// use quorate_phi_detector::{NodeId, Seed, Threshold, Time, model::Timeout};
///
/// // Heartbeats every 200 ms. A peer is suspected after a second of silence, and evicted after five.
/// let ms = Duration::from_millis;
/// let levels = vec![Threshold::new(1.0)?, Threshold::new(5.0)?];
/// let config = Config {
///     beat: Some(ms(200)),
///     stall: Some(ms(300)),
///     ..Config::new(NodeId(1), Timeout::new(ms(1_000))?, levels)
/// };
/// assert!(Monitor::new(config.clone(), Seed::random(), Time::ZERO).is_ok());
/// let bad = Config { batch: 0, ..config };
/// assert_eq!(Monitor::new(bad, Seed::random(), Time::ZERO).err(), Some(ConfigError::NothingAtOnce));
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone, Debug, PartialEq)]
pub struct Config<M> {
    /// The id of this node.
    pub id: NodeId,
    /// The model for all peers.
    pub model: M,
    /// The thresholds to report, in ascending order: for example 1 to reroute requests, 3 to ask other nodes,
    /// 8 to evict the peer.
    pub levels: Vec<Threshold>,
    /// The interval between heartbeats to each peer. `None` if this node only listens.
    #[doc(alias = "heartbeat_interval")]
    pub beat: Option<Duration>,
    /// The number of heartbeats that are due at the same instant. Further batches are spread over the
    /// interval. A late wake sends all batches that are due, but at most one heartbeat to each peer.
    pub batch: usize,
    /// How late a step may be before the monitor assumes a [local pause](super#local-pauses). Its clock
    /// then omits the delay, and it reports no level for this time, which allows it to read the backlog.
    /// `None` disables pause detection. Choose it well above the delays of a busy scheduler. The default is
    /// twice the interval between heartbeats. If it is longer than the time to the first level, a crash
    /// directly after a pause is detected later than usual. A caller that knows of its pauses can report them
    /// with [`Command::Paused`](super::Command::Paused).
    ///
    /// An overdue peer is checked halfway between the expected heartbeat and the first level, or a quarter of
    /// `stall` after that heartbeat if this is sooner. For a [`Timeout`](crate::model::Timeout) with a first
    /// level of at most 1, the heartbeat is expected after half of the time to that level.
    ///
    /// Intervals that include a pause are not learned. If `stall` is at least twice the interval and no peer is
    /// overdue yet, that holds for every pause longer than `stall`. A model that tracks the sender's schedule,
    /// such as [`Chen`](crate::model::Chen), needs consecutive intervals, so it starts again from the next
    /// heartbeat.
    ///
    /// Pause detection has these limits:
    ///
    /// - A pause counts from the instant at which the monitor should have been woken. The silence before that
    ///   instant still counts.
    /// - A pause shorter than `stall` may be learned as jitter, which slows down detection until it has left
    ///   the model's memory. Heartbeats that are lost during it count like any other losses.
    /// - A check postpones a level once. A peer may be suspected if a second pause begins before its heartbeat
    ///   is read.
    /// - If `stall` is more than twice the interval, `Chen` may find the backlog of a shorter pause overdue.
    ///   Pass in all waiting heartbeats before the next wake.
    /// - A peer that has not sent a heartbeat yet gets no check if its first level is due within `stall`.
    #[doc(alias = "max_local_pause")]
    pub stall: Option<Duration>,
    /// Treats an interval during which this level (counted from 0) was reached as an outage, and does not
    /// learn it. If that happens twice in a row, the peer has become slower, and the second interval is
    /// learned. (Akka learns none of them, and keeps suspecting such a peer.) `None` learns all intervals.
    pub unlearned: Option<u8>,
    /// The maximum number of watched peers.
    pub peers_max: usize,
    /// The number of peers for which memory is allocated at the start. More memory is allocated when needed.
    /// The memory of forgotten peers is kept for new ones, and each batch of heartbeats also scans it.
    pub peers_reserved: usize,
    /// The maximum number of levels that one step reports. The remaining ones follow in the next step, 1 ns
    /// later.
    ///
    /// A heartbeat only stores the new deadline of its peer, and its timer is corrected when it comes first in
    /// the queue. One step corrects sixteen times `fires_max` timers. If more deadlines have moved within the
    /// same few milliseconds, the monitor asks to be woken again immediately, without an event to report.
    pub fires_max: usize,
}

impl<M> Config<M> {
    /// The maximum number of levels.
    pub const LEVELS_MAX: usize = 16;
    /// The maximum number of watched peers.
    pub const PEERS_MAX: usize = 1 << 24;
    /// The maximum of `beat` and `stall`.
    pub const SPAN_MAX: Duration = Duration::from_hours(24);

    /// The default of `stall` for this interval between heartbeats.
    pub(crate) fn stall_for(beat: Duration) -> Duration {
        beat.saturating_mul(2).min(Self::SPAN_MAX)
    }
}

impl Config<Normal> {
    /// The settings for nodes that all send a heartbeat every `interval`. The model is
    /// [`Normal::for_interval`], the only level is the default [`Threshold`], `beat` is the interval, and
    /// `stall` is twice that.
    ///
    /// ```
    /// use core::time::Duration;
    /// use quorate_phi_detector::monitor::{Config, Monitor};
    /// use quorate_phi_detector::{NodeId, Seed, Threshold, Time};
    ///
    /// let mut config = Config::for_interval(NodeId(1), Duration::from_millis(100))?;
    /// config.levels = vec![Threshold::new(3.0)?, Threshold::new(8.0)?]; // optional
    /// let monitor = Monitor::new(config, Seed::random(), Time::ZERO)?;
    /// assert_eq!(monitor.config().beat, Some(Duration::from_millis(100)));
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    ///
    /// # Errors
    /// The interval is below a microsecond or above four hours.
    pub fn for_interval(id: NodeId, interval: Duration) -> Result<Self, IntervalError> {
        let model = Normal::for_interval(interval)?;
        let defaults = Self::new(id, model, vec![Threshold::default()]);
        Ok(Self { beat: Some(interval), stall: Some(Self::stall_for(interval)), ..defaults })
    }
}

impl<M: Model> Config<M> {
    /// The default settings for this model and these levels.
    ///
    /// `beat` is one second, unless a punctual peer would then reach the first level, or
    /// [`Chen`](crate::model::Chen) would expect each heartbeat ever later. In those cases it is the interval that
    /// the model expects, or for a [`Timeout`](crate::model::Timeout) a third of the time to the first level.
    /// `stall` is twice `beat`.
    pub fn new(id: NodeId, model: M, levels: Vec<Threshold>) -> Self {
        let beat = default_beat::fitting(&model, &levels);
        Self {
            id,
            model,
            levels,
            beat: Some(beat),
            batch: 64,
            stall: Some(Self::stall_for(beat)),
            unlearned: None,
            peers_max: 1 << 17,
            peers_reserved: 0,
            fires_max: 256,
        }
    }

    pub(crate) fn check(&self) -> Result<(), ConfigError> {
        let levels = self.levels.len();
        if levels == 0 || levels > Self::LEVELS_MAX {
            return Err(ConfigError::Levels { levels });
        }
        let falls = self.levels.windows(2).position(|pair| pair[0].phi() >= pair[1].phi());
        if let Some(level) = falls {
            return Err(ConfigError::LevelsFall { level: level + 1 });
        }

        if let Some(beat) = self.beat.filter(|beat| !is_span(*beat)) {
            return Err(ConfigError::Beat { beat });
        }
        if let Some(stall) = self.stall.filter(|stall| !is_span(*stall)) {
            return Err(ConfigError::Stall { stall });
        }
        if let Some(unlearned) = self.unlearned.filter(|level| usize::from(*level) >= levels) {
            return Err(ConfigError::Unlearned { unlearned, levels });
        }

        if self.batch == 0 || self.fires_max == 0 {
            return Err(ConfigError::NothingAtOnce);
        }
        let peers = self.peers_max;
        if peers == 0 || peers > Self::PEERS_MAX || self.peers_reserved > peers {
            return Err(ConfigError::Peers { peers, reserved: self.peers_reserved });
        }
        Ok(())
    }
}

fn is_span(span: Duration) -> bool {
    !span.is_zero() && span <= Config::<()>::SPAN_MAX
}

/// Why a configuration is invalid.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum ConfigError {
    /// There are no levels, or too many.
    #[error("there must be 1 to {} levels, not {levels}", Config::<()>::LEVELS_MAX)]
    Levels {
        /// The number of levels.
        levels: usize,
    },
    /// The levels are not in ascending order.
    #[error("level {level} is not above the previous one")]
    LevelsFall {
        /// The first level that is not above the previous one, counted from 0.
        level: usize,
    },
    /// The interval between heartbeats is zero or above the limit.
    #[error("the interval between heartbeats must be above zero and at most {:?}, not {beat:?}", Config::<()>::SPAN_MAX)]
    Beat {
        /// The rejected value.
        beat: Duration,
    },
    /// The stall is zero or above the limit.
    #[error("the stall must be above zero and at most {:?}, not {stall:?}", Config::<()>::SPAN_MAX)]
    Stall {
        /// The rejected value.
        stall: Duration,
    },
    /// `unlearned` names a level that does not exist.
    #[error("there is no level {unlearned} for `unlearned`: there are {levels}, counted from 0")]
    Unlearned {
        /// The rejected level.
        unlearned: u8,
        /// The number of levels.
        levels: usize,
    },
    /// `batch` or `fires_max` is 0.
    #[error("`batch` and `fires_max` must be at least 1")]
    NothingAtOnce,
    /// `peers_max` is 0 or above the limit, or below `peers_reserved`.
    #[error("`peers_max` must be 1 to {} and at least `peers_reserved` ({reserved}), not {peers}", Config::<()>::PEERS_MAX)]
    Peers {
        /// The value of `peers_max`.
        peers: usize,
        /// The value of `peers_reserved`.
        reserved: usize,
    },
}
