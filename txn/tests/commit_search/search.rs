//! The breadth-first search, and the properties that each state must have.
//!
//! A message that was sent stays deliverable, so more messages only allow more. Steps that only add messages are
//! therefore taken immediately, and a state is skipped if another one has the same processes and all its messages.
#![allow(clippy::panic, clippy::print_stdout, reason = "it is the body of tests")]

use std::{array, rc::Rc};

use foldhash::fast::FixedState;
use indexmap::IndexMap;
use quorate_subjects::txn::commit::new_disk;
use quorate_txn::commit::{Outcome, Record};

use super::process::{Action, BACKOFF_MAX, Caller, Envelope, Process};
use super::{A, B, C, DOWN, Scope};

/// A search that finds more states than this fails.
const STATES_MAX: usize = 12_000_000;

/// For each node, a bit for each message of its inbox that has been sent.
type Network = [u128; 4];
/// Positions in `Search::known`. A replaced process takes the place of `DOWN`.
type Processes = [usize; 4];

fn union(one: Network, other: Network) -> Network {
    array::from_fn(|node| one[node] | other[node])
}

/// A step of one process. `before` and `after` are positions in `Search::known`.
struct Transition {
    action: Action,
    before: usize,
    after: usize,
    sent: Network,
}

/// A state of one process, with the transitions that have been computed.
struct Known {
    process: Process,
    own: Vec<Rc<Transition>>,
    /// For each message in the node's inbox, its arrival.
    arrivals: Vec<Option<Rc<Transition>>>,
}

struct State {
    processes: Processes,
    network: Network,
    /// The previous state, and the step from there.
    origin: Option<(usize, Rc<Transition>)>,
}

#[derive(Default)]
struct Search {
    /// The states of single processes, by their fingerprints.
    known: IndexMap<u64, Known, FixedState>,
    /// For each node, the messages that it is sent in any state.
    inboxes: [Vec<Envelope>; 4],
    states: Vec<State>,
    /// The states with these processes, except those whose messages another one includes.
    seen: IndexMap<Processes, Vec<usize>, FixedState>,
}

/// Visits all states within the scope. If one is unsafe, it panics with the steps that lead there.
pub(super) fn assert_safe(scope: Scope) {
    let mut search = Search::default();
    let processes = [A, B, C, DOWN].map(|id| {
        let mut process = Process::start(scope, id, new_disk(id), Caller::default());
        process.act(Action::Wait(BACKOFF_MAX), &mut Vec::new());
        process.act(Action::Sync, &mut Vec::new());
        search.intern(process)
    });
    search.add(processes, Network::default(), None);

    let mut next = 0;
    while next < search.states.len() {
        assert!(search.states.len() <= STATES_MAX, "too many states in {scope:?}");
        search.check(next);
        search.expand(scope, next);
        next += 1;
    }
    println!("{next} states are safe in {scope:?}");
}

impl Search {
    fn expand(&mut self, scope: Scope, state: usize) {
        let processes = self.states[state].processes;
        if !self.seen[&processes].contains(&state) {
            return;
        }

        let crashes: u8 = processes.iter().map(|known| self.known[*known].process.caller.crashes).sum();
        for step in self.saturate(state) {
            let is_crash = matches!(step.action, Action::Crash(_));
            if step.after == step.before || (is_crash && crashes == scope.crashes) {
                continue;
            }

            let mut after = processes.map(|known| if known == step.before { step.after } else { known });
            if is_crash && crashes == 0 && scope.replaces {
                after[3] = self.run(step.before, Action::Replace).after;
            }
            self.add(after, union(self.states[state].network, step.sent), Some((state, step)));
        }
    }

    /// Takes all steps that only add messages. Returns the steps that are possible then.
    fn saturate(&mut self, state: usize) -> Vec<Rc<Transition>> {
        loop {
            let State { processes, network, .. } = self.states[state];
            let mut steps = Vec::new();
            for known in processes {
                self.collect_steps(known, network, &mut steps);
            }

            let loops = steps.iter().filter(|step| step.after == step.before);
            self.states[state].network = loops.fold(network, |network, step| union(network, step.sent));
            if self.states[state].network == network {
                return steps;
            }
        }
    }

    fn collect_steps(&mut self, known: usize, network: Network, steps: &mut Vec<Rc<Transition>>) {
        if self.known[known].own.is_empty() {
            let actions = self.known[known].process.own_actions();
            self.known[known].own = actions.into_iter().map(|action| self.run(known, action)).collect();
        }
        steps.extend_from_slice(&self.known[known].own);

        let node = usize::try_from(self.known[known].process.id.0).expect("a small number");
        let messages = self.inboxes[node].len();
        self.known[known].arrivals.resize(messages, None);
        for slot in (0..messages).filter(|slot| network[node] & (1 << slot) != 0) {
            if self.known[known].arrivals[slot].is_none() {
                let Envelope { from, message, .. } = self.inboxes[node][slot].clone();
                self.known[known].arrivals[slot] = Some(self.run(known, Action::Receive(from, message)));
            }
            steps.extend(self.known[known].arrivals[slot].clone());
        }
    }

    fn run(&mut self, before: usize, action: Action) -> Rc<Transition> {
        let mut process = self.known[before].process.clone();
        let mut envelopes = Vec::new();
        process.act(action.clone(), &mut envelopes);

        let mut sent = Network::default();
        for envelope in envelopes.into_iter().filter(|envelope| envelope.to != DOWN) {
            let node = usize::try_from(envelope.to.0).expect("a small number");
            let inbox = &mut self.inboxes[node];
            let slot = inbox.iter().position(|known| *known == envelope).unwrap_or(inbox.len());
            if slot == inbox.len() {
                assert!(slot < 128, "too many messages for {}", envelope.to);
                inbox.push(envelope);
            }
            sent[node] |= 1 << slot;
        }
        Rc::new(Transition { action, before, after: self.intern(process), sent })
    }

    fn intern(&mut self, process: Process) -> usize {
        let entry = self.known.entry(process.fingerprint());
        let position = entry.index();
        entry.or_insert(Known { process, own: Vec::new(), arrivals: Vec::new() });
        position
    }

    fn add(&mut self, processes: Processes, network: Network, origin: Option<(usize, Rc<Transition>)>) {
        let rivals = self.seen.entry(processes).or_default();
        let includes = |more: Network, fewer: Network| union(more, fewer) == more;
        if rivals.iter().any(|rival| includes(self.states[*rival].network, network)) {
            return;
        }

        rivals.retain(|rival| !includes(network, self.states[*rival].network));
        rivals.push(self.states.len());
        self.states.push(State { processes, network, origin });
    }

    fn check(&self, position: usize) {
        let mut state = &self.states[position];
        let processes = state.processes.map(|known| &self.known[known].process);
        let mut pairs = processes.iter().flat_map(|one| processes.map(|other| (one, other)));
        let Some(violation) = pairs.find_map(|(one, other)| find_violation(one, other)) else { return };

        let mut trace = Vec::new();
        while let Some((previous, step)) = &state.origin {
            let process = &self.known[step.before].process;
            let role = if process.caller.is_replaced { " (replaced)" } else { "" };
            trace.insert(0, format!("{}{role}: {:?}", process.id, step.action));
            state = &self.states[*previous];
        }
        panic!("{violation}, after {position} states:\n{}", trace.join("\n"));
    }
}

/// Compares the commits and the numbers of `process` with what `other` knows. They may be the same.
fn find_violation(process: &Process, other: &Process) -> Option<&'static str> {
    if process.caller.error.is_some() {
        return process.caller.error;
    }

    let reusable = ((process.disk.starts + 1) << 32) | 1;
    let passes = |record: &Record| matches!(record, Record::Forgotten { below, .. } if *below > reusable);
    if process.id == A && !process.caller.is_replaced && other.unsynced.iter().any(|(_, it)| passes(it)) {
        return Some("a participant has forgotten a number that can be reused");
    }

    for (txn, facts) in &process.caller.facts {
        let others = other.caller.facts.get(txn).cloned().unwrap_or_default();
        if facts.has_committed && others.decided == Some(Outcome::Abort) {
            return Some("a commit is reported as an abort");
        }

        let is_committed = facts.has_committed || facts.decided == Some(Outcome::Commit);
        if !is_committed || other.caller.is_replaced {
            continue;
        }
        if others.has_rolled_back {
            return Some("a participant has rolled back a commit");
        }
        let is_forgotten = other.disk.forgotten.get(&txn.node).is_some_and(|below| txn.number < *below);
        let has_read = others.has_read && (is_forgotten || other.disk.ended.contains_key(txn));
        let has_voted = has_read || others.has_committed || other.disk.held.contains_key(txn);
        if facts.participants.contains(&other.id) && !has_voted {
            return Some("a participant of a commit has no durable vote");
        }
    }
    None
}
