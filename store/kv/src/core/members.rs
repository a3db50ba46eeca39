//! Membership change and leadership transfer. These are methods, because the released enum `Command` cannot
//! grow.

use bytes::Bytes;
use quorate_machine::{Input, OutboxOf, Tag, Time};
use quorate_replica::{Change, Command};

use super::Core;

impl Core {
    /// Begins a membership change. Like a command, this ends in one event with its tag:
    /// [`Event::Answered`](super::Event::Answered) without replies once the change has begun, or
    /// [`Event::Failed`](super::Event::Failed).
    /// [`Raft::are_members_settled`](quorate_raft::Raft::are_members_settled) reports when it is complete.
    #[doc(alias = "membership change")]
    pub fn change(&mut self, now: Time, tag: Tag, change: Change, out: &mut OutboxOf<Self>) {
        self.submit(now, tag, Command::Change(change), out);
    }

    /// Announces this node's address to the members. Ends like [`change`](Self::change).
    pub fn move_to(&mut self, now: Time, tag: Tag, address: Bytes, out: &mut OutboxOf<Self>) {
        self.submit(now, tag, Command::Move(address), out);
    }

    /// Begins a leadership transfer, if this node is the leader. Ends in
    /// [`Event::Answered`](super::Event::Answered) without replies, even if no other member can lead.
    #[doc(alias("transfer_leader", "leadership transfer"))]
    pub fn hand_over(&mut self, now: Time, tag: Tag, out: &mut OutboxOf<Self>) {
        self.submit(now, tag, Command::HandOver, out);
    }

    pub(super) fn submit(
        &mut self,
        now: Time,
        tag: Tag,
        command: Command<super::Write, super::Questions>,
        out: &mut OutboxOf<Self>,
    ) {
        let now = self.clock.advance(now);
        self.feed(now, Input::Submit { tag, command }, out);
        self.schedule_tick(now);
    }
}
