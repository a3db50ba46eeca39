//! The file that the WAL thread appends to.

use std::{
    fs::File,
    io::{self, Seek as _, SeekFrom, Write as _},
    ops::Range,
};

/// The length of a file with preallocated space is a multiple of this.
pub(crate) const PAGE_BYTES: u64 = 4096;

/// Fills preallocated space. A disk that has lost data returns all zeros or all ones, and recovery must not
/// mistake such records for unused space.
pub(crate) const PADDING: u8 = 0xA5;

/// The file operations that the journal's thread needs. Tests implement it with disks that fail.
pub(crate) trait Disk: Send {
    /// Appends all bytes.
    fn append(&mut self, bytes: &[u8]) -> io::Result<()>;
    /// Makes the appended bytes survive a power failure.
    fn sync(&mut self) -> io::Result<()>;
    /// Writes padding from the end of the appended bytes to a page boundary. Later appends overwrite it. After
    /// an error, the file must be [truncated](Self::truncate).
    fn preallocate(&mut self, range: Range<u64>) -> io::Result<()>;
    /// Truncates the file to `length` bytes and syncs it. Appends continue there.
    fn truncate(&mut self, length: u64) -> io::Result<()>;
    /// The open file, unless the disk is simulated.
    fn as_file(&self) -> Option<&File> {
        None
    }
}

impl Disk for File {
    fn append(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.write_all(bytes)
    }

    fn sync(&mut self) -> io::Result<()> {
        self.sync_data()
    }

    // `fallocate` would not do: the first write to each of its blocks changes metadata, too. One page at a
    // time, so that the page cache does not use large folios, which make each small write slower.
    #[allow(clippy::cast_possible_truncation, reason = "a page is short")]
    fn preallocate(&mut self, range: Range<u64>) -> io::Result<()> {
        static PAGE: [u8; PAGE_BYTES as usize] = [PADDING; PAGE_BYTES as usize];

        let mut at = range.start;
        while at < range.end {
            let padding = &PAGE[(at % PAGE_BYTES) as usize..];
            self.write_all(padding)?;
            at += padding.len() as u64;
        }

        self.seek(SeekFrom::Start(range.start))?;
        Ok(())
    }

    fn truncate(&mut self, length: u64) -> io::Result<()> {
        self.set_len(length)?;
        self.seek(SeekFrom::Start(length))?;
        self.sync_all()
    }

    fn as_file(&self) -> Option<&File> {
        Some(self)
    }
}
