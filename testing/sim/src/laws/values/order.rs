use core::cmp::Ordering;

use quickcheck::Gen;

use super::{Values, cases, ensure};
use crate::laws::Finding;

/// Values with a partial order.
pub trait Ordered: Values {
    /// Compares two values; `None` if they are concurrent.
    fn compare(&self, a: &Self::Value, b: &Self::Value) -> Option<Ordering>;

    /// Whether `a` is at most `b`. By default this calls [`compare`](Self::compare). Better implement the
    /// definition here in a simple, slow way, so that the laws compare the two.
    fn at_most(&self, a: &Self::Value, b: &Self::Value) -> bool {
        self.compare(a, b).is_some_and(Ordering::is_le)
    }
}

/// Values that their owner can increase, such as a clock that ticks.
pub trait Growing: Ordered {
    /// The value after an increase.
    fn grown(&self, g: &mut Gen, value: &Self::Value) -> Self::Value;
}

/// `a ≤ a`.
///
/// # Errors
/// Returns the value for which this fails.
pub fn order_is_reflexive<V: Ordered>(values: &V, g: &mut Gen) -> Result<Finding, String> {
    cases(g, |g| {
        let a = values.value(g);
        ensure(values.at_most(&a, &a), || format!("{a:?} is not at most itself"))?;
        let compared = values.compare(&a, &a);
        ensure(compared == Some(Ordering::Equal), || format!("{a:?} compares with itself as {compared:?}"))?;
        Ok(true)
    })
}

/// If `a ≤ b` and `b ≤ a`, then `a = b`.
///
/// # Errors
/// Returns the values for which this fails.
pub fn order_is_antisymmetric<V: Ordered>(values: &V, g: &mut Gen) -> Result<Finding, String> {
    cases(g, |g| {
        let a = values.value(g);
        let b = values.near(g, &a);
        let premise_met = values.at_most(&a, &b) && values.at_most(&b, &a);
        ensure(!premise_met || a == b, || format!("{a:?} and {b:?} are at most each other, and not equal"))?;
        Ok(premise_met)
    })
}

/// If `a ≤ b` and `b ≤ c`, then `a ≤ c`.
///
/// # Errors
/// Returns the values for which this fails.
pub fn order_is_transitive<V: Ordered>(values: &V, g: &mut Gen) -> Result<Finding, String> {
    cases(g, |g| {
        let b = values.value(g);
        let a = values.near(g, &b);
        let c = values.near(g, &b);
        let premise_met = values.at_most(&a, &b) && values.at_most(&b, &c);
        ensure(!premise_met || values.at_most(&a, &c), || {
            format!("{a:?} ≤ {b:?} ≤ {c:?}, but not {a:?} ≤ {c:?}")
        })?;
        Ok(premise_met && a != b && b != c)
    })
}

/// `compare` agrees with `≤` and `=`, and the opposite order gives the opposite result.
///
/// # Errors
/// Returns the values for which this fails.
pub fn comparison_agrees<V: Ordered>(values: &V, g: &mut Gen) -> Result<Finding, String> {
    cases(g, |g| {
        let a = values.value(g);
        let b = values.near(g, &a);
        let expected = match (values.at_most(&a, &b), values.at_most(&b, &a)) {
            (true, true) => Some(Ordering::Equal),
            (true, false) => Some(Ordering::Less),
            (false, true) => Some(Ordering::Greater),
            (false, false) => None,
        };

        let found = values.compare(&a, &b);
        let back = values.compare(&b, &a);
        ensure(found == expected, || format!("{a:?} to {b:?} is {expected:?} and compares as {found:?}"))?;
        ensure(back == found.map(Ordering::reverse), || {
            format!("{a:?} to {b:?} compares as {found:?}, and the other way as {back:?}")
        })?;

        let equal = a == b;
        ensure(equal == (found == Some(Ordering::Equal)), || {
            format!("{a:?} to {b:?} compares as {found:?}, but `==` returns {equal}")
        })?;
        Ok(!equal)
    })
}

/// Any two values are ordered.
///
/// # Errors
/// Returns the two values that are incomparable.
pub fn order_is_total<V: Ordered>(values: &V, g: &mut Gen) -> Result<Finding, String> {
    cases(g, |g| {
        let a = values.value(g);
        let b = values.near(g, &a);
        ensure(values.compare(&a, &b).is_some(), || format!("{a:?} and {b:?} are incomparable"))?;
        Ok(a != b)
    })
}

/// An increased value is greater than before.
///
/// # Errors
/// Returns the value for which this fails.
pub fn growth_is_strict<V: Growing>(values: &V, g: &mut Gen) -> Result<Finding, String> {
    cases(g, |g| {
        let before = values.value(g);
        let after = values.grown(g, &before);
        let greater = values.at_most(&before, &after) && !values.at_most(&after, &before);
        ensure(greater, || format!("{before:?} grows into {after:?}, which is not greater"))?;
        Ok(true)
    })
}
