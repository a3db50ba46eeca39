//! Recovers a machine from its journal, and opens the journal for more.

use std::{mem, sync::Arc};

use quorate_machine::{Durable, Machine};
use quorate_wire::{Codec, journal::Writer};

use crate::{
    Folder, Journal, Limits, OpenError, Recovery, Report,
    journal::Sizes,
    open::{self, Opened, Source},
    tail::Tail,
    thread::JournalThread,
};

impl Journal {
    /// Reads and verifies the records in the directory, and passes their image to `recover`, which builds the
    /// state machine. Blocks, since it reads and syncs files. The state machine
    /// [expects](Durable::expect_checkpoints) calls of [`checkpoint_if_due`](Self::checkpoint_if_due).
    ///
    /// # Errors
    /// [`OpenError`]. Its variants say what has changed on disk.
    pub fn open<M, C>(
        folder: impl Into<Arc<Folder>>,
        limits: Limits,
        recover: impl FnOnce(M::Image) -> Result<M, M::Error>,
        observe: impl Fn(Report<'_>) + Send + Sync + 'static,
    ) -> Result<(M, Self, Recovery), OpenError<M::Error>>
    where
        M: Durable,
        C: Codec<<M as Machine>::Record>,
    {
        let folder = folder.into();
        let mut image = M::Image::default();
        let (opened, recovery) = open_and_absorb::<M, C>(&folder, &mut image)?;
        let mut machine = recover(image).map_err(OpenError::Recover)?;
        machine.expect_checkpoints();

        let Opened { generation, file, header, end, journal_bytes, checkpoint_bytes, .. } = opened;
        let frames = Writer::resume(&header, &end, limits.record_bytes_max);
        let file_bytes = end.valid_length;
        let sizes = Sizes { generation, file_bytes, journal_bytes, checkpoint_bytes, pending: None };

        let tail = Tail::new(folder.directory(), file, generation, end.valid_length);
        let thread = JournalThread::start(folder, tail, frames.synced(), Box::new(observe))
            .map_err(OpenError::Thread)?;
        Ok((machine, Self::new(frames, header.salt(), thread, sizes, limits), recovery))
    }
}

/// Combines all records into the image that the machine is recovered from.
fn open_and_absorb<M, C>(
    folder: &Folder,
    image: &mut M::Image,
) -> Result<(Opened, Recovery), OpenError<M::Error>>
where
    M: Durable,
    C: Codec<<M as Machine>::Record>,
{
    let mut recovery = Recovery { incarnation: folder.incarnation(), ..Recovery::default() };
    let mut absorbed = Ok(());
    let mut opened = open::open(folder, &mut |checkpoint| {
        absorbed = absorb::<M, C>(vec![checkpoint], image, &mut recovery);
    })?;
    absorbed?;

    absorb::<M, C>(mem::take(&mut opened.sources), image, &mut recovery)?;
    recovery.torn_bytes = opened.torn_bytes;
    recovery.journal_bytes = opened.journal_bytes;
    Ok((opened, recovery))
}

/// Adds the records of these files to the image, and counts them in `recovery`.
pub(crate) fn absorb<M, C>(
    sources: Vec<Source>,
    image: &mut M::Image,
    recovery: &mut Recovery,
) -> Result<(), OpenError<M::Error>>
where
    M: Durable,
    C: Codec<<M as Machine>::Record>,
{
    for source in sources {
        let path = source.path().to_owned();
        let is_checkpoint = source.is_checkpoint();
        for frame in source.frames() {
            let offset = frame.offset;
            let record = C::decode(&frame.body).map_err(|source| OpenError::Record {
                path: path.clone(),
                offset,
                source: Box::new(source),
            })?;
            M::absorb(image, record).map_err(|error| OpenError::Absorb {
                path: path.clone(),
                offset,
                error,
            })?;

            recovery.records += 1;
            if is_checkpoint {
                recovery.checkpoint_records += 1;
            }
        }
    }
    Ok(())
}
