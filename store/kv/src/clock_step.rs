//! Keeps TTLs accurate while a single node waits whether a forward step of its clock lasts.
//!
//! The log's time follows such a step only after a while, and then skips as much time. A TTL that is given meanwhile, and
//! still runs at that moment, would end early. So it is extended by the time that will be skipped.

/// A forward step of the wall clock that has not taken effect yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClockStep {
    /// When it takes effect, by the clock before the step.
    pub at_ms: u64,
    /// Its size.
    pub by_ms: u64,
}

/// The time that the log will skip. By default there is none.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Skip {
    /// The time until the skip.
    after_ms: u64,
    length_ms: u64,
}

impl ClockStep {
    /// The part of the step that the log will follow, if its time is `ahead_ms` ahead of the wall clock.
    pub(crate) const fn beyond(self, ahead_ms: u64) -> Self {
        Self { by_ms: self.by_ms.saturating_sub(ahead_ms), ..self }
    }

    /// The step, as seen when the wall clock shows `wall_ms`.
    pub(crate) fn skip(self, wall_ms: u64) -> Skip {
        let Some(after_ms) = self.at_ms.checked_sub(wall_ms) else { return Skip::default() };
        Skip { after_ms, length_ms: self.by_ms }
    }

    /// Corrects an expiry that is moved from `from_ms` to `to_ms`, unless it includes the step already.
    pub(crate) const fn correct_move(self, from_ms: i64, to_ms: i64) -> i64 {
        let includes_step = from_ms.unsigned_abs() >= self.at_ms.saturating_add(self.by_ms);
        if includes_step || to_ms < 0 || to_ms.unsigned_abs() < self.at_ms {
            return to_ms;
        }
        to_ms.saturating_add_unsigned(self.by_ms)
    }
}

impl Skip {
    /// Converts a client's TTL to the log's time.
    pub(crate) fn add_to(self, ttl_ms: i64) -> i64 {
        if ttl_ms.unsigned_abs() < self.after_ms {
            return ttl_ms;
        }
        ttl_ms.saturating_add_unsigned(self.length_ms)
    }

    /// Converts a TTL in the log's time to that of a client.
    pub(crate) const fn subtract_from(self, ttl_ms: u64) -> u64 {
        if ttl_ms < self.after_ms.saturating_add(self.length_ms) {
            return ttl_ms;
        }
        ttl_ms - self.length_ms
    }
}

#[cfg(test)]
mod tests {
    use super::ClockStep;

    #[test]
    fn an_expiry_that_is_moved_beyond_the_step_includes_it_once() {
        let step = ClockStep { at_ms: 100, by_ms: 1_000 };
        assert_eq!(step.correct_move(50, 99), 99);
        assert_eq!(step.correct_move(50, 100), 1_100);
        assert_eq!(step.correct_move(500, 600), 1_600);
        assert_eq!(step.correct_move(1_100, 1_200), 1_200);
        assert_eq!(step.correct_move(50, -200), -200);
    }
}
