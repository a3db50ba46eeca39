//! Checks that no message reveals what a crash of its sender can undo.

use std::collections::BTreeMap;

use quorate_machine::{Durable, Effect, NodeId, Seed, Time};
use quorate_replication::{
    Clock,
    store::{Config, Delta, Image, Message, Record, Store},
};
use quorate_sim::{Invariant, Node, Step, View};

use super::Cluster;

/// Each message is justified by the records that its sender has synced.
#[derive(Debug, Default)]
pub(super) struct SentIsDurable {
    /// A cache, because most steps do not change the disk.
    disks: BTreeMap<NodeId, Disk>,
}

impl Invariant<Cluster> for SentIsDurable {
    fn name(&self) -> &'static str {
        "what is sent is durable"
    }

    fn after(&mut self, view: &View<'_, Cluster>, step: &Step<'_, Cluster>) -> Result<(), String> {
        let Some(node) = view.node(step.node) else { return Ok(()) };
        for effect in step.effects {
            let Effect::Send { message, .. } = effect else { continue };
            if self.disks.get(&step.node).is_none_or(|disk| disk.image != *node.image()) {
                self.disks.insert(step.node, Disk::recover(view, node)?);
            }

            let disk = &self.disks[&step.node];
            if !disk.justifies(message) {
                let Disk { seen, vouches, .. } = disk;
                return Err(format!(
                    "{} sends {message:?} with {seen:?} on disk, vouches: {vouches}",
                    step.node
                ));
            }
        }
        Ok(())
    }
}

/// What a node would know after a crash.
#[derive(Debug)]
pub(super) struct Disk {
    image: Image,
    pub(super) seen: Clock,
    vouches: bool,
}

impl Disk {
    pub(super) fn recover(view: &View<'_, Cluster>, node: &Node<Cluster>) -> Result<Self, String> {
        let id = node.id();
        let image = node.image();
        let config = Config::new(id, view.nodes().iter().map(Node::id));
        let node = Store::recover(config, image.clone(), Seed::from_parts(0, 0), Time::ZERO)
            .map_err(|error| error.to_string())?;

        // A checkpoint has the node's state as changes from the node itself.
        let mut seen = Clock::default();
        node.checkpoint(&mut |record| match record {
            Record::Learned { from, changes, .. } if from == id => seen.merge(&changes.seen),
            _ => {}
        });
        Ok(Self { image: image.clone(), seen, vouches: node.status().vouches })
    }

    fn justifies(&self, message: &Message) -> bool {
        match message {
            Message::Tell(changes) => self.has(changes),
            // Peers count each clock as an acknowledgement. In a request, `after` only selects what the response
            // has, and each process begins with a random `round`.
            Message::Have { seen } | Message::Ask { seen, after: _, round: _ } => self.seen.descends(seen),
            // The `round` is the requester's, or describes the changes.
            Message::Answer { round: _, vouches, changes } => self.has(changes) && (self.vouches || !vouches),
        }
    }

    /// A crash must not free the dot of a write that was sent. A purge in `part` need not be durable, since
    /// all nodes have seen its tombstones, and `since` is a condition on the receiver.
    fn has(&self, changes: &Delta) -> bool {
        let Delta { since: _, seen, part: _, keys } = changes;
        let mut versions = keys.iter().flat_map(|change| change.versions.iter());
        self.seen.descends(seen) && versions.all(|version| self.seen.contains(version.dot))
    }
}
