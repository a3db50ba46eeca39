//! The write-ahead log (WAL), and the task that writes it with group commit.

use std::io;

use quorate_machine::Ticket;
use tokio::sync::{mpsc, watch};

/// Your WAL. Its methods may block. When you open it, lock it, and write its records again without a torn tail.
pub(crate) trait Wal<R>: Send + 'static {
    fn append(&mut self, record: R) -> io::Result<()>;

    /// Atomically replaces all records: write a new file, sync it, rename it, and sync the directory.
    fn replace(&mut self, records: Vec<R>) -> io::Result<()>;

    fn sync(&mut self) -> io::Result<()>;

    /// Whether a checkpoint is due, for example because the file has doubled since the last one.
    fn is_long(&self) -> bool;
}

pub(crate) enum Write<R> {
    Append { ticket: Option<Ticket>, record: R },
    Checkpoint { ticket: Ticket, records: Vec<R> },
}

/// What the disk task has done so far.
#[derive(Clone, Copy)]
pub(crate) struct Synced {
    pub(crate) ticket: Ticket,
    pub(crate) checkpoints: u64,
    pub(crate) is_wal_long: bool,
}

/// Writes all that is queued and syncs once, again and again until the queue closes.
///
/// Confirmations use a `watch` channel, so that this task never waits for the loop, which may wait for it.
pub(crate) fn write_batches<R, W: Wal<R>>(
    mut wal: W,
    mut queue: mpsc::Receiver<Write<R>>,
    synced: &watch::Sender<Synced>,
) -> io::Result<W> {
    let batch_max = queue.max_capacity();
    let mut batch = Vec::new();
    let mut progress = *synced.borrow();

    while queue.blocking_recv_many(&mut batch, batch_max) > 0 {
        let has_grown = matches!(batch.last(), Some(Write::Append { .. }));
        let mut last_ticket = None;
        for write in batch.drain(..) {
            match write {
                Write::Append { ticket, record } => {
                    wal.append(record)?;
                    last_ticket = ticket.or(last_ticket);
                }
                Write::Checkpoint { ticket, records } => {
                    wal.replace(records)?;
                    progress.checkpoints += 1;
                    last_ticket = Some(ticket);
                }
            }
        }

        if let Some(ticket) = last_ticket {
            wal.sync()?;
            progress.ticket = ticket;
        }

        // Some nodes write only records without a ticket, such as a participant of two-phase commit that votes no.
        progress.is_wal_long = has_grown && wal.is_long();
        if last_ticket.is_some() || progress.is_wal_long {
            synced.send_replace(progress);
        }
    }
    Ok(wal)
}
