//! Vector clocks and causal broadcast.

use std::{collections::BTreeMap, sync::Arc};

use quorate_machine::NodeId;
use quorate_vclock::{
    Causality, VClock,
    broadcast::{Broadcast, Command, Config, Content, Entry, Event, Message, Origin},
};

use crate::{
    film::{Cell, Kind, Label, Look, News, Safety},
    show::{Context, Show, listed, text},
};

#[derive(Default)]
pub(crate) struct Board {
    posts: u8,
    /// The posts that each node has delivered, in order, with their clocks.
    read: BTreeMap<NodeId, Vec<(String, VClock<Origin>)>>,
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
        let id = context.node;
        let post = char::from(b'A' + self.posts % 26).to_string();
        self.posts += 1;
        let seen = context.machine().map(|machine| clock(machine.delivered())).unwrap_or_default();
        context.say(News::Big, format_args!("{id} posts {post}, having seen {seen}."));
        context.submit(Command::Broadcast(post.into()));
    }

    fn event(&mut self, event: Event, context: &mut Context<'_, Broadcast>) {
        let Event::Delivered { entries, .. } = event else { return };
        let (id, read) = (context.node, self.read.entry(context.node).or_default());
        for entry in entries {
            let (post, at) = (name(&entry), own_clock(&entry));
            let of = |wanted| {
                listed(read.iter().filter(|(_, other)| at.compare(other) == wanted).map(|(post, _)| post))
            };
            let (before, beside) = (of(Causality::After), of(Causality::Concurrent));
            if beside == "nothing" {
                context.say(News::Small, format_args!("{id} delivers {post}, which follows {before}."));
            } else {
                context.say(News::Big, format_args!("{id} delivers {post}. It is concurrent with {beside}: neither author had seen the other's post."));
            }
            read.push((post, at));
        }
    }

    fn look(&self, id: NodeId, machine: &Broadcast) -> Look {
        let read = self.read.get(&id).into_iter().flatten();
        let cells = read.map(|(post, _)| Cell { text: post.clone(), safety: Safety::Disk });
        Look::new("peer", clock(machine.delivered()), cells)
    }

    fn label(message: &Message) -> Label {
        let (Message::Data { entries } | Message::Snapshot { entries, .. }) = message else {
            return Label::new(Kind::Beat, "Digest: the sender's vector clock.");
        };
        let posts: Vec<_> = entries.iter().map(name).collect();
        let seen = entries.first().map(|entry| clock(&entry.after)).unwrap_or_default();
        Label::data(&posts, format!("{}, written after {seen}.", posts.join(", ")))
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

/// Formats a clock without incarnation numbers.
fn clock(clock: &VClock<Origin>) -> String {
    let counts: Vec<_> = clock.iter().map(|dot| format!("{}:{}", dot.actor.node, dot.counter)).collect();
    format!("{{{}}}", counts.join(", "))
}
