//! Membership updates: a node's version and status, and the order that decides which update wins.

use bytes::Bytes;
use quorate_machine::NodeId;

use crate::message::{sized, varint};

/// A node's incarnation, which orders the updates about it. Only the node itself raises its version: when it
/// starts, publishes a key, or refutes a suspicion.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Incarnation {
    /// The incarnation number.
    pub number: u64,
    /// A random process id, which distinguishes a restarted node from its predecessor.
    pub life: u32,
}

/// The SWIM state of a node. Of two updates with the same version, the one whose status is listed later wins.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Status {
    /// Alive.
    #[doc(alias = "Alive")]
    Up,
    /// It has failed a probe, and will be declared dead unless it refutes the suspicion.
    Suspect,
    /// Dead: it did not refute a suspicion in time.
    #[doc(alias = "Dead")]
    Down,
    /// It has left gracefully.
    Left,
}

/// A membership update: the version, status and address of one node, as known to the sender.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Update {
    /// The node that this update is about.
    pub node: NodeId,
    /// The node's incarnation.
    pub version: Incarnation,
    /// Whether the node is alive.
    pub status: Status,
    /// The node that suspects it or has declared it dead; node 0 if it is up.
    pub by: NodeId,
    /// The version at which the node last changed its published keys; 0 if it never did.
    pub keys: u64,
    /// The node's advertised address.
    pub address: Bytes,
}

impl Status {
    /// Whether the node is considered alive: up or suspect.
    pub const fn is_live(self) -> bool {
        matches!(self, Self::Up | Self::Suspect)
    }
}

impl Update {
    /// Whether this update is newer than another one about the same node.
    pub(super) fn replaces(&self, version: Incarnation, status: Status) -> bool {
        (self.version, self.status) > (version, status)
    }

    /// The encoded size in bytes.
    pub fn bytes(&self) -> usize {
        let numbers = [self.node.0, self.version.number, self.version.life.into(), self.by.0, self.keys];
        1 + numbers.into_iter().map(varint).sum::<usize>() + sized(&self.address)
    }
}
