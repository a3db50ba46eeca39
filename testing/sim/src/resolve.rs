//! Delivers the messages of state machines that reach their peers by address: see [`Subject::resolve`].

use alloc::collections::BTreeMap;

use quorate_machine::{Effect, NodeId, OutboxOf};

use crate::subject::{EffectOf, Subject};

/// Replaces the receivers in the effects of one step by the nodes that its earlier events have resolved them to.
pub(crate) fn resolve_receivers<S: Subject>(subject: &S, sender: NodeId, out: &mut OutboxOf<S::Machine>) {
    let is_route = |effect: &EffectOf<S>| matches!(effect, Effect::Emit(it) if subject.resolve(it).is_some());
    if !out.effects().iter().any(is_route) {
        return;
    }

    let mut routes = BTreeMap::new();
    let effects: Vec<_> = out.drain().collect();
    for effect in effects {
        match effect {
            Effect::Send { to, message } => match routes.get(&to) {
                // A state machine cannot know that another address is its own too.
                Some(node) if *node == sender => {}
                Some(node) => out.send(*node, message),
                None => out.send(to, message),
            },
            Effect::Persist { ticket, record } => out.place_record(ticket, record),
            Effect::Emit(event) => {
                if let Some((id, node)) = subject.resolve(&event) {
                    routes.insert(id, node);
                }
                out.emit(event);
            }
        }
    }
}
