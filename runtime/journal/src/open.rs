//! Finds and checks the files of the journal when a node starts, writes them again, and opens the last one
//! for appending.

use std::path::{Path, PathBuf};

use bytes::Bytes;
use quorate_wire::journal::{End, Frame, HEADER_BYTES, Header, JournalError, Salvage, Scan};

use crate::{
    Directory, DroppedTail, Folder, JournalFolderError,
    disk::{Disk, PADDING},
    files::{self, CURRENT, Create, Marker},
    read_only::Cause,
};

/// Statistics of a recovery from the write-ahead log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Recovery {
    /// How many records were read.
    pub records: u64,
    /// How many of them came from a checkpoint.
    pub checkpoint_records: u64,
    /// How many bytes of a torn write were truncated at the end. Preallocated space does not count.
    pub torn_bytes: u64,
    /// The length of the journal since its checkpoint, in bytes.
    pub journal_bytes: u64,
    /// How many times the data directory has been opened, this time included.
    pub incarnation: u64,
}

/// An open journal: the segments to recover from, in order, and the file to append to.
pub(crate) struct Opened {
    pub(crate) sources: Vec<Source>,
    pub(crate) generation: u64,
    pub(crate) file: Box<dyn Disk>,
    pub(crate) header: Header,
    pub(crate) end: End,
    pub(crate) torn_bytes: u64,
    pub(crate) journal_bytes: u64,
    pub(crate) checkpoint_bytes: u64,
}

/// A journal that was only read.
#[derive(Default)]
pub(crate) struct Checked {
    pub(crate) sources: Vec<Source>,
    pub(crate) dropped: Option<DroppedTail>,
    /// The sequence number of the last intact frame.
    pub(crate) records: u64,
}

/// A checkpoint or journal file to recover from.
#[derive(Debug)]
pub(crate) struct Source {
    path: PathBuf,
    scan: Scan,
    is_checkpoint: bool,
}

impl Source {
    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    pub(crate) const fn is_checkpoint(&self) -> bool {
        self.is_checkpoint
    }

    pub(crate) fn frames(self) -> impl Iterator<Item = Frame> {
        self.scan
    }
}

/// Checks all files, then replaces each journal by a synced copy without a torn tail. The caller may rely on
/// the records only after that.
///
/// `replay_checkpoint` runs before the segments are read, so that they and the checkpoint's file are not in
/// memory together.
pub(crate) fn open(
    folder: &Folder,
    replay_checkpoint: &mut dyn FnMut(Source),
) -> Result<Opened, JournalFolderError> {
    open_with(folder, replay_checkpoint, &|name| Ok(Box::new(folder.directory().create(name)?)))
}

fn open_with(
    folder: &Folder,
    replay_checkpoint: &mut dyn FnMut(Source),
    create: &Create<'_>,
) -> Result<Opened, JournalFolderError> {
    let folder = folder.directory();
    let marker = match Marker::read(folder)? {
        Some(marker) => marker,
        None => initialize(folder)?,
    };

    let mut checkpoint_bytes = 0;
    if marker.generation > 0 {
        let (checkpoint, bytes) = read_checkpoint(folder, &marker)?;
        replay_checkpoint(checkpoint);
        checkpoint_bytes = bytes;
    }

    let last = latest_generation(folder, marker.journal_last)?;
    let journals = read_journals(folder, &marker, last)?;
    check_end(&marker, &journals)?;
    let journal_bytes = journals.iter().map(JournalFile::valid_bytes).sum();
    let Some((tail, complete)) = journals.split_last() else {
        return Err(JournalFolderError::Missing {
            path: folder.path().join(files::journal_name(marker.generation)),
        });
    };

    // The copies need disk space, which leftover files may occupy.
    files::clean(folder, marker.generation).map_err(JournalFolderError::io(folder.path()))?;
    for journal in complete {
        journal.rewrite(folder, create)?;
    }
    let (file, header, end) = tail.resume(folder, create)?;
    files::record_last(folder, last).map_err(JournalFolderError::io(&folder.path().join(CURRENT)))?;

    let torn_bytes = tail.torn_bytes();
    let sources = journals.into_iter().filter_map(JournalFile::into_source).collect();
    Ok(Opened { sources, generation: last, file, header, end, torn_bytes, journal_bytes, checkpoint_bytes })
}

/// Checks all files as [`open`] does, and writes nothing. If the end of the log is lost, this only reports it,
/// because a rescue is then the only way to get the other records.
pub(crate) fn read_only(folder: &Directory) -> Result<Checked, JournalFolderError> {
    let Some(marker) = Marker::read(folder)? else {
        check_empty(folder)?;
        return Ok(Checked::default());
    };

    let mut sources = Vec::new();
    if marker.generation > 0 {
        let (checkpoint, _) = read_checkpoint(folder, &marker)?;
        sources.push(checkpoint);
    }

    let remaining = Marker { journal_last: marker.generation, ..marker };
    let last = latest_generation(folder, marker.generation)?;
    let journals = read_journals(folder, &remaining, last)?;

    let torn = journals.last().and_then(|tail| tail.dropped_tail(&marker));
    let dropped = lost_journal(folder, &marker, &journals).or(torn);
    let records = journals.last().map_or(0, |tail| tail.sequence_next().saturating_sub(1));
    sources.extend(journals.into_iter().filter_map(JournalFile::into_source));
    Ok(Checked { sources, dropped, records })
}

/// Reports the first journal that the marker has recorded, but that is missing or has no header.
fn lost_journal(folder: &Directory, marker: &Marker, journals: &[JournalFile]) -> Option<DroppedTail> {
    let last = journals.last()?;
    let mut generation = last.generation;
    let mut bytes = last.bytes.len() as u64;
    if last.read.is_some() {
        generation += 1;
        bytes = 0;
    }
    if generation > marker.journal_last {
        return None;
    }

    let path = folder.path().join(files::journal_name(generation));
    Some(DroppedTail { path, offset: 0, bytes, intact_records: 0, cause: Cause::SegmentLost })
}

/// Deletes checkpoints that were not published, and files that a checkpoint has replaced. If that fails, or there is
/// no marker yet, it is up to [`open`] to say so.
pub(crate) fn discard_unfinished(folder: &Directory) {
    let Ok(Some(marker)) = Marker::read(folder) else { return };

    // If `CURRENT` is corrupt or was replaced, the files of another generation can be the only copy of their records.
    if has_leftovers(folder, &marker) && check_published(folder, &marker).is_err() {
        return;
    }

    // The previous process may have been killed before the marker was durable. Until it is, a power failure
    // brings back the old marker, which needs the old files.
    let synced = folder.sync();
    if synced.is_ok() {
        let _ = files::clean(folder, marker.generation);
    }
}

fn has_leftovers(folder: &Directory, marker: &Marker) -> bool {
    let Ok(names) = folder.names() else { return true };
    names.iter().any(|name| files::is_leftover(name, marker.generation))
}

/// Checks that the published checkpoint and the journals after it have all records.
fn check_published(folder: &Directory, marker: &Marker) -> Result<(), JournalFolderError> {
    if marker.generation > 0 {
        read_checkpoint(folder, marker)?;
    }

    let last = latest_generation(folder, marker.journal_last)?;
    check_end(marker, &read_journals(folder, marker, last)?)
}

/// Fails if the log is shorter than at its latest clean stop. No crash does that.
fn check_end(marker: &Marker, journals: &[JournalFile]) -> Result<(), JournalFolderError> {
    let Some(tail) = journals.last() else { return Ok(()) };
    let records = tail.lost_records(marker);
    if records > 0 {
        return Err(JournalFolderError::Truncated {
            path: tail.path.clone(),
            offset: tail.valid_bytes(),
            records,
        });
    }
    Ok(())
}

/// Checks a directory without `CURRENT`. That file is written before any record, so if there are records
/// without it, it was lost, and the journal must not be treated as empty.
fn check_empty(folder: &Directory) -> Result<(), JournalFolderError> {
    let io = JournalFolderError::io;
    let first = files::journal_name(0);
    let lost = || JournalFolderError::Missing { path: folder.path().join(CURRENT) };

    for name in folder.names().map_err(io(folder.path()))? {
        let later = files::generation_in(&name, "journal-").is_some_and(|generation| generation > 0);
        if later || files::generation_in(&name, "checkpoint-").is_some() {
            return Err(lost());
        }
    }

    let length = folder.length(&first).map_err(JournalFolderError::io(&folder.path().join(&first)))?;
    if length.is_some_and(|length| length > HEADER_BYTES as u64) {
        return Err(lost());
    }
    Ok(())
}

/// Creates the first generation of a new directory.
fn initialize(folder: &Directory) -> Result<Marker, JournalFolderError> {
    check_empty(folder)?;

    let io = JournalFolderError::io;
    let header = files::new_header(1);
    files::create(folder, 0, &header).map_err(io(&folder.path().join(files::journal_name(0))))?;

    let marker = Marker::new(0, 0, header.first());
    marker.publish(folder).map_err(io(&folder.path().join(CURRENT)))?;
    Ok(marker)
}

/// Returns the published checkpoint and its length in bytes.
fn read_checkpoint(folder: &Directory, marker: &Marker) -> Result<(Source, u64), JournalFolderError> {
    let name = files::checkpoint_name(marker.generation);
    let path = folder.path().join(&name);
    let damaged = JournalFolderError::damaged(&path);
    let file = read(folder, &name)?;
    let bytes = file.len() as u64;
    let Some(scan) = Scan::open(file, Some(marker.checkpoint_frames)).map_err(&damaged)? else {
        return Err(damaged(JournalError::BadHeader));
    };

    let end = scan.clone().end().map_err(&damaged)?;
    drop(damaged);
    if let Some(torn) = end.torn {
        return Err(JournalFolderError::Unfinished { path, offset: torn.offset });
    }
    let expected = marker.checkpoint_frames.saturating_add(1);
    let found = end.sequence_next;
    if expected != found {
        return Err(JournalFolderError::Gap { path, expected, found });
    }

    Ok((Source { path, scan, is_checkpoint: true }, bytes))
}

/// The highest generation that has a journal, but at least the recorded one.
fn latest_generation(folder: &Directory, recorded: u64) -> Result<u64, JournalFolderError> {
    let mut latest = recorded;
    for name in folder.names().map_err(JournalFolderError::io(folder.path()))? {
        if let Some(generation) = files::generation_in(&name, "journal-") {
            latest = latest.max(generation);
        }
    }
    Ok(latest)
}

/// Reads and checks the journals from the published generation up to `last`. Each is checked against the
/// header of the next one, so this reads one file ahead.
fn read_journals(
    folder: &Directory,
    marker: &Marker,
    last: u64,
) -> Result<Vec<JournalFile>, JournalFolderError> {
    let mut journals = Vec::new();
    let mut first = marker.journal_first;
    let mut file = read(folder, &files::journal_name(marker.generation))?;
    // The header of the published journal was synced before `CURRENT` was written.
    let mut synced = Some(first.saturating_sub(1));

    for generation in marker.generation..=last {
        let path = folder.path().join(files::journal_name(generation));
        let next_name = files::journal_name(generation + 1);
        let next_path = folder.path().join(&next_name);
        let next = if generation < last { Some(read(folder, &next_name)?) } else { None };

        // A journal is synced before the next one is created, so it has all frames before the next one's
        // first.
        if let Some(next) = &next {
            let header = Header::decode(next).map_err(JournalFolderError::damaged(&next_path))?;
            synced = match header {
                Some(header) => Some(header.first() - 1),
                None => Some(synced.unwrap_or(0)),
            };
        }

        let journal = JournalFile::check(path, generation, file, first, synced)?;
        // Only the last journal may have a torn tail.
        if next.is_some()
            && let Some(offset) = journal.torn_offset()
        {
            return Err(JournalFolderError::Unfinished { path: journal.path, offset });
        }

        first = journal.sequence_next();
        journals.push(journal);
        // A header is synced before `CURRENT` records its journal.
        synced = if generation < marker.journal_last { Some(first.saturating_sub(1)) } else { None };
        let Some(next) = next else { break };
        file = next;
    }
    Ok(journals)
}

/// One journal file that was read and checked.
struct JournalFile {
    path: PathBuf,
    generation: u64,
    /// The sequence number of its first frame.
    first: u64,
    bytes: Bytes,
    /// `None` if the file ends within its header, so that it has to be created again.
    read: Option<Scanned>,
}

/// The frames of a file, and where the valid ones end.
struct Scanned {
    scan: Scan,
    end: End,
}

impl JournalFile {
    /// `synced` is the last frame that is known to have been synced. If the file does not have it, the file
    /// is corrupt.
    fn check(
        path: PathBuf,
        generation: u64,
        file: Bytes,
        first: u64,
        synced: Option<u64>,
    ) -> Result<Self, JournalFolderError> {
        let bytes = file.clone();
        let Some(scan) = Scan::open(file, synced).map_err(JournalFolderError::damaged(&path))? else {
            return Ok(Self { path, generation, first, bytes, read: None });
        };

        let found = scan.header().first();
        if found != first {
            return Err(JournalFolderError::Gap { path, expected: first, found });
        }

        let end = scan.clone().end().map_err(JournalFolderError::damaged(&path))?;
        Ok(Self { path, generation, first, bytes, read: Some(Scanned { scan, end }) })
    }

    fn sequence_next(&self) -> u64 {
        self.read.as_ref().map_or(self.first, |read| read.end.sequence_next)
    }

    fn torn_offset(&self) -> Option<u64> {
        let torn = self.read.as_ref()?.end.torn?;
        Some(torn.offset)
    }

    /// The length of what follows the valid frames, without preallocated space.
    fn torn_bytes(&self) -> u64 {
        let Some(torn) = self.read.as_ref().and_then(|read| read.end.torn) else { return 0 };
        let padding = self.bytes.iter().rev().take_while(|byte| **byte == PADDING).count();
        torn.bytes.saturating_sub(padding as u64)
    }

    /// How many records of the latest clean stop are missing, if this is the last file.
    fn lost_records(&self, marker: &Marker) -> u64 {
        marker.synced.saturating_sub(self.sequence_next().saturating_sub(1))
    }

    fn dropped_tail(&self, marker: &Marker) -> Option<DroppedTail> {
        let bytes = if self.read.is_some() { self.torn_bytes() } else { self.bytes.len() as u64 };
        let cause = match self.lost_records(marker) {
            0 if bytes == 0 => return None,
            0 => Cause::Unknown,
            records => Cause::Truncated { records },
        };

        let offset = self.valid_bytes();
        let intact_records = match &self.read {
            Some(read) => Salvage::new(self.bytes.clone(), read.scan.header(), offset).count() as u64,
            None => 0,
        };
        Some(DroppedTail { path: self.path.clone(), offset, bytes, intact_records, cause })
    }

    fn valid_bytes(&self) -> u64 {
        self.read.as_ref().map_or(0, |read| read.end.valid_length)
    }

    /// Replaces the file by a copy without a torn tail, which can be appended to.
    fn resume(
        &self,
        folder: &Directory,
        create: &Create<'_>,
    ) -> Result<(Box<dyn Disk>, Header, End), JournalFolderError> {
        let Some(Scanned { scan, end }) = &self.read else {
            let header = files::new_header(self.first);
            let file = files::create(folder, self.generation, &header)
                .map_err(JournalFolderError::io(&self.path))?;
            let valid_length = HEADER_BYTES as u64;
            let end = End { sequence_next: self.first, valid_length, torn: None };
            return Ok((Box::new(file), header, end));
        };

        let file = self.rewrite(folder, create)?;
        Ok((file, *scan.header(), *end))
    }

    /// Writes the frames that were read to a new file, and syncs it. They may be in memory only: a killed
    /// process may not have synced them, and after a failed sync Linux marks them clean, so syncing the old
    /// file would succeed without writing them.
    fn rewrite(&self, folder: &Directory, create: &Create<'_>) -> Result<Box<dyn Disk>, JournalFolderError> {
        let valid = usize::try_from(self.valid_bytes()).unwrap_or(usize::MAX);
        let bytes = self.bytes.get(..valid).unwrap_or(&self.bytes);
        let name = files::journal_name(self.generation);
        files::replace(folder, &name, bytes, create).map_err(JournalFolderError::io(&self.path))
    }

    fn into_source(self) -> Option<Source> {
        let scan = self.read?.scan;
        Some(Source { path: self.path, scan, is_checkpoint: false })
    }
}

fn read(folder: &Directory, name: &str) -> Result<Bytes, JournalFolderError> {
    let path = folder.path().join(name);
    let bytes = folder.read(name).map_err(JournalFolderError::io(&path))?;
    bytes.map(Bytes::from).ok_or(JournalFolderError::Missing { path })
}

#[cfg(test)]
#[cfg(unix)]
mod tests;
