//! The names of the journal's files, and how they are created, published and deleted.
//!
//! `CURRENT` names a generation `g`. The journal then consists of `checkpoint-g` (which generation 0 does not
//! have), `journal-g`, and `journal-(g+1)` and so on, if there are any: they were begun for checkpoints that
//! were not completed. All other files are leftovers.

use std::{
    fs::File,
    hash::{BuildHasher as _, Hasher as _, RandomState},
    io::{self, Write as _},
};

use quorate_wire::journal::Header;

use crate::{
    Directory, JournalFolderError,
    disk::Disk,
    folder::{self, TEMPORARY},
};

pub(crate) const CURRENT: &str = "CURRENT";

/// The content of `CURRENT`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Marker {
    pub(crate) generation: u64,
    /// How many frames `checkpoint-<generation>` has. If it has fewer, it is corrupt.
    pub(crate) checkpoint_frames: u64,
    /// The sequence number of the first frame of `journal-<generation>`.
    pub(crate) journal_first: u64,
}

impl Marker {
    /// Returns `None` if there is no such file.
    pub(crate) fn read(folder: &Directory) -> Result<Option<Self>, JournalFolderError> {
        let path = folder.path().join(CURRENT);
        let text = folder.read_text(CURRENT).map_err(JournalFolderError::io(&path))?;
        let Some(text) = text else { return Ok(None) };
        match Self::parse(&text) {
            Some(marker) => Ok(Some(marker)),
            None => Err(JournalFolderError::Marker { path }),
        }
    }

    fn parse(text: &str) -> Option<Self> {
        let number = |name| folder::field(text, name)?.parse().ok();
        Some(Self {
            generation: number("generation")?,
            checkpoint_frames: number("checkpoint_frames")?,
            journal_first: number("journal_first")?,
        })
    }

    pub(crate) fn publish(&self, folder: &Directory) -> io::Result<()> {
        let Self { generation, checkpoint_frames, journal_first } = self;
        let text = format!(
            "generation {generation}\ncheckpoint_frames {checkpoint_frames}\njournal_first {journal_first}\n"
        );
        folder::publish(folder, CURRENT, &text)
    }
}

pub(crate) fn journal_name(generation: u64) -> String {
    format!("journal-{generation}")
}

pub(crate) fn checkpoint_name(generation: u64) -> String {
    format!("checkpoint-{generation}")
}

/// The generation in a file name, if the name begins with `kind`.
pub(crate) fn generation_in(name: &str, kind: &str) -> Option<u64> {
    name.strip_prefix(kind)?.parse().ok()
}

/// The header of a new file. Its salt is random, so that neither the frames of an older file nor a client's
/// data can be mistaken for frames of this one.
pub(crate) fn new_header(first: u64) -> Header {
    Header::new(RandomState::new().build_hasher().finish(), first)
}

/// Creates a journal file and syncs it with its directory, so that later files can rely on it.
pub(crate) fn create(folder: &Directory, generation: u64, header: &Header) -> io::Result<File> {
    let mut file = folder.create(&journal_name(generation))?;
    file.write_all(&header.encode())?;
    file.sync_all()?;
    folder.sync()?;
    Ok(file)
}

/// Creates an empty file. Tests create files on disks that fail.
pub(crate) type Create<'a> = dyn Fn(&str) -> io::Result<Box<dyn Disk>> + 'a;

/// Replaces a journal file atomically and durably. After a crash, there is the old file or the new one.
pub(crate) fn replace(
    folder: &Directory,
    name: &str,
    bytes: &[u8],
    create: &Create<'_>,
) -> io::Result<Box<dyn Disk>> {
    let written = write_synced(TEMPORARY, bytes, create);
    let Ok(file) = written else {
        // It may be long, and the disk may be full. If it stays, the next start overwrites it.
        let _ = folder.remove(TEMPORARY);
        return written;
    };

    folder.rename(TEMPORARY, name)?;
    folder.sync()?;
    Ok(file)
}

fn write_synced(name: &str, bytes: &[u8], create: &Create<'_>) -> io::Result<Box<dyn Disk>> {
    let mut file = create(name)?;
    file.append(bytes)?;
    file.sync()?;
    Ok(file)
}

/// Deletes journals older than the published generation, and all checkpoints but its own.
pub(crate) fn clean(folder: &Directory, published: u64) -> io::Result<()> {
    for name in folder.names()? {
        let stale_journal = generation_in(&name, "journal-").is_some_and(|found| found < published);
        let stale_checkpoint = generation_in(&name, "checkpoint-").is_some_and(|found| found != published);
        if stale_journal || stale_checkpoint {
            folder.remove(&name)?;
        }
    }
    Ok(())
}
