//! The applier's side of snapshot streams. A failure of an outgoing one ends only that stream: otherwise one
//! lagging follower could stop one leader after the other.

use alloc::{boxed::Box, format, vec::Vec};

use quorate_raft::{Entries, Index};

use super::Applier;
use crate::{
    Broken, Query, Unreadable,
    job::Outcome,
    persistent::{
        PersistentStateMachine, Report, Spool, Task, database::Staged, item::Item, sink::Sink, source::Source,
    },
};

/// An outgoing stream: a snapshot, then the entries that were applied since.
pub(super) struct Outgoing<S: PersistentStateMachine> {
    snapshot: Source<S>,
    backlog: Box<dyn Spool>,
    backlog_bytes: u64,
}

impl<S: PersistentStateMachine, Q: Query<S>> Applier<S, Q> {
    pub(super) fn do_task(&mut self, task: Task) -> Result<(), Broken> {
        match task {
            Task::Sync => self.sync()?,
            Task::Open { stream } => self.open_stream(stream).unwrap_or_else(|why| self.fail(stream, why)),
            Task::Read { stream } => self.read_stream(stream).unwrap_or_else(|why| self.fail(stream, why)),
            Task::Close { stream } => drop(self.outgoing.remove(&stream)),
            Task::Consume(chunk) => self.consume(&chunk)?,
            Task::Discard => self.sink = Sink::new(),
        }
        Ok(())
    }

    fn open_stream(&mut self, stream: u64) -> Result<(), Unreadable> {
        let backlog = (self.new_spool)()?;
        let snapshot = Source::new(self.database.state(), self.database.catalog())?;
        self.outgoing.insert(stream, Outgoing { snapshot, backlog, backlog_bytes: 0 });
        Ok(())
    }

    fn read_stream(&mut self, stream: u64) -> Result<(), Unreadable> {
        let Some(outgoing) = self.outgoing.get_mut(&stream) else { return Ok(()) };
        let bytes_max = self.config.raft.snapshot_part_bytes_max;
        let mut bytes = outgoing.snapshot.read(bytes_max)?;
        if bytes.is_empty() {
            bytes = outgoing.backlog.pop(bytes_max)?.into();
            outgoing.backlog_bytes = outgoing.backlog_bytes.saturating_sub(bytes.len() as u64);
        }
        self.report(Report::Read { stream, bytes });
        Ok(())
    }

    pub(super) fn extend_backlogs(&mut self, batches: &[(Index, Entries)]) {
        if self.outgoing.is_empty() {
            return;
        }
        let items =
            batches.iter().map(|(first, entries)| Item::<()>::Entries(*first, entries.clone()).encode());
        let bytes = match items.collect::<Result<Vec<_>, _>>() {
            Ok(items) => items.concat(),
            Err(why) => return self.fail_streams(|_| Err(why.clone())),
        };
        self.free_backlog_space(bytes.len() as u64);
        self.fail_streams(|outgoing| {
            outgoing.backlog_bytes += bytes.len() as u64;
            outgoing.backlog.push(&bytes)
        });
    }

    /// Ends the streams with the longest backlogs until the others can grow by this much.
    fn free_backlog_space(&mut self, bytes: u64) {
        let max = self.settings.backlog_bytes_max;
        while self.outgoing.values().map(|it| it.backlog_bytes + bytes).sum::<u64>() > max {
            let Some((&stream, _)) = self.outgoing.iter().max_by_key(|(_, it)| it.backlog_bytes) else {
                return;
            };
            let why = format!(
                "the backlog exceeds {max} bytes: raise backlog_bytes_max or the rate limit, or write less"
            );
            self.fail(stream, Unreadable::because(why));
        }
    }

    /// Calls `act` for each outgoing stream, and ends those for which it fails.
    fn fail_streams(&mut self, mut act: impl FnMut(&mut Outgoing<S>) -> Result<(), Unreadable>) {
        let failed = self.outgoing.iter_mut().filter_map(|(stream, it)| Some((*stream, act(it).err()?)));
        for (stream, why) in failed.collect::<Vec<_>>() {
            self.fail(stream, why);
        }
    }

    fn fail(&mut self, stream: u64, why: Unreadable) {
        self.outgoing.remove(&stream);
        self.report(Report::Failed { stream, why });
    }

    fn consume(&mut self, chunk: &[u8]) -> Result<(), Broken> {
        let received = self.sink.consume(chunk, self.database.state_mut())?;
        // The staging area may be in the database, which should not collect gigabytes for one sync.
        self.is_dirty = true;
        // Raft may have delivered entries during the transfer, and the state must never regress.
        if let Some(staged) = received.snapshot.filter(|staged| staged.last.index > self.applied()) {
            self.install(staged)?;
        }
        self.apply(&received.entries)?;
        self.outcomes.push_back(Outcome::Applied { progress: self.progress(), reply: None, has_more: false });
        self.report(Report::Consumed { bytes: chunk.len() as u64 });
        Ok(())
    }

    fn install(&mut self, staged: Staged<S>) -> Result<(), Broken> {
        // Their backlogs would have a gap.
        self.fail_streams(|_| Err(Unreadable::because("this node installs a snapshot itself")));
        self.database.install(staged).map_err(Broken::Database)?;
        self.report(Report::Installed);
        Ok(())
    }
}
