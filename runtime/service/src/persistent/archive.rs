//! The latest applied entries, in the data directory.
//!
//! A segment is a file `archive-N`, where N is its first index. Each of its frames has the first and the last
//! index of a record, and its bytes. Nothing is synced, and a segment is never appended to after a restart: a
//! frame that is missing or corrupt only means that a follower receives the whole database.

use std::{
    collections::{BTreeMap, VecDeque},
    convert::Infallible,
    fs::File,
    io::{self, Read as _, Write as _},
    ops::RangeInclusive,
    sync::Arc,
};

use bytes::{Buf as _, Bytes, BytesMut};
use quorate_journal::Directory;
use quorate_replica::persistent::Archive;
use quorate_wire::frame;

use super::space::Space;

const PREFIX: &str = "archive-";
const SEGMENT_BYTES_MAX: u64 = 16 << 20;
/// A full archive has about this many segments or more, so that removing the oldest loses little.
const SEGMENTS_MIN: u64 = 16;
/// After how many bytes to check the free space.
const CHECK_BYTES: u64 = 4 << 20;
/// Or after how many records, however small they are, because the database grows with each transaction too.
const CHECK_RECORDS: u64 = 64;
/// Only the capacity limits the size of a record, not the frame.
const BODY_BYTES_MAX: u32 = u32::MAX;
/// How much a reader reads from its file at a time.
const READ_BYTES: u64 = 256 << 10;
/// How many followers can read without searching their segment for each record.
const READERS_MAX: usize = 8;

pub(super) struct FileArchive {
    directory: Arc<Directory>,
    space: Space,
    bytes_max: u64,
    /// How many bytes the disk has space for, as of the last check.
    capacity: u64,
    /// The bytes appended since that check.
    unchecked_bytes: u64,
    /// The size of each segment by its first index.
    segments: BTreeMap<u64, u64>,
    /// The sum of those sizes.
    bytes: u64,
    /// Appends to the last segment.
    writer: Option<Writer>,
    readers: VecDeque<Reader>,
    has_warned: bool,
}

struct Writer {
    file: File,
    /// The index with which the next record must begin.
    next: u64,
}

/// A position in a segment.
struct Reader {
    segment: u64,
    file: File,
    buffer: BytesMut,
    /// The index after the record that was returned last.
    next: u64,
}

impl FileArchive {
    pub(super) fn open(directory: Arc<Directory>, space: Space, bytes_max: u64) -> Self {
        let segments = list_segments(&directory);
        let mut archive = Self {
            directory,
            space,
            bytes_max,
            capacity: 0,
            unchecked_bytes: 0,
            bytes: segments.values().sum(),
            segments,
            writer: None,
            readers: VecDeque::new(),
            has_warned: false,
        };
        archive.check_space();
        archive.shrink_to(archive.capacity);
        archive
    }

    fn check_space(&mut self) {
        self.capacity = self.capacity_with(self.space.available());
        self.unchecked_bytes = 0;
    }

    /// The archive leaves twice what a stream needs, so it is empty before a stream or the WAL lacks space.
    fn capacity_with(&self, available: u64) -> u64 {
        let usable = available.saturating_add(self.bytes);
        let reserved = self.space.needed_for_stream().saturating_mul(2);
        usable.saturating_sub(reserved).min(self.bytes_max)
    }

    /// Removes the oldest segments until at most `bytes` remain.
    fn shrink_to(&mut self, bytes: u64) {
        if bytes == 0 {
            self.remove_all(); // including empty segments, which the loop below would keep
            return;
        }

        while self.bytes > bytes {
            let Some((&oldest, _)) = self.segments.first_key_value() else { break };
            self.remove(oldest);
        }
    }

    fn remove_all(&mut self) {
        while let Some((&oldest, _)) = self.segments.first_key_value() {
            self.remove(oldest);
        }
    }

    fn remove(&mut self, segment: u64) {
        self.bytes -= self.segments.remove(&segment).unwrap_or(0);
        self.readers.retain(|reader| reader.segment != segment);
        let was_newest = self.segments.range(segment..).next().is_none();
        if was_newest {
            self.writer = None;
        }
        let _ = self.directory.remove(&name_of(segment)); // an operator may have deleted it
    }

    fn last_segment_has_capacity(&self) -> bool {
        let size_max = SEGMENT_BYTES_MAX.min(self.capacity / SEGMENTS_MIN);
        self.segments.values().next_back().is_some_and(|size| *size < size_max)
    }

    fn write(&mut self, first: u64, last: u64, framed: &[u8]) -> io::Result<()> {
        let mut file = match self.writer.take() {
            Some(writer) if writer.next == first && self.last_segment_has_capacity() => writer.file,
            Some(writer) if writer.next < first => {
                self.remove_all(); // no follower could catch up across the gap
                self.create(first)?
            }
            _ => self.create(first)?,
        };

        file.write_all(framed)?;
        self.writer = Some(Writer { file, next: last.saturating_add(1) });
        if let Some(size) = self.segments.values_mut().next_back() {
            *size += framed.len() as u64;
        }
        self.bytes += framed.len() as u64;
        Ok(())
    }

    /// After a crash, the database may apply entries again. Their old segments would hide the new one.
    fn create(&mut self, first: u64) -> io::Result<File> {
        while let Some((&later, _)) = self.segments.range(first..).next() {
            self.remove(later);
        }
        self.segments.insert(first, 0);
        self.directory.create(&name_of(first))
    }

    /// Removes and returns the cached reader whose next record begins at `index`.
    fn take_reader(&mut self, index: u64) -> Option<Reader> {
        let position = self.readers.iter().position(|reader| reader.next == index)?;
        self.readers.remove(position)
    }

    fn cache_reader(&mut self, reader: Reader) {
        self.readers.truncate(READERS_MAX - 1);
        self.readers.push_front(reader);
    }

    fn open_reader(&self, index: u64) -> Option<Reader> {
        let (&segment, _) = self.segments.range(..=index).next_back()?;
        let file = self.directory.open_file(&name_of(segment)).ok()?;
        Some(Reader { segment, file, buffer: BytesMut::new(), next: segment })
    }
}

impl Archive for FileArchive {
    fn append(&mut self, indexes: RangeInclusive<u64>, bytes: &[u8]) {
        self.unchecked_bytes += (bytes.len() as u64).max(CHECK_BYTES / CHECK_RECORDS);
        if self.unchecked_bytes >= CHECK_BYTES && self.bytes_max > 0 {
            self.check_space();
        }

        let (first, last) = indexes.into_inner();
        let fits = (bytes.len() as u64) < self.capacity;
        let framed = if fits { encode_record(first, last, bytes) } else { None };
        let Some(framed) = framed else {
            self.remove_all(); // no follower could catch up across the missing record
            return;
        };

        self.shrink_to(self.capacity.saturating_sub(framed.len() as u64));
        if let Err(error) = self.write(first, last, &framed) {
            self.capacity = 0; // until the next check
            self.remove_all();
            if !self.has_warned {
                self.has_warned = true;
                let directory = self.space.directory.display();
                tracing::warn!(node = self.space.node, %directory, %error, "cannot archive entries, so lagging followers receive the whole database");
            }
        }
    }

    fn read(&mut self, index: u64) -> Option<(u64, Vec<u8>)> {
        if let Some(mut reader) = self.take_reader(index)
            && let Some(record) = reader.find(index)
        {
            self.cache_reader(reader);
            return Some(record);
        }

        let mut reader = self.open_reader(index)?;
        let record = reader.find(index)?;
        self.cache_reader(reader);
        Some(record)
    }

    fn clear(&mut self) {
        if self.segments.is_empty() {
            return;
        }

        self.remove_all();
        let _ = self.directory.sync(); // the WAL is in the same directory, and reports a failing disk
    }
}

fn name_of(segment: u64) -> String {
    format!("{PREFIX}{segment}")
}

/// The frame of a record. `None` if it is too large for one.
fn encode_record(first: u64, last: u64, bytes: &[u8]) -> Option<Vec<u8>> {
    let write_body = |body: &mut Vec<u8>| {
        body.extend([first, last].map(u64::to_le_bytes).as_flattened());
        body.extend_from_slice(bytes);
        Ok::<_, Infallible>(())
    };

    let mut framed = Vec::new();
    frame::encode(BODY_BYTES_MAX, &mut framed, write_body).ok()?;
    Some(framed)
}

/// The size of each segment in `directory` by its first index. Whatever cannot be read is left out.
fn list_segments(directory: &Directory) -> BTreeMap<u64, u64> {
    let segment = |name: String| {
        let first = name.strip_prefix(PREFIX)?.parse().ok()?;
        let size = directory.length(&name).ok()??;
        Some((first, size))
    };

    let names = directory.names().unwrap_or_default();
    names.into_iter().filter_map(segment).collect()
}

impl Reader {
    /// The last index and the bytes of the record that includes `index`, if it is in the rest of the segment.
    fn find(&mut self, index: u64) -> Option<(u64, Vec<u8>)> {
        loop {
            let mut body = self.next_frame()?;
            let first = body.try_get_u64_le().ok()?;
            let last = body.try_get_u64_le().ok()?;
            if index <= last {
                self.next = last.saturating_add(1);
                return if first <= index { Some((last, body.to_vec())) } else { None };
            }
        }
    }

    /// The body of the next frame. `None` at the end of the file, and if the frame is corrupt or unreadable.
    fn next_frame(&mut self) -> Option<Bytes> {
        loop {
            if let Some(body) = frame::decode(BODY_BYTES_MAX, &mut self.buffer).ok()? {
                return Some(body);
            }

            let mut bytes = Vec::new();
            let count = (&self.file).take(READ_BYTES).read_to_end(&mut bytes).ok()?;
            if count == 0 {
                return None;
            }
            self.buffer.extend_from_slice(&bytes);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::{fs, ops::Range, path::Path};

    use super::{Arc, Archive as _, Directory, FileArchive, Space};

    /// The size on disk of each record that `append` writes.
    const RECORD_BYTES: usize = 129;

    fn open(directory: &Path, bytes_max: u64) -> FileArchive {
        let space = Space { node: 1, directory: directory.to_owned(), reserve: 0 };
        FileArchive::open(Arc::new(Directory::open(directory).unwrap()), space, bytes_max)
    }

    /// Record `n` has the indexes `2n` and `2n + 1`.
    fn append(archive: &mut FileArchive, records: Range<u8>) {
        for n in records {
            let first = 2 * u64::from(n);
            archive.append(first..=first + 1, &[n; 100]);
        }
    }

    /// The records that can be read, by either index.
    fn records(archive: &mut FileArchive) -> Vec<u8> {
        let mut readable = Vec::new();
        for n in 0..=u8::MAX {
            let first = 2 * u64::from(n);
            let by_last = archive.read(first + 1);
            let by_first = archive.read(first);
            assert_eq!(by_first, by_last, "record {n}");

            if let Some(record) = by_first {
                assert_eq!(record, (first + 1, vec![n; 100]));
                readable.push(n);
            }
        }
        readable
    }

    fn bytes_on_disk(directory: &Path) -> u64 {
        fs::read_dir(directory).unwrap().map(|it| it.unwrap().metadata().unwrap().len()).sum()
    }

    #[test]
    fn the_latest_records_survive_a_restart_within_the_limit() {
        let directory = tempfile::tempdir().unwrap();
        let bytes_max = 100 * RECORD_BYTES as u64;
        append(&mut open(directory.path(), bytes_max), 1..200);

        let kept = records(&mut open(directory.path(), bytes_max));
        assert!(kept.len() > 90, "{kept:?}");
        assert_eq!(kept, (kept[0]..200).collect::<Vec<_>>());
        assert!(bytes_on_disk(directory.path()) <= bytes_max);

        assert_eq!(records(&mut open(directory.path(), 0)), [0_u8; 0]);
        assert_eq!(bytes_on_disk(directory.path()), 0);
    }

    #[test]
    fn entries_that_are_applied_again_replace_their_segments_and_a_gap_drops_all() {
        let directory = tempfile::tempdir().unwrap();
        append(&mut open(directory.path(), 30_000), 1..50);
        let mut archive = open(directory.path(), 30_000);
        append(&mut archive, 40..60);
        assert_eq!(records(&mut archive), (1..60).collect::<Vec<_>>());
        append(&mut archive, 70..72);
        assert_eq!(records(&mut archive), [70, 71]);
    }

    #[test]
    fn a_corrupt_or_torn_segment_returns_no_wrong_bytes() {
        let directory = tempfile::tempdir().unwrap();
        append(&mut open(directory.path(), 1 << 20), 1..4);
        let path = directory.path().join("archive-2");
        let whole = fs::read(&path).unwrap();

        for at in (0..whole.len()).step_by(RECORD_BYTES / 3) {
            let mut flipped = whole.clone();
            flipped[at] ^= 1;
            for bytes in [&flipped[..], &whole[..at]] {
                fs::write(&path, bytes).unwrap();
                assert_eq!(records(&mut open(directory.path(), 1 << 20)).len(), at / RECORD_BYTES);
            }
        }
    }

    #[test]
    fn the_archive_is_empty_before_a_stream_lacks_space_although_the_log_is_small() {
        let directory = tempfile::tempdir().unwrap();
        let mut archive = open(directory.path(), 1 << 30);
        archive.space.reserve = 1 << 20;
        assert_eq!(archive.capacity_with(archive.space.needed_for_stream() + super::CHECK_BYTES), 0);
    }

    #[test]
    fn a_cleared_archive_has_no_files_and_takes_new_records() {
        let directory = tempfile::tempdir().unwrap();
        let mut archive = open(directory.path(), 1 << 20);
        append(&mut archive, 1..10);
        archive.clear();
        assert_eq!(bytes_on_disk(directory.path()), 0);
        append(&mut archive, 10..12);
        assert_eq!(records(&mut archive), [10, 11]);
    }

    #[cfg(unix)]
    #[test]
    fn a_directory_that_takes_the_place_of_the_archive_is_not_changed() {
        let root = tempfile::tempdir().unwrap();
        let data = root.path().join("data");
        fs::create_dir(&data).unwrap();
        let mut archive = open(&data, 30_000);
        append(&mut archive, 1..10);

        fs::rename(&data, root.path().join("hidden")).unwrap();
        fs::create_dir(&data).unwrap();
        fs::write(data.join("archive-2"), "other").unwrap();
        archive.clear();
        append(&mut archive, 10..12);
        assert_eq!(records(&mut archive), [10, 11]);
        assert_eq!(bytes_on_disk(&data), 5);
    }

    #[test]
    fn a_full_disk_empties_the_archive() {
        let directory = tempfile::tempdir().unwrap();
        let mut archive = open(directory.path(), 1 << 20);
        append(&mut archive, 1..10);
        archive.space.reserve = u64::MAX / 2;
        append(&mut archive, 10..80);
        assert_eq!(records(&mut archive), [0_u8; 0]);
        assert_eq!(bytes_on_disk(directory.path()), 0);

        archive.space.reserve = 0;
        append(&mut archive, 80..200);
        assert_eq!(records(&mut archive).last(), Some(&199));
    }
}
