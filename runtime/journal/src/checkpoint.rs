//! Replaces a long journal by a few records that describe the machine's state.
//!
//! First the journal is rotated: the old file is synced, and a new one is created. Then the checkpoint is
//! written and synced, `CURRENT` is replaced, and the old files are deleted. The old files count until
//! `CURRENT` is replaced, and the new ones from then on, so a crash between any two steps loses nothing.

use std::{
    error::Error,
    fmt,
    io::{self, Write as _},
};

use quorate_wire::{
    Codec,
    journal::{Header, Writer},
};

use crate::{
    Directory, WriteError,
    files::{self, Marker},
};

/// How many bytes of a checkpoint are encoded before they are written.
const PIECE_BYTES: usize = 1 << 20;

/// How many bytes of a checkpoint are written before they are synced. The journal's own syncs wait for the
/// disk to write as much.
const UNSYNCED_BYTES_MAX: u64 = 8 << 20;

/// Encodes the next record, if there is one, and appends its frame.
type NextFrame =
    dyn FnMut(&mut Writer, &mut Vec<u8>) -> Option<Result<(), Box<dyn Error + Send + Sync>>> + Send;

/// The records of a checkpoint. They are encoded while they are written, so that the driver does not have to
/// wait for it.
pub(crate) struct Checkpoint {
    next_frame: Box<NextFrame>,
}

/// A checkpoint file that was written and synced.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Written {
    pub(crate) bytes: u64,
    frames: u64,
}

impl Checkpoint {
    pub(crate) fn new<R, C>(records: Vec<R>) -> Self
    where
        R: Send + 'static,
        C: Codec<R>,
    {
        let mut records = records.into_iter();
        let next_frame = move |frames: &mut Writer, bytes: &mut Vec<u8>| {
            let record = records.next()?;
            let appended = frames.append(bytes, |body| C::encode(&record, body));
            Some(appended.map(drop).map_err(Into::into))
        };
        Self { next_frame: Box::new(next_frame) }
    }

    /// Writes the checkpoint, makes it count, and deletes the files that it replaces.
    pub(crate) fn complete(
        self,
        folder: &Directory,
        generation: u64,
        journal_first: u64,
    ) -> Result<Written, WriteError> {
        let file = folder.path().join(files::checkpoint_name(generation));
        let written = self.write(folder, generation).map_err(WriteError::at(&file))?;

        let marker = folder.path().join(files::CURRENT);
        written.publish(folder, generation, journal_first).map_err(WriteError::at(&marker))?;

        files::clean(folder, generation).map_err(WriteError::at(folder.path()))?;
        Ok(written)
    }

    fn write(mut self, folder: &Directory, generation: u64) -> io::Result<Written> {
        let mut file = folder.create(&files::checkpoint_name(generation))?;
        let header: Header = files::new_header(1);
        // A record may combine several that were accepted. Rejecting it would stop the node at every checkpoint.
        let mut frames = Writer::new(&header, 0, u32::MAX);
        let mut piece = header.encode().to_vec();

        let mut bytes = 0;
        let mut synced = 0;
        loop {
            let next = (self.next_frame)(&mut frames, &mut piece).transpose().map_err(io::Error::other)?;
            if next.is_none() || piece.len() >= PIECE_BYTES {
                file.write_all(&piece)?;
                bytes += piece.len() as u64;
                piece.clear();
            }
            if bytes - synced >= UNSYNCED_BYTES_MAX {
                file.sync_data()?;
                synced = bytes;
            }
            if next.is_none() {
                break;
            }
        }

        file.sync_all()?;
        folder.sync()?;
        Ok(Written { bytes, frames: frames.sequence_next() - 1 })
    }
}

impl Written {
    fn publish(self, folder: &Directory, generation: u64, journal_first: u64) -> io::Result<()> {
        // No later journal is begun during a checkpoint.
        Marker::new(generation, self.frames, journal_first).publish(folder)
    }
}

impl fmt::Debug for Checkpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Checkpoint").finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests;
