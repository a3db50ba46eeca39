//! The applier's side of snapshot streams. A failure of an outgoing one ends only that stream: otherwise one
//! lagging follower could stop one leader after the other.

use alloc::{boxed::Box, format, vec::Vec};
use core::ops::RangeInclusive;

use bytes::{Bytes, BytesMut};
use quorate_raft::{Entries, Index};

use super::Applier;
use crate::{
    Broken, Query, Unreadable,
    job::Outcome,
    persistent::{
        PersistentStateMachine, Report, Spool, Task, database::Staged, item::Item, sink::Sink, source::Source,
    },
};

/// An outgoing stream.
pub(super) enum Outgoing<S: PersistentStateMachine> {
    /// The archived entries from `next` on, after the rest of the last record. If the archive lacks one, the
    /// stream continues with a snapshot.
    Archived { rest: BytesMut, next: Index },
    /// A snapshot, then the entries that were applied since.
    Whole { snapshot: Source<S>, backlog: Box<dyn Spool>, backlog_bytes: u64 },
}

impl<S: PersistentStateMachine> Outgoing<S> {
    const fn backlog_bytes(&self) -> Option<u64> {
        if let Self::Whole { backlog_bytes, .. } = self { Some(*backlog_bytes) } else { None }
    }
}

impl<S: PersistentStateMachine, Q: Query<S>> Applier<S, Q> {
    pub(super) fn do_task(&mut self, task: Task) -> Result<(), Broken> {
        match task {
            Task::Sync => self.sync()?,
            Task::Migrate => self.migrate()?,
            Task::Open { stream, after: Some(after) } if self.archive.is_some() => {
                let outgoing =
                    Outgoing::Archived { rest: BytesMut::new(), next: self.first_to_resend(after) };
                self.outgoing.insert(stream, outgoing);
            }
            Task::Open { stream, .. } => {
                if let Err(why) = self.take_snapshot(stream) {
                    self.fail(stream, why);
                }
            }
            Task::Read { stream } => match self.read_stream(stream) {
                Ok(bytes) => self.report(Report::Read { stream, bytes }),
                Err(why) => self.fail(stream, why),
            },
            Task::Stalled { stream } => self.fail_if_snapshot_is_open(stream),
            Task::Close { stream } => {
                self.outgoing.remove(&stream);
            }
            Task::Consume(chunk) => self.consume(&chunk)?,
            Task::Discard => self.sink = Sink::new(),
        }
        Ok(())
    }

    /// Where a stream begins for a follower that has applied the entry `after`. If the archive has that entry,
    /// it is sent too, so that the follower can check that the later ones continue its own history.
    fn first_to_resend(&mut self, after: Index) -> Index {
        let record = self.archive.as_mut().and_then(|archive| archive.read(after.0));
        if record.is_some() { after } else { after.next() }
    }

    fn take_snapshot(&mut self, stream: u64) -> Result<(), Unreadable> {
        let backlog = (self.new_spool)()?;
        let snapshot =
            Source::new(self.database.state(), self.database.catalog(), self.database.is_upgraded)?;
        self.outgoing.insert(stream, Outgoing::Whole { snapshot, backlog, backlog_bytes: 0 });
        Ok(())
    }

    /// The next chunk. It is empty if the stream has nothing more for now.
    fn read_stream(&mut self, stream: u64) -> Result<Bytes, Unreadable> {
        let bytes_max = self.config.raft.snapshot_part_bytes_max;
        let applied = self.applied();

        match self.outgoing.get_mut(&stream) {
            Some(Outgoing::Archived { rest, next }) => {
                while rest.len() < bytes_max && *next <= applied {
                    let record = self.archive.as_mut().and_then(|archive| archive.read(next.0));
                    let Some((last, bytes)) = record.filter(|(last, _)| *last >= next.0) else { break };
                    rest.extend_from_slice(&bytes);
                    *next = Index(last).next();
                }

                if rest.is_empty() && *next <= applied {
                    self.take_snapshot(stream)?;
                    return self.read_stream(stream);
                }
                Ok(rest.split_to(bytes_max.min(rest.len())).freeze())
            }
            Some(Outgoing::Whole { snapshot, backlog, backlog_bytes }) => {
                let mut bytes = snapshot.read(bytes_max)?;
                if bytes.is_empty() {
                    bytes = backlog.pop(bytes_max)?.into();
                    *backlog_bytes = backlog_bytes.saturating_sub(bytes.len() as u64);
                }
                Ok(bytes)
            }
            None => Ok(Bytes::new()),
        }
    }

    /// Many databases reuse no space while a snapshot is open, so they grow with each transaction.
    fn fail_if_snapshot_is_open(&mut self, stream: u64) {
        let Some(Outgoing::Whole { snapshot, .. }) = self.outgoing.get(&stream) else { return };
        if snapshot.is_open() {
            let why = "the follower has accepted nothing for ten stream timeouts";
            self.fail(stream, Unreadable::because(why));
        }
    }

    /// Adds the entries of a transaction to the archive and to each backlog. `indexes` are the new ones.
    pub(super) fn retain_entries(&mut self, indexes: RangeInclusive<u64>, batches: &[(Index, Entries)]) {
        if self.archive.is_none() && self.outgoing.is_empty() {
            return;
        }

        let items =
            batches.iter().map(|(first, entries)| Item::<()>::Entries(*first, entries.clone()).encode());
        let bytes = match items.collect::<Result<Vec<_>, _>>() {
            Ok(items) => items.concat(),
            Err(why) => {
                self.fail_streams(|_| Err(why.clone()));
                return;
            }
        };

        if let Some(archive) = &mut self.archive {
            archive.append(indexes, &bytes);
        }

        self.free_backlog_space(bytes.len() as u64);
        self.fail_streams(|outgoing| {
            let Outgoing::Whole { backlog, backlog_bytes, .. } = outgoing else { return Ok(()) };
            *backlog_bytes += bytes.len() as u64;
            backlog.push(&bytes)
        });
    }

    /// Ends the streams with the longest backlogs until the others can grow by this much.
    fn free_backlog_space(&mut self, bytes: u64) {
        let max = self.config.persistent.backlog_bytes_max;
        loop {
            let backlogs = self.outgoing.values().filter_map(Outgoing::backlog_bytes);
            let needed: u64 = backlogs.map(|backlog| backlog + bytes).sum();
            if needed <= max {
                return;
            }

            let longest = self.outgoing.iter().max_by_key(|(_, outgoing)| outgoing.backlog_bytes());
            let Some((&stream, _)) = longest else { return };
            let why = format!(
                "the backlog exceeds {max} bytes: raise backlog_bytes_max or the rate limit, or write less"
            );
            self.fail(stream, Unreadable::because(why));
        }
    }

    /// Calls `act` for each outgoing stream, and ends those for which it fails.
    fn fail_streams(&mut self, mut act: impl FnMut(&mut Outgoing<S>) -> Result<(), Unreadable>) {
        let mut failed = Vec::new();
        for (stream, outgoing) in &mut self.outgoing {
            if let Err(why) = act(outgoing) {
                failed.push((*stream, why));
            }
        }

        for (stream, why) in failed {
            self.fail(stream, why);
        }
    }

    fn fail(&mut self, stream: u64, why: Unreadable) {
        self.outgoing.remove(&stream);
        self.report(Report::Failed { stream, why });
    }

    fn consume(&mut self, chunk: &[u8]) -> Result<(), Broken> {
        let received = self.sink.consume(chunk, self.database.state_mut())?;

        // Raft may have delivered entries during the transfer, and the state must never regress.
        let staged = received.snapshot.filter(|staged| staged.last.index > self.applied());

        // The rows need disk space, and no follower can catch up across the gap that the install leaves.
        if (self.sink.is_staging() || staged.is_some())
            && let Some(archive) = &mut self.archive
        {
            archive.clear();
        }
        // The staging area may be in the database, which should not collect gigabytes for one sync.
        self.is_dirty = true;

        if let Some(staged) = staged {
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
