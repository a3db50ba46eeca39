//! The WAL thread, with group commit: all batches that were queued meanwhile share one write and one sync.

use std::{
    io, mem,
    panic::{AssertUnwindSafe, catch_unwind},
    sync::{Arc, atomic::Ordering},
    thread::{self, JoinHandle},
    time::Instant,
};

use quorate_wire::journal::HEADER_BYTES;

use crate::{
    Folder, Report, WriteError,
    batch::{BUFFER_BYTES_KEPT, Batch, Deferred, Rotation},
    checkpoint::{Checkpoint, Written},
    disk::PAGE_BYTES,
    files,
    tail::Tail,
    thread::{Job, Progress, Shared},
};

/// How much of `Batch::deferred` is encoded before it is written.
const PIECE_BYTES: usize = 1 << 20;

/// A sync of more bytes than this preallocates nothing: writing them twice would cost more than it saves.
const SMALL_SYNC_BYTES_MAX: u64 = 64 << 10;
/// Space is preallocated for this many syncs like the current one, and at least [`PREALLOCATED_BYTES_MIN`].
const PREALLOCATED_SYNCS: u64 = 16;
const PREALLOCATED_BYTES_MIN: u64 = 256 << 10;

pub(crate) struct Worker {
    folder: Arc<Folder>,
    tail: Tail,
    /// How much of `tail` is synced.
    synced_length: u64,
    /// Where the latest preallocation in `tail` ends, or would have ended if it failed. Zero if there was none.
    preallocated_length: u64,
    /// The last frame that was written.
    sequence: u64,
    shared: Arc<Shared>,
    /// The thread that writes a checkpoint.
    checkpointing: Option<JoinHandle<()>>,
}

impl Worker {
    /// `tail` is synced, up to the frame `sequence`.
    pub(crate) const fn new(folder: Arc<Folder>, tail: Tail, sequence: u64, shared: Arc<Shared>) -> Self {
        let synced_length = tail.length;
        Self { folder, tail, synced_length, preallocated_length: 0, sequence, shared, checkpointing: None }
    }

    /// Works until the queue is closed and empty, or until a write fails or panics.
    pub(crate) fn run(mut self) {
        let outcome = catch_unwind(AssertUnwindSafe(|| {
            if let Err(error) = self.work() {
                self.abort(error);
            }
        }));
        self.join_checkpoint();

        // This is one update, because the callback that follows it may panic again.
        self.shared.progress(|progress| {
            progress.ended = true;
            if outcome.is_err() {
                record_panic(&self.folder, progress);
            }
        });
    }

    fn work(&mut self) -> Result<(), WriteError> {
        while let Some(job) = self.shared.next_job() {
            match job {
                Job::Append(batch) => self.append(batch)?,
                Job::Rotate(rotation) => self.rotate(rotation)?,
            }
        }

        self.seal()?;
        self.join_checkpoint();
        // Nothing is lost without it, so a full disk must not fail the stop.
        let _ = self.record_clean_stop();
        Ok(())
    }

    /// Lets the next start tell a truncated log from a torn tail.
    fn record_clean_stop(&self) -> io::Result<()> {
        // A file that has replaced the segment lacks the last records, which may not have been acknowledged.
        self.tail.check_file(self.folder.directory())?;
        files::record_synced(self.folder.directory(), self.sequence)
    }

    fn append(&mut self, mut batch: Batch) -> Result<(), WriteError> {
        let length = batch.length();
        let begin = self.tail.length;
        self.write(&batch.bytes)?;
        batch.bytes.clear();
        if let Some(deferred) = batch.deferred.take() {
            self.append_deferred(deferred, &mut batch.bytes)?;
        }
        self.sequence = batch.sequence;
        let bytes = self.tail.length - begin;
        (self.shared.observe)(Report::Written { records: batch.records, bytes });

        if batch.ticket.is_some() {
            self.preallocate()?;
            self.sync()?;
            self.tail.check(self.folder.directory()).map_err(|error| self.error(error))?;
        }

        self.shared.bytes.fetch_sub(length, Ordering::Relaxed);
        if batch.bytes.capacity() <= BUFFER_BYTES_KEPT {
            self.shared.lock().spare = mem::take(&mut batch.bytes);
        }

        // Reported even if nothing was synced, because the driver may be waiting for the queue to shrink.
        self.shared.progress(|progress| {
            if let Some(ticket) = batch.ticket {
                progress.ticket = ticket;
                progress.sequence = batch.sequence;
            }
        });
        Ok(())
    }

    fn append_deferred(&mut self, deferred: Deferred, piece: &mut Vec<u8>) -> Result<(), WriteError> {
        let Deferred { mut frames, records } = deferred;
        for encode in records {
            encode(&mut frames, piece).map_err(|error| self.error(io::Error::other(error)))?;
            if piece.len() >= PIECE_BYTES {
                self.write(piece)?;
                piece.clear();
            }
        }

        self.write(piece)?;
        piece.clear();
        Ok(())
    }

    fn write(&mut self, bytes: &[u8]) -> Result<(), WriteError> {
        self.tail.file.append(bytes).map_err(|error| self.error(error))?;
        self.tail.length += bytes.len() as u64;
        Ok(())
    }

    /// Writes padding ahead of the records once they have reached the end of the file. A sync that changes the
    /// file's length must also commit the file system's journal, which flushes the device a second time.
    fn preallocate(&mut self) -> Result<(), WriteError> {
        let length = self.tail.length;
        let unsynced = self.tail.length - self.synced_length;
        if length <= self.preallocated_length || unsynced > SMALL_SYNC_BYTES_MAX {
            return Ok(());
        }

        // A short file only doubles, so that small segments and small disks waste little.
        let ahead = (unsynced * PREALLOCATED_SYNCS).max(PREALLOCATED_BYTES_MIN).min(length);
        self.preallocated_length = (length + ahead).next_multiple_of(PAGE_BYTES);
        let padded = self.tail.file.preallocate(length..self.preallocated_length);
        if padded.is_err() {
            // The disk may be nearly full. The records need no more space, so give back what the padding took.
            self.tail.file.truncate(length).map_err(|error| self.error(error))?;
        }
        Ok(())
    }

    /// Syncs the file, and durably removes its preallocated space. Recovery accepts bytes after the records
    /// only in the last segment.
    fn seal(&mut self) -> Result<(), WriteError> {
        self.sync()?;

        let has_padding = self.preallocated_length > self.tail.length;
        self.preallocated_length = 0;
        if has_padding {
            self.tail.file.truncate(self.tail.length).map_err(|error| self.error(error))?;
        }
        Ok(())
    }

    fn sync(&mut self) -> Result<(), WriteError> {
        if self.synced_length == self.tail.length {
            return Ok(());
        }

        let begin = Instant::now();
        self.tail.file.sync().map_err(|error| self.error(error))?;
        (self.shared.observe)(Report::Synced { took: begin.elapsed() });
        self.synced_length = self.tail.length;
        Ok(())
    }

    fn rotate(&mut self, rotation: Rotation) -> Result<(), WriteError> {
        // Two checkpoints at a time could publish `CURRENT` in the wrong order.
        self.join_checkpoint();
        self.seal()?;

        // The next acknowledgment covers the last records of this segment too, but checks only the new one.
        self.tail.check_file(self.folder.directory()).map_err(|error| self.error(error))?;

        let Rotation { generation, header, checkpoint } = rotation;
        let path = self.folder.path().join(files::journal_name(generation));
        let file =
            files::create(self.folder.directory(), generation, &header).map_err(WriteError::at(&path))?;
        self.tail = Tail::new(self.folder.directory(), Box::new(file), generation, HEADER_BYTES as u64);
        self.synced_length = self.tail.length;

        let marker = self.folder.path().join(files::CURRENT);
        files::record_last(self.folder.directory(), generation).map_err(WriteError::at(&marker))?;

        if let Some(checkpoint) = checkpoint {
            self.start_checkpoint(generation, header.first(), checkpoint)?;
        }
        Ok(())
    }

    /// Writes the checkpoint on a thread of its own, so that records can be appended meanwhile.
    fn start_checkpoint(
        &mut self,
        generation: u64,
        first: u64,
        checkpoint: Checkpoint,
    ) -> Result<(), WriteError> {
        let folder = Arc::clone(&self.folder);
        let shared = Arc::clone(&self.shared);
        let write = move || {
            let outcome = catch_unwind(AssertUnwindSafe(|| {
                let written = checkpoint.complete(folder.directory(), generation, first);
                report_checkpoint(&shared, generation, written);
            }));
            if outcome.is_err() {
                shared.progress(|progress| record_panic(&folder, progress));
            }
        };

        let thread = thread::Builder::new().name("quorate-checkpoint".into()).spawn(write);
        self.checkpointing = Some(thread.map_err(WriteError::at(self.folder.path()))?);
        Ok(())
    }

    fn join_checkpoint(&mut self) {
        if let Some(thread) = self.checkpointing.take() {
            let _ = thread.join(); // the panic hook has printed any panic
        }
    }

    /// Truncates what was not synced. After a failed sync, the system may still serve these bytes from
    /// memory, and a restarted node would treat them as durable.
    fn abort(&mut self, error: WriteError) {
        if let Err(error) = self.tail.file.truncate(self.synced_length) {
            report_error(&self.shared, Report::NotCut(&error));
        }
        fail(&self.shared, error);
    }

    fn error(&self, error: io::Error) -> WriteError {
        WriteError::at(&self.folder.path().join(&self.tail.name))(error)
    }
}

fn report_checkpoint(shared: &Shared, generation: u64, written: Result<Written, WriteError>) {
    match written {
        Ok(Written { bytes, .. }) => {
            (shared.observe)(Report::CheckpointDone { generation, bytes });
            shared.progress(|progress| {
                progress.published = generation;
                progress.checkpoint_bytes = bytes;
            });
        }
        Err(error) => fail(shared, error),
    }
}

fn fail(shared: &Shared, error: WriteError) {
    report_error(shared, Report::Failed(&error));
    shared.progress(|progress| {
        progress.failure.get_or_insert_with(|| Arc::new(error));
    });
}

/// A callback that logs to the same full disk can panic, which must not hide the error.
fn report_error(shared: &Shared, report: Report<'_>) {
    let _ = catch_unwind(AssertUnwindSafe(|| (shared.observe)(report)));
}

/// The caller's codec and callback can panic. Without a failure, the driver would wait forever.
fn record_panic(folder: &Folder, progress: &mut Progress) {
    if progress.failure.is_none() {
        let error = WriteError::at(folder.path())(io::Error::other("a thread of the WAL has panicked"));
        progress.failure = Some(Arc::new(error));
    }
}
