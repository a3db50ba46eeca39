//! Decides when missing writes count as lost, and from which peer to fetch them.

use core::{mem, time::Duration};

use quorate_machine::{NodeId, OutboxOf, Time};

use super::{
    inbox::Inbox,
    state::{Peer, Store},
};

/// How often a node that waits for writes checks its progress, unless `compare_every` is shorter.
const CHECK_EVERY: Duration = Duration::from_millis(100);

/// After this time without a message, commands do not wait for a peer's data if another one has it.
pub(crate) const UNRESPONSIVE_AFTER: Duration = Duration::from_millis(300);

impl Store {
    /// Starts a transfer if writes are lost, and keeps a timer running while any are missing.
    pub(crate) fn repair(&mut self, now: Time, out: &mut OutboxOf<Self>) {
        if self.rounds.is_unused() {
            // The process has just started. Any other sender would discard the chunks on disk.
            if let Some(slot) = self.interrupted_sender() {
                self.start_download(now, slot, out);
            }
        }

        let is_idle = |peer: &Peer| peer.inbox.waits_since().is_none();
        if self.download.is_none() && self.peers.iter().all(is_idle) {
            self.check_at = None;
            return;
        }
        if self.check_at.is_none() {
            self.check_at = Some(now + self.check_every());
        }

        if self.download.is_none() {
            if let Some(slot) = self.choose_sender(now, |peer| !peer.is_unreachable) {
                self.start_download(now, slot, out);
            }
        }
    }

    fn check_every(&self) -> Duration {
        CHECK_EVERY.min(self.config.compare_every)
    }

    /// Of the eligible peers that have lost writes, the one whose inbox has waited longest.
    fn choose_sender(&self, now: Time, is_eligible: impl Fn(&Peer) -> bool) -> Option<usize> {
        let peers = self.peers.iter().enumerate();
        let senders = peers.filter(|(_, peer)| is_eligible(peer) && self.has_lost_writes(now, peer));
        senders.min_by_key(|(_, peer)| peer.inbox.waits_since()).map(|(slot, _)| slot)
    }

    /// Whether a peer has writes that no push will bring in time.
    fn has_lost_writes(&self, now: Time, peer: &Peer) -> bool {
        let Some(since) = peer.inbox.waits_since() else { return false };
        let authors = || peer.inbox.lacks(&self.issued).map(|dot| dot.actor.node);

        // A node pushes its own writes before any other message mentions them.
        if authors().any(|author| author == peer.id) || peer.inbox.is_stalled() {
            return true;
        }
        if self.requests.is_empty() {
            return false;
        }
        let is_late = now.since(since) >= self.config.give_up_after / 2;
        is_late || authors().any(|author| !self.is_responsive(now, author))
    }

    fn is_responsive(&self, now: Time, id: NodeId) -> bool {
        let Some(peer) = self.peers.iter().find(|peer| peer.id == id) else { return false };
        !peer.is_unreachable && peer.heard_at.is_some_and(|at| now.since(at) < UNRESPONSIVE_AFTER)
    }

    pub(crate) fn check_progress(&mut self, now: Time, out: &mut OutboxOf<Self>) {
        for peer in &mut self.peers {
            peer.inbox.check_progress(&self.issued);
        }
        self.check_download(now, out);
        for peer in &mut self.peers {
            peer.has_responded = false;
        }
    }

    /// Probes if no chunk has arrived since the last check, and replaces a sender that does not respond.
    fn check_download(&mut self, now: Time, out: &mut OutboxOf<Self>) {
        let interval = self.check_every();
        let Some(download) = &mut self.download else { return };
        let sender = download.slot;

        // If no peer responds, the fault is probably at this end, and another sender would not help.
        if self.peers[sender].has_responded {
            download.unresponsive_for = Duration::ZERO;
        } else if self.peers.iter().any(|peer| peer.has_responded) {
            download.unresponsive_for += interval;
        }

        let has_advanced = mem::take(&mut download.has_advanced);
        if has_advanced || download.is_syncing() {
            return;
        }

        if download.is_sender_lost(&self.disk) {
            if let Some(slot) = self.choose_sender(now, |peer| peer.has_responded) {
                self.peers[sender].inbox = Inbox::default();
                self.peers[sender].is_unreachable = true;
                self.start_download(now, slot, out);
            }
        }
        self.probe_all(out);
    }
}
