//! Coverage marks: rare situations that the simulation must reach for the tests to cover them.

use quorate_machine::{Effect, NodeId};
use quorate_raft::{Body, Event, Message};
use quorate_sim::{Marks, Node, Step, StepKind, View};

use super::{Cluster, cluster::has_wrong_voter_list, has_one_contact, learners::is_learner, leases};

pub(super) const ALL: &[&str] = &[
    "a new member votes",
    "a leader is removed",
    "a successor is invited",
    "a removed member learns that it is none",
    "a node was restarted with another list of voters",
    "a learner answers a read",
    "a learner gets a snapshot",
    "a leader becomes a learner",
    "a read is answered by a lease",
    "a node with one contact votes",
    "a campaign on request begins",
];

pub(super) fn mark(view: &View<'_, Cluster>, step: &Step<'_, Cluster>, marks: &mut Marks) {
    let is_misconfigured = |node: &Node<Cluster>| has_wrong_voter_list(view.plan(), node.app());
    if step.kind == StepKind::Started && view.node(step.node).is_some_and(is_misconfigured) {
        marks.hit("a node was restarted with another list of voters");
    }

    let Some(member) = view.node(step.node).and_then(|node| node.machine()) else { return };
    let votes = |id: NodeId| member.members().voters().contains(id);

    for effect in step.effects {
        match effect {
            // Without a lease, a leader of several voters could answer only after a message, not in a wake.
            Effect::Send { message: Message { body: Body::AnsweredRead { .. }, .. }, .. }
                if step.kind == StepKind::Wake
                    && member.members().voters().len() > 1
                    && leases::are_used(view.plan()) =>
            {
                marks.hit("a read is answered by a lease");
            }
            Effect::Emit(Event::Readable { .. }) if is_learner(member, step.node) => {
                marks.hit("a learner answers a read");
            }
            Effect::Emit(Event::Restore { .. }) if is_learner(member, step.node) => {
                marks.hit("a learner gets a snapshot");
            }
            Effect::Send { message: Message { body: Body::Voted { granted: true }, .. }, .. }
                if step.node.0 > super::INITIAL_MEMBERS && votes(step.node) =>
            {
                marks.hit("a new member votes");
                if has_one_contact(step.node, view.plan()) {
                    marks.hit("a node with one contact votes");
                }
            }
            Effect::Send { message: Message { body: Body::SteppedDown, .. }, .. } => {
                marks.hit("a successor is invited");
                if member.members().learners().contains(&step.node) {
                    marks.hit("a leader becomes a learner");
                } else if !votes(step.node) {
                    marks.hit("a leader is removed");
                }
            }
            Effect::Send { to, message: Message { body: Body::Append { entries, .. }, .. } }
                if !entries.is_empty() && !member.members().addresses().contains_key(to) =>
            {
                marks.hit("a removed member learns that it is none");
            }
            Effect::Emit(Event::Done { .. }) if matches!(step.kind, StepKind::Submit(_)) => {
                marks.hit("a campaign on request begins");
            }
            _ => {}
        }
    }
}
