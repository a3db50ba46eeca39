//! An adapter that checks all keys of a specification together.

use alloc::{collections::BTreeMap, vec::Vec};
use core::hash::Hash;

use super::Nondeterministic;

/// Treats all keys of a specification as a single object. Linearizability is local, so the verdicts are the
/// same, but the search is slower. Use this to test a specification's `key`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Joint<S>(pub S);

impl<S: Nondeterministic<Key: Hash>> Nondeterministic for Joint<S> {
    type Op = S::Op;
    type Ret = S::Ret;
    /// The states of the keys that have been used.
    type State = BTreeMap<S::Key, S::State>;
    type Key = ();

    fn init(&self, (): &()) -> Self::State {
        BTreeMap::new()
    }

    fn step_all(&self, state: &Self::State, op: &S::Op, ret: Option<&S::Ret>, next: &mut Vec<Self::State>) {
        let key = self.0.key(op);
        let initial = self.0.init(&key);
        let mut next_of_key = Vec::new();
        self.0.step_all(state.get(&key).unwrap_or(&initial), op, ret, &mut next_of_key);

        for key_state in next_of_key {
            let mut joint_state = state.clone();
            // An unused key is equal to one with the initial state.
            if key_state == initial {
                joint_state.remove(&key);
            } else {
                joint_state.insert(key.clone(), key_state);
            }
            next.push(joint_state);
        }
    }

    fn key(&self, _: &S::Op) {}

    fn is_read_only(&self, op: &S::Op, ret: Option<&S::Ret>) -> bool {
        self.0.is_read_only(op, ret)
    }

    fn same(&self, one: &S::Op, other: &S::Op) -> bool {
        self.0.same(one, other)
    }
}
