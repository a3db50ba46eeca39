//! Invariants that are checked after every step, against sets that are tracked independently of the clocks.
#![allow(clippy::wildcard_enum_match_arm, reason = "an invariant looks only at the events that it is about")]

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use bytes::Bytes;
use quorate_machine::{Effect, InputOf, NodeId, Tag};
use quorate_sim::{Invariant, Step, StepKind, Subject, View};
use quorate_vclock::{
    Dot, VClock,
    broadcast::{Broadcast, Command, Content, Entry, Event, Image, Message, Origin, Record, Refusal},
};

use super::{
    group::Group,
    model::{History, Model},
    removal,
};

pub(crate) fn all() -> Vec<Box<dyn Invariant<Group>>> {
    vec![
        Box::new(CausalOrder::default()),
        Box::new(OneNameOneMessage::default()),
        Box::new(DeliveredIsKept),
        Box::new(SentIsDurable),
        Box::new(StableIsEverywhere::default()),
        Box::new(RemovalIsAccepted::default()),
        Box::new(FollowsTheModel::default()),
    ]
}

fn events<'a>(step: &Step<'a, Group>) -> impl Iterator<Item = &'a Event> {
    step.effects.iter().filter_map(|effect| match effect {
        Effect::Emit(event) => Some(event),
        Effect::Send { .. } | Effect::Persist { .. } => None,
    })
}

/// The messages that the step persists.
fn entries<'a>(step: &Step<'a, Group>) -> impl Iterator<Item = &'a Entry> {
    step.effects
        .iter()
        .flat_map(|effect| match effect {
            Effect::Persist { record: Record::Entries(entries), .. } => &**entries,
            Effect::Emit(_) | Effect::Send { .. } | Effect::Persist { .. } => &[],
        })
        .map(|entry| &**entry)
}

/// The messages that the step sends or delivers.
fn emitted<'a>(step: &Step<'a, Group>) -> impl Iterator<Item = &'a Entry> {
    let emitted = step.effects.iter().flat_map(|effect| match effect {
        Effect::Send { message: Message::Data { entries }, .. }
        | Effect::Emit(Event::Delivered { entries, .. }) => &**entries,
        Effect::Emit(_) | Effect::Send { .. } | Effect::Persist { .. } => &[],
    });
    emitted.map(|entry| &**entry)
}

/// A message is delivered once to each instance, and after everything that its sender's application had
/// received when it was submitted (Birman, Schiper and Stephenson 1991, §3).
#[derive(Default)]
struct CausalOrder {
    /// The messages that an application knew when it submitted the command with this tag.
    knew: BTreeMap<(NodeId, Tag), BTreeSet<Dot<Origin>>>,
    past: BTreeMap<Dot<Origin>, BTreeSet<Dot<Origin>>>,
    /// The messages that each application knows, according to the events alone.
    known: BTreeMap<NodeId, BTreeSet<Dot<Origin>>>,
    everything: BTreeSet<Dot<Origin>>,
    /// Membership changes. They are not reported as delivered.
    about_members: BTreeSet<Dot<Origin>>,
}

impl Invariant<Group> for CausalOrder {
    fn name(&self) -> &'static str {
        "causal order"
    }

    fn after(&mut self, _: &View<'_, Group>, step: &Step<'_, Group>) -> Result<(), String> {
        let node = step.node;
        if step.kind == StepKind::Started {
            self.known.remove(&node);
        }
        if let StepKind::Submit(tag) = step.kind {
            self.knew.insert((node, tag), self.known.get(&node).cloned().unwrap_or_default());
        }
        for entry in entries(step) {
            if payload_of(&entry.payload).is_none() {
                self.about_members.insert(entry.dot);
            }
        }
        for event in events(step) {
            match event {
                Event::Done { dot, .. } if self.about_members.contains(dot) => {}
                Event::Done { tag, dot } => {
                    let knew = self.knew.remove(&(node, *tag)).unwrap_or_default();
                    self.past.insert(*dot, knew);
                    self.everything.insert(*dot);
                }
                Event::Restored { snapshot } => {
                    let included = self.everything.iter().filter(|dot| snapshot.cut.contains(dot));
                    self.known.insert(node, included.copied().collect());
                }
                Event::Delivered { entries, .. } => {
                    let known = self.known.entry(node).or_default();
                    for entry in entries {
                        // A message that was stored before a crash was never reported as sent, so use the
                        // causes that it names.
                        let past = self.past.entry(entry.dot).or_insert_with(|| {
                            self.everything.iter().filter(|dot| entry.after.contains(dot)).copied().collect()
                        });
                        self.everything.insert(entry.dot);
                        if let Some(early) = past.iter().find(|dot| !known.contains(dot)) {
                            return Err(format!("{node} delivers {} before {early}", entry.dot));
                        }
                        if !known.insert(entry.dot) {
                            return Err(format!("{node} delivers {} twice", entry.dot));
                        }
                    }
                }
                Event::Members { .. }
                | Event::Stable { .. }
                | Event::Compacted { .. }
                | Event::Refused { .. }
                | Event::Impostor { .. } => {}
            }
        }
        Ok(())
    }
}

/// No dot identifies two messages, despite crashes and lost disks, and no node falsely reports `Impostor`.
#[derive(Default)]
struct OneNameOneMessage {
    named: BTreeMap<Dot<Origin>, (Content, VClock<Origin>)>,
}

impl Invariant<Group> for OneNameOneMessage {
    fn name(&self) -> &'static str {
        "one name, one message"
    }

    fn after(&mut self, _: &View<'_, Group>, step: &Step<'_, Group>) -> Result<(), String> {
        for event in events(step) {
            if let Event::Impostor { seen } = event {
                return Err(format!("{} is said to have made {seen}, and has not", step.node));
            }
        }
        for entry in emitted(step) {
            let is = (entry.payload.clone(), entry.after.clone());
            let was = self.named.entry(entry.dot).or_insert_with(|| is.clone());
            if *was != is {
                return Err(format!("{} is {was:?} and {is:?}", entry.dot));
            }
        }
        Ok(())
    }
}

/// Every message that was delivered or reported as done is on this node's disk, as an entry or in the
/// snapshot.
struct DeliveredIsKept;

impl Invariant<Group> for DeliveredIsKept {
    fn name(&self) -> &'static str {
        "delivered is kept"
    }

    fn after(&mut self, view: &View<'_, Group>, step: &Step<'_, Group>) -> Result<(), String> {
        let Some(node) = view.node(step.node) else { return Ok(()) };
        for event in events(step) {
            let dots: Vec<Dot<Origin>> = match event {
                Event::Delivered { entries, .. } => entries.iter().map(|entry| entry.dot).collect(),
                Event::Done { dot, .. } => vec![*dot],
                _ => continue,
            };
            if let Some(dot) = dots.iter().find(|dot| !node.image().holds(dot)) {
                return Err(format!("{} is not on the disk of {}", dot, step.node));
            }
        }
        Ok(())
    }
}

/// No message reveals what a crash of its sender can undo.
struct SentIsDurable;

impl Invariant<Group> for SentIsDurable {
    fn name(&self) -> &'static str {
        "sent is durable"
    }

    fn after(&mut self, view: &View<'_, Group>, step: &Step<'_, Group>) -> Result<(), String> {
        let Some(node) = view.node(step.node) else { return Ok(()) };
        for effect in step.effects {
            let Effect::Send { message, .. } = effect else { continue };
            if !is_durable(message, node.image()) {
                return Err(format!("{} sends {message:?} before that is on its disk", step.node));
            }
        }
        Ok(())
    }
}

fn is_durable(message: &Message, disk: &Image) -> bool {
    let has_entries = |entries: &[Arc<Entry>]| entries.iter().all(|entry| disk.holds(&entry.dot));
    let has_clock = |clock: &VClock<Origin>| clock.clone().into_iter().all(|last| disk.holds(&last));
    match message {
        // Otherwise a crash could free a dot for another message.
        Message::Data { entries } => has_entries(entries),
        // Peers drop what all members have delivered. A node that loses its `birth` has stored nothing, and
        // returns with no lower one. `answer` and `want` promise nothing: the node checks each response.
        Message::Digest { birth: _, delivered, answer: _, want: _ } => has_clock(delivered),
        // A snapshot is one message, and any state of its cut will do. So only the messages must be durable.
        Message::Snapshot { snapshot, entries } => has_clock(&snapshot.cut) && has_entries(entries),
    }
}

/// When a node first reports an event as stable, it is on the disks of all other members that have not lost
/// their disks since.
#[derive(Default)]
struct StableIsEverywhere {
    /// The messages that each node has reported as stable. Members that are admitted later may lack them.
    before: BTreeMap<NodeId, VClock<Origin>>,
    /// The members according to the latest event.
    members: BTreeMap<NodeId, Vec<NodeId>>,
}

impl Invariant<Group> for StableIsEverywhere {
    fn name(&self) -> &'static str {
        "stable is everywhere"
    }

    fn after(&mut self, view: &View<'_, Group>, step: &Step<'_, Group>) -> Result<(), String> {
        if step.kind == StepKind::Started {
            self.before.remove(&step.node);
        }
        let Some(machine) = view.node(step.node).and_then(|node| node.machine()) else { return Ok(()) };
        for event in events(step) {
            if let Event::Members { members } = event {
                self.members.insert(step.node, members.clone());
            }
            let Event::Stable { clock } = event else { continue };
            let before = self.before.insert(step.node, clock.clone()).unwrap_or_default();
            for member in self.members.get(&step.node).into_iter().flatten() {
                let Some(node) = view.node(*member) else { continue };
                let birth = node.image().origin().map_or(0, |origin| origin.birth);
                if machine.birth_of(*member) != birth {
                    continue;
                }
                let mut new =
                    clock.diff(&before).map(|range| Dot { actor: *range.actor, counter: range.last });
                if let Some(dot) = new.find(|dot| !node.image().holds(dot)) {
                    return Err(format!("{dot} is stable for {} and not on the disk of {member}", step.node));
                }
            }
        }
        Ok(())
    }
}

/// A full window or store does not reject the removal of a member, unless the same removal may still be open.
#[derive(Default)]
struct RemovalIsAccepted {
    /// The commands of each node that have no response yet.
    open: BTreeMap<NodeId, BTreeSet<Tag>>,
}

impl Invariant<Group> for RemovalIsAccepted {
    fn name(&self) -> &'static str {
        "a removal is accepted"
    }

    fn after(&mut self, view: &View<'_, Group>, step: &Step<'_, Group>) -> Result<(), String> {
        let open = self.open.entry(step.node).or_default();
        if step.kind == StepKind::Started {
            open.clear();
        }
        if let StepKind::Submit(tag) = step.kind {
            open.insert(tag);
        }
        for tag in events(step).filter_map(Event::tag) {
            open.remove(&tag);
        }

        let Some(node) = view.node(step.node) else { return Ok(()) };
        for event in events(step) {
            let Event::Refused { command: Command::Remove(target), refusal, .. } = event else { continue };
            let is_backpressure = matches!(refusal, Refusal::Window { .. } | Refusal::Full);
            // In the schedules of `removal`, no node submits a second one.
            let is_first = open.is_empty() || removal::is_scheduled(view.plan());
            if is_backpressure && is_first && node.app().members.contains(target) {
                return Err(format!("{} rejects the removal of {target}: {refusal}", step.node));
            }
        }
        Ok(())
    }
}

/// Each process does what its reference model requires.
#[derive(Default)]
struct FollowsTheModel {
    history: History,
    models: BTreeMap<NodeId, Model>,
    /// The input of the current step.
    input: Option<InputOf<Broadcast>>,
}

impl Invariant<Group> for FollowsTheModel {
    fn name(&self) -> &'static str {
        "follows the model"
    }

    fn before(&mut self, _: NodeId, input: &InputOf<Broadcast>) {
        self.input = Some(input.clone());
    }

    fn after(&mut self, view: &View<'_, Group>, step: &Step<'_, Group>) -> Result<(), String> {
        let node = view.node(step.node).expect("it has taken a step");
        if step.kind == StepKind::Started {
            let config = Group.config(step.node, view.plan(), node.app());
            let birth = node.machine().expect("it has started").birth_of(step.node);
            self.models.insert(step.node, Model::new(config, birth, node.image(), &self.history));
            return Ok(());
        }

        let model = self.models.get_mut(&step.node).expect("it has started");
        let input = self.input.take().expect("every other step has an input");
        let machine = node.machine().expect("it runs");
        let verdict = model.step(&mut self.history, &input, step.effects, machine);
        verdict.map_err(|why| format!("on {}, {why}", step.node))
    }
}

/// The part of the content that the application sees.
fn payload_of(content: &Content) -> Option<&Bytes> {
    match content {
        Content::Payload(bytes) => Some(bytes),
        Content::Admit(_) | Content::Remove(_) => None,
    }
}
