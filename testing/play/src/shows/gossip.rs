//! Gossip: failure detection (SWIM) and the dissemination of an update.

use std::{
    collections::{BTreeMap, BTreeSet},
    str::from_utf8,
    time::Duration,
};

use bytes::Bytes;
use quorate_gossip::{Body, Command, Config, Event, Gossip, Message, Why};
use quorate_machine::{NodeId, Time};

use crate::{
    figure::Figure,
    film::{Kind, Label, Look, News},
    show::{Context, Show},
};

#[derive(Default)]
pub(crate) struct Group {
    updates: u32,
    /// The publisher and value of the latest update.
    latest: Option<(NodeId, Bytes)>,
    /// The nodes that currently suspect a peer.
    suspecting: BTreeSet<NodeId>,
    /// For each node, the nodes that consider it dead.
    gone: BTreeMap<NodeId, BTreeSet<NodeId>>,
}

impl Group {
    fn has_update(&self, gossip: &Gossip) -> bool {
        self.latest
            .as_ref()
            .is_some_and(|(node, latest)| gossip.published(*node).any(|(_, value)| value == latest))
    }
}

impl Show for Group {
    type Machine = Gossip;

    const TITLE: &'static str = "Gossip: dissemination and failure detection";
    const PROMISE: &'static str =
        "Each node contacts only a few peers per round, however large the cluster is.";
    const CALLS: &'static [&'static str] = &["update"];

    fn config(id: NodeId, _: &[NodeId]) -> Option<Config> {
        let probe_every = Duration::from_millis(500);
        let (probe_timeout, gossip_every) = (Duration::from_millis(150), Duration::from_millis(100));
        Some(Config { probe_every, probe_timeout, gossip_every, ..Config::new(id, id.0.to_string()) })
    }

    fn start(&mut self, context: &mut Context<'_, Gossip>) {
        let seeds = context.world.ids.iter().take(2).map(|id| id.0.to_string().into()).collect();
        context.submit(Command::Join(seeds));
    }

    fn call(&mut self, _: &str, context: &mut Context<'_, Gossip>) {
        let id = context.node;
        context.say(News::Big, format_args!("{id} publishes an update and gossips it to a few peers."));
        self.updates += 1; // an unchanged value would not be disseminated
        let value = Bytes::from(self.updates.to_string());
        self.latest = Some((id, value.clone()));
        context.submit(Command::Set { key: "news".into(), value: Some(value) });
    }

    fn event(&mut self, event: Event, context: &mut Context<'_, Gossip>) {
        let (id, up) = (context.node, context.world.up());
        match event {
            Event::Set { node, value: Some(value), .. }
                if node != id && self.latest == Some((node, value.clone())) =>
            {
                let world = &*context.world;
                let running =
                    world.ids.iter().filter(|id| world.is_up(**id)).filter_map(|id| world.lab.node(*id));
                let count = running.filter(|gossip| self.has_update(gossip)).count();
                if count == up {
                    let text = format!("{id} is the last to receive the update: all {up} nodes have it.");
                    context.say(News::Good, text);
                } else {
                    let news = if count == up / 2 { News::Big } else { News::Small };
                    context
                        .say(news, format_args!("{id} receives the update: {count} of {up} nodes have it."));
                }
            }
            Event::Gone { id: other, why: Why::Silent { by } } => {
                let knows = self.gone.entry(other).or_default();
                let (is_new, is_first) = (knows.insert(id), knows.len() == 1);
                let others = up - usize::from(context.world.is_up(other));
                let mut context = context.world.context(other);
                if is_first {
                    context.say(
                        News::Big,
                        format_args!(
                            "{by} declares {other} dead: it was suspected and did not refute that in time."
                        ),
                    );
                } else if is_new && knows.len() == others {
                    context.say(News::Big, format_args!("All other nodes now consider {other} dead."));
                }
            }
            Event::Up(member) if self.gone.remove(&member.id).is_some() => {
                context.world.context(member.id).say(
                    News::Big,
                    format_args!("{id} learns that {} is alive, and gossips that.", member.id),
                );
            }
            _ => {}
        }
    }

    /// Reports the first node that has a suspicion. The others learn of it by gossip.
    fn observe(&mut self, context: &mut Context<'_, Gossip>) {
        let id = context.node;
        if context.machine().is_none_or(|gossip| gossip.summary().suspects == 0) {
            self.suspecting.remove(&id);
        } else if self.suspecting.insert(id) && self.suspecting.len() == 1 {
            let text = format!("{id} suspects a peer that answers neither direct nor indirect probes.");
            context.say(News::Big, text);
        }
    }

    fn crash(&mut self, context: &mut Context<'_, Gossip>) {
        self.suspecting.remove(&context.node);
    }

    fn figure(self, _: &[NodeId], _: Time) -> Option<Figure> {
        Some(Figure::Gossip)
    }

    fn look(&self, _: NodeId, gossip: &Gossip) -> Look {
        let role = if self.has_update(gossip) { "updated" } else { "peer" };
        let alive = 1 + gossip.members().count();
        let suspects = gossip.summary().suspects > 0;
        Look { alive: Some(alive), suspects, ..Look::new(role, format!("sees {alive} alive"), []) }
    }

    fn label(message: &Message) -> Label {
        match &message.body {
            Body::Ping(_) => Label::new(Kind::Ask, "Probe (ping)."),
            Body::Pong(_) => Label::new(Kind::Yes, "Probe acknowledged."),
            Body::Relay { target, .. } => {
                Label::new(Kind::Ask, format!("Request to probe {target} indirectly."))
            }
            Body::Silent(_) => Label::new(Kind::No, "The indirect probe failed."),
            Body::Want { node, .. } => Label::new(Kind::Ask, format!("Request for the updates of {node}.")),
            Body::Keys { node, entries, .. } if !entries.is_empty() => {
                Label::data(&["A".to_owned()], format!("The update of {node}."))
            }
            _ => Label::new(Kind::Beat, "Membership gossip."),
        }
    }

    /// An address is the number of a node.
    fn contact(event: &Event) -> Option<(NodeId, NodeId)> {
        let Event::Contact { id, address } = event else { return None };
        Some((*id, NodeId(from_utf8(address).ok()?.parse().ok()?)))
    }
}
