//! A shard whose state cannot be stored keeps serving, so that a write can remove the value. It takes no snapshot, and
//! does not split.

use bytes::Bytes;
use quorate_machine::{Input, Machine as _, Outbox};
use quorate_raft::Role;
use quorate_replica::{Failure, Unreadable};

use super::{Event, Group, Out};
use crate::{
    id::GroupId,
    replicated_state::Entry,
    request::{Answer, Request},
    state::decode,
};

impl Group {
    /// Why the latest snapshot has failed, until one succeeds.
    pub(crate) fn snapshot_error(&self) -> Option<&Unreadable> {
        self.backoff.error()
    }

    /// The pause runs on the node's clock, so that the error also ends in a quiescent group.
    pub(super) fn on_unstorable(&mut self, why: Unreadable) {
        let first_pause = self.view.config.settings.election_timeout;
        self.backoff.on_failure(self.clock.node_now(), why, self.raft.needs_snapshot(), first_pause);
    }

    /// Handles a request while Raft accepts no entries, and returns whether to serve it nevertheless. If that will last,
    /// reads continue, and the node of a write learns the cause.
    #[cold]
    pub(super) fn on_blocked_request(&self, request: &Request, out: &mut Out) -> bool {
        let Some(why) = self.snapshot_error() else { return false };
        if !self.raft.needs_snapshot() {
            return false;
        }
        if matches!(request, Request::Read(_)) {
            return true;
        }

        if let Some(call) = request.call() {
            let failure = Failure::LogFull { path: why.path().unwrap_or_default() };
            out.emit(Event::Answer(call, Answer::log_full(format!("shard {}: {failure}", self.id))));
        }
        false
    }

    /// Whether a cut that is proposed now can be applied. It encodes the keys that it sets aside, and no replica can skip it
    /// once it is in the log. So the leader tries it on a copy, after all entries that would precede it.
    pub(super) fn can_cut(&mut self, new: GroupId, at: &Bytes) -> Result<bool, Unreadable> {
        // Raft appends its proposals at its next wake.
        let mut raft = self.raft.clone();
        raft.step(self.clock.now(), Input::Wake, &mut Outbox::new());
        if raft.role() != Role::Leader || raft.status().is_transferring {
            return Ok(false);
        }

        let mut unapplied = Vec::new();
        for (_, entry) in raft.entries().filter(|(index, _)| *index > self.applied) {
            if let Some(data) = entry.payload.data() {
                unapplied.push(decode(data)?);
            }
        }

        // The new shard asks at every heartbeat, and a trial can take longer than that.
        if unapplied.iter().any(|entry| matches!(entry, Entry::Cut(..))) {
            return Ok(false);
        }

        let mut copy = self.replicated.clone();
        for entry in unapplied {
            copy.apply(entry, &mut Vec::new())?;
        }

        let cut = copy.apply(Entry::Cut(new, at.clone()), &mut Vec::new());
        if let Err(why) = cut.and_then(|_| copy.check_outgoing()) {
            self.on_unstorable(why);
            return Ok(false);
        }
        Ok(true)
    }
}
