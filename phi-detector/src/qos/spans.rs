use core::time::Duration;

/// Statistics of durations: exact sums of whole nanoseconds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Spans {
    count: u64,
    total: u128,
    squares: u128,
    shortest: u64,
    longest: u64,
}

impl Spans {
    pub(super) fn push(&mut self, nanos: u64) {
        let span = u128::from(nanos);
        let square = span * span;
        self.merge(&Self { count: 1, total: span, squares: square, shortest: nanos, longest: nanos });
    }

    pub(super) fn merge(&mut self, other: &Self) {
        self.shortest = match (self.count, other.count) {
            (0, _) => other.shortest,
            (_, 0) => self.shortest,
            _ => self.shortest.min(other.shortest),
        };
        self.longest = self.longest.max(other.longest);
        self.count = self.count.saturating_add(other.count);
        self.total = self.total.saturating_add(other.total);
        self.squares = self.squares.saturating_add(other.squares);
    }

    /// The number of durations.
    pub const fn count(&self) -> u64 {
        self.count
    }

    /// Their sum in nanoseconds.
    pub const fn total(&self) -> u128 {
        self.total
    }

    /// Their mean, rounded down to a nanosecond; `None` if there are none.
    pub fn mean(&self) -> Option<Duration> {
        self.total.checked_div(u128::from(self.count)).map(duration)
    }

    /// The shortest duration; `None` if there are none.
    pub fn shortest(&self) -> Option<Duration> {
        (self.count > 0).then_some(Duration::from_nanos(self.shortest))
    }

    /// The longest duration; `None` if there are none.
    pub fn longest(&self) -> Option<Duration> {
        (self.count > 0).then_some(Duration::from_nanos(self.longest))
    }

    /// The mean time from a random instant within the durations to the end of its duration.
    pub(super) fn mean_residual(&self) -> Option<Duration> {
        self.squares.checked_div(self.total.saturating_mul(2)).map(duration)
    }
}

fn duration(nanos: u128) -> Duration {
    Duration::from_nanos(u64::try_from(nanos).unwrap_or(u64::MAX))
}
