//! Vector clocks and causal broadcast.

use std::{collections::BTreeMap, sync::Arc};

use quorate_machine::{NodeId, Time};
use quorate_vclock::{
    Causality, VClock,
    broadcast::{Broadcast, Command, Config, Content, Entry, Event, Message, Origin},
};

use crate::{
    clients::letter,
    figure::{Figure, Mark, Step},
    film::{Cell, Kind, Label, Look, News, Safety, micros},
    show::{Context, Show, listed, text},
};

/// Longer than a message takes to arrive and be stored, in microseconds.
const RECENT: u64 = 100_000;

#[derive(Default)]
pub(crate) struct Board {
    posts: u32,
    /// The posts that each node has delivered, in order.
    delivered: BTreeMap<NodeId, Vec<String>>,
    clocks: BTreeMap<String, VClock<Origin>>,
    marks: Vec<Mark>,
}

impl Show for Board {
    type Machine = Broadcast;

    const TITLE: &'static str = "Vector clocks: causal order";
    const PROMISE: &'static str = "A reply is never delivered before the post that it answers. Concurrent posts may be delivered in any order.";
    const CALLS: &'static [&'static str] = &["post"];

    fn config(id: NodeId, nodes: &[NodeId]) -> Option<Config> {
        Some(Config::new(id, 1, nodes.to_vec()))
    }

    fn call(&mut self, _: &str, context: &mut Context<'_, Broadcast>) {
        context.submit(Command::Broadcast(letter(self.posts).into()));
        self.posts += 1;
    }

    fn event(&mut self, event: Event, context: &mut Context<'_, Broadcast>) {
        let Event::Delivered { entries, .. } = event else { return };
        let id = context.node;
        for entry in entries {
            let (post, clock) = (name(&entry), own_clock(&entry));
            if self.has_delivered(id, &post) {
                continue; // replayed after a restart
            }
            let concurrent: Vec<_> = self
                .related(&clock, Causality::Concurrent)
                .filter(|other| self.has_delivered(id, other))
                .collect();
            let stamp = vector(&clock, context.world.ids.iter().copied());
            let is_author = entry.dot.actor.node == id;
            let (news, text) = if is_author {
                (News::Big, format!("{id} posts {post} with the clock {stamp}."))
            } else if !concurrent.is_empty() {
                let others = listed(concurrent);
                (News::Big, format!("{id} delivers {post} {stamp}, which is concurrent with {others}."))
            } else if self.has_held(id, &post) {
                (News::Good, format!("{id} now has all causes of {post}, and delivers it."))
            } else {
                (News::Big, format!("{id} delivers {post} {stamp}."))
            };
            context.say(news, text);
            self.mark(context, if is_author { Step::Post } else { Step::Deliver }, &post, stamp);
            self.delivered.entry(id).or_default().push(post.clone());
            self.clocks.insert(post, clock);
        }
    }

    /// Reports the posts that have arrived, but wait for their causes.
    fn observe(&mut self, context: &mut Context<'_, Broadcast>) {
        if context.machine().is_none_or(|machine| machine.waiting() == 0) {
            return;
        }
        let (id, now) = (context.node, micros(context.now()));
        let recent = context.world.film.mail.iter().rev().take_while(|mail| mail.sent + RECENT > now);
        let arrived = recent.filter(|mail| mail.to == id.0 && !mail.is_lost && mail.arrives <= now);
        let posts: Vec<_> =
            arrived.flat_map(|mail| mail.label.values.split(' ')).map(str::to_owned).collect();
        for post in &posts {
            let Some(clock) = self.clocks.get(post).filter(|_| !self.has_held(id, post)) else { continue };
            let causes = self.related(clock, Causality::After);
            let missing: Vec<_> =
                causes.filter(|cause| !self.has_delivered(id, cause) && !posts.contains(cause)).collect();
            if !missing.is_empty() {
                let (stamp, missing) = (vector(clock, context.world.ids.iter().copied()), listed(missing));
                context.say(
                    News::Big,
                    format_args!("{id} holds back {post} {stamp}: it has not received {missing}."),
                );
                self.mark(context, Step::Hold, post, stamp);
            }
        }
    }

    fn figure(self, _: &[NodeId], _: Time) -> Option<Figure> {
        Some(Figure::Clocks { marks: self.marks })
    }

    fn look(&self, id: NodeId, machine: &Broadcast) -> Look {
        let posts = self.delivered.get(&id).into_iter().flatten();
        let cells = posts.map(|post| Cell { text: post.clone(), safety: Safety::Disk });
        Look::new("peer", vector(machine.delivered(), machine.members().iter()), cells)
    }

    fn label(message: &Message) -> Label {
        let (Message::Data { entries } | Message::Snapshot { entries, .. }) = message else {
            return Label::new(Kind::Beat, "Digest: the sender's vector clock.");
        };
        let posts: Vec<_> = entries.iter().map(name).collect();
        Label::data(&posts, format!("Carries {}.", listed(&posts)))
    }
}

impl Board {
    /// The posts to which `clock` has this relation.
    fn related(&self, clock: &VClock<Origin>, relation: Causality) -> impl Iterator<Item = &String> {
        self.clocks.iter().filter(move |(_, other)| clock.compare(other) == relation).map(|(post, _)| post)
    }

    fn has_delivered(&self, id: NodeId, post: &String) -> bool {
        self.delivered.get(&id).is_some_and(|posts| posts.contains(post))
    }

    fn has_held(&self, id: NodeId, post: &str) -> bool {
        self.marks.iter().any(|mark| mark.node == id.0 && mark.step == Step::Hold && mark.post == post)
    }

    fn mark(&mut self, context: &Context<'_, Broadcast>, step: Step, post: &str, clock: String) {
        let (at, node) = (micros(context.now()), context.node.0);
        self.marks.push(Mark { at, node, step, post: post.to_owned(), clock });
    }
}

fn name(entry: &Arc<Entry>) -> String {
    match &entry.payload {
        Content::Payload(post) => text(post),
        Content::Admit(node) | Content::Remove(node) => node.to_string(),
    }
}

/// The clock of the post's causes and the post itself.
fn own_clock(entry: &Entry) -> VClock<Origin> {
    let mut clock = entry.after.clone();
    clock.observe(entry.dot);
    clock
}

/// Formats a clock with one counter for each node, as in `[1,0,2]`.
fn vector(clock: &VClock<Origin>, nodes: impl Iterator<Item = NodeId>) -> String {
    let count =
        |id| clock.iter().filter(|dot| dot.actor.node == id).map(|dot| dot.counter.get()).sum::<u64>();
    format!("[{}]", nodes.map(|id| count(id).to_string()).collect::<Vec<_>>().join(","))
}
