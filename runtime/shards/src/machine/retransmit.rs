//! Which unanswered calls are sent again. On a busy link they are only queued, and copies would congest it.
//!
//! A [`Pacer`] decides that. But a call can also be dropped during an election or a backup, or need a lock
//! that has become stale, which only a retransmission reveals. So a few kilobytes per heartbeat are exempt.

use std::collections::BTreeMap;

use quorate_machine::{
    NodeId, Time,
    pacer::{Pacer, Sent},
};

use super::view::View;
use crate::id::GroupId;

/// How many bytes each flow may retransmit per heartbeat without a sign of loss.
const UNPACED_BYTES_MAX: usize = 8 << 10;
/// An estimate of what a request and its response add to their payloads.
const OVERHEAD_BYTES: usize = 32;

/// The kind of a call. Each kind has its own pacer, because calls of different kinds overtake each other
/// even if none is lost.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Kind {
    Read,
    Write,
    Transaction,
    /// The call needs a stale lock or an unavailable shard.
    Stalled,
}

/// A call that was sent and has no response.
#[derive(Clone, Copy)]
pub(super) struct InFlight {
    pub(super) group: GroupId,
    pub(super) kind: Kind,
    pub(super) sent: Sent,
}

/// The flows, by the preferred leader of their shards.
#[derive(Clone, Default)]
pub(super) struct Flows(BTreeMap<(Option<NodeId>, Kind), Flow>);

/// The calls of one kind to one node.
#[derive(Clone, Default)]
struct Flow {
    pacer: Pacer,
    /// How much of the exemption is used in this heartbeat interval.
    unpaced_bytes: usize,
    /// A decaying maximum of the replies' sizes. Each copy of a small request can cause a large reply.
    reply_bytes: usize,
}

impl Flows {
    pub(super) fn on_heartbeat(&mut self, view: &View) {
        self.0.retain(|(leader, _), _| leader.is_none_or(|node| view.table.nodes.contains_key(&node)));
        for flow in self.0.values_mut() {
            flow.unpaced_bytes = 0;
        }
    }

    pub(super) fn on_response(&mut self, now: Time, call: InFlight, reply_bytes: usize, view: &View) {
        let flow = self.flow_of(call, view);
        flow.pacer.on_response(now, Some(call.sent));
        flow.reply_bytes = reply_bytes.max(flow.reply_bytes - flow.reply_bytes / 16);
    }

    /// Whether to send a call of this size again now. If so, it counts as sent.
    pub(super) fn should_resend(
        &mut self,
        now: Time,
        call: &mut InFlight,
        bytes: usize,
        view: &View,
    ) -> bool {
        let flow = self.flow_of(*call, view);
        if flow.pacer.should_resend(now, &mut call.sent, view.config.settings.heartbeat) {
            return true;
        }

        let unpaced_bytes = flow.unpaced_bytes + OVERHEAD_BYTES + bytes + flow.reply_bytes;
        if unpaced_bytes > UNPACED_BYTES_MAX {
            return false;
        }
        flow.unpaced_bytes = unpaced_bytes;
        true
    }

    fn flow_of(&mut self, call: InFlight, view: &View) -> &mut Flow {
        self.0.entry((view.leader_of(call.group), call.kind)).or_default()
    }
}
