//! Makes numbers small and round.

use core::time::Duration;

use quorate_machine::Time;

use crate::{
    plan::Plan,
    shrink::{
        components::{DELAY_MIN, Quantity, quantities},
        search::Search,
    },
};

impl Search<'_> {
    /// Replaces each number of the plan by the first simpler value with which the plan still fails.
    pub(super) fn simplify_numbers(&mut self) {
        let is_stuck = self.is_stuck();
        let count = quantities(&mut self.best, is_stuck).len();
        for index in 0..count {
            let Some(simpler) = quantities(&mut self.best, is_stuck).get(index).map(Quantity::simpler) else {
                return;
            };

            // The quantities borrow from a plan, so each candidate finds its own by the same index.
            for value in simpler {
                let mut candidate = self.best.clone();
                if let Some(quantity) = quantities(&mut candidate, is_stuck).into_iter().nth(index) {
                    quantity.set(value);
                }
                if self.keep(&in_order(candidate)) {
                    break;
                }
            }
        }
    }
}

/// Sorts commands by their times, as in generated plans.
fn in_order(mut plan: Plan) -> Plan {
    plan.commands.sort_by_key(|command| command.at);
    plan
}

impl Quantity<'_> {
    /// Smaller or rounder values, the best first.
    fn simpler(&self) -> Vec<u64> {
        let (value, least) = match self {
            Self::Span(span) => (nanos(span), 0),
            Self::Delay(delay) => (nanos(delay), nanos(&DELAY_MIN)),
            Self::Instant(at) => (at.as_nanos(), 0),
            Self::Nth(nth) => (**nth, 1),
        };

        let half = value / 2;
        let mut values =
            vec![least, rounded(half, 1), rounded(value, 1), rounded(value, 2), rounded(value, 3)];
        if let Self::Nth(nth) = self {
            values.push(nth.saturating_sub(1));
        }

        values.retain(|simpler| (least..value).contains(simpler));
        values.dedup();
        values
    }

    fn set(self, value: u64) {
        match self {
            Self::Span(span) | Self::Delay(span) => *span = Duration::from_nanos(value),
            Self::Instant(at) => *at = Time::from_nanos(value),
            Self::Nth(nth) => *nth = value,
        }
    }
}

fn nanos(span: &Duration) -> u64 {
    u64::try_from(span.as_nanos()).unwrap_or(u64::MAX)
}

/// Replaces all digits after the first few by zeros.
fn rounded(value: u64, digits: u32) -> u64 {
    let total_digits = value.checked_ilog10().unwrap_or(0) + 1;
    let unit = 10_u64.saturating_pow(total_digits.saturating_sub(digits));
    value / unit * unit
}

#[cfg(test)]
mod tests {
    use super::rounded;

    #[test]
    fn rounding_keeps_the_first_digits() {
        let cases =
            [(0, 1, 0), (7, 1, 7), (451_731, 1, 400_000), (451_731, 2, 450_000), (451_731, 9, 451_731)];
        for (value, digits, plain) in cases {
            assert_eq!(rounded(value, digits), plain);
        }
        assert_eq!(rounded(u64::MAX, 1), 10_000_000_000_000_000_000);
    }
}
