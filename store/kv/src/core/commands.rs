//! Executes the commands of the local caller. Most of them become a command of the replica.

use quorate_machine::{Input, OutboxOf, Tag, Time};
use quorate_replica::Seen;

use super::{Command, Core, Event, Failure, FreeSpace, Reads, Write, expiry::Stamp};
use crate::{
    clock_step::Skip,
    operation::Operation,
    query::Query,
    reply::{Reply, lines},
};

type ReplicaCommand = quorate_replica::Command<Write, Reads>;

impl Core {
    pub(super) fn on_command(&mut self, now: Time, tag: Tag, command: Command, out: &mut OutboxOf<Self>) {
        match command {
            Command::Write { at_ms, operations } => self.write(now, tag, at_ms, operations, out),
            Command::Read { at_ms, queries } => {
                let Stamp { log_ms, ahead_ms, skip, .. } = self.stamp(now, at_ms);
                self.read(now, tag, Reads { at_ms, ahead_ms, skip, log_ms: Some(log_ms), queries }, out);
            }
            Command::ReadAtLeast { at_ms, seen, queries } => {
                self.read_at_least(now, tag, seen, at_ms, queries, out);
            }
            Command::ReadBarrier => {
                let reads =
                    Reads { at_ms: 0, ahead_ms: 0, skip: Skip::default(), log_ms: None, queries: Vec::new() };
                self.submit(now, tag, ReplicaCommand::Read(reads), out);
            }
            Command::Transact { at_ms, transaction } => self.transact(now, tag, at_ms, transaction, out),
            Command::Clock { at_ms } => self.write(now, tag, at_ms, Vec::new(), out),
            Command::ClockStep(step) => {
                self.expect_clock_step(step);
                self.answer_without_entry(tag, out);
            }
            Command::NewCluster => self.new_cluster(now, tag, out),
            Command::Change(change) => self.submit(now, tag, ReplicaCommand::Change(change), out),
            Command::ReplaceDisk(node, address) => {
                self.submit(now, tag, ReplicaCommand::ReplaceVoterWal(node, address), out);
            }
            Command::Move(address) => self.submit(now, tag, ReplicaCommand::Move(address), out),
            Command::HandOver => self.submit(now, tag, ReplicaCommand::HandOver, out),
            Command::TransferLeadership(to) => {
                self.submit(now, tag, ReplicaCommand::TransferLeadership(to), out);
            }
            Command::OkToStop(node) => self.submit(now, tag, ReplicaCommand::OkToStop(node), out),
            Command::Compact => self.compact(now, tag, out),
            Command::CheckReady => self.submit(now, tag, ReplicaCommand::CheckReady, out),
        }
    }

    pub(super) fn submit(&mut self, now: Time, tag: Tag, command: ReplicaCommand, out: &mut OutboxOf<Self>) {
        self.step_replica(now, Input::Submit { tag, command }, out);
    }

    fn write(
        &mut self,
        now: Time,
        tag: Tag,
        at_ms: u64,
        mut operations: Vec<Operation>,
        out: &mut OutboxOf<Self>,
    ) {
        let stamp = self.stamp(now, at_ms);
        if operations.is_empty() {
            self.answer_without_entry(tag, out);
            return;
        }
        if operations.iter().any(|write| self.rejects(write)) {
            let replies = vec![Reply::error(lines::DISK_FULL); operations.len()];
            out.emit(Event::Answered { tag, replies });
            return;
        }

        for operation in &mut operations {
            operation.shift_to_log_time(stamp.ahead_ms, stamp.extension_ms, stamp.skip);
        }
        let command = self.write_command(stamp.log_ms, operations);
        self.submit(now, tag, command, out);
    }

    /// An empty write only reports the time, and needs no log entry.
    fn answer_without_entry(&self, tag: Tag, out: &mut OutboxOf<Self>) {
        if self.raft().status().conflict.is_some() {
            out.emit(Event::Failed { tag, failure: Failure::Conflict });
        } else if self.replica.is_broken() {
            out.emit(Event::Failed { tag, failure: Failure::Broken });
        } else {
            out.emit(Event::Answered { tag, replies: Vec::new() });
        }
    }

    fn read(&mut self, now: Time, tag: Tag, reads: Reads, out: &mut OutboxOf<Self>) {
        if reads.queries == [Query::Dump] {
            self.submit(now, tag, ReplicaCommand::Snapshot, out);
        } else {
            self.submit(now, tag, ReplicaCommand::Read(reads), out);
        }
    }

    fn read_at_least(
        &mut self,
        now: Time,
        tag: Tag,
        seen: Seen,
        at_ms: u64,
        queries: Vec<Query>,
        out: &mut OutboxOf<Self>,
    ) {
        // A broken node will never receive later writes.
        let may_read_locally = !self.replica.is_broken() && !queries.contains(&Query::Dump);

        match self.replica.state_with(seen) {
            Some(store) if may_read_locally => {
                let ahead_ms = self.expiry.ahead_ms(now, at_ms);
                let skip = self.expiry.skip(at_ms, ahead_ms);
                let replies = Reads { at_ms, ahead_ms, skip, log_ms: None, queries }.replies(store);
                *self.queries += replies.len() as u64;
                out.emit(Event::Answered { tag, replies });
            }
            _ => {
                // Such a read has not waited for the clocks of the peers, so its time must not reach the log.
                let Stamp { ahead_ms, skip, .. } = self.stamp(now, at_ms);
                self.read(now, tag, Reads { at_ms, ahead_ms, skip, log_ms: None, queries }, out);
            }
        }
    }

    fn new_cluster(&mut self, now: Time, tag: Tag, out: &mut OutboxOf<Self>) {
        if self.config.raft.voters.contains(self.config.raft.id) {
            self.submit(now, tag, ReplicaCommand::NewCluster, out);
        } else {
            out.emit(Event::Failed { tag, failure: Failure::NotInitialMember });
        }
    }

    fn compact(&mut self, now: Time, tag: Tag, out: &mut OutboxOf<Self>) {
        // A checkpoint that does not fit would stop the node.
        if self.free_space == FreeSpace::Little {
            let replies = vec![Reply::error("ERR the disk has too little free space for a snapshot")];
            out.emit(Event::Answered { tag, replies });
            return;
        }

        self.submit(now, tag, ReplicaCommand::Compact, out);
    }
}

#[cfg(test)]
mod tests {
    use quorate_machine::{Durable as _, Effect, NodeId, OutboxOf, Tag, Time};
    use quorate_quorum::Voters;

    use super::{Command, Core, Event, FreeSpace, Reply};
    use quorate_machine::Seed;

    #[test]
    fn a_compaction_needs_disk_space() {
        let raft = quorate_raft::Config::new(NodeId(1), Voters::majority([NodeId(1)]).unwrap());
        let config = crate::core::Config::new(raft);
        let mut out = OutboxOf::<Core>::new();
        let mut core =
            Core::recover(config, quorate_raft::Image::default(), Seed::from_parts(1, 0), Time::ZERO)
                .unwrap();
        core.limit(FreeSpace::Little);
        core.on_command(Time::ZERO, Tag(1), Command::Compact, &mut out);

        let Some(Effect::Emit(Event::Answered { replies, .. })) = out.drain().next() else {
            panic!("no answer")
        };
        assert!(matches!(replies[..], [Reply::Error(_)]), "{replies:?}");
    }
}
