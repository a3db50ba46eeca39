//! Failure detection: each node pings one member per period, and probes it indirectly before suspecting it.

use quorate_machine::{NodeId, OutboxOf, Time};

use crate::{
    claim::{Claim, Status, Version},
    membership::Channel,
    message::Body,
    node::Gossip,
    timer::Timer,
};

/// The maximum number of pending probes on behalf of other nodes.
const INDIRECT_PROBES_MAX: usize = 1_024;

/// The probe of this period.
#[derive(Clone, Debug, Hash)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub(crate) struct Probe {
    target: NodeId,
    version: Version,
    /// The number of the pings to the target. Only the target's response counts, because another member may
    /// have its address by now.
    number: u64,
    /// The number of the requests for indirect probes, once they are sent.
    indirect: Option<u64>,
    is_acked: bool,
    /// Whether any message has arrived since the probe began.
    has_received: bool,
    /// Whether another member has responded at the target's address.
    is_displaced: bool,
    /// The number of indirect probes that have not been nacked.
    missing_nacks: u32,
    has_nack: bool,
}

/// A probe on behalf of another node.
#[derive(Clone, Debug, Hash)]
pub(crate) struct IndirectProbe {
    requester: NodeId,
    target: NodeId,
    /// The number of the requester's message.
    number: u64,
}

impl Gossip {
    pub(crate) fn on_probe_due(&mut self, now: Time, out: &mut OutboxOf<Self>) {
        self.newest.expire(now, self.config.probe_every);
        self.evaluate_probe(now, out);
        self.timers.add(now + self.scaled_by_health(self.config.probe_every), Timer::Probe);

        let Some(target) = self.next_target() else {
            self.note_absence(); // no live member is left
            if !self.seed_addresses.is_empty() {
                self.is_isolated = true; // no seed node has responded either
            }
            self.reconnect(out);
            return;
        };

        let version = self.table.get(target).map(|row| row.version).unwrap_or_default();
        let number = self.next_number();
        self.probe = Some(Probe {
            target,
            version,
            number,
            indirect: None,
            is_acked: false,
            has_received: false,
            is_displaced: false,
            missing_nacks: 0,
            has_nack: false,
        });

        let timeout = self.scaled_by_health(self.config.probe_timeout);
        self.timers.add(now + timeout, Timer::ProbeTimeout { number });
        self.send(target, Body::Ping(number), out);
    }

    /// If most members seem unreachable, finding the others is more urgent than confirming a suspicion.
    fn next_target(&mut self) -> Option<NodeId> {
        let skips_suspects =
            (self.is_isolated || self.outage.is_widespread()) && self.suspicions.len() < self.table.live();
        loop {
            let target = self.table.next_to_probe(&mut self.rng)?;
            if !skips_suspects || !self.suspicions.contains_key(&target) {
                return Some(target);
            }
        }
    }

    /// Notes that this node can receive, and announces the writes that it has held back.
    pub(crate) fn end_isolation(&mut self, now: Time) {
        if let Some(probe) = &mut self.probe {
            probe.has_received = true;
        }
        if self.is_isolated {
            self.is_isolated = false;
            self.announce_keys(now);
            if self.table.len() > 1 {
                self.distrust_table(now);
            }
        }
    }

    fn evaluate_probe(&mut self, now: Time, out: &mut OutboxOf<Self>) {
        let Some(probe) = self.probe.take() else { return };
        self.outage.note_probe(probe.is_acked);
        if probe.is_acked {
            return;
        }

        self.is_isolated = !probe.has_received;
        if probe.has_nack && self.outage.is_widespread() {
            self.local_health = 0; // the members that sent no nack are probably dead too
        } else {
            // Missing nacks suggest that the problem is local.
            self.worsen_health(probe.missing_nacks);
        }

        let Some(row) = self.table.get(probe.target) else { return };
        if row.status.is_live() && row.version == probe.version {
            let suspicion = Claim { status: Status::Suspect, ..row.claim(self.config.id) };
            self.apply_claim(now, self.config.id, suspicion, Channel::Gossip, out);
            // A live target may refute the suspicion before it has spread.
            self.send_without_updates(probe.target, Body::Ping(probe.number), out);
        }
    }

    /// Starts indirect probes after a probe timeout, since only the link to the target may be broken.
    ///
    /// If another member has its address, indirect probes are pointless. Nodes before 0.1.1 would even
    /// acknowledge them.
    pub(crate) fn on_probe_timeout(&mut self, number: u64, out: &mut OutboxOf<Self>) {
        let indirect = self.next_number();
        let Some(probe) = &self.probe else { return };
        if probe.number != number || probe.is_acked || probe.is_displaced {
            return;
        }

        let target = probe.target;
        let relays = self.pick_peers(self.tuning.indirect_probes, Some(target));
        if let Some(probe) = &mut self.probe {
            probe.missing_nacks = u32::try_from(relays.len()).unwrap_or(0);
            probe.indirect = Some(indirect);
        }

        for relay in relays {
            self.send(relay, Body::Relay { number: indirect, target }, out);
        }
        self.send_without_updates(target, Body::Ping(number), out); // the first one may be lost
    }

    /// Handles SWIM's ping-req: pings the target on behalf of the sender.
    pub(crate) fn on_relay(
        &mut self,
        now: Time,
        requester: NodeId,
        number: u64,
        target: NodeId,
        out: &mut OutboxOf<Self>,
    ) {
        if self.indirect_probes.len() >= INDIRECT_PROBES_MAX
            || self.table.get(target).is_none()
            || target == self.config.id
        {
            return;
        }

        let own = self.next_number();
        self.indirect_probes.insert(own, IndirectProbe { requester, target, number });
        // The requester waits for at least another `probe_timeout`.
        self.timers.add(now + self.config.probe_timeout / 5 * 4, Timer::Silent { number: own });
        self.send_without_updates(target, Body::Ping(own), out);
    }

    pub(crate) fn on_silent_due(&mut self, number: u64, out: &mut OutboxOf<Self>) {
        if let Some(IndirectProbe { requester, number, .. }) = self.indirect_probes.remove(&number) {
            self.send(requester, Body::Silent(number), out);
        }
    }

    pub(crate) fn on_pong(&mut self, now: Time, from: NodeId, number: u64, out: &mut OutboxOf<Self>) {
        let is_for_other = self.indirect_probes.get(&number).is_some_and(|probe| probe.target == from);
        if is_for_other {
            if let Some(probe) = self.indirect_probes.remove(&number) {
                self.send_without_updates(probe.requester, Body::Pong(probe.number), out);
            }
            return;
        }

        let Some(probe) = self.probe.as_mut().filter(|probe| !probe.is_acked) else { return };
        let is_direct = probe.number == number;
        if is_direct && from != probe.target {
            probe.is_displaced = true;
        } else if is_direct || probe.indirect == Some(number) {
            probe.is_acked = true;
            let target = probe.target;
            self.note_evidence(now, target);
            self.local_health = self.local_health.saturating_sub(1);
            self.probation = self.probation.saturating_sub(1);
        }
    }

    pub(crate) fn on_silent(&mut self, number: u64) {
        self.candidates.remove(&number);
        if let Some(probe) = self.probe.as_mut().filter(|probe| probe.indirect == Some(number)) {
            probe.missing_nacks = probe.missing_nacks.saturating_sub(1);
            probe.has_nack = true;
        }
    }
}
