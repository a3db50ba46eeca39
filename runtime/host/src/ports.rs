//! Carries out the effects of a step: messages to peers, records to the journal, events to the application.

use std::sync::Arc;

use quorate_journal::Journal;
use quorate_machine::{Effect, EffectOf, Machine, NodeId, Time};
use tokio::sync::watch;

use crate::{Application, Commands, Metrics, RunError, handle::CommandOf, peers::Peers, transport::Queued};

pub(crate) type MessageOf<A> = <<A as Application>::Machine as Machine>::Message;
pub(crate) type RecordOf<A> = <<A as Application>::Machine as Machine>::Record;

/// Everything that the machine's effects can reach.
pub(crate) struct Ports<A: Application> {
    pub(crate) application: A,
    pub(crate) commands: Commands<CommandOf<A>>,
    pub(crate) journal: Journal,
    /// Changes with the journal's progress.
    pub(crate) journal_progress: watch::Receiver<()>,
    pub(crate) peers: Peers,
    pub(crate) message_bytes_max: u32,
    pub(crate) metrics: Arc<Metrics>,
    /// Whether this turn has emitted an event.
    pub(crate) has_emitted: bool,
    /// Whether the records of this turn wait for [`Application::on_turn_end`]. A record without a ticket that follows an
    /// event may keep a restart from repeating that event.
    pub(crate) holds_records: bool,
}

impl<A: Application> Ports<A> {
    pub(crate) fn perform(&mut self, now: Time, effect: EffectOf<A::Machine>) -> Result<(), RunError>
    where
        RecordOf<A>: Send + 'static,
    {
        match effect {
            Effect::Send { to, message } => self.send(to, &message),
            Effect::Persist { ticket, record } => {
                if ticket.is_none() && self.has_emitted {
                    self.holds_records = true;
                }
                self.journal.persist::<RecordOf<A>, A::Codec>(ticket, record)?;
            }
            Effect::Emit(event) => {
                self.has_emitted = true;
                self.application.on_event(now, event, &mut self.commands);
            }
        }
        Ok(())
    }

    fn send(&mut self, to: NodeId, message: &MessageOf<A>) {
        self.change_peers();
        let Some(queue) = self.peers.queue(to) else {
            self.metrics.dropped_unknown_peer.add(1);
            return;
        };

        match queue.push::<MessageOf<A>, A::Codec>(message, self.message_bytes_max) {
            Queued::Waiting => {}
            Queued::Full => self.metrics.dropped_queue_full.add(1),
            Queued::NotEncoded => self.metrics.dropped_not_encoded.add(1),
        }
    }

    /// Applies the peer changes that the application has queued. This must happen before the next message,
    /// which may be for a new peer.
    pub(crate) fn change_peers(&mut self) {
        while let Some(change) = self.commands.pop_change() {
            self.peers.apply(change);
        }
    }

    /// Sends off everything that this turn has collected: one batch to the disk, one wake-up per peer, one
    /// call of the application.
    pub(crate) fn flush(&mut self) {
        if !self.holds_records {
            self.journal.flush();
        }
        self.change_peers();
        self.peers.follow_advertisements();
        self.peers.flush();
        self.application.on_turn_end();

        self.journal.flush();
        self.has_emitted = false;
        self.holds_records = false;

        self.metrics.journal_bytes.set(self.journal.journal_bytes());
        self.metrics.journal_queued_bytes.set(self.journal.queued_bytes() as u64);
    }
}
