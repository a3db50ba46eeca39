//! The online check of one key, by a breadth-first search that keeps all configurations at once.
//!
//! An open operation is treated as pending. When its outcome becomes known, the configurations from before
//! its invocation are still valid. So the checker saves them as a checkpoint, and replays only the events
//! since then.

use alloc::{
    collections::{BTreeMap, VecDeque},
    vec::Vec,
};
use core::hash::{Hash, Hasher as _};

use hashbrown::HashTable;
use siphasher::sip::SipHasher13;

use super::Standing;
use crate::{
    history::{Event, OpId},
    linear::options::{Options, Reduction},
    spec::Nondeterministic,
};

/// How an operation ended, if it has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Completion<R> {
    Open,
    Returned(R),
    Failed,
    Unknown,
}

pub(crate) struct KeyChecker<S: Nondeterministic> {
    /// The operations that are open at some time during the stored events.
    operations: BTreeMap<OpId, (S::Op, Completion<S::Ret>)>,
    /// The configurations after all events so far.
    frontier: Frontier<S::State>,
    /// A checkpoint for each operation that has not completed.
    checkpoints: BTreeMap<OpId, Checkpoint<S::State>>,
    /// The events since the earliest checkpoint.
    events: VecDeque<Event>,
    /// How many events came before those.
    dropped_count: usize,
    standing: Standing,
}

/// All configurations that are consistent with some prefix of the events.
#[derive(Clone, Debug)]
struct Frontier<T> {
    configurations: Vec<Configuration<T>>,
    /// The operations that are open after these events.
    open: Vec<OpId>,
}

/// The frontier just before an invocation.
#[derive(Clone, Debug)]
struct Checkpoint<T> {
    /// The index of the invocation among all events of this key.
    event_index: usize,
    frontier: Frontier<T>,
}

/// The open operations that are already linearized, sorted by id, and the resulting state.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Configuration<T> {
    linearized: Vec<OpId>,
    state: T,
}

impl<S: Nondeterministic<Op: Clone, Ret: Clone>> Clone for KeyChecker<S> {
    fn clone(&self) -> Self {
        Self {
            operations: self.operations.clone(),
            frontier: self.frontier.clone(),
            checkpoints: self.checkpoints.clone(),
            events: self.events.clone(),
            dropped_count: self.dropped_count,
            standing: self.standing,
        }
    }
}

/// What is needed to process events again.
struct Replay<'a, S: Nondeterministic> {
    spec: &'a S,
    options: &'a Options,
    operations: &'a BTreeMap<OpId, (S::Op, Completion<S::Ret>)>,
    configurations_max: usize,
}

impl<S: Nondeterministic> KeyChecker<S> {
    /// Starts with an object that is in one of these states.
    pub(crate) fn new(states: Vec<S::State>) -> Self {
        let configuration = |state| Configuration { linearized: Vec::new(), state };
        Self {
            operations: BTreeMap::new(),
            frontier: Frontier {
                configurations: states.into_iter().map(configuration).collect(),
                open: Vec::new(),
            },
            checkpoints: BTreeMap::new(),
            events: VecDeque::new(),
            dropped_count: 0,
            standing: Standing::Linearizable,
        }
    }

    pub(crate) fn invoke(&mut self, spec: &S, id: OpId, op: S::Op) {
        if self.standing != Standing::Linearizable {
            return;
        }

        let event_index = self.dropped_count + self.events.len();
        self.checkpoints.insert(id, Checkpoint { event_index, frontier: self.frontier.clone() });

        if !spec.is_read_only(&op, None) {
            self.frontier.open.push(id);
        }
        self.operations.insert(id, (op, Completion::Open));
        self.events.push_back(Event::Call(id));
    }

    /// Records how an operation ended, and returns the verdict on this key.
    pub(crate) fn complete(
        &mut self,
        spec: &S,
        options: &Options,
        configurations_max: usize,
        id: OpId,
        completion: Completion<S::Ret>,
    ) -> Standing {
        if self.standing != Standing::Linearizable {
            return self.standing;
        }
        let Some(checkpoint) = self.checkpoints.remove(&id) else { return self.standing };

        // An unknown outcome adds no information.
        let needs_replay = !matches!(completion, Completion::Unknown);
        if matches!(completion, Completion::Returned(_)) {
            self.events.push_back(Event::Return(id));
        }
        if let Some((_, stored)) = self.operations.get_mut(&id) {
            *stored = completion;
        }

        if needs_replay {
            let replay = Replay { spec, options, operations: &self.operations, configurations_max };
            let events = self.events.range(checkpoint.event_index - self.dropped_count..);
            match replay.run(checkpoint, events, &mut self.checkpoints) {
                Ok(frontier) => self.frontier = frontier,
                Err(standing) => self.standing = standing,
            }
        }

        self.drop_old_events();
        self.standing
    }

    /// Drops events that will never be processed again.
    fn drop_old_events(&mut self) {
        let end = self.dropped_count + self.events.len();
        // Operations are numbered in the order of their calls.
        let first = self.checkpoints.values().next().map_or(end, |checkpoint| checkpoint.event_index);

        for event in self.events.drain(..first - self.dropped_count) {
            let (Event::Call(id) | Event::Return(id)) = event;
            let is_finished = match (event, self.operations.get(&id)) {
                (Event::Return(_), _) => true,
                (Event::Call(_), Some((_, Completion::Failed | Completion::Unknown))) => {
                    !self.frontier.open.contains(&id)
                }
                (Event::Call(_), _) => false,
            };
            if is_finished {
                self.operations.remove(&id);
            }
        }
        self.dropped_count = first;
    }
}

impl<S: Nondeterministic> Replay<'_, S> {
    /// Processes the events that follow a checkpoint, and updates the later checkpoints. Returns the new
    /// frontier, or the verdict if the events are not known to be linearizable.
    fn run<'e>(
        &self,
        start: Checkpoint<S::State>,
        events: impl Iterator<Item = &'e Event>,
        checkpoints: &mut BTreeMap<OpId, Checkpoint<S::State>>,
    ) -> Result<Frontier<S::State>, Standing> {
        let mut frontier = start.frontier;
        for event in events {
            match *event {
                Event::Call(id) => {
                    if let Some(checkpoint) = checkpoints.get_mut(&id) {
                        checkpoint.frontier = frontier.clone();
                    }
                    if self.is_relevant(id) {
                        frontier.open.push(id);
                    }
                }
                Event::Return(id) => {
                    frontier.configurations =
                        self.linearize_through(id, frontier.configurations, &frontier.open)?;
                    frontier.open.retain(|other| *other != id);
                    if frontier.configurations.is_empty() {
                        return Err(Standing::Violation { op: id });
                    }
                }
            }
        }
        Ok(frontier)
    }

    /// Whether the operation has returned, or may have changed the state.
    fn is_relevant(&self, id: OpId) -> bool {
        let Some((op, completion)) = self.operations.get(&id) else { return false };
        match completion {
            Completion::Failed => false,
            Completion::Returned(_) => true,
            Completion::Open | Completion::Unknown => !self.spec.is_read_only(op, None),
        }
    }

    /// Extends each configuration in all possible ways, until the `returning` operation is linearized.
    fn linearize_through(
        &self,
        returning: OpId,
        configurations: Vec<Configuration<S::State>>,
        open: &[OpId],
    ) -> Result<Vec<Configuration<S::State>>, Standing> {
        // This is also the queue of the breadth-first search.
        let mut visited = ConfigurationSet::default();
        for configuration in configurations {
            visited.insert(configuration);
        }

        let mut results = ConfigurationSet::default();
        let mut next_states = Vec::new();
        let mut expanded_count = 0;
        while let Some(mut configuration) = visited.list.get(expanded_count).cloned() {
            expanded_count += 1;
            self.linearize_reads(&mut configuration, open);
            if let Ok(index) = configuration.linearized.binary_search(&returning) {
                configuration.linearized.remove(index);
                results.insert(configuration);
                continue;
            }

            for &id in open {
                let Err(index) = configuration.linearized.binary_search(&id) else { continue };
                if self.must_wait(id, open, &configuration) {
                    continue;
                }

                let is_pending = self.step_all(&configuration.state, id, &mut next_states);
                for state in next_states.drain(..) {
                    if is_pending && state == configuration.state {
                        continue;
                    }
                    let mut linearized = configuration.linearized.clone();
                    linearized.insert(index, id);
                    visited.insert(Configuration { linearized, state });
                }
            }

            if visited.list.len() > self.configurations_max {
                return Err(Standing::Unknown);
            }
        }
        Ok(results.list)
    }

    /// Linearizes the reads that are legal now: see [`Reduction::ReadsAtOnce`].
    fn linearize_reads(&self, configuration: &mut Configuration<S::State>, open: &[OpId]) {
        if !self.options.reductions.has(Reduction::ReadsAtOnce) {
            return;
        }

        let mut next = Vec::new();
        for id in open {
            let Some((op, Completion::Returned(ret))) = self.operations.get(id) else { continue };
            let Err(index) = configuration.linearized.binary_search(id) else { continue };
            if !self.spec.is_read_only(op, Some(ret)) {
                continue;
            }

            next.clear();
            self.spec.step_all(&configuration.state, op, Some(ret), &mut next);
            if !next.is_empty() {
                configuration.linearized.insert(index, *id);
            }
        }
    }

    /// Whether an equal pending operation must come first: see [`Reduction::EqualPending`].
    fn must_wait(&self, id: OpId, open: &[OpId], configuration: &Configuration<S::State>) -> bool {
        if !self.options.reductions.has(Reduction::EqualPending) {
            return false;
        }

        let Some(op) = self.pending_op(id) else { return false };
        let is_equal = |other: &OpId| self.pending_op(*other).is_some_and(|other| self.spec.same(other, op));
        let mut earlier =
            open.iter().filter(|other| **other < id && !configuration.linearized.contains(other));
        earlier.any(is_equal)
    }

    fn pending_op(&self, id: OpId) -> Option<&S::Op> {
        match self.operations.get(&id)? {
            (op, Completion::Open | Completion::Unknown) => Some(op),
            (_, Completion::Returned(_) | Completion::Failed) => None,
        }
    }

    /// Appends the states after an operation. Returns whether it is pending.
    fn step_all(&self, state: &S::State, id: OpId, next: &mut Vec<S::State>) -> bool {
        match self.operations.get(&id) {
            Some((op, Completion::Returned(ret))) => {
                self.spec.step_all(state, op, Some(ret), next);
                false
            }
            Some((op, Completion::Open | Completion::Unknown | Completion::Failed)) => {
                self.spec.step_all(state, op, None, next);
                true
            }
            None => false,
        }
    }
}

/// A set of configurations that keeps the order of their insertion.
struct ConfigurationSet<T> {
    list: Vec<Configuration<T>>,
    /// The hash of each configuration, with its index in `list`.
    indexes: HashTable<(u64, usize)>,
}

impl<T> Default for ConfigurationSet<T> {
    fn default() -> Self {
        Self { list: Vec::new(), indexes: HashTable::new() }
    }
}

impl<T: Eq + Hash> ConfigurationSet<T> {
    fn insert(&mut self, configuration: Configuration<T>) {
        let mut hasher = SipHasher13::new();
        configuration.hash(&mut hasher);
        let hash = hasher.finish();

        if self.indexes.find(hash, |(_, index)| self.list[*index] == configuration).is_none() {
            self.indexes.insert_unique(hash, (hash, self.list.len()), |(hash, _)| *hash);
            self.list.push(configuration);
        }
    }
}
