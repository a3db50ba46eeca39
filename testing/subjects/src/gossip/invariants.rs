use core::time::Duration;
use std::collections::BTreeSet;

use bytes::Bytes;
use litemap::LiteMap;
use quorate_gossip::{Event, Gossip, Refusal, Why, message::Body};
use quorate_machine::{Effect, InputOf, NodeId, Tag};
use quorate_sim::{Invariant, Marks, NetworkPlan, Plan, Step, StepKind, Subject, View};

use super::{Driven, Group, address, bridged::has_bridge, forgets_soon, model::Model, seed_nodes};
use crate::observe::events;

/// Each step of each process agrees with its [`Model`]. So the other invariants may rely on a process's queries.
#[derive(Debug, Default)]
pub(super) struct MatchesModel {
    models: LiteMap<NodeId, Model>,
    /// The input of the current step.
    input: Option<InputOf<Driven>>,
}

impl Invariant<Group> for MatchesModel {
    fn name(&self) -> &'static str {
        "each step matches the model"
    }

    fn before(&mut self, _: NodeId, input: &InputOf<Driven>) {
        self.input = Some(input.clone());
    }

    fn after(&mut self, view: &View<'_, Group>, step: &Step<'_, Group>) -> Result<(), String> {
        let Some(node) = view.node(step.node) else { return Ok(()) };
        let Some(gossip) = node.machine().map(Driven::gossip) else { return Ok(()) };
        if step.kind == StepKind::Started {
            let settings = Group.config(step.node, view.plan(), node.app());
            self.models.insert(step.node, Model::new(settings, gossip.summary().version.life, step.local));
            return Ok(());
        }

        let input = self.input.take().ok_or("a step has no input")?;
        let model = self.models.get_mut(&step.node).ok_or("a node has not started")?;
        model.check(step.local, &input, step.effects, gossip)
    }
}

/// What one process has learned about the others.
#[derive(Clone, Debug, Default)]
struct Knowledge {
    up: BTreeSet<NodeId>,
    /// The sender and the content of each broadcast that it has received.
    broadcasts: BTreeSet<(NodeId, Bytes)>,
}

/// A member is reported as up before its keys and broadcasts, up and gone alternate, and no broadcast arrives
/// twice.
#[derive(Debug, Default)]
pub(super) struct Events(LiteMap<NodeId, Knowledge>);

impl Events {
    /// Applies an event, and returns whether it is consistent with the earlier ones.
    fn check(knowledge: &mut Knowledge, event: &Event, forgets_soon: bool) -> bool {
        match event {
            Event::Up(member) => knowledge.up.insert(member.id),
            Event::Gone { id, .. } => {
                // After a node has forgotten a member, it may receive that member's broadcasts again.
                if forgets_soon {
                    knowledge.broadcasts.retain(|(from, _)| from != id);
                }
                knowledge.up.remove(id)
            }
            Event::Set { node, .. } => knowledge.up.contains(node),
            // Every message in the plan is different.
            Event::Told { from, message } => {
                knowledge.up.contains(from) && knowledge.broadcasts.insert((*from, message.clone()))
            }
            _ => true,
        }
    }
}

impl Invariant<Group> for Events {
    fn name(&self) -> &'static str {
        "events make sense"
    }

    fn after(&mut self, view: &View<'_, Group>, step: &Step<'_, Group>) -> Result<(), String> {
        let forgets_soon = forgets_soon(view.plan());
        if step.kind == StepKind::Started {
            self.0.remove(&step.node);
        }
        let knowledge = self.0.entry(step.node).or_default();
        for event in events(step) {
            if !Self::check(knowledge, event, forgets_soon) {
                return Err(format!("{} hears {event:?}, but knows {knowledge:?}", step.node));
            }
        }
        Ok(())
    }
}

/// A confirmed broadcast has reached every member that its sender knew, except those that it has since
/// declared gone.
#[derive(Debug, Default)]
pub(super) struct Broadcasts {
    /// The nodes that have received each broadcast.
    received: LiteMap<Bytes, BTreeSet<NodeId>>,
    /// The nodes that each command must reach if it is a broadcast, by its node and tag.
    due: LiteMap<(NodeId, Tag), BTreeSet<NodeId>>,
}

impl Invariant<Group> for Broadcasts {
    fn name(&self) -> &'static str {
        "what is told reaches all"
    }

    fn after(&mut self, view: &View<'_, Group>, step: &Step<'_, Group>) -> Result<(), String> {
        let Some(node) = view.node(step.node) else { return Ok(()) };
        let Some(gossip) = node.machine().map(Driven::gossip) else { return Ok(()) };
        if let StepKind::Submit(tag) = step.kind {
            self.due.insert((step.node, tag), gossip.peers().map(|member| member.id).collect());
        }

        for event in events(step) {
            match event {
                Event::Gone { id, .. } => {
                    for ((origin, _), due) in self.due.iter_mut() {
                        if *origin == step.node {
                            due.remove(id);
                        }
                    }
                }
                Event::Told { message, .. } => {
                    self.received.entry(message.clone()).or_default().insert(step.node);
                }
                // A node that leaves stops broadcasting.
                Event::Done { tag } if gossip.summary().is_member => {
                    let due = self.due.remove(&(step.node, *tag)).unwrap_or_default();
                    if let Some(message) = node.app().broadcasts.get(tag) {
                        self.reached_all(step.node, message, &due)?;
                    }
                }
                _ => {}
            }
        }

        Ok(())
    }
}

impl Broadcasts {
    fn reached_all(&self, origin: NodeId, message: &Bytes, due: &BTreeSet<NodeId>) -> Result<(), String> {
        let received = |id| self.received.get(message).is_some_and(|received| received.contains(id));
        due.iter().find(|id| !received(id)).map_or(Ok(()), |missing| {
            Err(format!("{origin} has told {message:?} to all, but {missing} has not heard it"))
        })
    }
}

/// The running members.
fn members<'a>(view: &View<'a, Group>) -> impl Iterator<Item = (NodeId, &'a Gossip)> + use<'a> {
    let running = view.nodes().iter().filter_map(|node| Some((node.id(), node.machine()?.gossip())));
    running.filter(|(_, gossip)| gossip.summary().is_member)
}

/// In a healthy group, no node is considered down.
#[derive(Debug)]
pub(super) struct NoFalsePositives;

impl Invariant<Group> for NoFalsePositives {
    fn name(&self) -> &'static str {
        "no false alarm"
    }

    fn after(&mut self, view: &View<'_, Group>, step: &Step<'_, Group>) -> Result<(), String> {
        let down = events(step)
            .find(|event| matches!(event, Event::Gone { why: Why::Silent { .. } | Why::Restarted, .. }));
        match down {
            Some(event) if is_calm(view.plan()) => {
                Err(format!("{} hears {event:?} of a healthy node", step.node))
            }
            _ => Ok(()),
        }
    }
}

/// Whether the plan has no faults, a reliable network and punctual timers.
pub(super) fn is_calm(plan: &Plan) -> bool {
    let healthy = NetworkPlan { latency: plan.network.latency.clone(), ..NetworkPlan::default() };
    plan.faults.is_empty() && plan.network == healthy && plan.clocks.lateness < Duration::from_millis(5)
}

/// After recovery, all members of the core (the healed nodes) know exactly the running members of the core,
/// and what they publish.
#[derive(Debug)]
pub(super) struct Agreement;

impl Invariant<Group> for Agreement {
    fn name(&self) -> &'static str {
        "views agree"
    }

    fn at_rest(&mut self, view: &View<'_, Group>) -> Result<(), String> {
        let running: LiteMap<_, _> = members(view).collect();
        let core = || running.iter().filter(|(id, _)| view.core().contains(**id));

        // If all seed nodes have left or failed, a node that starts cannot find the others.
        let can_join = seed_nodes(view.plan()).any(|contact| core().any(|(id, _)| *id == contact));
        for (id, gossip) in core() {
            if let Some(stale) = gossip.peers().find(|member| !running.contains_key(&member.id)) {
                return Err(format!("{id} takes {} for up", stale.id));
            }
            for (other, peer) in core().filter(|(other, _)| *other != id) {
                // A `life` identifies one process of a member, so this finds only the current one.
                let life = peer.summary().version.life;
                let known = gossip.peers().find(|member| member.id == *other && member.life == life);
                if known.is_none() && !can_join {
                    continue;
                }
                if known.is_none_or(|member| member.address != address(*other, view.plan())) {
                    return Err(format!("{id} does not know {other}"));
                }
                if !gossip.published(*other).eq(peer.published(*other)) {
                    return Err(format!("{id} does not know what {other} publishes"));
                }
            }
        }

        Ok(())
    }
}

const DOWN: &str = "a node was taken for down";
const RESTARTED: &str = "a node has restarted";
const LEFT: &str = "a node has left";
const BROADCAST: &str = "a message was told";
const BROADCAST_WHILE_JOINING: &str = "a node that did not know all others was told a message";
const SET: &str = "somebody saw a published value";
const DELETED: &str = "somebody saw a value taken back";
const REFUTED: &str = "a node objected to being suspected";
const BRIDGED: &str = "a node refuted a suspicion while only a bridge connected two zones";
const COMPARED: &str = "tables were compared";
const FULL: &str = "a node published as much as it may";
const EXPIRED: &str = "a node sent its keys after tombstones had expired";
const RESYNC: &str = "a third member helped one that was behind the watermark";
pub(super) const MARKS: &[&str] = &[
    DOWN,
    RESTARTED,
    LEFT,
    BROADCAST,
    BROADCAST_WHILE_JOINING,
    SET,
    DELETED,
    REFUTED,
    BRIDGED,
    COMPARED,
    FULL,
    EXPIRED,
    RESYNC,
];

pub(super) fn mark(view: &View<'_, Group>, step: &Step<'_, Group>, marks: &mut Marks) {
    for event in events(step) {
        match event {
            Event::Gone { why: Why::Silent { .. }, .. } => marks.hit(DOWN),
            Event::Gone { why: Why::Left, .. } => marks.hit(LEFT),
            Event::Gone { why: Why::Restarted, .. } => marks.hit(RESTARTED),
            Event::Told { .. } => marks.hit(BROADCAST),
            Event::Set { value: Some(_), .. } => marks.hit(SET),
            Event::Set { value: None, .. } => marks.hit(DELETED),
            Event::Refused { refusal: Refusal::Full, .. } => marks.hit(FULL),
            _ => {}
        }
    }

    for effect in step.effects {
        let Effect::Send { message, .. } = effect else { continue };
        let Body::Keys { node, after, entries, .. } = &message.body else { continue };
        // An ordinary page has only entries after the requested version. Anything else is a
        // resynchronization.
        match entries.first() {
            Some(first) if first.at <= *after && *node == step.node => marks.hit(EXPIRED),
            Some(first) if first.at == *after => marks.hit(RESYNC),
            _ => {}
        }
    }

    let Some(member) = view.node(step.node).and_then(|node| node.machine()) else { return };
    let summary = member.gossip().summary();
    let has_received = events(step).any(|event| matches!(event, Event::Told { .. }));
    if has_received && summary.live + 1 < members(view).count() {
        marks.hit(BROADCAST_WHILE_JOINING);
    }
    if summary.counters.objections > 0 {
        marks.hit(REFUTED);
        if has_bridge(view) {
            marks.hit(BRIDGED);
        }
    }
    if summary.counters.comparisons > 0 {
        marks.hit(COMPARED);
    }
}
