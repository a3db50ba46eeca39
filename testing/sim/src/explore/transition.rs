//! Performs one action.

use alloc::rc::Rc;
use core::{panic::AssertUnwindSafe, time::Duration};
use std::panic::catch_unwind;

use quorate_machine::{Input, Machine as _, NodeId, Outbox, OutboxOf, Rng, Tag};

use super::{
    Breach, Explored, Scope,
    action::Action,
    names::Names,
    start::make_durable,
    state::{self, Budgets, Envelope, Node, Slow, State},
};
use crate::{
    contract,
    history::History,
    invariant::StepKind,
    plan::Plan,
    run::message,
    subject::{App as _, CommandOf, EffectOf, MessageOf, OpOf, Wanted},
    world::draws,
};

/// Performs actions. It holds reusable buffers and the set of checked node states, but no part of the state.
pub(super) struct Explorer<'a, S: Explored> {
    pub(super) subject: &'a S,
    pub(super) plan: Plan,
    pub(super) scope: Scope,
    pub(super) rng: Rng,
    /// The hashes of all node states so far.
    pub(super) met: Names,
    pub(super) scratch: OutboxOf<S::Machine>,
    pub(super) effects: Vec<EffectOf<S>>,
    pub(super) asked: Vec<(Duration, Wanted<CommandOf<S>>)>,
    pub(super) history: History<OpOf<S>>,
    /// The steps as text, if the trace is to be printed.
    pub(super) play: Option<Vec<String>>,
}

/// The difference that an action makes. The new state is built only if its name is new.
pub(super) struct Change<S: Explored> {
    pub(super) node: Option<(usize, Rc<Node<S>>)>,
    pub(super) taken: Option<usize>,
    pub(super) put: Vec<Envelope<MessageOf<S>>>,
    pub(super) left: Budgets,
    pub(super) ghost: S::Ghost,
    pub(super) sum: u128,
    /// The name of the new state.
    pub(super) name: u128,
}

impl<S: Explored> Change<S> {
    fn none(state: &State<S>) -> Self {
        let State { left, ghost, sum, .. } = state;
        let (left, ghost) = (*left, ghost.clone());
        Self { node: None, taken: None, put: Vec::new(), left, ghost, sum: *sum, name: 0 }
    }

    fn take(&mut self, state: &State<S>, envelope: usize) {
        self.sum = self.sum.wrapping_sub(state.in_flight[envelope].key);
        self.taken = Some(envelope);
    }

    /// Whether a message arrived and changed nothing. Such a message stays in flight: the state before it
    /// allows every action that the state after it does.
    pub(super) fn changes_nothing(&self, before: &State<S>, action: Action) -> bool {
        let arrives = matches!(action, Action::Deliver { .. } | Action::Copy { .. });
        let same = |(at, node): &(usize, Rc<Node<S>>)| before.nodes[*at].hash == node.hash;
        arrives
            && self.put.is_empty()
            && self.node.as_ref().is_some_and(same)
            && before.name == state::name(before.sum, before.left, &self.ghost)
    }

    /// Builds the new state.
    pub(super) fn made(self, before: &State<S>) -> State<S> {
        let nodes = before.nodes.clone();
        let mut in_flight = Vec::with_capacity(before.in_flight.len() + self.put.len());
        in_flight.extend(before.in_flight.iter().cloned());
        let mut state =
            State { nodes, in_flight, left: self.left, ghost: self.ghost, sum: self.sum, name: self.name };
        if let Some((at, node)) = self.node {
            state.nodes[at] = node;
        }
        if let Some(envelope) = self.taken {
            state.take(envelope);
        }
        for envelope in self.put {
            state.put(envelope);
        }
        state
    }
}

impl<'a, S: Explored> Explorer<'a, S> {
    pub(super) fn new(subject: &'a S, scope: &Scope) -> Self {
        let plan = Plan { seed: scope.seed, nodes: scope.nodes, ..Plan::default() };
        Self {
            subject,
            rng: Rng::new(plan.seed),
            plan,
            scope: *scope,
            met: Names::new(),
            scratch: Outbox::new(),
            effects: Vec::new(),
            asked: Vec::new(),
            history: History::new(),
            play: None,
        }
    }

    /// Applies the action to the state and returns the difference. The state itself is unchanged, unless a
    /// machine panicked.
    pub(super) fn transition(&mut self, state: &mut State<S>, action: Action) -> Result<Change<S>, Breach> {
        guarded(|| self.transition_unguarded(state, action))
    }

    fn transition_unguarded(&mut self, state: &mut State<S>, action: Action) -> Result<Change<S>, Breach> {
        let mut change = Change::none(state);
        self.history = History::new();
        match action {
            Action::Wake { node, immediately } => {
                change.left.wakes -= u8::from(!immediately);
                let node = copy(state, node);
                self.wake(state, node, &mut change)?;
            }
            Action::Deliver { envelope } | Action::Copy { envelope } => {
                let kept = matches!(action, Action::Copy { .. });
                self.deliver(state, usize::from(envelope), kept, &mut change)?;
            }
            Action::Drop { envelope } => {
                change.left.drops -= 1;
                change.take(state, usize::from(envelope));
                let Envelope { from, to, message, .. } = &state.in_flight[usize::from(envelope)];
                self.line(|| format!("! n{} never receives {message:?} from n{}", to + 1, from + 1));
            }
            Action::Persisted { node, records } => {
                let mut node = copy(state, node);
                let ticket = make_durable(Rc::make_mut(&mut node), usize::from(records))?;
                self.feed(state, node, Input::Persisted(ticket), &mut change)?;
            }
            Action::Submit { node } => {
                let k = u64::from(self.scope.commands - state.left.commands);
                change.left.commands -= 1;
                let mut node = copy(state, node);
                let command = self.subject.command(k, &mut self.rng.fork(draws::COMMANDS).fork(k));
                let tag = Tag(k + 1);
                self.with_app(Rc::make_mut(&mut node), |app, answers| {
                    app.on_client(k, tag, &command, answers);
                });
                self.submit(state, node, tag, command, &mut change)?;
            }
            Action::Answer { node, nth } => {
                let node = copy(state, node);
                self.answer(state, node, usize::from(nth), &mut change)?;
            }
            Action::Delay { node, disk } => {
                change.left.delays = change.left.delays.map(|delays| delays - 1);
                let mut node = copy(state, node);
                self.line(|| format!("! {} is slow {}", node.id, if disk { "to sync" } else { "to wake" }));
                let Slow { wake, disk: sync } = &mut Rc::make_mut(&mut node).slow;
                *(if disk { sync } else { wake }) = true;
                self.place(state, node, &mut change)?;
            }
            Action::Crash { node, kept } => {
                change.left.crashes -= 1;
                let mut node = copy(state, node);
                self.restart(Rc::make_mut(&mut node), usize::from(kept))?;
                self.effects.clear();
                self.settle(state, node, StepKind::Started, &mut change)?;
            }
        }
        change.name = state::name(change.sum, change.left, &change.ghost);
        Ok(change)
    }

    fn deliver(
        &mut self,
        state: &mut State<S>,
        envelope: usize,
        kept: bool,
        change: &mut Change<S>,
    ) -> Result<(), Breach> {
        let Envelope { from, to, message, .. } = state.in_flight[envelope].clone();
        let node = copy(state, to);
        if kept {
            change.left.duplicates -= 1;
            self.line(|| format!("! n{} will receive {message:?} from n{} again", to + 1, from + 1));
        } else {
            change.take(state, envelope);
        }
        let input = Input::Receive { from: NodeId(u64::from(from) + 1), message: (*message).clone() };
        self.feed(state, node, input, change)
    }

    /// Gives the application one of the things that it asked for, in any order.
    fn answer(
        &mut self,
        state: &mut State<S>,
        mut node: Rc<Node<S>>,
        nth: usize,
        change: &mut Change<S>,
    ) -> Result<(), Breach> {
        match Rc::make_mut(&mut node).wanted.remove(nth) {
            Wanted::Submit { tag, command } => self.submit(state, node, tag, command, change),
            Wanted::Timer(about) => {
                self.line(|| format!("{} its application's timer {about}", node.id));
                self.with_app(Rc::make_mut(&mut node), |app, answers| app.on_timer(about, answers));
                self.place(state, node, change)
            }
        }
    }

    fn wake(
        &mut self,
        state: &mut State<S>,
        mut node: Rc<Node<S>>,
        change: &mut Change<S>,
    ) -> Result<(), Breach> {
        let woken = Rc::make_mut(&mut node);
        woken.now = woken.machine.deadline().unwrap_or(woken.now).max(woken.now);
        woken.slow.wake = false;
        self.feed(state, node, Input::Wake, change)?;
        let Some((_, node)) = &change.node else { return Ok(()) };
        contract::deadline_moves(node.id, &node.machine, node.now)
    }

    fn submit(
        &mut self,
        state: &mut State<S>,
        mut node: Rc<Node<S>>,
        tag: Tag,
        command: CommandOf<S>,
        change: &mut Change<S>,
    ) -> Result<(), Breach> {
        let open = &mut Rc::make_mut(&mut node).open;
        let place = open.partition_point(|open| *open < tag);
        open.insert(place, tag);
        self.feed(state, node, Input::Submit { tag, command }, change)
    }
}

/// A copy of the node that this transition can change.
fn copy<S: Explored>(state: &State<S>, node: u8) -> Rc<Node<S>> {
    Rc::new(Node::clone(&state.nodes[usize::from(node)]))
}

/// Reports a panic as a violation, because the trace that leads to it is more useful than a backtrace.
pub(super) fn guarded<T>(act: impl FnOnce() -> Result<T, Breach>) -> Result<T, Breach> {
    // Nothing reads the half-changed state after a panic.
    catch_unwind(AssertUnwindSafe(act)).unwrap_or_else(|panic| Err(Breach::new("no panic", message(&*panic))))
}
