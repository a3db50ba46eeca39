//! The results of a search, and a check of a witness that does not depend on the search.

use alloc::{collections::BTreeMap, vec, vec::Vec};

use thiserror::Error;

use crate::{
    history::{History, NEVER, OpId, Operation, Outcome},
    spec::Nondeterministic,
};

/// The result of a search. `K` is the key and `T` the state of the specification.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict<K, T> {
    /// The history is linearizable, and this is a linearization.
    Ok(Witness),
    /// The history is not linearizable, and this is the reason.
    Violation(Counterexample<K, T>),
    /// The search has not finished.
    Unknown(Unknown),
}

impl<K, T> Verdict<K, T> {
    /// Whether the history is certainly linearizable.
    pub const fn is_ok(&self) -> bool {
        matches!(self, Self::Ok(_))
    }

    /// Whether the history is certainly not linearizable.
    pub const fn is_violation(&self) -> bool {
        matches!(self, Self::Violation(_))
    }

    /// Whether the history is linearizable; `None` if this is unknown.
    pub const fn is_linearizable(&self) -> Option<bool> {
        match self {
            Self::Ok(_) => Some(true),
            Self::Violation(_) => Some(false),
            Self::Unknown(_) => None,
        }
    }
}

/// Why there is no verdict.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Unknown {
    /// The step budget ran out. You can resume the search.
    Steps,
    /// The memo of a key is full ([`Options::memo_entries_max`](crate::Options::memo_entries_max)).
    Memo,
    /// A key has more than [`OPEN_MAX`](crate::OPEN_MAX) concurrent operations, including pending ones.
    Open,
}

/// Why a history is not linearizable.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Counterexample<K, T> {
    /// The key of the object.
    pub key: K,
    /// The first operation, in order of returns, that cannot be linearized. The history before its return is
    /// linearizable. With this return, and the results of the operations that were open at that time, it is
    /// not, whatever happened afterwards.
    pub op: OpId,
    /// The configurations in which the operation would have to return, at most
    /// [`SHOWN_MAX`](Self::SHOWN_MAX). Empty if a [shortcut](crate::Spec::decide) found the violation.
    pub configurations: Vec<Configuration<T>>,
    /// A longest partial linearization of this key's operations before that return. It leads to the first
    /// configuration.
    pub order: Vec<OpId>,
}

impl<K, T> Counterexample<K, T> {
    /// The largest number of configurations.
    pub const SHOWN_MAX: usize = 16;
}

/// A state of the search: the result of one partial linearization.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Configuration<T> {
    /// The state after its operations.
    pub state: T,
    /// The open operations that it has not linearized.
    pub waiting: Vec<OpId>,
}

/// A linearization: a legal order of all operations that returned and some of the pending ones.
#[doc(alias = "linearization")]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Witness {
    pub(crate) order: Vec<OpId>,
}

/// The reason why a [`Witness`] is invalid.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum Flaw {
    /// The order contains an operation that is not in the history, that failed, or that occurs twice.
    #[error("operation {op} is in the order, but is unknown, failed or duplicated")]
    Superfluous {
        /// The operation.
        op: OpId,
    },
    /// The order omits an operation that returned.
    #[error("operation {op} returned and is not in the order")]
    Missing {
        /// The operation.
        op: OpId,
    },
    /// An operation comes after one that was invoked only after its return.
    #[error("operation {op} comes after one that was invoked after its return")]
    RealTime {
        /// The operation.
        op: OpId,
    },
    /// An operation comes after a later one of its own process.
    #[error("operation {op} comes after a later one of its own process")]
    ProgramOrder {
        /// The operation.
        op: OpId,
    },
    /// An operation cannot return its result after those before it.
    #[error("operation {op} has an illegal result at its position in the order")]
    Illegal {
        /// The operation.
        op: OpId,
    },
}

impl Witness {
    /// The operations in their order.
    pub fn order(&self) -> &[OpId] {
        &self.order
    }

    /// Verifies that this order is a linearization of the history, independently of the search.
    ///
    /// # Errors
    /// Returns the first flaw.
    pub fn verify<S: Nondeterministic>(
        &self,
        spec: &S,
        history: &History<S::Op, S::Ret>,
    ) -> Result<(), Flaw> {
        let mut latest_call = 0;
        self.replay(spec, history, |id, operation| {
            latest_call = latest_call.max(operation.called);
            if operation.returned < latest_call { Err(Flaw::RealTime { op: id }) } else { Ok(()) }
        })
    }

    /// Verifies that this order shows sequential consistency. It must respect the order of each process's
    /// operations, but not real time.
    ///
    /// # Errors
    /// Returns the first flaw.
    pub fn verify_sequential<S: Nondeterministic>(
        &self,
        spec: &S,
        history: &History<S::Op, S::Ret>,
    ) -> Result<(), Flaw> {
        let mut latest: BTreeMap<u64, OpId> = BTreeMap::new();
        self.replay(spec, history, |id, operation| match latest.insert(operation.process, id) {
            Some(previous) if previous > id => Err(Flaw::ProgramOrder { op: id }),
            Some(_) | None => Ok(()),
        })
    }

    /// Executes the operations in their order. `check_order` checks the position of each one.
    fn replay<S: Nondeterministic>(
        &self,
        spec: &S,
        history: &History<S::Op, S::Ret>,
        mut check_order: impl FnMut(OpId, &Operation<S::Op, S::Ret>) -> Result<(), Flaw>,
    ) -> Result<(), Flaw> {
        let mut is_ordered = vec![false; history.operations.len()];
        let mut states_by_key: BTreeMap<S::Key, Vec<S::State>> = BTreeMap::new();
        for &id in &self.order {
            let Some(operation) = history.get(id) else { return Err(Flaw::Superfluous { op: id }) };
            if matches!(operation.outcome, Outcome::Failed) || is_ordered[id.index()] {
                return Err(Flaw::Superfluous { op: id });
            }
            is_ordered[id.index()] = true;
            check_order(id, operation)?;

            let states =
                states_by_key.entry(spec.key(&operation.op)).or_insert_with_key(|key| vec![spec.init(key)]);
            *states = step_each(spec, states, operation);
            if states.is_empty() {
                return Err(Flaw::Illegal { op: id });
            }
        }

        for (id, operation) in (0..).map(OpId).zip(&history.operations) {
            if operation.returned != NEVER && !is_ordered[id.index()] {
                return Err(Flaw::Missing { op: id });
            }
        }
        Ok(())
    }
}

/// All possible states after an operation, without duplicates.
pub(super) fn step_each<S: Nondeterministic>(
    spec: &S,
    states: &[S::State],
    operation: &Operation<S::Op, S::Ret>,
) -> Vec<S::State> {
    let mut next_states: Vec<S::State> = Vec::new();
    for state in states {
        let first_new = next_states.len();
        spec.step_all(state, &operation.op, operation.ret(), &mut next_states);
        for index in (first_new..next_states.len()).rev() {
            if next_states[..index].contains(&next_states[index]) {
                next_states.swap_remove(index);
            }
        }
    }
    next_states
}
