//! The interface between a protocol and the playground.

use std::{collections::BTreeSet, fmt::Display, time::Duration};

use quorate_machine::{Durable, Lab, Machine, NodeId, Tag, Time};

use crate::{
    figure::Figure,
    recording::{Importance, InFlightMessage, Label, NodeView, Recording, micros},
};

/// The shortest election timeout of Raft and Paxos. The longest is twice as long.
pub(crate) const ELECTION_TIMEOUT: Duration = Duration::from_millis(250);

/// A protocol in the playground: its state machine, and the application and clients around it.
///
/// The state machine is cloned at each step, so that captions can describe what the step changed.
pub(crate) trait Demo: Default + 'static {
    type Machine: Durable + Clone;

    const TITLE: &'static str;
    /// The protocol's guarantee, in one sentence.
    const GUARANTEE: &'static str;
    /// The requests that a user can send to a node. The page has a button for each.
    const REQUESTS: &'static [&'static str];

    /// Returns the node's configuration, or `None` if these nodes cannot form a cluster.
    fn config(id: NodeId, nodes: &[NodeId]) -> Option<<Self::Machine as Durable>::Config>;

    /// The command that an operator submits to this node to create a cluster, if any. A scene begins after that.
    fn new_cluster(_id: NodeId) -> Option<<Self::Machine as Machine>::Command> {
        None
    }

    /// A node has started, for the first time or again.
    fn on_start(&mut self, _context: &mut Context<'_, Self::Machine>) {}

    /// Replaces the node's random election timeout, if the protocol has elections.
    fn fix_election_timeout(_machine: &mut Self::Machine, _now: Time, _timeout: Duration) {}

    /// A client sends one of the [`REQUESTS`](Self::REQUESTS) to this node.
    fn on_request(&mut self, request: &str, context: &mut Context<'_, Self::Machine>);

    /// The node's machine has emitted an event.
    fn on_event(
        &mut self,
        event: <Self::Machine as Machine>::Event,
        context: &mut Context<'_, Self::Machine>,
    );

    /// The node has crashed, so its pending requests get no response.
    fn on_crash(&mut self, _context: &mut Context<'_, Self::Machine>) {}

    /// The node has frozen.
    fn on_freeze(&mut self, _context: &mut Context<'_, Self::Machine>) {}

    /// The node has taken a step, and its events have been handled.
    fn after_step(&mut self, _context: &mut Context<'_, Self::Machine>) {}

    /// The protocol's diagram, at the end of the recording.
    fn figure(self, _nodes: &[NodeId], _end: Time) -> Option<Figure> {
        None
    }

    /// The visible state of the node.
    fn view(&self, id: NodeId, machine: &Self::Machine) -> NodeView;

    /// Describes a message for the page.
    fn label(message: &<Self::Machine as Machine>::Message) -> Label;

    /// Returns one caption for each change that a step has made.
    fn describe_step(
        &mut self,
        _id: NodeId,
        _before: &Self::Machine,
        _after: &Self::Machine,
    ) -> Vec<(Importance, String)> {
        Vec::new()
    }

    /// For state machines that know their peers by address: if the event announces an address, returns the id
    /// that the machine uses for it, and the node that has the address. See [`Lab::resolve`].
    fn contact(_event: &<Self::Machine as Machine>::Event) -> Option<(NodeId, NodeId)> {
        None
    }
}

/// The nodes, the network and the recording.
pub(crate) struct World<M: Durable> {
    /// The simulated nodes, with their network and disks.
    pub(crate) lab: Lab<M>,
    pub(crate) ids: Vec<NodeId>,
    /// The links that are cut, in each direction.
    pub(crate) cut_links: BTreeSet<(NodeId, NodeId)>,
    pub(crate) recording: Recording,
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

    pub(crate) fn submit_after(&mut self, delay: Duration, command: M::Command) -> Tag {
        self.world.lab.submit_after(delay, self.node, command)
    }

    /// Records a caption about this node.
    pub(crate) fn add_caption(&mut self, importance: Importance, text: impl Display) {
        self.world.recording.add_caption(self.now(), Some(self.node), importance, text.to_string());
    }

    /// Sends a request to a service on another node. Returns whether the service is reachable.
    pub(crate) fn call_service(&mut self, service: NodeId, label: Label, latency: Duration) -> bool {
        let is_cut = self.world.cut_links.contains(&(self.node, service));
        let is_connected = self.world.is_up(service) && !is_cut;
        let is_reachable = service == self.node || is_connected;

        self.world.recording.messages.push(InFlightMessage {
            from: self.node.0,
            to: service.0,
            sent: micros(self.now()),
            arrives: micros(self.now() + latency),
            is_lost: !is_reachable,
            label,
        });
        is_reachable
    }

    /// Records the response to a request that [`call_service`](Self::call_service) has just sent.
    pub(crate) fn record_response(&mut self, service: NodeId, label: Label, latency: Duration) {
        let sent = self.now() + latency;
        self.world.recording.messages.push(InFlightMessage {
            from: service.0,
            to: self.node.0,
            sent: micros(sent),
            arrives: micros(sent + latency),
            is_lost: false,
            label,
        });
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
    pub(crate) fn running_count(&self) -> usize {
        self.ids.iter().filter(|id| self.is_up(**id)).count()
    }
}

/// Joins names as in "a, b and c".
pub(crate) fn join_names<T: ToString>(names: impl IntoIterator<Item = T>) -> String {
    let names: Vec<String> = names.into_iter().map(|name| name.to_string()).collect();
    match names.as_slice() {
        [] => "nothing".to_owned(),
        [only] => only.clone(),
        [first @ .., last] => format!("{} and {last}", first.join(", ")),
    }
}

/// Decodes a value as UTF-8, and replaces invalid bytes.
pub(crate) fn utf8(value: &[u8]) -> String {
    String::from_utf8_lossy(value).into_owned()
}
