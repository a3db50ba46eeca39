//! Gossip: who is alive, and a rumour that reaches everybody.

use std::{
    collections::{BTreeMap, BTreeSet},
    str::from_utf8,
    time::Duration,
};

use quorate_gossip::{Body, Command, Config, Event, Gossip, Message, Why};
use quorate_machine::NodeId;

use crate::{
    film::{Cell, Kind, Label, Look, News, Safety},
    show::{Context, Show},
};

#[derive(Default)]
pub(crate) struct Group {
    rumours: u32,
    /// Who has heard the latest rumour.
    heard: BTreeSet<NodeId>,
    /// Who takes whom for gone.
    gone: BTreeMap<NodeId, BTreeSet<NodeId>>,
}

impl Show for Group {
    type Machine = Gossip;

    const TITLE: &'static str = "Gossip: everybody hears of everything";
    const PROMISE: &'static str =
        "Each node talks to a few others, so a thousand nodes cost each one no more than ten do.";
    const CALLS: &'static [&'static str] = &["rumour"];

    fn config(id: NodeId, _: &[NodeId]) -> Option<Config> {
        let probe_every = Duration::from_millis(500);
        let (probe_timeout, gossip_every) = (Duration::from_millis(150), Duration::from_millis(100));
        Some(Config { probe_every, probe_timeout, gossip_every, ..Config::new(id, id.0.to_string()) })
    }

    fn start(&mut self, context: &mut Context<'_, Gossip>) {
        context.submit(Command::Join(vec!["1".into(), "2".into()]));
    }

    fn call(&mut self, _: &str, context: &mut Context<'_, Gossip>) {
        let id = context.node;
        self.heard = BTreeSet::from([id]);
        context.say(News::Big, format_args!("{id} has news for everybody, and tells a few others."));
        self.rumours += 1; // keys keep their latest value, and an equal one would be no news
        context.submit(Command::Set { key: "news".into(), value: Some(self.rumours.to_string().into()) });
    }

    fn event(&mut self, event: Event, context: &mut Context<'_, Gossip>) {
        let (id, up) = (context.node, context.world.up());
        match event {
            Event::Set { .. } if self.heard.insert(id) && self.heard.len() == up => {
                context.say(
                    News::Good,
                    format_args!("{id} is the last one to hear the news: all {up} know it."),
                );
            }
            Event::Gone { id: other, why: Why::Silent { by } } => {
                let knows = self.gone.entry(other).or_default();
                let (is_new, is_first) = (knows.insert(id), knows.len() == 1);
                if is_first {
                    context.say(
                        News::Big,
                        format_args!("{id} hears that {other} is gone: {by} has got no answer for too long. The word spreads."),
                    );
                } else if is_new && knows.len() + 1 == up {
                    context.say(News::Big, format_args!("Now all others know that {other} is gone."));
                }
            }
            Event::Up(member) if self.gone.remove(&member.id).is_some() => {
                context.say(
                    News::Big,
                    format_args!("{id} hears from {} again, and spreads the word.", member.id),
                );
            }
            _ => {}
        }
    }

    fn look(&self, id: NodeId, gossip: &Gossip) -> Look {
        let news = self.heard.contains(&id).then(|| Cell { text: "A".to_owned(), safety: Safety::Memory });
        Look::new("peer", format!("{} alive", 1 + gossip.members().count()), news)
    }

    fn label(message: &Message) -> Label {
        match &message.body {
            Body::Ping(_) => Label::new(Kind::Ask, "Are you there?"),
            Body::Pong(_) => Label::new(Kind::Yes, "I am."),
            Body::Relay { target, .. } => {
                Label::new(Kind::Ask, format!("{target} does not answer me. Can you reach it?"))
            }
            Body::Silent(_) => Label::new(Kind::No, "It does not answer me either."),
            Body::Want { node, .. } => Label::new(Kind::Ask, format!("What is the news of {node}?")),
            Body::Keys { node, entries, .. } if !entries.is_empty() => {
                Label::data(&["A".to_owned()], format!("This is the news of {node}."))
            }
            _ => Label::new(Kind::Beat, "This is what I know about the others."),
        }
    }

    /// An address is the number of a node.
    fn contact(event: &Event) -> Option<(NodeId, NodeId)> {
        let Event::Contact { id, address } = event else { return None };
        Some((*id, NodeId(from_utf8(address).ok()?.parse().ok()?)))
    }
}
