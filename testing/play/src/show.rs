//! The interface between a protocol and the playground.

use std::{collections::BTreeSet, fmt::Display, time::Duration};

use quorate_machine::{Durable, Lab, Machine, NodeId, Tag, Time};

use crate::{
    figure::Figure,
    film::{Film, Kind, Label, Look, Mail, News, in_micros, micros},
};

/// A protocol in the playground: its state machine, and the application and clients around it.
///
/// The state machine is cloned at each step, so that captions can describe what the step changed.
pub(crate) trait Show: Default + 'static {
    type Machine: Durable + Clone;

    const TITLE: &'static str;
    /// The protocol's guarantee, in one sentence.
    const PROMISE: &'static str;
    /// The requests that a user can send to a node. The page has a button for each.
    const CALLS: &'static [&'static str];

    /// `None` if these nodes cannot be a cluster.
    fn config(id: NodeId, nodes: &[NodeId]) -> Option<<Self::Machine as Durable>::Config>;

    /// A node has started, for the first time or again.
    fn start(&mut self, _context: &mut Context<'_, Self::Machine>) {}

    /// A client sends one of the [`CALLS`](Self::CALLS) to this node.
    fn call(&mut self, call: &str, context: &mut Context<'_, Self::Machine>);

    /// The node's machine has emitted an event.
    fn event(&mut self, event: <Self::Machine as Machine>::Event, context: &mut Context<'_, Self::Machine>);

    /// The node has crashed, so its pending requests get no response.
    fn crash(&mut self, _context: &mut Context<'_, Self::Machine>) {}

    /// The node has taken a step, and its events have been handled.
    fn observe(&mut self, _context: &mut Context<'_, Self::Machine>) {}

    /// The protocol's diagram, at the end of the recording.
    fn figure(self, _nodes: &[NodeId], _end: Time) -> Option<Figure> {
        None
    }

    /// The visible state of the node.
    fn look(&self, id: NodeId, machine: &Self::Machine) -> Look;

    fn label(message: &<Self::Machine as Machine>::Message) -> Label;

    /// One caption for each change that a step has made.
    fn news(&self, _id: NodeId, _before: &Self::Machine, _after: &Self::Machine) -> Vec<(News, String)> {
        Vec::new()
    }

    /// For machines that know others by address: see [`Lab::resolve`].
    fn contact(_event: &<Self::Machine as Machine>::Event) -> Option<(NodeId, NodeId)> {
        None
    }
}

/// The nodes, the network and the recording.
pub(crate) struct World<M: Durable> {
    pub(crate) lab: Lab<M>,
    pub(crate) ids: Vec<NodeId>,
    /// The links that are cut, in each direction.
    pub(crate) cut: BTreeSet<(NodeId, NodeId)>,
    pub(crate) film: Film,
}

/// The application's access to one node.
pub(crate) struct Context<'a, M: Durable> {
    pub(crate) node: NodeId,
    pub(crate) world: &'a mut World<M>,
}

impl<M: Durable> Context<'_, M> {
    pub(crate) fn submit(&mut self, command: M::Command) -> Tag {
        self.world.lab.submit(self.node, command)
    }

    pub(crate) fn submit_after(&mut self, span: Duration, command: M::Command) -> Tag {
        self.world.lab.submit_after(span, self.node, command)
    }

    /// Records a caption about this node.
    pub(crate) fn say(&mut self, news: News, text: impl Display) {
        self.world.film.say(self.now(), Some(self.node), news, text.to_string());
    }

    /// Calls a service on another node, with this round-trip time. Returns whether the service is reachable.
    pub(crate) fn call(&mut self, service: NodeId, label: Label, takes: Duration) -> bool {
        let is_cut = self.world.cut.contains(&(self.node, service));
        let answers = service == self.node || (self.world.is_up(service) && !is_cut);
        let (sent, half) = (micros(self.now()), in_micros(takes) / 2);
        let mut mail = |from: NodeId, to: NodeId, sent, label| {
            self.world.film.mail.push(Mail {
                from: from.0,
                to: to.0,
                sent,
                arrives: sent + half,
                is_lost: !answers,
                label,
            });
        };
        mail(self.node, service, sent, label);
        if answers {
            mail(service, self.node, sent + half, Label::new(Kind::Yes, "Done."));
        }
        answers
    }

    pub(crate) fn machine(&self) -> Option<&M> {
        self.world.lab.node(self.node)
    }

    pub(crate) fn others(&self) -> Vec<NodeId> {
        self.world.ids.iter().copied().filter(|id| *id != self.node).collect()
    }

    pub(crate) const fn now(&self) -> Time {
        self.world.lab.now()
    }
}

impl<M: Durable> World<M> {
    pub(crate) fn context(&mut self, node: NodeId) -> Context<'_, M> {
        Context { node, world: self }
    }

    /// Whether the node runs, and isn't frozen.
    pub(crate) fn is_up(&self, id: NodeId) -> bool {
        self.lab.node(id).is_some() && !self.lab.is_paused(id)
    }

    /// The number of running nodes.
    pub(crate) fn up(&self) -> usize {
        self.ids.iter().filter(|id| self.is_up(**id)).count()
    }
}

/// Joins names as in "a, b and c".
pub(crate) fn listed<T: ToString>(names: impl IntoIterator<Item = T>) -> String {
    let names: Vec<String> = names.into_iter().map(|name| name.to_string()).collect();
    match names.as_slice() {
        [] => "nothing".to_owned(),
        [only] => only.clone(),
        [first @ .., last] => format!("{} and {last}", first.join(", ")),
    }
}

/// A value as text.
pub(crate) fn text(value: &[u8]) -> String {
    String::from_utf8_lossy(value).into_owned()
}
