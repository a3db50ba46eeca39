//! Checks that a member is at a new address, before its connections depend on that address.
//!
//! A probe is a handshake with the incarnation zero, which is below that of every start. So a process that has an open
//! connection from this node rejects it, and keeps that connection. Any other process with the member's id accepts it.

use std::{
    io::ErrorKind,
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use quorate_machine::NodeId;
use tokio::time::{Instant, sleep};

use super::{
    Address, Gate,
    handshake::{HandshakeError, Introduction, Refusal},
    resolver::Resolver,
};
use crate::directory_checks::DirectoryChecks;

const RETRY_AFTER: Duration = Duration::from_millis(50);

/// Why a member does not get a new address. For `quorate-service`, `quorate-shards` and `quorate-kv`; not part of the
/// public API.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum WrongAddress {
    /// No process with the member's id responds at the address.
    #[error(
        "node {id} is a member, and does not respond at {address} ({cause}): check the id and the address. To move a member, \
         start it at its new address first",
        id = .node.0
    )]
    Absent {
        /// The member.
        node: NodeId,
        /// The rejected address.
        address: Address,
        /// The error of the handshake.
        cause: String,
    },
    /// The process at the address is neither this node, nor the one to which it is connected.
    #[error(
        "node {id} is a member, and still runs at its current address. The process at {address} has the same id: give it \
         another id, or stop the one that is outdated",
        id = .node.0
    )]
    Duplicate {
        /// The member.
        node: NodeId,
        /// The rejected address.
        address: Address,
    },
}

/// Makes probes.
#[derive(Clone, Debug)]
pub(crate) struct Prober {
    pub(crate) gate: Arc<Gate>,
    pub(crate) checks: Arc<DirectoryChecks>,
    pub(crate) timeout: Duration,
}

impl Prober {
    /// Returns whether this node lacks a connection to the member, and has found it at the address.
    pub(crate) async fn probe(&self, node: NodeId, address: Address) -> Result<bool, WrongAddress> {
        let gate = &self.gate;
        let was_connected = gate.registry.is_connected(node);
        let own_probes = gate.own_probes.load(Ordering::Relaxed);

        match self.shake_hands(node, &address).await {
            Err(HandshakeError::Refused(Refusal::OldIncarnation)) => return Ok(false),
            // A node checks the cluster and its own id before the sender, and treats itself as a stranger.
            Ok(()) | Err(HandshakeError::Refused(Refusal::Stranger)) => {}
            Err(error) => return Err(WrongAddress::Absent { node, address, cause: error.to_string() }),
        }

        let is_duplicate = if node == gate.identity.node {
            gate.own_probes.load(Ordering::Relaxed) == own_probes
        } else {
            // A connection that was made or lost during the probe proves nothing.
            was_connected && gate.registry.is_connected(node)
        };
        if is_duplicate {
            return Err(WrongAddress::Duplicate { node, address });
        }
        Ok(true)
    }

    /// Retries while connections are refused, because a member that has just been started may not listen yet.
    async fn shake_hands(&self, node: NodeId, address: &Address) -> Result<(), HandshakeError> {
        let Self { gate, checks, timeout } = self;
        let introduction = Introduction::new(&gate.identity, checks.introduced_directory(), 0, node);
        let mut route = Resolver::new(address.clone());
        let started_at = Instant::now();

        loop {
            let outcome = gate.dial(node, &mut route, &introduction, *timeout).await.map(drop);
            let is_refused = matches!(&outcome, Err(HandshakeError::Io(error)) if error.kind() == ErrorKind::ConnectionRefused);
            if !is_refused || started_at.elapsed() >= *timeout {
                return outcome;
            }
            sleep(RETRY_AFTER).await;
        }
    }
}
