//! Checks linearizability while a history is being recorded.

mod key_checker;

use alloc::{collections::BTreeMap, vec};
use core::fmt;

use self::key_checker::{Completion, KeyChecker};
use super::options::Options;
use crate::{
    history::{Malformed, OpId, Processes, Refused},
    spec::Nondeterministic,
};

/// The verdict of an [`Online`] checker so far.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Standing {
    /// The events so far are linearizable.
    Linearizable,
    /// The events so far are not linearizable.
    Violation {
        /// The first operation on its key that cannot be linearized.
        op: OpId,
    },
    /// A key exceeded the limit on configurations.
    Unknown,
}

/// An online linearizability checker, for use while the system under test runs. After every event, its
/// verdict is that of [`check`](crate::check) for the events so far, with open operations treated as pending.
///
/// The search is breadth-first. It keeps all configurations that are consistent with the events so far, those
/// from before each open invocation, and the events since the oldest of these invocations. Memory therefore
/// depends on this window, not on the length of the history, and the cost of a return is proportional to the
/// events since its invocation. An operation that never completes and is not [marked unknown](Self::info)
/// makes the window grow, but does not slow down other returns.
pub struct Online<'a, S: Nondeterministic> {
    spec: &'a S,
    options: Options,
    configurations_max: usize,
    processes: Processes,
    /// The key of each open operation.
    open: BTreeMap<OpId, S::Key>,
    checkers: BTreeMap<S::Key, KeyChecker<S>>,
    /// How many operations were invoked.
    count: usize,
    standing: Standing,
}

impl<S: Nondeterministic> fmt::Debug for Online<'_, S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Online")
            .field("count", &self.count)
            .field("standing", &self.standing)
            .finish_non_exhaustive()
    }
}

impl<S: Nondeterministic<Op: Clone, Ret: Clone>> Clone for Online<'_, S> {
    fn clone(&self) -> Self {
        Self {
            processes: self.processes.clone(),
            open: self.open.clone(),
            checkers: self.checkers.clone(),
            ..*self
        }
    }
}

impl<'a, S: Nondeterministic> Online<'a, S> {
    /// The default limit for the number of configurations of one key.
    pub const CONFIGURATIONS_MAX: usize = 1 << 16;

    /// Starts without events.
    pub fn new(spec: &'a S, options: Options) -> Self {
        Self {
            spec,
            options,
            configurations_max: Self::CONFIGURATIONS_MAX,
            processes: Processes::default(),
            open: BTreeMap::new(),
            checkers: BTreeMap::new(),
            count: 0,
            standing: Standing::Linearizable,
        }
    }

    /// Limits the number of configurations of one key. Beyond the limit, the verdict is unknown.
    #[must_use]
    pub fn configurations_max(self, configurations_max: usize) -> Self {
        Self { configurations_max, ..self }
    }

    /// Records that a process invokes an operation.
    ///
    /// # Errors
    /// As [`HistoryBuilder::invoke`](crate::HistoryBuilder::invoke). The checker is then unchanged.
    pub fn invoke(&mut self, process: u64, op: S::Op) -> Result<OpId, Refused<S::Op>> {
        let id = match self.processes.invoke(process, self.count) {
            Ok(id) => id,
            Err(why) => return Err(Refused { payload: op, why }),
        };
        self.count += 1;

        let key = self.spec.key(&op);
        self.open.insert(id, key.clone());
        let checker =
            self.checkers.entry(key).or_insert_with_key(|key| KeyChecker::new(vec![self.spec.init(key)]));
        checker.invoke(self.spec, id, op);
        Ok(id)
    }

    /// Records that the process's operation completed with this result.
    ///
    /// # Errors
    /// As [`HistoryBuilder::ok`](crate::HistoryBuilder::ok). The checker is then unchanged.
    pub fn ok(&mut self, process: u64, ret: S::Ret) -> Result<OpId, Refused<S::Ret>> {
        let id = match self.processes.end(process) {
            Ok(id) => id,
            Err(why) => return Err(Refused { payload: ret, why }),
        };
        self.complete(id, Completion::Returned(ret));
        Ok(id)
    }

    /// Records that the process's operation certainly had no effect.
    ///
    /// # Errors
    /// As [`HistoryBuilder::fail`](crate::HistoryBuilder::fail). The checker is then unchanged.
    pub fn fail(&mut self, process: u64) -> Result<OpId, Malformed> {
        let id = self.processes.end(process)?;
        self.complete(id, Completion::Failed);
        Ok(id)
    }

    /// Records that the outcome of the process's operation is unknown.
    ///
    /// # Errors
    /// As [`HistoryBuilder::info`](crate::HistoryBuilder::info). The checker is then unchanged.
    pub fn info(&mut self, process: u64) -> Result<OpId, Malformed> {
        let id = self.processes.crash(process)?;
        self.complete(id, Completion::Unknown);
        Ok(id)
    }

    /// The verdict on the events so far. A violation is final.
    pub const fn standing(&self) -> Standing {
        self.standing
    }

    fn complete(&mut self, id: OpId, completion: Completion<S::Ret>) {
        let checker = self.open.remove(&id).and_then(|key| self.checkers.get_mut(&key));
        let Some(checker) = checker else { return };
        let standing = checker.complete(self.spec, &self.options, self.configurations_max, id, completion);

        self.standing = match (self.standing, standing) {
            (Standing::Violation { op }, _) | (_, Standing::Violation { op }) => Standing::Violation { op },
            (Standing::Unknown, _) | (_, Standing::Unknown) => Standing::Unknown,
            (Standing::Linearizable, Standing::Linearizable) => Standing::Linearizable,
        };
    }
}
