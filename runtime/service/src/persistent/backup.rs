//! The backup of a database: [`MAGIC`], a frame that describes it, a numbered frame for each chunk of the
//! snapshot and of the log entries after it, and one without a chunk.

use std::{
    any::type_name,
    convert::Infallible,
    fmt,
    io::{self, Read, Write},
    path::Path,
    sync::{Arc, Mutex, PoisonError},
    thread::{self, JoinHandle},
    time::Duration,
};

use bytes::{Buf as _, Bytes, BytesMut};
use quorate_journal::DroppedTail;
use quorate_machine::Seed;
use quorate_raft::{LogId, Record};
use quorate_replica::{
    Broken, Unreadable,
    persistent::{
        DatabaseError, Owner, Persistent, PersistentStateMachine,
        offline::{Export, Import, RescueError},
    },
};
use quorate_wire::{Codec as _, Postcard, frame};

use super::directory::stored_owner;
use crate::{
    BackupError, Config,
    backup::{self, open_stopped, read_wal},
    private_file::PrivateFile,
};

/// Has the same length as the magic of a [`Backup`](crate::Backup). An incompatible format gets another
/// number.
const MAGIC: &[u8] = b"quorate stream 1\n";
/// Log entries follow the snapshot. Stored backups have both forms.
const MAGIC_WITH_ENTRIES: &[u8] = b"quorate stream 2\n";
const CHUNK_BYTES: usize = 256 << 10;
const FRAME_BYTES_MAX: u32 = 1 << 20;
const SPACE_CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// The cluster's name and the applied index, for information, and a random id for this backup.
type Head = (String, u64, u64);

pub(crate) fn is_magic(bytes: &[u8]) -> bool {
    [MAGIC, MAGIC_WITH_ENTRIES].contains(&bytes)
}

/// A snapshot of a persistent state machine that can be streamed to a backup file without being loaded into
/// memory.
///
/// [`Node::stream_backup`](crate::Node::stream_backup) takes it from a running node and
/// [`rescue`](Self::rescue) from a stopped one.
/// [`Node::start_persistent_from`](crate::Node::start_persistent_from) restores it.
pub struct BackupStream<S: PersistentStateMachine> {
    /// `None` once the node has dropped the snapshot to protect its disk.
    export: Arc<Mutex<Option<Export<S>>>>,
    last: LogId,
    dropped_tail: Option<DroppedTail>,
}

impl<S: PersistentStateMachine> BackupStream<S> {
    /// Makes a backup from the database and the data directory of a stopped node, for disaster recovery after
    /// a majority is lost permanently. It has every write that is in the database or in the write-ahead log
    /// (WAL).
    ///
    /// Run this on all surviving nodes, and choose by [`last`](Self::last). **The backup lacks acknowledged
    /// writes that never reached this node**, and can include writes whose outcome was unknown.
    ///
    /// This changes neither the database nor the directory, so the node can still return to its cluster. The
    /// backup holds the log entries that the database lacks, and the restore applies them. A torn or corrupt end
    /// of the WAL is left out: that is logged as a warning, and reported by [`dropped_tail`](Self::dropped_tail).
    ///
    /// ```no_run
    /// # use quorate_service::{BackupStream, Config, PersistentStateMachine};
    /// # fn example(config: Config, database: impl PersistentStateMachine) -> Result<(), Box<dyn std::error::Error>> {
    /// let backup = BackupStream::rescue(&config, &database)?;
    /// println!("the last term and index are {:?}", backup.last());
    /// backup.save("rescued.backup")?;
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// [`BackupError`], including if the node is running, or the database does not belong to the directory.
    /// Corruption before the tail of the WAL is an error that names the file and the byte.
    pub fn rescue(config: &Config, state: &S) -> Result<Self, BackupError> {
        let folder = open_stopped(config)?;
        let owner = stored_owner(config)?;
        let (wal, dropped_tail) = read_wal(&folder)?;
        let export = Export::with_log(state, &owner, &wal).map_err(|error| match error {
            RescueError::Database(DatabaseError::Failed(why)) => BackupError::Database(why),
            RescueError::Database(error) => BackupError::Mismatch(error),
            RescueError::Log(why) => why.into(),
        })?;
        Ok(Self::new(export, dropped_tail))
    }

    /// Takes a snapshot of a database alone, such as a copy of its files, or one whose WAL is lost.
    ///
    /// **It lacks the acknowledged writes that only the WAL has:** those that the node had not applied, and
    /// after a crash those that the database had not synced. If you have the data directory, use
    /// [`rescue`](Self::rescue).
    ///
    /// # Errors
    /// [`BackupError::Database`], including if no node has used the database, or a running node writes to it
    /// during this call.
    pub fn of_database(state: &S) -> Result<Self, BackupError> {
        let export = Export::new(state).map_err(BackupError::Database)?;
        Ok(Self::new(export, None))
    }

    fn new(export: Export<S>, dropped_tail: Option<DroppedTail>) -> Self {
        Self { last: export.last, export: Arc::new(Mutex::new(Some(export))), dropped_tail }
    }

    /// Many databases reuse no space while a snapshot is open. So a thread drops the snapshot if the disk is
    /// filling up, however slow the backup's reader is. The thread ends soon after the backup.
    pub(super) fn guard(
        &self,
        available: impl Fn() -> u64 + Send + 'static,
        reserve: u64,
    ) -> io::Result<JoinHandle<()>>
    where
        S: 'static,
    {
        let export = Arc::downgrade(&self.export);
        // A disk that is nearly full already must still allow a backup.
        let needed = reserve.min(available() / 2);

        let watch = move || {
            while export.strong_count() > 0 && available() >= needed {
                thread::sleep(SPACE_CHECK_INTERVAL);
            }
            if let Some(export) = export.upgrade() {
                *export.lock().unwrap_or_else(PoisonError::into_inner) = None;
            }
        };
        thread::Builder::new().name("backup".into()).spawn(watch)
    }

    fn with_export<T>(
        &self,
        act: impl FnOnce(&mut Export<S>) -> Result<T, Unreadable>,
    ) -> Result<T, BackupError> {
        let mut export = self.export.lock().unwrap_or_else(PoisonError::into_inner);
        let Some(export) = export.as_mut() else {
            let why = Unreadable::because("the snapshot was dropped, because the node's disk is nearly full");
            return Err(BackupError::Database(why));
        };
        act(export).map_err(BackupError::Database)
    }

    /// The index of the last log entry that the backup includes.
    pub const fn applied_index(&self) -> u64 {
        self.last.index.0
    }

    /// The term and the index of the last log entry that the backup includes.
    ///
    /// Among the [rescued](Self::rescue) nodes of one cluster, the highest pair is the best guess:
    ///
    /// - If two terms are equal, the backup with the higher index has all writes of the other.
    /// - If they differ, **the backup with the lower term can have acknowledged writes that the other lacks**
    ///   (figure 8 of the Raft paper). Keep both, and compare their restored states.
    pub const fn last(&self) -> (u64, u64) {
        (self.last.term.0, self.applied_index())
    }

    /// The torn or corrupt end of the WAL that [`rescue`](Self::rescue) has left out.
    /// [`save`](Self::save) does not store this.
    pub const fn dropped_tail(&self) -> Option<&DroppedTail> {
        self.dropped_tail.as_ref()
    }

    /// Saves the backup in a file that, on Unix, only its owner can read. An existing file is replaced atomically,
    /// once the new one is complete and synced.
    ///
    /// This blocks, so do not call it on an async runtime's threads. Each row is decoded again as a check, so a
    /// row that could not be restored fails the backup.
    ///
    /// # Errors
    /// [`BackupError::Database`], or [`BackupError::Output`], including when `path` is a link or a device.
    pub fn save(self, path: impl AsRef<Path>) -> Result<(), BackupError> {
        let output = PrivateFile::create(path.as_ref()).map_err(BackupError::Output)?;
        self.write_to(output.file())?;
        output.finish().map_err(BackupError::Output)
    }

    /// Like [`save`](Self::save), but writes the backup to a socket or another stream.
    ///
    /// # Errors
    /// [`BackupError::Output`] or [`BackupError::Database`]. What was written is then incomplete, and a
    /// restore rejects it.
    pub fn write_to(self, mut to: impl Write) -> Result<(), BackupError> {
        let (cluster, has_entries) =
            self.with_export(|export| Ok((export.cluster.clone(), export.has_entries)))?;
        let id = Seed::random().number();
        let head: Head = (cluster, self.applied_index(), id);
        let magic = if has_entries { MAGIC_WITH_ENTRIES } else { MAGIC };

        let mut bytes = magic.to_vec();
        let not_encoded = |error| BackupError::Output(io::Error::other(error));
        frame::encode(FRAME_BYTES_MAX, &mut bytes, |body| Postcard::encode(&head, body))
            .map_err(|error| not_encoded(error.to_string()))?;

        for number in 0_u64.. {
            let chunk = self.with_export(|export| export.read(CHUNK_BYTES))?;
            let copy = |body: &mut Vec<u8>| {
                body.extend_from_slice(&id.wrapping_add(number).to_le_bytes());
                body.extend_from_slice(&chunk);
                Ok::<_, Infallible>(())
            };
            frame::encode(FRAME_BYTES_MAX, &mut bytes, copy)
                .map_err(|error| not_encoded(error.to_string()))?;

            to.write_all(&bytes).map_err(BackupError::Output)?;
            bytes.clear();
            if chunk.is_empty() {
                break;
            }
        }
        to.flush().map_err(BackupError::Output)
    }
}

impl<S: PersistentStateMachine> fmt::Debug for BackupStream<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("BackupStream").field("applied_index", &self.applied_index()).finish_non_exhaustive()
    }
}

/// A backup whose head was read.
pub(super) struct BackupReader<R> {
    from: R,
    buffer: BytesMut,
    /// The backup's random id. Frames are numbered from it, to detect missing, duplicate and foreign ones.
    pub(super) id: u64,
}

impl<R: Read> BackupReader<R> {
    pub(super) fn new(mut from: R) -> Result<Self, BackupError> {
        let mut magic = Vec::new();
        from.by_ref().take(MAGIC.len() as u64).read_to_end(&mut magic)?;
        if magic == backup::MAGIC {
            return Err(BackupError::OtherKind);
        }
        if !is_magic(&magic) {
            return Err(BackupError::NotABackup);
        }

        let mut reader = Self { from, buffer: BytesMut::new(), id: 0 };
        let (_, _, id): Head = Postcard::decode(&reader.next_frame()?).map_err(|_| BackupError::Damaged)?;
        Ok(Self { id, ..reader })
    }

    /// Replaces the state if the whole backup is intact. Returns the records that the log must begin with.
    pub(super) fn restore<S: PersistentStateMachine>(
        mut self,
        state: &mut Persistent<S>,
        config: &quorate_replica::Config,
        owner: &Owner,
    ) -> Result<Vec<Record>, BackupError> {
        #[expect(clippy::wildcard_enum_match_arm, reason = "the other errors need no context")]
        let failed = |error| match error {
            Broken::Snapshot(why) => BackupError::State { state: type_name::<S>(), why },
            Broken::Database(why) => BackupError::Database(why),
            other => other.into(),
        };

        let mut import = Import::new(state);
        for number in 0_u64.. {
            let mut chunk = self.next_frame()?;
            if chunk.try_get_u64_le().ok() != Some(self.id.wrapping_add(number)) {
                return Err(BackupError::Damaged);
            }
            if chunk.is_empty() {
                break;
            }
            import.write(&chunk).map_err(failed)?;
        }

        let has_trailing_bytes = !self.buffer.is_empty() || self.fill()?;
        if has_trailing_bytes {
            return Err(BackupError::Damaged);
        }
        import.finish(config, owner, self.id, Seed::random()).map_err(failed)
    }

    fn next_frame(&mut self) -> Result<Bytes, BackupError> {
        loop {
            let body = frame::decode(FRAME_BYTES_MAX, &mut self.buffer).map_err(|_| BackupError::Damaged)?;
            if let Some(body) = body {
                return Ok(body);
            }

            let has_more = self.fill()?;
            if !has_more {
                return Err(BackupError::Damaged);
            }
        }
    }

    /// Reads more bytes. Returns `false` at the end.
    fn fill(&mut self) -> Result<bool, BackupError> {
        let mut bytes = Vec::with_capacity(CHUNK_BYTES);
        self.from.by_ref().take(CHUNK_BYTES as u64).read_to_end(&mut bytes)?;
        self.buffer.extend_from_slice(&bytes);
        Ok(!bytes.is_empty())
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU64, Ordering};

    use quorate_machine::NodeId;
    use quorate_replica::persistent::{Applier, Batch, Metadata, Replies, Rows, initialize};

    use super::*;

    /// Has only its metadata. Each open snapshot holds a clone of the `Arc`.
    #[derive(Default)]
    struct Empty(Vec<u8>, Arc<()>);

    impl PersistentStateMachine for Empty {
        type Command = ();
        type Reply = ();
        type Row = ();
        type Staging = ();
        type Error = Infallible;

        fn metadata(&self, _: u32) -> Result<Option<Vec<u8>>, Infallible> {
            Ok(Some(self.0.clone()).filter(|bytes| !bytes.is_empty()))
        }
        fn apply(&mut self, batch: Batch<()>) -> Result<Replies<()>, Infallible> {
            let replies = batch.try_map(|_, ()| Ok::<_, Infallible>(()))?;
            self.finish_install((), replies.metadata()).map(|()| replies)
        }
        fn sync(&mut self) -> Result<(), Infallible> {
            Ok(())
        }
        fn snapshot(&self) -> Result<Rows<(), Infallible>, Infallible> {
            Ok(Box::new([Arc::clone(&self.1)].into_iter().filter_map(|_| None)))
        }
        fn begin_install(&mut self) -> Result<(), Infallible> {
            Ok(())
        }
        fn write_chunk((): &mut (), _: Vec<()>) -> Result<(), Infallible> {
            Ok(())
        }
        fn finish_install(&mut self, (): (), metadata: &Metadata) -> Result<(), Infallible> {
            self.0 = metadata.iter().flat_map(|(_, value)| value).copied().collect();
            Ok(())
        }
    }

    #[test]
    fn the_snapshot_of_a_backup_is_dropped_only_if_the_disk_fills_up() {
        let config = Config::new("test", 1, "unused", [(1, "localhost:1")]).unwrap().replica;
        let mut state = Persistent::new(Empty::default());
        let owner = Owner::new("test", NodeId(1), 0);
        initialize(&mut state, &owner).unwrap();
        let applier = Applier::<_, fn(&Empty)>::open(state, config, &owner).unwrap();
        let state = applier.state();

        let backup = BackupStream::of_database(state).unwrap();
        let guard = backup.guard(|| 10, 1_000).unwrap();
        backup.write_to(io::sink()).unwrap();
        guard.join().unwrap();

        let backup = BackupStream::of_database(state).unwrap();
        let free = AtomicU64::new(5_000);
        assert_eq!(Arc::strong_count(&state.1), 2);
        backup.guard(move || free.swap(999, Ordering::Relaxed), 1_000).unwrap().join().unwrap();
        assert_eq!(Arc::strong_count(&state.1), 1);
        let error = backup.write_to(io::sink()).unwrap_err();
        assert!(error.to_string().contains("disk is nearly full"), "{error}");
    }
}
