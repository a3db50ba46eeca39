use core::f64::consts::{LN_10, PI};

use libm::{exp, expm1, log, log1p};

use super::float;

/// A confidence interval for the `−log₁₀` of a probability, given a number of hits in a number of trials.
///
/// This is the exact binomial interval of Clopper and Pearson (1934), with half of the risk (1 − confidence)
/// on each side. It covers the true value at least as often as stated, for every probability, provided that
/// trials are independent. Heartbeats are not independent if one delay affects the next; then the interval is
/// too narrow.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Limits {
    /// The lower limit; 0 if nothing is known.
    pub low: f64,
    /// The upper limit; `None` if there were no hits.
    pub high: Option<f64>,
}

impl Limits {
    /// The limits for `hits` in `trials` at this confidence. The confidence is clamped to the range from 0.5
    /// to 1 − 10⁻¹²; NaN counts as 95 %. This is a numerical search, so keep it off the hot path.
    pub fn of(hits: u64, trials: u64, confidence: f64) -> Self {
        let confidence = if confidence.is_nan() { 0.95 } else { confidence.clamp(0.5, 1.0 - 1e-12) };
        let risk = (1.0 - confidence) / 2.0;
        let hits = hits.min(trials);

        // The rarer the event, the higher the chance of few hits.
        let mut limits = Self { low: 0.0, high: None };
        if hits < trials {
            let (low, _) = bisect(|decades| !Binomial::new(hits, trials, decades).lower_tail_reaches(risk));
            limits.low = low;
        }
        if hits > 0 {
            let (_, high) = bisect(|decades| Binomial::new(hits, trials, decades).upper_tail_reaches(risk));
            limits.high = Some(high);
        }
        limits
    }
}

/// Brackets the boundary of a condition that is true below it and false above it.
fn bisect(holds: impl Fn(f64) -> bool) -> (f64, f64) {
    let mut low = 0.0;
    let mut high = DECADES_MAX;
    for _ in 0..HALVINGS {
        let middle = f64::midpoint(low, high);
        if holds(middle) {
            low = middle;
        } else {
            high = middle;
        }
    }
    (low, high)
}

/// The numbers of hits and misses, and the probabilities of the event and its complement.
struct Binomial {
    hits: f64,
    misses: f64,
    event: f64,
    complement: f64,
    /// The expected number of hits minus the actual one.
    fewer: f64,
}

impl Binomial {
    fn new(hits: u64, trials: u64, decades: f64) -> Self {
        let misses = float(trials - hits);
        let hits = float(hits);
        let trials = float(trials);

        let event = exp(-decades * LN_10);
        let complement = -expm1(-decades * LN_10);
        // Computed from the smaller numbers, to lose little precision.
        let fewer = if hits <= misses { trials * event - hits } else { misses - trials * complement };
        Self { hits, misses, event, complement, fewer }
    }

    /// Whether this number of hits or fewer has at least this chance.
    fn lower_tail_reaches(&self, risk: f64) -> bool {
        let ratio =
            |down: f64| (self.hits - down) * self.complement / ((self.misses + down + 1.0) * self.event);
        // The median is next to the mean, so the chance is at least one half, which is above every risk.
        self.fewer <= 0.0 || self.tail(risk, ratio)
    }

    /// Whether this number of hits or more has at least this chance.
    fn upper_tail_reaches(&self, risk: f64) -> bool {
        let ratio = |up: f64| (self.misses - up) * self.event / ((self.hits + up + 1.0) * self.complement);
        self.fewer >= 0.0 || self.tail(risk, ratio)
    }

    /// Whether the terms from the current one on add up to the risk. Each term is `ratio` times the previous
    /// one, and the ratios decrease from below 1. If the sum is cut off, the rest is overestimated, so the
    /// limits are never too narrow.
    fn tail(&self, risk: f64, ratio: impl Fn(f64) -> f64) -> bool {
        let mut term = exp(self.log_probability());
        let mut sum = term;
        let mut index = 0.0;
        for _ in 0..TERMS_MAX {
            if sum >= risk || term <= sum * f64::EPSILON {
                return sum >= risk;
            }
            term *= ratio(index);
            sum += term;
            index += 1.0;
        }

        let ratio = ratio(index);
        sum + term * ratio / (1.0 - ratio) >= risk
    }

    /// The logarithm of the chance of exactly this number of hits, by deviance and Stirling's series (Loader
    /// 2000). Factorials of large numbers would cancel.
    fn log_probability(&self) -> f64 {
        let Self { hits, misses, event, complement, fewer } = *self;
        let trials = hits + misses;
        if hits == 0.0 {
            return trials * log1p(-event);
        }
        if misses == 0.0 {
            return trials * log1p(-complement);
        }

        let deviance = misses * log1p(fewer / (trials * complement)) - hits * log1p(fewer / hits);
        let scale = 0.5 * log(trials / (2.0 * PI * hits * misses));
        scale - deviance + stirling_error(trials) - stirling_error(hits) - stirling_error(misses)
    }
}

/// The error of Stirling's approximation: `ln n!` minus `(n + ½) ln n − n + ½ ln 2π`, for n ≥ 1.
fn stirling_error(count: f64) -> f64 {
    if count >= STIRLING_MIN {
        let square = count * count;
        return (1.0 / 12.0 - (1.0 / 360.0 - (1.0 / 1260.0 - 1.0 / (1680.0 * square)) / square) / square)
            / count;
    }

    let mut factorial = 1.0;
    let mut factor = 1.0;
    while factor < count {
        factor += 1.0;
        factorial *= factor;
    }
    log(factorial) - (count + 0.5) * log(count) + count - 0.5 * log(2.0 * PI)
}

/// The end of the search range. No number of trials up to 2⁶⁴ puts a limit beyond 10⁻⁴⁰, at any permitted
/// risk.
const DECADES_MAX: f64 = 40.0;
const HALVINGS: usize = 52;
const TERMS_MAX: usize = 4096;
const STIRLING_MIN: f64 = 16.0;
