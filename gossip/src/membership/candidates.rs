//! Candidates for membership, and which updates make this node report a process as up.
//!
//! Gossip that a process is up is recent, because each update is sent only a few times. A suspicion, or a row
//! of another member's table, can be of any age. So this node first asks the source for an indirect probe.

use alloc::collections::BTreeMap;

use quorate_machine::NodeId;

use super::{Change, Channel, Membership, Status, Update};
use crate::{context::Context, message::Body};

/// The maximum number of updates that wait for an indirect probe.
const CANDIDATES_MAX: usize = 1_024;

/// The updates that wait for an indirect probe before they are applied.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct Candidates {
    by_request: BTreeMap<u64, Update>,
}

impl Candidates {
    fn insert(&mut self, number: u64, update: Update) {
        if self.by_request.len() == CANDIDATES_MAX {
            self.by_request.pop_first();
        }
        self.by_request.insert(number, update);
    }

    pub(super) fn on_nack(&mut self, number: u64) {
        self.by_request.remove(&number);
    }
}

impl Membership {
    /// Whether an update about a process that is not a member suffices to report it as up. A joining node
    /// accepts the tables that it receives, since it would have to probe the whole group.
    pub(super) fn is_credible(&self, update: &Update, channel: Channel) -> bool {
        update.status == Status::Up && (channel != Channel::AntiEntropy || self.is_joining())
    }

    /// Asks `source` to probe a process in its table, and ignores other updates that are not credible. Without
    /// a response, the next comparison of tables tries again.
    pub(super) fn on_doubtful_update(
        &mut self,
        cx: &mut Context<'_>,
        source: NodeId,
        update: &Update,
        channel: Channel,
    ) {
        if channel == Channel::AntiEntropy {
            let number = self.outgoing.next_number();
            self.send_without_gossip(cx, source, Body::PingReq { number, target: update.node });
            self.candidates.insert(number, update.clone());
        }
    }

    /// Admits the process whose indirect probe has this number, if there is one.
    #[must_use]
    pub(super) fn on_candidate_ack(
        &mut self,
        cx: &mut Context<'_>,
        from: NodeId,
        number: u64,
    ) -> Option<Change> {
        let update = self.candidates.by_request.remove(&number)?;
        self.apply_update(cx, from, &Update { status: Status::Up, ..update }, Channel::Verified)
    }
}
