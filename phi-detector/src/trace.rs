//! Synthetic heartbeats, generated from a seed: for tests, for comparing models, and for trying out
//! thresholds without a network.

mod config;
mod spread;

use alloc::vec::Vec;

#[doc(no_inline)]
pub use quorate_machine::Chance;
use quorate_machine::{Rng, Time};

pub use self::{
    config::{Loss, Pace, Stalls, TraceConfig, TraceError},
    spread::Spread,
};
use crate::{Stamp, nanos::nanos};

/// A heartbeat that was received.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Arrival {
    /// The time of its arrival on the receiver's clock.
    pub at: Time,
    /// The time at which it was sent, on the same clock. A detector cannot know it.
    pub sent: Time,
    /// Its stamp. Heartbeats are numbered from 1 as they are sent, in generation 1.
    pub stamp: Stamp,
}

/// Generates the heartbeats of one sender in the order of their arrival. Equal configurations and seeds give
/// equal heartbeats on every platform.
///
/// With new random numbers `u`, `v` … for each heartbeat, the k-th one is
/// - *due* one interval after the previous one was due ([`Pace::Ticks`]) or sent ([`Pace::Sleeps`]),
/// - *sent* at `due + slack(u) + stall(v)`, but never before the previous one. Stalls happen at random, and
///   ticks that pass during a stall are skipped,
/// - *lost* with probability `loss.begins` if the previous one was not lost, and `loss.goes_on` if it was
///   (Gilbert 1960),
/// - *received* at `sent · (1 + drift) + transit + jitter(w)`, where the current regime determines the
///   jitter. A regime lasts for an exponentially distributed time, and the next one is selected at random.
///
/// Heartbeats may overtake each other. After the crash none is sent, but those in flight still arrive. The
/// trace ends after that. It also ends if 2¹⁶ heartbeats in a row are lost, and at the end of representable
/// time; otherwise it is infinite.
///
/// Slack, stalls, losses, regimes and jitter have separate random generators, so changing one does not affect
/// the others. A heartbeat takes one random number for its loss, one for its stall, and at most two for each
/// [`Spread`]; the named traces take 6 or 7. At most 64 heartbeats are stored in flight.
///
/// ```
/// use core::time::Duration;
/// use quorate_phi_detector::{
///     Time,
///     trace::{Trace, TraceConfig},
/// };
///
/// let crash = Time::ZERO + Duration::from_secs(60);
/// let trace = Trace::new(TraceConfig { crash: Some(crash), ..TraceConfig::wan() }, 7)?;
/// let heartbeats: Vec<_> = trace.collect();
/// assert!((560..=599).contains(&heartbeats.len())); // ten in a second, and few are lost
/// assert!(heartbeats.iter().all(|heartbeat| heartbeat.sent < crash));
/// assert!(heartbeats.iter().is_sorted_by_key(|heartbeat| heartbeat.at));
/// # Ok::<(), quorate_phi_detector::trace::TraceError>(())
/// ```
#[derive(Clone, Debug, PartialEq)]
pub struct Trace {
    config: TraceConfig,
    slack: Rng,
    stalls: Rng,
    losses: Rng,
    regimes: Rng,
    jitter: Rng,
    /// On the sender's clock, which has the same epoch as the receiver's.
    due: u64,
    sent: u64,
    sequence: u64,
    is_lost: bool,
    regime: Spread,
    regime_ends: u64,
    /// Sorted by arrival, the next one last.
    pending: Vec<Arrival>,
    ended: bool,
}

impl Trace {
    /// The maximum number of heartbeats in flight. If there are more, the first one counts as arrived.
    pub const PENDING_MAX: usize = 64;

    /// Starts the trace for this configuration and seed.
    ///
    /// # Errors
    /// The configuration is invalid: see [`TraceError`].
    pub fn new(config: TraceConfig, seed: u64) -> Result<Self, TraceError> {
        config.check()?;
        let rng = Rng::new(seed);
        let regime = config.jitter.first().copied().unwrap_or_default();
        let mut trace = Self {
            slack: rng.fork(1),
            stalls: rng.fork(2),
            losses: rng.fork(3),
            regimes: rng.fork(4),
            jitter: rng.fork(5),
            due: 0,
            sent: 0,
            sequence: 0,
            is_lost: false,
            regime,
            regime_ends: 0,
            pending: Vec::with_capacity(Self::PENDING_MAX),
            ended: false,
            config,
        };
        trace.change_regime();
        Ok(trace)
    }

    /// The configuration.
    pub const fn config(&self) -> &TraceConfig {
        &self.config
    }

    /// Sends the next heartbeat, which may get lost. Returns `false` if there is none.
    fn send(&mut self) -> bool {
        let interval = nanos(self.config.interval);
        let before = self.sent;
        let slack = self.config.slack.draw(&mut self.slack);
        let is_stalled = self.stalls.chance(self.config.stalls.chance);
        let stall = if is_stalled { self.config.stalls.length.draw(&mut self.stalls) } else { 0 };

        self.due = self.due.saturating_add(interval);
        self.sent = self.due.saturating_add(slack).saturating_add(stall).max(before.saturating_add(1));
        self.due = match self.config.pace {
            Pace::Sleeps => self.sent,
            // Skip all ticks that have passed by now, except this one.
            Pace::Ticks => self.due + (self.sent - self.due) / interval.max(1) * interval,
        };

        let Some(sent) = self.by_receiver(self.sent) else { return false };
        if self.config.crash.is_some_and(|crash| sent >= crash.as_nanos()) {
            return false;
        }

        if self.sent >= self.regime_ends {
            self.change_regime();
        }
        let jitter = self.regime.draw(&mut self.jitter);
        self.sequence += 1;
        let loss = self.config.loss;
        self.is_lost = self.losses.chance(if self.is_lost { loss.goes_on } else { loss.begins });

        let at = sent.checked_add(nanos(self.config.transit)).and_then(|at| at.checked_add(jitter));
        let Some(at) = at else { return false };
        if !self.is_lost {
            let stamp = Stamp { generation: 1, sequence: self.sequence };
            let arrival = Arrival { at: Time::from_nanos(at), sent: Time::from_nanos(sent), stamp };
            let place = self.pending.partition_point(|other| (other.at, other.stamp) > (arrival.at, stamp));
            self.pending.insert(place, arrival);
        }
        true
    }

    /// Converts an instant of the sender's clock to the receiver's.
    fn by_receiver(&self, sent: u64) -> Option<u64> {
        let drift = i128::from(sent) * i128::from(self.config.drift_ppm) / 1_000_000;
        u64::try_from(i128::from(sent) + drift).ok()
    }

    fn change_regime(&mut self) {
        let which = self.regimes.below(self.config.jitter.len() as u64);
        let lasts = Spread::Exponential { mean: self.config.regime }.draw(&mut self.regimes);
        let regime = usize::try_from(which).ok().and_then(|which| self.config.jitter.get(which));
        self.regime = regime.copied().unwrap_or_default();
        self.regime_ends = self.sent.saturating_add(lasts);
    }

    /// Whether the first pending heartbeat arrives before all that have not been sent yet.
    fn is_next_known(&self) -> bool {
        if self.pending.len() >= Self::PENDING_MAX {
            return true;
        }

        let Some(next) = self.pending.last() else { return false };
        let transit = nanos(self.config.transit);
        let earliest = self.by_receiver(self.sent).and_then(|sent| sent.checked_add(transit));
        earliest.is_none_or(|earliest| next.at.as_nanos() <= earliest)
    }
}

impl Iterator for Trace {
    type Item = Arrival;

    fn next(&mut self) -> Option<Arrival> {
        for _ in 0..LOST_MAX {
            if self.ended || self.is_next_known() {
                return self.pending.pop();
            }
            self.ended = !self.send();
        }
        self.ended = true;
        self.pending.pop()
    }
}

const LOST_MAX: u32 = 1 << 16;
