//! Logs why there is no connection to a peer: one warning for each cause, and one line at the end.

use std::{collections::BTreeMap, io, time::Duration};

use quorate_machine::NodeId;
use tokio::time::Instant;

use super::{
    Address,
    handshake::{HandshakeError, Refusal},
};

/// A peer that is unreachable for less than this is probably just restarting.
const UNREACHABLE_MAX: Duration = Duration::from_secs(2);

/// A period without a connection to a peer.
pub(super) struct Outage {
    node: NodeId,
    peer: NodeId,
    since: Instant,
    warned: Vec<Cause>,
    /// The last error of each address, so that it is not logged at each attempt.
    errors: BTreeMap<Address, String>,
}

/// The text of an error does not identify its cause: that of an expired certificate has the current time.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Cause {
    Unreachable,
    /// A wrong certificate, or another protocol.
    Invalid,
    Refused(Refusal),
}

impl Outage {
    pub(super) fn begin(node: NodeId, peer: NodeId) -> Self {
        Self { node, peer, since: Instant::now(), warned: Vec::new(), errors: BTreeMap::new() }
    }

    pub(super) fn on_failure(&mut self, address: &Address, error: &HandshakeError) {
        let cause = match error {
            HandshakeError::Io(source) if source.kind() != io::ErrorKind::InvalidData => Cause::Unreachable,
            HandshakeError::Io(_) | HandshakeError::Malformed => Cause::Invalid,
            HandshakeError::Refused(refusal) => Cause::Refused(*refusal),
        };
        let needs_operator = cause != Cause::Unreachable || self.since.elapsed() >= UNREACHABLE_MAX;

        let error = error.to_string();
        if needs_operator && !self.warned.contains(&cause) {
            self.warned.push(cause);
            tracing::warn!(node = self.node.0, peer = %self.peer, %address, %error, "cannot connect to peer");
        } else if self.errors.get(address) != Some(&error) {
            tracing::info!(node = self.node.0, peer = %self.peer, %address, %error, "cannot connect to peer");
        }
        self.errors.insert(address.clone(), error);
    }

    pub(super) fn end(&self, address: &Address) {
        if self.warned.is_empty() {
            tracing::info!(node = self.node.0, peer = %self.peer, %address, "connected to peer");
        } else {
            let after = self.since.elapsed();
            tracing::warn!(node = self.node.0, peer = %self.peer, %address, ?after, "connected to peer again");
        }
    }
}
