use alloc::{boxed::Box, vec};
use core::{fmt, mem};

use quorate_machine::Time;

use crate::{
    Beat, Learned, Model, Sample, Stamp, Threshold,
    pulse::{Heard, Pulse},
};

/// Decides whether one peer is suspicious, by its heartbeats.
///
/// [`Detector::phi`] says how suspicious the present silence is. [`Detector::deadline`] returns the instant at which φ will
/// reach a threshold unless a heartbeat comes first, so there is no need to poll. Nothing is allocated after construction.
///
/// ```
/// use core::time::Duration;
/// use quorate_machine::Time;
/// use quorate_phi_detector::{Detector, Threshold, memory::Window, model::Normal};
///
/// let ms = Duration::from_millis;
/// let model = Normal::new(Window::new(100, ms(10_000))?, ms(50), ms(1_000))?;
/// let mut peer = Detector::new(model);
/// let mut now = Time::ZERO;
/// for _ in 0..=101 {
///     now = now + ms(1_000);
///     peer.heartbeat(now);
/// }
/// let suspect = Threshold::new(8.0)?;
/// let at = peer.deadline(&suspect).expect("it was heard");
/// assert_eq!(at.since(now), ms(1_000) + Duration::from_nanos(280_600_063)); // mean + 5.612 · 50 ms
/// assert!(peer.phi(at) >= 8.0);
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone, PartialEq)]
pub struct Detector<M: Model> {
    model: M,
    stats: M::Stats,
    ring: Box<[u32]>,
    pulse: Pulse,
    /// Whether the silence began without a heartbeat, so that the time until the next heartbeat is not an interval.
    excused: bool,
    counts: Counts,
}

/// Without the samples.
impl<M: Model> fmt::Debug for Detector<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Detector")
            .field("model", &self.model)
            .field("stats", &self.stats)
            .field("pulse", &self.pulse)
            .field("excused", &self.excused)
            .field("counts", &self.counts)
            .finish_non_exhaustive()
    }
}

/// Counts of events that a detector did not learn from.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    /// Ignored heartbeats: see [`Beat::Stale`].
    pub stale: u64,
    /// Heartbeats with an earlier time than the previous one.
    pub backwards: u64,
    /// Intervals that were too long to be learned.
    pub dropped: u64,
    /// Intervals that were learned as the maximum.
    pub clamped: u64,
}

impl<M: Model> Detector<M> {
    /// A detector for a peer without any heartbeat yet: φ is 0, and there is no deadline.
    pub fn new(model: M) -> Self {
        let mut ring = vec![0; model.slots()].into_boxed_slice();
        let stats = model.start(&mut ring);
        Self { model, stats, ring, pulse: Pulse::default(), excused: false, counts: Counts::default() }
    }

    /// Records a heartbeat without a number.
    pub fn heartbeat(&mut self, now: Time) -> Beat {
        self.hear(now, None)
    }

    /// Records a heartbeat with a stamp. A stamp that is not greater than all before it gives [`Beat::Stale`] and changes
    /// nothing.
    pub fn stamped(&mut self, now: Time, stamp: Stamp) -> Beat {
        self.hear(now, Some(stamp))
    }

    /// Restarts the silence without a heartbeat, and does not learn the present interval. Use this after a pause of the local
    /// node, or after asking the peer for a sign of life. A detector without any heartbeat yet starts to wait now.
    pub fn excuse(&mut self, now: Time) {
        self.pulse.last = self.pulse.last.max(now.as_nanos());
        self.excused = true;
        if self.pulse.heard == Heard::Never {
            self.pulse.heard = Heard::Plain;
        }
    }

    fn hear(&mut self, now: Time, stamp: Option<Stamp>) -> Beat {
        let behind = now.as_nanos() < self.pulse.last;
        let (beat, interval) = self.pulse.hear(now, stamp);
        if beat == Beat::Stale {
            self.counts.stale += 1;
            return beat;
        }
        let excused = mem::take(&mut self.excused);
        match beat {
            Beat::First | Beat::Stale => {}
            Beat::Restarted => self.stats = self.model.start(&mut self.ring),
            // An interval that the clock did not measure is not learned.
            Beat::Next { .. } if behind => self.counts.backwards += 1,
            Beat::Next { .. } if excused => {}
            Beat::Next { missed } => self.learn(Sample { interval, missed }),
        }
        beat
    }

    fn learn(&mut self, sample: Sample) {
        match self.model.observe(&mut self.stats, &mut self.ring, sample) {
            Learned::AsItIs => {}
            Learned::Clamped => self.counts.clamped += 1,
            Learned::Dropped => self.counts.dropped += 1,
        }
    }

    /// The suspicion of the present silence: see [`Model::phi`]. 0 if there was no heartbeat yet.
    pub fn phi(&self, now: Time) -> f64 {
        match self.pulse.heard {
            Heard::Never => 0.0,
            Heard::Plain | Heard::Stamped => self.model.phi(&self.stats, self.pulse.silence(now)),
        }
    }

    /// The instant at which φ reaches the threshold if no heartbeat comes first. `None` if there was no heartbeat yet, or if the
    /// instant cannot be represented.
    pub fn deadline(&self, threshold: &Threshold) -> Option<Time> {
        match self.pulse.heard {
            Heard::Never => None,
            Heard::Plain | Heard::Stamped => {
                let horizon = self.model.horizon(&self.stats, threshold);
                self.pulse.last.checked_add(horizon).map(Time::from_nanos)
            }
        }
    }

    /// The time of the last heartbeat; `None` before the first.
    pub fn last(&self) -> Option<Time> {
        (self.pulse.heard != Heard::Never).then_some(Time::from_nanos(self.pulse.last))
    }

    /// The greatest stamp so far.
    pub fn stamp(&self) -> Option<Stamp> {
        (self.pulse.heard == Heard::Stamped).then_some(self.pulse.stamp)
    }

    /// The model.
    pub const fn model(&self) -> &M {
        &self.model
    }

    /// The model's statistics of this peer.
    pub const fn stats(&self) -> &M::Stats {
        &self.stats
    }

    /// Counts of events that the detector did not learn from.
    pub const fn counts(&self) -> Counts {
        self.counts
    }
}
