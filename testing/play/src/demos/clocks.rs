//! Vector clocks and causal broadcast.

use std::{collections::BTreeMap, sync::Arc};

use quorate_machine::{NodeId, Time};
use quorate_vclock::{
    Causality, VClock,
    broadcast::{Broadcast, Command, Config, Content, Entry, Event, Message, Origin},
};

use crate::{
    clients::value_name,
    demo::{Context, Demo, join_names, utf8},
    figure::{DeliveryStep, DiagramEvent, Figure},
    recording::{Cell, Durability, Importance, Label, MessageKind, NodeView, micros},
};

/// A message that was sent longer ago than this has arrived and has been stored.
const RECENT_MICROS: u64 = 100_000;

#[derive(Default)]
pub(crate) struct ClocksDemo {
    /// The number of posts so far, which determines the next name.
    posts: u32,
    /// The posts that each node has delivered, in order.
    delivered: BTreeMap<NodeId, Vec<String>>,
    /// The vector clock of each post.
    clocks: BTreeMap<String, VClock<Origin>>,
    events: Vec<DiagramEvent>,
}

impl Demo for ClocksDemo {
    type Machine = Broadcast;

    const TITLE: &'static str = "Vector clocks: causal order";
    const GUARANTEE: &'static str = "A reply is never delivered before the post that it answers. Concurrent posts may be delivered in any order.";
    const REQUESTS: &'static [&'static str] = &["post"];

    fn config(id: NodeId, nodes: &[NodeId]) -> Option<Config> {
        Some(Config::new(id, nodes.to_vec()))
    }

    fn on_request(&mut self, _: &str, context: &mut Context<'_, Broadcast>) {
        let id = context.node;
        let post = value_name(self.posts);
        self.posts += 1;

        context.add_caption(Importance::Minor, format_args!("A client asks {id} to post {post}."));
        context.submit(Command::Broadcast(post.into()));
    }

    fn on_event(&mut self, event: Event, context: &mut Context<'_, Broadcast>) {
        let id = context.node;
        if let Event::Refused { refusal, .. } = &event {
            context.add_caption(Importance::Failure, format_args!("{id} rejects the post: {refusal}."));
        }

        let Event::Delivered { entries, .. } = event else { return };
        for entry in entries {
            let post = post_name(&entry);
            let clock = clock_of(&entry);
            if self.has_delivered(id, &post) {
                continue; // replayed after a restart
            }

            let concurrent: Vec<_> = self
                .posts_related_to(&clock, Causality::Concurrent)
                .filter(|other| self.has_delivered(id, other))
                .collect();
            let timestamp = format_clock(&clock, context.world.ids.iter().copied());
            let is_author = entry.dot.actor.node == id;

            let (importance, text) = if is_author {
                (Importance::Major, format!("{id} posts {post} with the clock {timestamp}."))
            } else if !concurrent.is_empty() {
                let others = join_names(concurrent);
                (
                    Importance::Major,
                    format!("{id} delivers {post} {timestamp}, which is concurrent with {others}."),
                )
            } else if self.has_held(id, &post) {
                (Importance::Success, format!("{id} now has all causes of {post}, and delivers it."))
            } else {
                (Importance::Major, format!("{id} delivers {post} {timestamp}."))
            };

            context.add_caption(importance, text);
            self.add_to_diagram(
                context,
                if is_author { DeliveryStep::Post } else { DeliveryStep::Deliver },
                &post,
                timestamp,
            );
            self.delivered.entry(id).or_default().push(post.clone());
            self.clocks.insert(post, clock);
        }
    }

    /// Reports the posts that have arrived, but wait for their causes.
    fn after_step(&mut self, context: &mut Context<'_, Broadcast>) {
        if context.machine().is_none_or(|machine| machine.waiting() == 0) {
            return;
        }

        let id = context.node;
        let now = micros(context.now());
        let recent = context
            .world
            .recording
            .messages
            .iter()
            .rev()
            .take_while(|message| message.sent + RECENT_MICROS > now);
        let arrived =
            recent.filter(|message| message.to == id.0 && !message.is_lost && message.arrives <= now);
        let posts: Vec<_> =
            arrived.flat_map(|message| message.label.values.split(' ')).map(str::to_owned).collect();

        for post in &posts {
            if self.has_held(id, post) {
                continue;
            }
            let Some(clock) = self.clocks.get(post) else { continue };

            let causes = self.posts_related_to(clock, Causality::After);
            let missing: Vec<_> =
                causes.filter(|cause| !self.has_delivered(id, cause) && !posts.contains(cause)).collect();
            if !missing.is_empty() {
                let timestamp = format_clock(clock, context.world.ids.iter().copied());
                let missing = join_names(missing);
                let text = format!("{id} holds back {post} {timestamp}: it has not received {missing}.");
                context.add_caption(Importance::Major, text);
                self.add_to_diagram(context, DeliveryStep::Hold, post, timestamp);
            }
        }
    }

    fn figure(self, _: &[NodeId], _: Time) -> Option<Figure> {
        Some(Figure::Clocks { events: self.events })
    }

    fn view(&self, id: NodeId, machine: &Broadcast) -> NodeView {
        let posts = self.delivered.get(&id).into_iter().flatten();
        let cells = posts.map(|post| Cell { text: post.clone(), durability: Durability::Disk });
        NodeView::new("peer", format_clock(machine.delivered(), machine.members().iter()), cells)
    }

    fn label(message: &Message) -> Label {
        let (Message::Data { entries } | Message::Snapshot { entries, .. }) = message else {
            return Label::new(MessageKind::Background, "Digest: the sender's vector clock.");
        };
        let posts: Vec<_> = entries.iter().map(post_name).collect();
        Label::data(&posts, format!("Carries {}.", join_names(&posts)))
    }
}

impl ClocksDemo {
    /// The posts to which `clock` has this relation.
    fn posts_related_to(&self, clock: &VClock<Origin>, relation: Causality) -> impl Iterator<Item = &String> {
        self.clocks.iter().filter(move |(_, other)| clock.compare(other) == relation).map(|(post, _)| post)
    }

    fn has_delivered(&self, id: NodeId, post: &String) -> bool {
        self.delivered.get(&id).is_some_and(|posts| posts.contains(post))
    }

    fn has_held(&self, id: NodeId, post: &str) -> bool {
        self.events
            .iter()
            .any(|event| event.node == id.0 && event.step == DeliveryStep::Hold && event.post == post)
    }

    fn add_to_diagram(
        &mut self,
        context: &Context<'_, Broadcast>,
        step: DeliveryStep,
        post: &str,
        clock: String,
    ) {
        let at = micros(context.now());
        let node = context.node.0;
        self.events.push(DiagramEvent { at, node, step, post: post.to_owned(), clock });
    }
}

fn post_name(entry: &Arc<Entry>) -> String {
    match &entry.payload {
        Content::Payload(post) => utf8(post),
        Content::Admit(node) | Content::Remove(node) => node.to_string(),
    }
}

/// The clock of the post's causes and the post itself.
fn clock_of(entry: &Entry) -> VClock<Origin> {
    let mut clock = entry.after.clone();
    clock.observe(entry.dot);
    clock
}

/// Formats a clock with one counter for each node, as in `[1,0,2]`.
fn format_clock(clock: &VClock<Origin>, nodes: impl Iterator<Item = NodeId>) -> String {
    let count =
        |id| clock.iter().filter(|dot| dot.actor.node == id).map(|dot| dot.counter.get()).sum::<u64>();
    format!("[{}]", nodes.map(|id| count(id).to_string()).collect::<Vec<_>>().join(","))
}
