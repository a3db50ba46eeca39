use quorate_machine::NodeId;

use crate::message::BroadcastId;

/// A timer. It does nothing if it has become obsolete by the time it is due.
///
/// Timers that are due at the same time fire in the order of these variants.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Timer {
    /// Evaluate the last probe, and start the next one.
    Probe,
    /// A probe has timed out: start indirect probes.
    ProbeTimeout { number: u64 },
    /// A probe on behalf of another node has timed out: send a nack.
    Nack { number: u64 },
    /// Gossip the pending updates.
    Gossip,
    /// Ping some lost addresses, and forget nodes that have been gone for long.
    Heal,
    /// Ping the seed addresses again that belong to no member. `retries` includes this one.
    Join { retries: u32 },
    /// A suspicion has timed out.
    DeclareDead(NodeId),
    /// Retry the request for this node's keys.
    Want(NodeId),
    /// Retransmit the unacknowledged subranges of a broadcast.
    Tell(BroadcastId),
    /// Stop waiting for acknowledgements of the leave.
    Leave,
}
