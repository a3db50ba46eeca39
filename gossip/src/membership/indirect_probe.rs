//! Probes on behalf of other nodes (SWIM's ping-req). The requester gets an ack if the target responds in
//! time, and otherwise a nack (Lifeguard).

use alloc::collections::BTreeMap;

use quorate_machine::NodeId;

use super::Membership;
use crate::{context::Context, message::Body, timer::Timer};

const PENDING_MAX: usize = 1_024;

/// The requests that this node has not responded to yet.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct IndirectProbes {
    /// By the number of this node's ping. Each has a [`Timer::Nack`].
    pending: BTreeMap<u64, Request>,
}

#[derive(Clone, Copy, Debug, Hash)]
struct Request {
    requester: NodeId,
    target: NodeId,
    /// The number of the requester's message.
    number: u64,
}

impl Membership {
    /// Pings the target on behalf of the requester.
    pub(crate) fn on_ping_req(
        &mut self,
        cx: &mut Context<'_>,
        requester: NodeId,
        number: u64,
        target: NodeId,
    ) {
        let is_full = self.indirect_probes.pending.len() >= PENDING_MAX;
        if is_full || self.table.get(target).is_none() || target == cx.config.id {
            return;
        }

        let ping = self.outgoing.next_number();
        self.indirect_probes.pending.insert(ping, Request { requester, target, number });
        // The requester waits for at least another `probe_timeout`.
        cx.timers.add(cx.now + cx.config.probe_timeout / 5 * 4, Timer::Nack { number: ping });
        self.send_without_gossip(cx, target, Body::Ping(ping));
    }

    /// Only the target's response counts, because another member may have its address by now.
    pub(super) fn on_indirect_probe_ack(&mut self, cx: &mut Context<'_>, from: NodeId, ping: u64) {
        let Some(&request) = self.indirect_probes.pending.get(&ping) else { return };
        if request.target == from {
            self.indirect_probes.pending.remove(&ping);
            self.send_without_gossip(cx, request.requester, Body::Ack(request.number));
        }
    }

    pub(crate) fn on_nack_due(&mut self, cx: &mut Context<'_>, ping: u64) {
        if let Some(request) = self.indirect_probes.pending.remove(&ping) {
            self.send(cx, request.requester, Body::Nack(request.number));
        }
    }
}
