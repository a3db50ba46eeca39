//! One step of one node, and its immediate consequences.

use alloc::rc::Rc;
use core::{fmt::Write as _, mem};

use quorate_machine::{Effect, Input, InputOf, Machine as _};

use super::{
    Breach, Explored,
    start::checkpoint_equals_the_fold,
    state::{Envelope, Node, State, View},
    transition::{Delta, Explorer},
};
use crate::{
    contract,
    invariant::{Step, StepKind},
    node::node_index,
    resolve::resolve_receivers,
    subject::{Answers, App as _, CommandOf, OpOf},
};

impl<S: Explored> Explorer<'_, S> {
    /// Steps a node with an input, and adds the consequences to `delta`.
    pub(super) fn feed(
        &mut self,
        state: &mut State<S>,
        mut node: Rc<Node<S>>,
        input: InputOf<S::Machine>,
        delta: &mut Delta<S>,
    ) -> Result<(), Breach> {
        let kind = StepKind::of(&input);
        self.trace_line(|| match &input {
            Input::Receive { from, message } => format!("{} <- {from} {message:?}", node.id),
            Input::Submit { tag, command } => format!("{} submit {} {command:?}", node.id, tag.0),
            Input::Persisted(ticket) => format!("{} persisted {}", node.id, ticket.0),
            Input::Wake => format!("{} wake at {:?}", node.id, node.now),
        });

        // The node's own outbox numbers the tickets, and the effects are collected in a reused buffer.
        self.effects.clear();
        let Node { id, machine, out, now, .. } = Rc::make_mut(&mut node);
        let step = |out: &mut _| {
            machine.step(*now, input, out);
            resolve_receivers(self.subject, *id, out);
        };
        out.embed(&mut self.scratch, step, |effect, _| self.effects.push(effect));
        self.trace_effects();
        self.emit(Rc::make_mut(&mut node))?;
        self.settle(state, node, kind, delta)
    }

    /// Passes the events to the application, and checks what must hold for the effects of every step.
    fn emit(&mut self, node: &mut Node<S>) -> Result<(), Breach> {
        let effects = mem::take(&mut self.effects);
        for effect in &effects {
            match effect {
                Effect::Emit(event) => {
                    self.with_app(node, |app, answers| app.on_event(event, answers));
                    let Some(tag) = self.subject.tag_of(event) else { continue };
                    let Ok(position) = node.open.binary_search(&tag) else {
                        return Err(contract::unexpected_answer(node.id, tag, event));
                    };
                    node.open.remove(position);
                }
                Effect::Send { to, .. } if *to == node.id => {
                    return Err(contract::message_to_itself(*to, effect));
                }
                Effect::Send { .. } | Effect::Persist { .. } => {}
            }
        }

        self.effects = effects;
        Ok(())
    }

    /// Checks the step, and passes its effects to the network and the disk.
    pub(super) fn settle(
        &mut self,
        state: &mut State<S>,
        node: Rc<Node<S>>,
        kind: StepKind,
        delta: &mut Delta<S>,
    ) -> Result<(), Breach> {
        let index = node_index(node.id);
        let id = node.id;
        let local = node.now;
        let node_count = state.nodes.len();

        // The check must see the node after its step, so it is put into the state for that time.
        let before = mem::replace(&mut state.nodes[index], node);
        let step = Step { node: id, local, kind, effects: &self.effects };
        let view = View { state, recorded: self.history.entries(), plan: &self.plan };
        let checked = self.subject.check(&view, &step, &mut delta.ghost);
        let mut node = mem::replace(&mut state.nodes[index], before);
        checked?;

        let changed = Rc::make_mut(&mut node);
        for effect in self.effects.drain(..) {
            match effect {
                Effect::Send { to, message } if node_index(to) < node_count => {
                    let endpoint = |id| u8::try_from(node_index(id)).unwrap_or(u8::MAX);
                    let envelope = Envelope::new(endpoint(id), endpoint(to), message);
                    delta.hash_sum = delta.hash_sum.wrapping_add(envelope.key);
                    delta.sent.push(envelope);
                }
                Effect::Persist { ticket, record } => changed.unsynced.push_back((ticket, record)),
                Effect::Send { .. } | Effect::Emit(_) => {}
            }
        }

        self.store_node(state, node, delta)
    }

    /// Adds the node's new state to `delta`. The checkpoint is checked only once for each distinct node
    /// state.
    pub(super) fn store_node(
        &mut self,
        state: &State<S>,
        mut node: Rc<Node<S>>,
        delta: &mut Delta<S>,
    ) -> Result<(), Breach> {
        let index = node_index(node.id);
        Rc::make_mut(&mut node).rehash();
        let hash = node.hash;
        if self.checked_nodes.insert(hash) {
            checkpoint_equals_the_fold(&node)?;
        }
        delta.hash_sum = delta.hash_sum.wrapping_sub(state.nodes[index].hash).wrapping_add(hash);
        delta.node = Some((index, node));
        Ok(())
    }

    /// Calls the node's application, and queues the commands and timers that it requests.
    pub(super) fn with_app(
        &mut self,
        node: &mut Node<S>,
        call: impl FnOnce(&mut S::App, &mut Answers<'_, CommandOf<S>, OpOf<S>>),
    ) {
        let mut answers = Answers {
            node: node.id,
            world_now: node.now,
            now: node.now,
            next_tag: &mut node.next_tag,
            rng: &mut node.rng,
            wanted: &mut self.app_requests,
            history: &mut self.history,
        };

        call(Rc::make_mut(&mut node.app), &mut answers);
        // The search ignores delays: a timer can fire at any time.
        node.wanted.extend(self.app_requests.drain(..).map(|(_, wanted)| wanted));
    }

    pub(super) fn trace_line(&mut self, text: impl FnOnce() -> String) {
        if let Some(trace) = &mut self.trace {
            trace.push(text());
        }
    }

    /// Appends the effects of a step to the line that describes its input.
    fn trace_effects(&mut self) {
        let Some(line) = self.trace.as_mut().and_then(|trace| trace.last_mut()) else { return };
        for (index, effect) in self.effects.iter().enumerate() {
            line.push_str(if index == 0 { "  -> " } else { ", " });
            // Writing to a `String` cannot fail.
            let _ = match effect {
                Effect::Send { to, message } => write!(line, "send {to} {message:?}"),
                Effect::Persist { ticket: Some(ticket), record } => {
                    write!(line, "persist {} {record:?}", ticket.0)
                }
                Effect::Persist { ticket: None, record } => write!(line, "note {record:?}"),
                Effect::Emit(event) => write!(line, "emit {event:?}"),
            };
        }
    }
}
