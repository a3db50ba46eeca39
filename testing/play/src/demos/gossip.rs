//! Gossip: failure detection (SWIM) and the dissemination of an update.

use std::{
    collections::{BTreeMap, BTreeSet},
    str::from_utf8,
    time::Duration,
};

use bytes::Bytes;
use quorate_gossip::{Command, Config, Event, Gossip, Message, Why, message::Body};
use quorate_machine::{NodeId, Time};

use crate::{
    demo::{Context, Demo},
    figure::Figure,
    recording::{Importance, Label, MessageKind, NodeView},
};

/// Each node joins the group through this many of the first nodes.
const SEED_NODES: usize = 2;

#[derive(Default)]
pub(crate) struct GossipDemo {
    /// The number of updates so far, which is the value of the latest one.
    updates: u32,
    /// The publisher and value of the latest update.
    latest: Option<(NodeId, Bytes)>,
    /// The other nodes that have received the latest update, and have not discarded it.
    receivers: BTreeSet<NodeId>,
    /// Whether a node has discarded the update since it was published, or since its publisher returned.
    is_update_discarded: bool,
    /// For each node, the peers that it currently suspects.
    suspects: BTreeMap<NodeId, BTreeSet<NodeId>>,
    /// For each node, the nodes that consider it dead.
    declared_dead_by: BTreeMap<NodeId, BTreeSet<NodeId>>,
}

impl GossipDemo {
    fn has_update(&self, gossip: &Gossip) -> bool {
        self.latest
            .as_ref()
            .is_some_and(|(node, latest)| gossip.published(*node).any(|(_, value)| value == latest))
    }

    fn is_publisher(&self, id: NodeId) -> bool {
        self.latest.as_ref().is_some_and(|(publisher, _)| *publisher == id)
    }

    /// Reports that this node has received the latest update, and how far the update has spread.
    fn report_dissemination(&self, context: &mut Context<'_, Gossip>) {
        let id = context.node;
        let world = &*context.world;
        let total = world.running_count();
        let running = world.ids.iter().filter(|id| world.is_up(**id)).filter_map(|id| world.lab.node(*id));
        let updated = running.filter(|gossip| self.has_update(gossip)).count();

        if updated == total {
            let text = format!("{id} is the last to receive the update: all {total} nodes have it.");
            context.add_caption(Importance::Success, text);
        } else {
            let importance = if updated == total / 2 { Importance::Major } else { Importance::Minor };
            let text = format!("{id} receives the update: {updated} of {total} nodes have it.");
            context.add_caption(importance, text);
        }
    }

    /// Notes that this node considers `dead` dead, and reports if it is the first or the last node to do so.
    fn report_death(&mut self, dead: NodeId, declarer: NodeId, context: &mut Context<'_, Gossip>) {
        let informed = self.declared_dead_by.entry(dead).or_default();
        let is_new = informed.insert(context.node);
        if !is_new {
            return;
        }

        let world = &*context.world;
        let mut others = world.ids.iter().filter(|id| **id != dead && world.lab.node(**id).is_some());
        let are_all_informed = others.all(|id| informed.contains(id));

        let mut context = context.world.context(dead);
        if informed.len() == 1 {
            let text =
                format!("{declarer} declares {dead} dead: it was suspected and did not refute that in time.");
            context.add_caption(Importance::Major, text);
        } else if are_all_informed {
            context.add_caption(Importance::Major, format_args!("All other nodes now consider {dead} dead."));
        }
    }

    /// Reports that this node discards the latest update, if it was published by the member that is gone.
    fn report_discarded_update(&mut self, gone: NodeId, why: Why, context: &mut Context<'_, Gossip>) {
        let id = context.node;
        if !self.is_publisher(gone) {
            return;
        }
        let had_update = self.receivers.remove(&id);
        if !had_update {
            return;
        }

        let importance = if self.is_update_discarded { Importance::Minor } else { Importance::Major };
        self.is_update_discarded = true;

        let state = if why == Why::Restarted { "has restarted" } else { "is considered dead" };
        let text = format!(
            "{gone} {state}, so {id} discards its update: a value lasts only as long as its publisher."
        );
        context.add_caption(importance, text);
    }

    /// Notes that a member is up, and reports if it was declared dead.
    fn report_return(&mut self, member: NodeId, context: &mut Context<'_, Gossip>) {
        let was_declared_dead = self.declared_dead_by.remove(&member).is_some();
        if !was_declared_dead {
            return;
        }

        if self.is_publisher(member) {
            self.is_update_discarded = false;
        }
        let text = format!("{} learns that {member} is alive, and gossips that.", context.node);
        context.world.context(member).add_caption(Importance::Major, text);
    }
}

impl Demo for GossipDemo {
    type Machine = Gossip;

    const TITLE: &'static str = "Gossip: dissemination and failure detection";
    const GUARANTEE: &'static str =
        "Each node contacts only a few peers per round, however large the cluster is.";
    const REQUESTS: &'static [&'static str] = &["update"];

    fn config(id: NodeId, _: &[NodeId]) -> Option<Config> {
        Some(Config {
            probe_every: Duration::from_millis(500),
            probe_timeout: Duration::from_millis(150),
            gossip_every: Duration::from_millis(100),
            ..Config::new(id, id.0.to_string())
        })
    }

    fn on_start(&mut self, context: &mut Context<'_, Gossip>) {
        let seeds = context.world.ids.iter().take(SEED_NODES).map(|id| id.0.to_string().into()).collect();
        context.submit(Command::Join(seeds));
    }

    fn on_request(&mut self, _: &str, context: &mut Context<'_, Gossip>) {
        let id = context.node;
        let text = format!("{id} publishes an update and gossips it to a few peers.");
        context.add_caption(Importance::Major, text);
        self.updates += 1; // an unchanged value would not be disseminated
        let value = Bytes::from(self.updates.to_string());
        self.latest = Some((id, value.clone()));
        self.receivers.clear();
        self.is_update_discarded = false;
        context.submit(Command::Set { key: "news".into(), value: Some(value) });
    }

    fn on_event(&mut self, event: Event, context: &mut Context<'_, Gossip>) {
        let id = context.node;
        match event {
            Event::Set { node, value: Some(value), .. }
                if node != id && self.latest == Some((node, value.clone())) =>
            {
                self.receivers.insert(id);
                self.report_dissemination(context);
            }
            Event::Gone { id: gone, why } => {
                if let Why::Silent { by } = why {
                    self.report_death(gone, by, context);
                }
                self.report_discarded_update(gone, why, context);
            }
            Event::Up(member) => self.report_return(member.id, context),
            _ => {}
        }
    }

    /// Reports the first running node that suspects a peer. The others learn of it by gossip.
    fn after_step(&mut self, context: &mut Context<'_, Gossip>) {
        let id = context.node;
        let Some(gossip) = context.machine() else { return };
        let suspects: BTreeSet<_> = gossip.suspects().map(|member| member.id).collect();

        for suspect in &suspects {
            let is_known = self
                .suspects
                .iter()
                .any(|(node, known)| known.contains(suspect) && context.world.is_up(*node));
            if !is_known {
                let text =
                    format!("{id} suspects {suspect}, which answers neither direct nor indirect probes.");
                context.world.context(*suspect).add_caption(Importance::Major, text);
            }
        }
        self.suspects.insert(id, suspects);
    }

    fn describe_step(&mut self, id: NodeId, before: &Gossip, after: &Gossip) -> Vec<(Importance, String)> {
        let has_refuted = after.summary().counters.objections > before.summary().counters.objections;
        if !has_refuted {
            return Vec::new();
        }

        let text = format!(
            "{id} learns that it is suspected or considered dead, and refutes that with a higher incarnation number."
        );
        vec![(Importance::Major, text)]
    }

    fn on_crash(&mut self, context: &mut Context<'_, Gossip>) {
        self.suspects.remove(&context.node);
        self.receivers.remove(&context.node);
        for informed in self.declared_dead_by.values_mut() {
            informed.remove(&context.node);
        }
    }

    fn figure(self, _: &[NodeId], _: Time) -> Option<Figure> {
        Some(Figure::Gossip)
    }

    fn view(&self, _: NodeId, gossip: &Gossip) -> NodeView {
        let role = if self.has_update(gossip) { "updated" } else { "peer" };
        // The members do not include the node itself.
        let alive = 1 + gossip.peers().count();
        let suspects = gossip.summary().suspects > 0;
        NodeView { alive: Some(alive), suspects, ..NodeView::new(role, format!("sees {alive} alive"), []) }
    }

    fn label(message: &Message) -> Label {
        match &message.body {
            Body::Ping(_) => Label::new(MessageKind::Request, "Probe (ping)."),
            Body::Ack(_) => Label::new(MessageKind::Accept, "Probe acknowledged."),
            Body::PingReq { target, .. } => {
                Label::new(MessageKind::Request, format!("Request to probe {target} indirectly."))
            }
            Body::Nack(_) => Label::new(MessageKind::Reject, "The indirect probe failed."),
            Body::Want { node, .. } => {
                Label::new(MessageKind::Request, format!("Request for the updates of {node}."))
            }
            Body::Keys { node, entries, .. } if !entries.is_empty() => {
                Label::data(&["A".to_owned()], format!("The update of {node}."))
            }
            _ => Label::new(MessageKind::Background, "Membership gossip."),
        }
    }

    /// An address is the number of a node.
    fn contact(event: &Event) -> Option<(NodeId, NodeId)> {
        let Event::Contact { id, address } = event else { return None };
        Some((*id, NodeId(from_utf8(address).ok()?.parse().ok()?)))
    }
}
