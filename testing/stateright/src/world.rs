//! The state of a cluster and its clients.

use std::{
    hash::{Hash, Hasher},
    sync::Arc,
};

use quorate_machine::NodeId;
use stateright::actor::{ActorModelState, Id, Network};

use crate::{
    app::{App, ImageOf},
    node::Node,
    scope::Budget,
};

/// One state of the model.
#[derive(Clone, Debug, PartialEq)]
pub struct World<A: App> {
    /// The clients.
    pub app: Arc<A>,
    pub(crate) actors: ActorModelState<Node<A>>,
    pub(crate) left: Budget,
    /// How many steps a walk has left. It is `None` in a complete search.
    pub(crate) steps_left: Option<u32>,
    pub(crate) lost_disk: Option<Id>,
    /// The nodes that a script has stopped. They get no input.
    pub(crate) stopped: Vec<Id>,
    pub(crate) is_stuck: bool,
    pub(crate) has_panicked: bool,
}

impl<A: App> World<A> {
    /// The state machines, in the order of their ids.
    pub fn nodes(&self) -> Vec<&A::M> {
        self.actors.actor_states.iter().map(|process| &process.machine).collect()
    }

    /// The images on all disks, including the lost ones.
    pub fn images(&self) -> impl Iterator<Item = &ImageOf<A>> {
        let disks = self.actors.actor_states.iter().map(|process| &process.disk);
        disks.flat_map(|disk| disk.lost.iter().chain([&disk.image])).map(|image| &**image)
    }

    /// The node that was the last to lose its disk.
    pub fn with_lost_disk(&self) -> Option<&A::M> {
        let index = usize::from(self.lost_disk?);
        Some(&self.actors.actor_states[index].machine)
    }

    /// Gives the nodes' new events to the clients.
    pub(crate) fn pass_events(&mut self) {
        for (id, process) in (0..).zip(&mut self.actors.actor_states) {
            // This avoids a copy of a node that other states share.
            if process.events.is_empty() {
                continue;
            }

            for event in Arc::make_mut(process).events.drain(..) {
                Arc::make_mut(&mut self.app).on_event(NodeId(id), event);
            }
        }
    }

    /// Loses the messages in flight on the selected links.
    pub(crate) fn lose_messages(&mut self, is_lost: impl Fn(Id, Id) -> bool) {
        match &mut self.actors.network {
            Network::UnorderedNonDuplicating(counts) => counts.retain(|sent, _| !is_lost(sent.src, sent.dst)),
            Network::UnorderedDuplicating(all, _) => all.retain(|sent| !is_lost(sent.src, sent.dst)),
            Network::Ordered(_) => unreachable!("no scope orders messages"),
        }
    }
}

impl<A: App> Hash for World<A> {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        (self.steps_left, self.has_panicked).hash(hasher);

        // Stateright ends a walk at a state that it has seen. The number of steps suffices to prevent that.
        if self.steps_left.is_none() {
            (&self.app, &self.actors.actor_states, &self.actors.network, self.left).hash(hasher);
        }
    }
}
