use quickcheck::Gen;

use super::{Ordered, cases, ensure};
use crate::laws::Finding;

/// A join-semilattice: any two values have a least upper bound, which is the result of merging them.
#[doc(alias("semilattice", "CRDT"))]
pub trait Lattice: Ordered {
    /// The smallest value that is at least `a` and at least `b`.
    fn join(&self, a: &Self::Value, b: &Self::Value) -> Self::Value;
}

/// A lattice in which any two values also have a greatest lower bound. That is their intersection.
pub trait Meet: Lattice {
    /// The largest value that is at most `a` and at most `b`.
    fn meet(&self, a: &Self::Value, b: &Self::Value) -> Self::Value;
}

/// `a ∨ a = a`.
///
/// # Errors
/// Returns the value for which this fails.
pub fn join_is_idempotent<V: Lattice>(values: &V, g: &mut Gen) -> Result<Finding, String> {
    idempotent(values, g, "join", V::join)
}

/// `a ∨ b = b ∨ a`.
///
/// # Errors
/// Returns the values for which this fails.
pub fn join_is_commutative<V: Lattice>(values: &V, g: &mut Gen) -> Result<Finding, String> {
    commutative(values, g, "join", V::join)
}

/// `(a ∨ b) ∨ c = a ∨ (b ∨ c)`.
///
/// # Errors
/// Returns the values for which this fails.
pub fn join_is_associative<V: Lattice>(values: &V, g: &mut Gen) -> Result<Finding, String> {
    associative(values, g, "join", V::join)
}

/// `a ∧ a = a`.
///
/// # Errors
/// Returns the value for which this fails.
pub fn meet_is_idempotent<V: Meet>(values: &V, g: &mut Gen) -> Result<Finding, String> {
    idempotent(values, g, "meet", V::meet)
}

/// `a ∧ b = b ∧ a`.
///
/// # Errors
/// Returns the values for which this fails.
pub fn meet_is_commutative<V: Meet>(values: &V, g: &mut Gen) -> Result<Finding, String> {
    commutative(values, g, "meet", V::meet)
}

/// `(a ∧ b) ∧ c = a ∧ (b ∧ c)`.
///
/// # Errors
/// Returns the values for which this fails.
pub fn meet_is_associative<V: Meet>(values: &V, g: &mut Gen) -> Result<Finding, String> {
    associative(values, g, "meet", V::meet)
}

/// `a ≤ a ∨ b` and `b ≤ a ∨ b`; and if `a ≤ u` and `b ≤ u`, then `a ∨ b ≤ u`.
///
/// # Errors
/// Returns the values for which this fails.
pub fn join_is_the_least_upper_bound<V: Lattice>(values: &V, g: &mut Gen) -> Result<Finding, String> {
    bound(values, g, "join", V::join, V::at_most)
}

/// `a ∧ b ≤ a` and `a ∧ b ≤ b`; and if `l ≤ a` and `l ≤ b`, then `l ≤ a ∧ b`.
///
/// # Errors
/// Returns the values for which this fails.
pub fn meet_is_the_greatest_lower_bound<V: Meet>(values: &V, g: &mut Gen) -> Result<Finding, String> {
    bound(values, g, "meet", V::meet, |values, a, b| values.at_most(b, a))
}

/// If `a ≤ b`, then `a ∨ c ≤ b ∨ c`.
///
/// # Errors
/// Returns the values for which this fails.
pub fn join_is_monotone<V: Lattice>(values: &V, g: &mut Gen) -> Result<Finding, String> {
    cases(g, |g| {
        let a = values.value(g);
        let near = values.near(g, &a);
        let c = values.near(g, &a);
        let b = if values.at_most(&a, &near) { near } else { values.join(&a, &near) };
        if !values.at_most(&a, &b) || a == b {
            return Ok(false);
        }

        let lower = values.join(&a, &c);
        let upper = values.join(&b, &c);
        ensure(values.at_most(&lower, &upper), || {
            format!("{a:?} is at most {b:?}; joined with {c:?}, {lower:?} is not at most {upper:?}")
        })?;
        Ok(true)
    })
}

/// `a ∨ (a ∧ b) = a` and `a ∧ (a ∨ b) = a`.
///
/// # Errors
/// Returns the values for which this fails.
pub fn join_and_meet_absorb<V: Meet>(values: &V, g: &mut Gen) -> Result<Finding, String> {
    cases(g, |g| {
        let a = values.value(g);
        let b = values.near(g, &a);
        let of_meet = values.join(&a, &values.meet(&a, &b));
        ensure(of_meet == a, || format!("{a:?} ∨ ({a:?} ∧ {b:?}) is {of_meet:?}"))?;
        let of_join = values.meet(&a, &values.join(&a, &b));
        ensure(of_join == a, || format!("{a:?} ∧ ({a:?} ∨ {b:?}) is {of_join:?}"))?;
        Ok(a != b)
    })
}

/// `a ∧ (b ∨ c) = (a ∧ b) ∨ (a ∧ c)`.
///
/// # Errors
/// Returns the values for which this fails.
pub fn join_and_meet_distribute<V: Meet>(values: &V, g: &mut Gen) -> Result<Finding, String> {
    cases(g, |g| {
        let a = values.value(g);
        let b = values.near(g, &a);
        let c = values.near(g, &a);
        let of_join = values.meet(&a, &values.join(&b, &c));
        let of_meets = values.join(&values.meet(&a, &b), &values.meet(&a, &c));
        ensure(of_join == of_meets, || {
            format!(
                "for {a:?}, {b:?}, {c:?}: a ∧ (b ∨ c) is {of_join:?}, but (a ∧ b) ∨ (a ∧ c) is {of_meets:?}"
            )
        })?;
        Ok(a != b && b != c)
    })
}

fn idempotent<V: Lattice>(
    values: &V,
    g: &mut Gen,
    name: &str,
    operation: impl Fn(&V, &V::Value, &V::Value) -> V::Value,
) -> Result<Finding, String> {
    cases(g, |g| {
        let a = values.value(g);
        let found = operation(values, &a, &a);
        ensure(found == a, || format!("the {name} of {a:?} with itself is {found:?}"))?;
        Ok(true)
    })
}

fn commutative<V: Lattice>(
    values: &V,
    g: &mut Gen,
    name: &str,
    operation: impl Fn(&V, &V::Value, &V::Value) -> V::Value,
) -> Result<Finding, String> {
    cases(g, |g| {
        let a = values.value(g);
        let b = values.near(g, &a);
        let forward = operation(values, &a, &b);
        let back = operation(values, &b, &a);
        ensure(forward == back, || {
            format!("the {name} of {a:?} and {b:?} is {forward:?}, and the other way round {back:?}")
        })?;
        Ok(a != b)
    })
}

fn associative<V: Lattice>(
    values: &V,
    g: &mut Gen,
    name: &str,
    operation: impl Fn(&V, &V::Value, &V::Value) -> V::Value,
) -> Result<Finding, String> {
    cases(g, |g| {
        let a = values.value(g);
        let b = values.near(g, &a);
        let c = values.near(g, &a);
        let left = operation(values, &operation(values, &a, &b), &c);
        let right = operation(values, &a, &operation(values, &b, &c));
        ensure(left == right, || {
            format!(
                "the {name} of {a:?}, {b:?} and {c:?} is {left:?} from the left and {right:?} from the right"
            )
        })?;
        Ok(a != b && b != c)
    })
}

/// Checks that the result of `operation` bounds both operands, and that no other bound is tighter. The
/// candidates for that are the operands themselves and related values.
///
/// `within(x, bound)` is `x ≤ bound` for a join, and `x ≥ bound` for a meet.
fn bound<V: Lattice>(
    values: &V,
    g: &mut Gen,
    name: &str,
    operation: impl Fn(&V, &V::Value, &V::Value) -> V::Value,
    within: impl Fn(&V, &V::Value, &V::Value) -> bool,
) -> Result<Finding, String> {
    cases(g, |g| {
        let a = values.value(g);
        let b = values.near(g, &a);
        let found = operation(values, &a, &b);
        ensure(within(values, &a, &found) && within(values, &b, &found), || {
            format!("the {name} of {a:?} and {b:?}, {found:?}, is not a bound of both")
        })?;

        let near_a = values.near(g, &a);
        let near_b = values.near(g, &b);
        let near_found = values.near(g, &found);
        let further = values.near(g, &near_a);
        let others = [a.clone(), b.clone(), near_a, near_b, near_found, further, values.value(g)];
        let mut premise_met = false;

        for other in others.iter().filter(|other| within(values, &a, other) && within(values, &b, other)) {
            premise_met |= a != b;
            ensure(within(values, &found, other), || {
                format!("the {name} of {a:?} and {b:?} is {found:?}, and {other:?} is a tighter bound")
            })?;
        }
        Ok(premise_met)
    })
}
