//! The quality of service of a failure detector (Chen, Toueg and Aguilera 2002, §2).
//!
//! The input is the output of a detector: when it starts to suspect (an S-transition), and when it trusts
//! again (a T-transition). As in the paper, a *mistake* is a false positive: a live peer is suspected.
//! Detection time can always be traded for mistakes, so compare detection times at equal mistake rates.

mod spans;

use core::time::Duration;

use quorate_machine::Time;

pub use self::spans::Spans;

/// Measures one detector of one peer at one threshold.
///
/// Report each transition of the detector in order, and the crash of the peer if there is one. Earlier times
/// than the last one count as equal to it, and repeated reports count once. If a peer comes back after a
/// crash, start a new run, and add the results with [`Quality::merge`]. It takes 432 bytes; each call takes
/// O(1) and allocates nothing.
///
/// ```
/// use core::time::Duration;
/// use quorate_phi_detector::{Time, qos::Qos};
///
/// let second = |count| Time::ZERO + Duration::from_secs(count);
/// let mut qos = Qos::begun(second(0));
/// qos.suspected(second(10)); // a mistake
/// qos.trusted(second(12)); // which lasted two seconds
/// qos.crashed(second(40));
/// qos.suspected(second(43));
/// let quality = qos.over(second(100));
/// assert_eq!(quality.detection_time().mean(), Some(Duration::from_secs(3)));
/// assert_eq!(quality.mistakes(), 1);
/// assert_eq!(quality.mistake_duration().mean(), Some(Duration::from_secs(2)));
/// assert_eq!(quality.mistake_recurrence().mean(), None); // there was only one mistake
/// assert_eq!(quality.query_accuracy(), Some(0.95)); // it was right for 38 of 40 seconds
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Qos {
    began: u64,
    now: u64,
    crashed: Option<u64>,
    /// The start of the current suspicion, if any.
    suspected: Option<u64>,
    /// The start of the last mistake, and its end.
    mistake: Option<u64>,
    trusted: Option<u64>,
    /// The results so far, without the current period.
    quality: Quality,
}

impl Qos {
    /// Starts a run in which the detector trusts the peer.
    pub fn begun(at: Time) -> Self {
        let now = at.as_nanos();
        Self {
            began: now,
            now,
            crashed: None,
            suspected: None,
            mistake: None,
            trusted: None,
            quality: Quality { runs: 1, ..Quality::default() },
        }
    }

    /// The detector suspects the peer.
    pub fn suspected(&mut self, at: Time) {
        self.advance(at);
        if self.suspected.is_some() {
            return;
        }
        self.suspected = Some(self.now);
        if self.crashed.is_some() {
            return;
        }

        if let Some(trusted) = self.trusted {
            self.quality.good.push(self.now - trusted);
        }
        if let Some(before) = self.mistake {
            self.quality.recurrence.push(self.now - before);
        }
        self.mistake = Some(self.now);
    }

    /// The detector trusts the peer.
    pub fn trusted(&mut self, at: Time) {
        self.advance(at);
        let Some(suspected) = self.suspected else { return };
        self.suspected = None;
        if self.crashed.is_none() {
            self.quality.mistaken.push(self.now - suspected);
            self.trusted = Some(self.now);
        }
    }

    /// The peer has crashed. The detector cannot know this, but a test or a later analysis can.
    pub fn crashed(&mut self, at: Time) {
        self.advance(at);
        if self.crashed.is_some() {
            return;
        }
        self.crashed = Some(self.now);
        // The suspicion was a mistake until now, although it is correct from now on.
        if let Some(suspected) = self.suspected {
            self.quality.censored.push(self.now - suspected);
        }
    }

    /// The quality if the run ended now. The run can continue.
    pub fn over(&self, at: Time) -> Quality {
        let mut ended = *self;
        ended.advance(at);

        let mut quality = ended.quality;
        quality.up = u128::from(ended.crashed.unwrap_or(ended.now) - ended.began);
        match (ended.crashed, ended.suspected) {
            (Some(crashed), Some(suspected)) => quality.detection.push(suspected.saturating_sub(crashed)),
            (Some(_), None) => quality.undetected = 1,
            (None, Some(suspected)) => quality.censored.push(ended.now - suspected),
            (None, None) => {}
        }
        quality
    }

    fn advance(&mut self, at: Time) {
        self.now = self.now.max(at.as_nanos());
    }
}

/// The quality of a detector over one run or several. Values that were not observed are `None`, never NaN.
///
/// All times are sums of whole nanoseconds and therefore exact. Sums saturate after more than 2⁶⁴ runs of 584
/// years.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Quality {
    runs: u64,
    up: u128,
    undetected: u64,
    detection: Spans,
    mistaken: Spans,
    censored: Spans,
    recurrence: Spans,
    good: Spans,
}

impl Quality {
    /// Adds the results of other runs, in any order.
    pub fn merge(&mut self, other: &Self) {
        self.runs = self.runs.saturating_add(other.runs);
        self.up = self.up.saturating_add(other.up);
        self.undetected = self.undetected.saturating_add(other.undetected);
        self.detection.merge(&other.detection);
        self.mistaken.merge(&other.mistaken);
        self.censored.merge(&other.censored);
        self.recurrence.merge(&other.recurrence);
        self.good.merge(&other.good);
    }

    /// The number of runs.
    pub const fn runs(&self) -> u64 {
        self.runs
    }

    /// The time for which the peer was watched while alive, in nanoseconds.
    pub const fn up(&self) -> u128 {
        self.up
    }

    /// `T_D`: the time from a crash to the final suspicion; zero if the peer was already suspected (§2.2).
    /// Contains one duration for each run in which a crash was detected.
    pub const fn detection_time(&self) -> &Spans {
        &self.detection
    }

    /// The number of runs in which a crash was not detected.
    pub const fn undetected(&self) -> u64 {
        self.undetected
    }

    /// The number of false positives: times that a live peer was suspected.
    #[doc(alias = "false_positives")]
    pub const fn mistakes(&self) -> u64 {
        self.mistaken.count().saturating_add(self.censored.count())
    }

    /// `T_M`: the duration of mistakes that the detector corrected itself (§2.2). Mistakes that ended with a
    /// crash or with the run count as mistakes, but their duration is unknown.
    pub const fn mistake_duration(&self) -> &Spans {
        &self.mistaken
    }

    /// The total duration of all mistakes while the peer was alive and watched, in nanoseconds. Includes
    /// mistakes whose end was not seen.
    pub const fn mistaken(&self) -> u128 {
        self.mistaken.total().saturating_add(self.censored.total())
    }

    /// `T_MR`: the time from the start of a mistake to the start of the next one in the same run (§2.2).
    pub const fn mistake_recurrence(&self) -> &Spans {
        &self.recurrence
    }

    /// `T_G`: the time from the end of a mistake to the start of the next one in the same run (§2.3).
    pub const fn good_period(&self) -> &Spans {
        &self.good
    }

    /// `λ_M`: mistakes per second of watching a live peer (§2.3). If there were none it is 0; then consider
    /// [`Quality::up`] as well: after t seconds without a mistake, the rate is below 3 / t with 95 %
    /// confidence. `None` if no time was watched.
    pub fn mistake_rate(&self) -> Option<f64> {
        if self.up == 0 {
            return None;
        }
        let seconds = float(self.up) / NANOS;
        Some(float(u128::from(self.mistakes())) / seconds)
    }

    /// `P_A`: the share of time in which a live peer was trusted (§2.3). `None` if no time was watched.
    pub fn query_accuracy(&self) -> Option<f64> {
        if self.up == 0 {
            return None;
        }
        let trusted = self.up.saturating_sub(self.mistaken());
        Some(float(trusted) / float(self.up))
    }

    /// `E(T_FG)`: the mean time until the next mistake, starting at a random instant at which the peer is
    /// trusted (§2.3). It is `E(T_G²) ⁄ 2E(T_G)`, because a random instant is more likely to fall into a long
    /// period. `None` if there is no good period between two mistakes.
    pub fn forward_good_period(&self) -> Option<Duration> {
        self.good.mean_residual()
    }
}

#[expect(clippy::cast_precision_loss, reason = "only used for statistics")]
const fn float(count: u128) -> f64 {
    count as f64
}

const NANOS: f64 = 1e9;
