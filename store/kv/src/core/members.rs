//! Membership change, leadership transfer and an operator's other commands. These are methods, because the
//! released enum `Command` cannot grow.

use bytes::Bytes;
use quorate_machine::{Input, NodeId, OutboxOf, Tag, Time};
use quorate_replica::{Change, Command};

use super::{Core, Event, FreeSpace};
use crate::reply::Reply;

/// An operator's command that changes no membership.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Admin {
    Transfer(Option<NodeId>),
    OkToStop(NodeId),
    Compact,
    CheckReady,
}

impl Core {
    /// Begins a membership change. Like a command, this ends in one event with its tag:
    /// [`Event::Answered`] without replies once the change has begun, or
    /// [`Event::Failed`].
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
    /// [`Event::Answered`] without replies, even if no other member can lead.
    #[doc(alias("transfer_leader", "leadership transfer"))]
    pub fn hand_over(&mut self, now: Time, tag: Tag, out: &mut OutboxOf<Self>) {
        self.submit(now, tag, Command::HandOver, out);
    }

    /// Keeps Raft from starting until the host knows whether this node is new.
    pub(crate) const fn hold(&mut self) {
        self.replica.hold();
    }

    /// Ends [`hold`](Self::hold). A stamp means that the node rejoins after it has lost its data directory.
    pub(crate) fn release(&mut self, now: Time, stamp: Option<u64>) {
        self.replica.release(now, stamp);
    }

    /// Executes an operator's command. It ends like [`change`](Self::change), or with an error as its only
    /// reply.
    pub(crate) fn administer(&mut self, now: Time, tag: Tag, admin: Admin, out: &mut OutboxOf<Self>) {
        let command = match admin {
            Admin::Transfer(to) => Command::TransferLeadership(to),
            Admin::OkToStop(node) => Command::OkToStop(node),
            // A checkpoint that does not fit would stop the node.
            Admin::Compact if self.free_space == FreeSpace::Little => {
                let replies = vec![Reply::error("ERR the disk has too little free space for a snapshot")];
                out.emit(Event::Answered { tag, replies });
                return;
            }
            Admin::Compact => Command::Compact,
            Admin::CheckReady => Command::CheckReady,
        };
        self.submit(now, tag, command, out);
    }

    pub(super) fn submit(
        &mut self,
        now: Time,
        tag: Tag,
        command: Command<super::Write, super::Reads>,
        out: &mut OutboxOf<Self>,
    ) {
        let now = self.clock.advance(now);
        self.step_replica(now, Input::Submit { tag, command }, out);
        self.schedule_tick(now);
    }
}

#[cfg(test)]
mod tests {
    use quorate_machine::{Durable as _, Effect, NodeId, OutboxOf, Tag, Time};
    use quorate_quorum::Voters;

    use super::{Admin, Core, Event, FreeSpace, Reply};

    #[test]
    fn a_compaction_needs_disk_space() {
        let raft = quorate_raft::Config::new(NodeId(1), Voters::majority([NodeId(1)]).unwrap());
        let config = crate::core::Config::new(raft);
        let mut out = OutboxOf::<Core>::new();
        let mut core = Core::recover(config, quorate_raft::Image::default(), 1, Time::ZERO).unwrap();
        core.limit(FreeSpace::Little);
        core.administer(Time::ZERO, Tag(1), Admin::Compact, &mut out);

        let Some(Effect::Emit(Event::Answered { replies, .. })) = out.drain().next() else {
            panic!("no answer")
        };
        assert!(matches!(replies[..], [Reply::Error(_)]), "{replies:?}");
    }
}
