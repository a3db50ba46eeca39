//! The backup of a database: [`MAGIC`], a frame that describes it, a numbered frame for each chunk of the
//! snapshot, and one without a chunk.

use std::{
    any::type_name,
    convert::Infallible,
    fmt,
    hash::{BuildHasher as _, RandomState},
    io::{Read, Write},
};

use bytes::{Buf as _, Bytes, BytesMut};
use quorate_raft::Record;
use quorate_replica::{
    Broken,
    persistent::{
        Owner, Persistent, PersistentStateMachine,
        offline::{Export, Import},
    },
};
use quorate_wire::{Codec as _, Postcard, frame};

use crate::{BackupError, backup};

/// As long as that of a [`Backup`](crate::Backup). Later versions that this one cannot read have another
/// number.
pub(crate) const MAGIC: &[u8] = b"quorate stream 1\n";
const CHUNK_BYTES: usize = 256 << 10;
const FRAME_BYTES_MAX: u32 = 1 << 20;

/// The cluster's name and the applied index, for information, and a random id for this backup.
type Head = (String, u64, u64);

/// A snapshot of a persistent state machine that can be streamed to a backup file without being loaded into
/// memory.
///
/// [`Node::stream_backup`](crate::Node::stream_backup) takes it, and
/// [`Node::start_persistent_from`](crate::Node::start_persistent_from) restores it.
pub struct BackupStream<S: PersistentStateMachine>(Export<S>);

impl<S: PersistentStateMachine> BackupStream<S> {
    /// Takes a snapshot of a stopped node's database, for disaster recovery after a majority is lost
    /// permanently.
    ///
    /// Do this with the database that has the highest [`applied_index`](Self::applied_index). **It lacks
    /// acknowledged writes that its node had not applied yet.**
    ///
    /// # Errors
    /// [`BackupError::Database`], including if no node has used the database, or a running node writes to it
    /// during this call.
    pub fn of_database(state: &S) -> Result<Self, BackupError> {
        Export::new(state).map(Self).map_err(BackupError::Database)
    }

    /// The index of the last log entry that the backup includes.
    pub const fn applied_index(&self) -> u64 {
        self.0.last.index.0
    }

    /// Writes the backup to a file, a socket or any other writer. This blocks, so do not call it on an async
    /// runtime's threads. Sync a file afterwards. Each row is decoded again as a check, so a row that could
    /// not be restored fails the backup.
    ///
    /// # Errors
    /// [`BackupError::Output`] or [`BackupError::Database`]. What was written is then incomplete, and a
    /// restore rejects it.
    pub fn write_to(mut self, mut to: impl Write) -> Result<(), BackupError> {
        let head: Head = (self.0.cluster.clone(), self.applied_index(), RandomState::new().hash_one(0));
        let mut bytes = MAGIC.to_vec();
        let not_encoded = |error| BackupError::Output(std::io::Error::other(error));
        frame::encode(FRAME_BYTES_MAX, &mut bytes, |body| Postcard::encode(&head, body))
            .map_err(|error| not_encoded(error.to_string()))?;
        for number in 0_u64.. {
            let chunk = self.0.read(CHUNK_BYTES).map_err(BackupError::Database)?;
            let copy = |body: &mut Vec<u8>| {
                body.extend_from_slice(&head.2.wrapping_add(number).to_le_bytes());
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
        if magic != MAGIC {
            return Err(if magic == backup::MAGIC {
                BackupError::OtherKind
            } else {
                BackupError::NotABackup
            });
        }
        let mut reader = Self { from, buffer: BytesMut::new(), id: 0 };
        let (_, _, id): Head = Postcard::decode(&reader.next_frame()?).map_err(|_| BackupError::Damaged)?;
        Ok(Self { id, ..reader })
    }

    /// Replaces the state if the whole backup is intact. Returns the records that the log must begin with.
    pub(super) fn restore<S: PersistentStateMachine>(
        mut self,
        state: &mut Persistent<S>,
        owner: &Owner,
    ) -> Result<Vec<Record>, BackupError> {
        #[expect(clippy::wildcard_enum_match_arm, reason = "an import has no other errors")]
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
        if !self.buffer.is_empty() || self.fill()? {
            return Err(BackupError::Damaged);
        }
        import.finish(owner).map_err(failed)
    }

    fn next_frame(&mut self) -> Result<Bytes, BackupError> {
        loop {
            match frame::decode(FRAME_BYTES_MAX, &mut self.buffer) {
                Ok(Some(body)) => return Ok(body),
                Ok(None) if self.fill()? => {}
                _ => return Err(BackupError::Damaged),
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
