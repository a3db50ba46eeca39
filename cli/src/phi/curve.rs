//! Keeps enough of an observation to draw it, in bounded memory.

use hdrhistogram::Histogram;

const NANOS_PER_MICRO: u64 = 1000;
const MICROS_PER_SECOND: f64 = 1e6;
/// The precision of the histogram of intervals.
const SIGNIFICANT_DIGITS: u8 = 3;

/// The value of φ at a time.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Point {
    pub(super) seconds: f64,
    pub(super) phi: f64,
}

/// φ over time. A long curve is downsampled: of each group of consecutive points, only the highest is kept.
#[derive(Debug, Default)]
pub(super) struct Curve {
    points: Vec<Point>,
    /// The size of a group. 0 counts as 1.
    stride: usize,
    /// The number of points in the last group so far, or 0 if that group is complete.
    pending: usize,
}

impl Curve {
    const POINTS_MAX: usize = 1 << 16;

    /// Adds φ at this time in seconds. Times must rise.
    pub(super) fn add(&mut self, seconds: f64, phi: f64) {
        let stride = self.stride.max(1);
        match self.points.last_mut() {
            Some(last) if self.pending > 0 => {
                if phi >= last.phi {
                    *last = Point { seconds, phi };
                }
            }
            _ => self.points.push(Point { seconds, phi }),
        }

        self.pending = (self.pending + 1) % stride;
        if self.points.len() > Self::POINTS_MAX {
            self.downsample();
        }
    }

    /// Halves the number of points, and keeps the higher one of each pair.
    fn downsample(&mut self) {
        let higher = |pair: &[Point]| match *pair {
            [first, second] if second.phi > first.phi => second,
            [first, ..] => first,
            [] => Point::default(),
        };
        self.points = self.points.chunks(2).map(higher).collect();
        self.stride = self.stride.max(1) * 2;
        self.pending = 0;
    }

    pub(super) fn points(&self) -> &[Point] {
        &self.points
    }
}

/// The bars of a histogram. Times are in seconds.
pub(super) struct Bins {
    /// The start of the first bin.
    pub(super) from: f64,
    /// The width of each bin.
    pub(super) width: f64,
    pub(super) counts: Vec<u64>,
}

/// The distribution of the intervals between heartbeats. They are stored in microseconds.
#[derive(Debug)]
pub(super) struct Intervals {
    histogram: Histogram<u64>,
}

impl Intervals {
    /// Never returns `None`, because the bounds are constants.
    pub(super) fn new() -> Option<Self> {
        Histogram::new(SIGNIFICANT_DIGITS).ok().map(|histogram| Self { histogram })
    }

    pub(super) fn add(&mut self, nanos: u64) {
        // Fails only for intervals of many years.
        let _ = self.histogram.record(nanos / NANOS_PER_MICRO);
    }

    pub(super) fn len(&self) -> u64 {
        self.histogram.len()
    }

    /// A percentile of the intervals, in seconds.
    #[expect(clippy::cast_precision_loss, reason = "three digits are kept")]
    pub(super) fn percentile(&self, percent: f64) -> f64 {
        self.histogram.value_at_percentile(percent) as f64 / MICROS_PER_SECOND
    }

    pub(super) fn mean(&self) -> f64 {
        self.histogram.mean() / MICROS_PER_SECOND
    }

    pub(super) fn deviation(&self) -> f64 {
        self.histogram.stdev() / MICROS_PER_SECOND
    }

    /// Divides the range from the shortest interval to the 99.9th percentile into bins. The last bin includes
    /// all longer intervals.
    #[expect(clippy::cast_precision_loss, reason = "three digits are kept")]
    pub(super) fn bins(&self, bins: usize) -> Bins {
        let low = self.histogram.min();
        let high = self.histogram.value_at_percentile(99.9);
        let width = high.saturating_sub(low) / (bins as u64).max(1) + 1;

        let mut counts = vec![0; bins];
        for recorded in self.histogram.iter_recorded() {
            let bin = recorded.value_iterated_to().saturating_sub(low) / width;
            let bin = usize::try_from(bin).unwrap_or(usize::MAX).min(bins.saturating_sub(1));
            if let Some(count) = counts.get_mut(bin) {
                *count += recorded.count_at_value();
            }
        }

        Bins { from: low as f64 / MICROS_PER_SECOND, width: width as f64 / MICROS_PER_SECOND, counts }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_curve_keeps_its_peaks() {
        let mut curve = Curve::default();
        for i in 0..1_000_000_u32 {
            let phi = if i % 99_991 == 5 { f64::from(i) } else { 0.1 };
            curve.add(f64::from(i), phi);
        }

        assert!(curve.points().len() <= Curve::POINTS_MAX);
        let peaks: Vec<_> = curve.points().iter().filter(|point| point.phi > 1.0).collect();
        assert_eq!(peaks.len(), 11);
        assert!(curve.points().windows(2).all(|pair| pair[0].seconds < pair[1].seconds), "times must rise");
    }

    #[test]
    fn every_interval_is_in_a_bin() {
        let mut intervals = Intervals::new().unwrap();
        for i in 0..1000 {
            intervals.add(1_000_000_000 + i * 1_000_000);
        }

        intervals.add(60_000_000_000);
        let Bins { from, width, counts } = intervals.bins(40);
        assert!((from - 1.0).abs() < 1e-3, "{from} {width}");
        assert!((width - 0.025).abs() < 1e-3, "{from} {width}");
        assert_eq!(counts.len(), 40);
        assert_eq!(counts.iter().sum::<u64>(), 1001);
    }
}
