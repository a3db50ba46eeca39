//! The backlog of a snapshot stream, in anonymous files. The system frees them once they are sent, the stream
//! ends, or the process exits.

use std::{
    collections::VecDeque,
    fs::File,
    io::{self, Read as _, Seek as _, SeekFrom, Write as _},
    sync::Arc,
};

use quorate_journal::Directory;
use quorate_machine::Seed;
use quorate_replica::{Unreadable, persistent::Spool};

use super::space::Space;

/// A file takes no more bytes once it has this many.
pub(super) const SEGMENT_BYTES: u64 = 32 << 20;

pub(super) struct FileSpool {
    directory: Arc<Directory>,
    space: Space,
    segments: VecDeque<Segment>,
}

/// The queue has the bytes of the file from `start` to `end`.
struct Segment {
    file: File,
    start: u64,
    end: u64,
}

impl FileSpool {
    pub(super) const fn new(directory: Arc<Directory>, space: Space) -> Self {
        Self { directory, space, segments: VecDeque::new() }
    }

    /// The name is random, because Windows may reserve it until the file is closed.
    fn create_anonymous(&self) -> io::Result<File> {
        let name = format!("spool-{:016x}-TEMPORARY", Seed::random().number());
        let file = self.directory.create(&name)?;
        self.directory.remove(&name)?;
        Ok(file)
    }

    /// Checked for each transaction, because a database with an open snapshot may grow a thousand times as
    /// fast as the backlog.
    fn check_space(&self) -> Result<(), Unreadable> {
        let needed = self.space.needed_for_stream();
        if self.space.available() < needed {
            let directory = self.space.directory.display();
            return Err(Unreadable::because(format!(
                "{directory} has less than {needed} bytes free for the backlog and the open snapshot"
            )));
        }
        Ok(())
    }
}

impl Spool for FileSpool {
    fn push(&mut self, bytes: &[u8]) -> Result<(), Unreadable> {
        self.check_space()?;
        if self.segments.back().is_none_or(|last| last.end >= SEGMENT_BYTES) {
            let file = self.create_anonymous()?;
            self.segments.push_back(Segment { file, start: 0, end: 0 });
        }

        let Some(last) = self.segments.back_mut() else { unreachable!("one was just added") };
        last.file.seek(SeekFrom::Start(last.end))?;
        last.file.write_all(bytes)?;
        last.end += bytes.len() as u64;
        Ok(())
    }

    fn pop(&mut self, bytes_max: usize) -> Result<Vec<u8>, Unreadable> {
        let mut bytes = Vec::new();
        while bytes.len() < bytes_max {
            let Some(first) = self.segments.front_mut() else { break };
            let before = bytes.len();
            let left = usize::try_from(first.end - first.start).unwrap_or(usize::MAX);
            bytes.resize(before + left.min(bytes_max - before), 0);

            first.file.seek(SeekFrom::Start(first.start))?;
            first.file.read_exact(&mut bytes[before..])?;
            first.start += (bytes.len() - before) as u64;
            if first.start == first.end {
                self.segments.pop_front();
            }
        }
        Ok(bytes)
    }
}

#[cfg(test)]
mod tests {
    use std::{fs, path::Path};

    use super::{Arc, Directory, FileSpool, SEGMENT_BYTES, Space, Spool as _};

    fn open(directory: &Path) -> FileSpool {
        let space = Space { node: 1, directory: directory.to_owned(), reserve: 0 };
        FileSpool::new(Arc::new(Directory::open(directory).unwrap()), space)
    }

    #[test]
    fn bytes_come_back_in_order_and_sent_segments_are_freed() {
        let directory = tempfile::tempdir().unwrap();
        let mut spool = open(directory.path());
        let first = vec![1; usize::try_from(SEGMENT_BYTES).unwrap()];
        for bytes in [&first[..], b"abc", b"de"] {
            spool.push(bytes).unwrap();
        }

        assert_eq!(spool.pop(first.len() - 1).unwrap(), first[1..]);
        assert_eq!((spool.segments.len(), spool.pop(3).unwrap()), (2, b"\x01ab".to_vec()));
        assert_eq!((spool.segments.len(), spool.pop(9).unwrap()), (1, b"cde".to_vec()));
        assert!(spool.segments.is_empty() && spool.pop(9).unwrap().is_empty());
        assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 0);
    }

    #[test]
    fn the_reserve_stays_free_although_the_backlog_is_small() {
        let directory = tempfile::tempdir().unwrap();
        let mut spool = open(directory.path());
        spool.push(b"a").unwrap();
        spool.space.reserve = u64::MAX / 2;
        let error = spool.push(b"b").unwrap_err();
        assert!(error.to_string().contains("bytes free for the backlog"), "{error}");
    }
}
