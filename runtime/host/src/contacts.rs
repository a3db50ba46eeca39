//! Lets a sole initial member find the cluster that has grown from it, before it creates another one.
//!
//! After the loss of its data directory, such a node knows no peer to ask. But each member keeps dialing it, whether or not
//! the cluster has a leader, and sends a notice once it is connected.

use std::time::Duration;

use quorate_machine::NodeId;
use tokio::{
    sync::watch,
    time::{Instant, sleep},
};

use crate::{Wal, transport::Notice, wall_clock::CHECK_EVERY};

/// The notices that this node has received from the members of any cluster.
#[derive(Debug)]
pub(crate) struct Contacts {
    /// Whether the configuration lists this node as the only initial member.
    pub(crate) is_alone: bool,
    /// The longest pause between a member's attempts to connect. `None` if no member can know this node's address.
    redial_max: Option<Duration>,
    latest: watch::Sender<Latest>,
}

#[derive(Clone, Copy, Debug)]
struct Latest {
    /// `None` if no member has sent a notice since the host began to accept connections.
    member: Option<NodeId>,
    at: Instant,
}

impl Contacts {
    pub(crate) fn new(is_alone: bool, redial_max: Option<Duration>) -> Self {
        let latest = watch::Sender::new(Latest { member: None, at: Instant::now() });
        Self { is_alone, redial_max, latest }
    }

    /// The host begins to accept connections.
    pub(crate) fn on_listen(&self) {
        self.latest.send_replace(Latest { member: None, at: Instant::now() });
    }

    pub(crate) fn on_notice(&self, peer: NodeId, notice: &Notice) {
        // A node that waits to be added dials the initial member too, even before the first start of the cluster.
        let is_member = match notice.wal {
            Wal::InCluster(_) => true,
            Wal::Waiting => false,
            // It has met a directory of this node. Its cluster id proves nothing, because any list of initial members gives one.
            Wal::Anonymous => notice.known.is_some(),
        };
        if is_member {
            self.latest.send_replace(Latest { member: Some(peer), at: Instant::now() });
        }
    }

    /// Returns the next member that sends a notice, or `None` once a running member would have sent one. The time before
    /// the call counts. A member gets `connect_max` to complete its handshake.
    pub(crate) async fn next_member(&self, connect_max: Duration) -> Option<NodeId> {
        let mut quiet_for = self.redial_max?.saturating_add(connect_max);
        let mut changes = self.latest.subscribe();
        let latest = *changes.borrow_and_update();
        if latest.member.is_some() {
            // That member may still be connected.
            quiet_for = quiet_for.saturating_add(CHECK_EVERY);
        }

        tokio::select! {
            biased;
            Ok(()) = changes.changed() => changes.borrow().member,
            () = sleep(quiet_for.saturating_sub(latest.at.elapsed())) => None,
        }
    }
}
