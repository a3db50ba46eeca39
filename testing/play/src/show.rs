//! What a protocol shows of itself, and what people can ask it for.

use std::{collections::BTreeSet, fmt::Display, time::Duration};

use quorate_machine::{Durable, Lab, Machine, NodeId, Tag, Time};

use crate::film::{Film, Kind, Label, Look, Mail, News, in_micros, micros};

/// A protocol that can be on the stage: its machines, and the applications and clients beside them.
///
/// The machines are cloned at each step, so that a show can say what the step has changed.
pub(crate) trait Show: Default + 'static {
    type Machine: Durable + Clone;

    const TITLE: &'static str;
    /// What this protocol promises, in one sentence.
    const PROMISE: &'static str;
    /// What people can ask a node for. The page has a button for each.
    const CALLS: &'static [&'static str];

    /// `None` if these nodes cannot be a cluster.
    fn config(id: NodeId, nodes: &[NodeId]) -> Option<<Self::Machine as Durable>::Config>;

    /// A node has started, for the first time or again.
    fn start(&mut self, _context: &mut Context<'_, Self::Machine>) {}

    /// Somebody asks this node for one of the [`CALLS`](Self::CALLS).
    fn call(&mut self, call: &str, context: &mut Context<'_, Self::Machine>);

    /// The node's machine has emitted an event.
    fn event(&mut self, event: <Self::Machine as Machine>::Event, context: &mut Context<'_, Self::Machine>);

    /// The node has crashed, and whoever waits for it gets no answer.
    fn crash(&mut self, _context: &mut Context<'_, Self::Machine>) {}

    /// What the node looks like.
    fn look(&self, id: NodeId, machine: &Self::Machine) -> Look;

    fn label(message: &<Self::Machine as Machine>::Message) -> Label;

    /// What a step has changed, in one sentence for each thing.
    fn news(&self, _id: NodeId, _before: &Self::Machine, _after: &Self::Machine) -> Vec<(News, String)> {
        Vec::new()
    }

    /// For machines that know others by address: see [`Lab::resolve`].
    fn contact(_event: &<Self::Machine as Machine>::Event) -> Option<(NodeId, NodeId)> {
        None
    }
}

/// The nodes and what is between them.
pub(crate) struct World<M: Durable> {
    pub(crate) lab: Lab<M>,
    pub(crate) ids: Vec<NodeId>,
    /// The links that are cut, in each direction.
    pub(crate) cut: BTreeSet<(NodeId, NodeId)>,
    pub(crate) film: Film,
}

/// One node, for the applications and clients beside its machine.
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

    /// Says something about this node.
    pub(crate) fn say(&mut self, news: News, text: impl Display) {
        self.world.film.say(self.now(), Some(self.node), news, text.to_string());
    }

    /// Calls a service beside another node, which answers after this time. Returns whether it can.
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

    /// How many nodes do.
    pub(crate) fn up(&self) -> usize {
        self.ids.iter().filter(|id| self.is_up(**id)).count()
    }
}

/// Names as people list them.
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
