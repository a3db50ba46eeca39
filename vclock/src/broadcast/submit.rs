//! Handles the application's commands.

use alloc::sync::Arc;

use bytes::Bytes;
use quorate_machine::{NodeId, OutboxOf, Tag};

use super::{
    entry::{Content, Entry, Origin, entry_bytes},
    event::{Command, Event, Refusal},
    state::Broadcast,
};
use crate::Dot;

impl Broadcast {
    pub(super) fn on_command(&mut self, tag: Tag, command: Command, out: &mut OutboxOf<Self>) {
        let sent = match &command {
            Command::Broadcast(payload) => self.broadcast(payload.clone()),
            Command::Admit(node) => self.admit(*node),
            Command::Remove(node) => self.send(Content::Remove(*node)),
            Command::Compact { cut, state } => {
                if let Err(refusal) = self.compact(tag, cut, state, out) {
                    out.emit(Event::Refused { tag, command, refusal });
                }
                return;
            }
        };

        match sent {
            Ok(dot) => self.writes.add_command(dot, tag),
            Err(refusal) => out.emit(Event::Refused { tag, command, refusal }),
        }
    }

    fn broadcast(&mut self, payload: Bytes) -> Result<Dot<Origin>, Refusal> {
        let bytes = payload.len();
        let max = self.config.payload_bytes_max;
        if bytes > max {
            return Err(Refusal::TooLong { bytes, max });
        }
        self.send(Content::Payload(payload))
    }

    fn admit(&mut self, node: NodeId) -> Result<Dot<Origin>, Refusal> {
        let max = self.config.members_max;
        if !self.members.contains(node) && self.members.iter().count() >= max {
            return Err(Refusal::TooManyMembers { max });
        }
        self.send(Content::Admit(node))
    }

    /// Assigns a dot to the message and records its causes. It is sent once it is on disk.
    fn send(&mut self, content: Content) -> Result<Dot<Origin>, Refusal> {
        let is_exempt = self.is_first_removal(&content);
        self.may_send(is_exempt)?;

        let after = self.buffer.delivered().clone();
        let dot = self.incarnation.next_dot().ok_or(Refusal::Overflow)?;
        let entry = Entry { dot, after, payload: content };
        let bytes = entry_bytes(&entry);
        if !is_exempt && !self.has_capacity_to_send(bytes) {
            return Err(Refusal::Full);
        }

        self.incarnation.use_dot(dot);
        self.add_to_batch(Arc::new(entry), bytes);
        Ok(dot)
    }

    /// Whether this removes a member that this node is not removing already. Such a message may exceed the window
    /// and the store: a dead member keeps both full, so they would otherwise reject their only remedy.
    ///
    /// For example, nodes 1 to 4 have a window of 2, and node 4 is dead. Node 1 gets these commands before the
    /// first is on its disk:
    ///
    /// ```text
    /// command     unstable messages   outcome
    /// Broadcast   0                   message 1
    /// Broadcast   1                   message 2
    /// Broadcast   2                   rejected: the window is full
    /// Remove(9)   2                   rejected: node 9 is not a member
    /// Remove(4)   2                   message 3
    /// Remove(4)   3                   rejected: message 3 is pending
    /// ```
    ///
    /// Node 1 delivers message 3 as soon as that is on disk, and node 4 is then no longer a member. So each
    /// admission of a node allows one extra message. All three are stable once nodes 2 and 3 have them.
    fn is_first_removal(&self, content: &Content) -> bool {
        let Content::Remove(node) = content else { return false };
        let mut own_pending = self.store.pending().values().filter(|entry| entry.dot.actor == self.origin());
        let is_pending = own_pending.any(|entry| entry.payload == *content);
        self.members.contains(*node) && !is_pending
    }

    /// Checks that this node may send another message. The window does not apply to one that `is_exempt`.
    fn may_send(&self, is_exempt: bool) -> Result<(), Refusal> {
        let window = self.config.window_max;
        let origins = self.config.origins_max;
        if self.incarnation.has_impostor() {
            return Err(Refusal::Impostor);
        }
        if !self.is_member() {
            return Err(Refusal::NotMember);
        }

        let origin = self.origin();
        let used = self.incarnation.used();
        let settled = self.matrix.stable().get(&origin).max(self.snapshots.base().get(&origin));
        if !is_exempt && used.saturating_sub(settled) >= window {
            return Err(Refusal::Window { max: window });
        }
        if used == 0 && self.buffer.delivered().len() >= origins {
            return Err(Refusal::TooManyOrigins { max: origins });
        }
        Ok(())
    }
}
