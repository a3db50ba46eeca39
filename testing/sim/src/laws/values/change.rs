use core::fmt::Debug;

use quickcheck::Gen;

use super::{Values, cases, ensure};
use crate::laws::Finding;

/// Values that can be changed and queried. For example, a hash ring gains a node and is asked for a key's
/// owner, or a failure detector receives a heartbeat and is asked which peers it suspects.
pub trait Changing: Values {
    /// A change.
    type Change: Debug;
    /// A query.
    type Question: Debug;
    /// The result of a query.
    type Answer: Debug + PartialEq;

    /// Generates a change that applies to this value.
    fn change(&self, g: &mut Gen, value: &Self::Value) -> Self::Change;

    /// The value after the change.
    fn changed(&self, value: &Self::Value, change: &Self::Change) -> Self::Value;

    /// Generates a query for this value.
    fn question(&self, g: &mut Gen, value: &Self::Value) -> Self::Question;

    /// Runs the query.
    fn answer(&self, value: &Self::Value, question: &Self::Question) -> Self::Answer;

    /// Whether the change is allowed to turn the first result into the second. For example, an added node may
    /// only become an owner, and a removed one may only lose ownership.
    fn involves(
        &self,
        change: &Self::Change,
        question: &Self::Question,
        before: &Self::Answer,
        after: &Self::Answer,
    ) -> bool;
}

/// Values that are a monotone function of an argument, such as a suspicion that grows with the time since the
/// last heartbeat.
pub trait Rising: Values {
    /// The argument.
    type Argument: Debug + PartialOrd;
    /// The result. A value that does not equal itself, such as NaN, is a violation.
    type Answer: Debug + PartialOrd;

    /// Generates an argument.
    fn argument(&self, g: &mut Gen, value: &Self::Value) -> Self::Argument;

    /// Evaluates the function at this argument.
    fn at(&self, value: &Self::Value, argument: &Self::Argument) -> Self::Answer;
}

/// A change affects only the query results that [`Changing::involves`] allows.
///
/// # Errors
/// Returns the result that should not have changed.
pub fn changes_only_what_is_involved<V: Changing>(values: &V, g: &mut Gen) -> Result<Finding, String> {
    cases(g, |g| {
        let before = values.value(g);
        let change = values.change(g, &before);
        let after = values.changed(&before, &change);
        let mut premise_met = false;

        for _ in 0..QUESTIONS {
            let question = values.question(g, &before);
            let old = values.answer(&before, &question);
            let new = values.answer(&after, &question);
            premise_met |= old != new;
            ensure(old == new || values.involves(&change, &question, &old, &new), || {
                format!(
                    "{change:?} turns the answer to {question:?} from {old:?} into {new:?}, in {before:?}"
                )
            })?;
        }

        Ok(premise_met)
    })
}

/// How many queries are compared for each change.
const QUESTIONS: usize = 8;

/// Monotonicity: a larger argument never gives a smaller result.
///
/// # Errors
/// Returns the arguments for which this fails.
pub fn answers_never_fall<V: Rising>(values: &V, g: &mut Gen) -> Result<Finding, String> {
    cases(g, |g| {
        let value = values.value(g);
        let one = values.argument(g, &value);
        let other = values.argument(g, &value);
        let (low, high) = if one <= other { (one, other) } else { (other, one) };
        let are_ordered = low <= high;
        if !are_ordered {
            return Ok(false);
        }

        let at_low = values.at(&value, &low);
        let at_high = values.at(&value, &high);
        ensure(at_low <= at_high, || {
            format!("at {low:?} it is {at_low:?}, and at {high:?} {at_high:?}, for {value:?}")
        })?;
        Ok(at_low < at_high)
    })
}
