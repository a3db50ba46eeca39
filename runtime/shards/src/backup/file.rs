//! The format of a backup: [`MAGIC`] or [`MAGIC_WITH_NAMES`], then frames of `quorate-wire`. A [`Head`] is followed by the shards in
//! key order, each as [`Item::Data`] frames and an [`Item::End`].

use std::{
    convert::Infallible,
    fmt,
    io::{Read, Write},
};

use bytes::{Bytes, BytesMut};
use quorate_wire::frame;
use serde::{Deserialize, Serialize, de::DeserializeOwned};

use super::BackupError;
use crate::{
    Encoding, Layout, Part,
    directory::HASHING,
    request::BYTES_MAX,
    settings::PARTS_MAX,
    state::{decode, decode_state, encode},
};

/// The first bytes of a backup. A later format gets another number.
const MAGIC: &[u8] = b"quorate shards backup 1\n";
/// The same format, from a cluster that stores names.
const MAGIC_WITH_NAMES: &[u8] = b"quorate shards backup 2\n";
const FRAME_BYTES_MAX: u32 = 2 << 20;
/// How many bytes are read from the input at a time.
const READ_BYTES: u64 = 64 << 10;

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Head {
    pub(super) cluster: String,
    /// A random number, so that clusters that start from different backups get different ids, even with
    /// equal data.
    pub(super) id: u64,
    pub(super) layout: Layout,
    pub(super) parts: u32,
}

#[derive(Serialize, Deserialize)]
enum Item {
    /// The next bytes of the shard's encoded snapshot.
    Data(Bytes),
    End {
        /// The first key after the shard's range.
        end: Option<Bytes>,
        /// The hash of all earlier frames, so that none can be missing, swapped or from another backup.
        digest: u64,
    },
}

/// Extends a hash chain by one frame.
fn chain_digest(digest: u64, frame: &Bytes) -> u64 {
    HASHING.key(&encode(&(digest, HASHING.key(frame).get()))).get()
}

pub(super) struct Writer<W> {
    to: W,
    digest: u64,
}

impl<W: Write> Writer<W> {
    pub(super) fn new(mut to: W, encoding: Encoding, head: &Head) -> Result<Self, BackupError> {
        let magic = if encoding == Encoding::Names { MAGIC_WITH_NAMES } else { MAGIC };
        to.write_all(magic).map_err(BackupError::Output)?;
        let mut writer = Self { to, digest: 0 };
        writer.frame(head)?;
        Ok(writer)
    }

    pub(super) fn data(&mut self, bytes: &Bytes) -> Result<(), BackupError> {
        for chunk in bytes.chunks(BYTES_MAX) {
            self.frame(&Item::Data(bytes.slice_ref(chunk)))?;
        }
        Ok(())
    }

    pub(super) fn end_shard(&mut self, end: Option<Bytes>) -> Result<(), BackupError> {
        self.frame(&Item::End { end, digest: self.digest })?;
        self.to.flush().map_err(BackupError::Output)
    }

    fn frame(&mut self, value: &impl Serialize) -> Result<(), BackupError> {
        let body = encode(value);
        self.digest = chain_digest(self.digest, &body);

        let mut bytes = Vec::new();
        let copy = |to: &mut Vec<u8>| {
            to.extend_from_slice(&body);
            Ok::<_, Infallible>(())
        };
        frame::encode(FRAME_BYTES_MAX, &mut bytes, copy)
            .map_err(|why| BackupError::Output(std::io::Error::other(why)))?;
        self.to.write_all(&bytes).map_err(BackupError::Output)
    }
}

/// Reads a backup that [`Shards::save_backup`](crate::Shards::save_backup) or a [`Rescue`](crate::Rescue) has written.
///
/// Pass it to [`Shards::start_from`](crate::Shards::start_from) to restore it, or call
/// [`next_part`](Self::next_part) to export its data. Only one shard is in memory at a time.
#[doc(alias("restore", "export", "dump"))]
pub struct Backup<R> {
    frames: Frames<R>,
    head: Head,
    encoding: Encoding,
    /// How many shards have been read. `None` after an error.
    shards_read: Option<u32>,
    /// The end of the previous range.
    previous_end: Bytes,
}

struct Frames<R> {
    from: R,
    buffer: BytesMut,
    digest: u64,
}

pub(crate) struct Shard<S> {
    pub(crate) id: u32,
    pub(crate) state: S,
    pub(crate) end: Option<Bytes>,
}

impl<R: Read> Backup<R> {
    /// Reads the header of a backup. The shards are read and verified later.
    ///
    /// # Errors
    /// If the input cannot be read, is not a backup, or its header is corrupt.
    pub fn read_from(mut from: R) -> Result<Self, BackupError> {
        let mut magic = Vec::new();
        from.by_ref().take(MAGIC.len() as u64).read_to_end(&mut magic).map_err(BackupError::Io)?;
        let encoding = match &magic[..] {
            MAGIC => Encoding::Positions,
            MAGIC_WITH_NAMES => Encoding::Names,
            start if MAGIC.starts_with(start) || MAGIC_WITH_NAMES.starts_with(start) => {
                return Err(BackupError::Damaged);
            }
            _ => return Err(BackupError::NotABackup),
        };

        let mut frames = Frames { from, buffer: BytesMut::new(), digest: 0 };
        let head: Head = frames.next()?;
        let is_layout_valid = head.layout == Layout::Ranges || head.layout == Layout::Hash(head.parts);
        if !is_layout_valid || !(1..=PARTS_MAX).contains(&head.parts) {
            return Err(BackupError::Damaged);
        }
        Ok(Self { frames, head, encoding, shards_read: Some(0), previous_end: Bytes::new() })
    }

    /// The name of the cluster that the backup was taken from.
    pub fn cluster(&self) -> &str {
        &self.head.cluster
    }

    /// How the keys are partitioned.
    pub const fn layout(&self) -> Layout {
        self.head.layout
    }

    /// The encoding of a cluster that starts from this backup, unless its type asks for positions.
    pub const fn encoding(&self) -> Encoding {
        self.encoding
    }

    /// Converts the backup of a cluster that stores positions, so that a cluster that is restored from it stores
    /// [names](Encoding::Names). Call this on every initial member, and restore the result **with the types that wrote the
    /// backup**. The restore converts one shard at a time, and fails if names cannot store one.
    #[must_use]
    pub fn converted(self) -> Self {
        Self { encoding: Encoding::Names, ..self }
    }

    /// Reads and verifies the next shard. Returns `None` after the last one. Ranges come in key order.
    ///
    /// # Errors
    /// If the input cannot be read, is corrupt or truncated, or has states of another type. Later calls then
    /// fail, too.
    pub fn next_part<S: Part>(&mut self) -> Result<Option<S>, BackupError> {
        Ok(self.next_shard()?.map(|shard| shard.state))
    }

    pub(crate) fn next_shard<S: Part>(&mut self) -> Result<Option<Shard<S>>, BackupError> {
        if self.shards_read == Some(self.head.parts) {
            return Ok(None);
        }

        // The count stays `None` unless this call succeeds.
        let id = self.shards_read.take().ok_or(BackupError::Damaged)? + 1;
        let (bytes, end) = self.frames.read_shard()?;

        // Every range but the last has an end, and the ends ascend.
        let is_last = id == self.head.parts;
        let needs_end = self.head.layout == Layout::Ranges && !is_last;
        let is_end_valid = match &end {
            Some(end) => needs_end && *end > self.previous_end,
            None => !needs_end,
        };
        if !is_end_valid {
            return Err(BackupError::Damaged);
        }

        let has_trailing_bytes = is_last && (!self.frames.buffer.is_empty() || self.frames.fill()?);
        if has_trailing_bytes {
            return Err(BackupError::Damaged);
        }

        let state = decode_state(&bytes).map_err(BackupError::state::<S>(id))?;
        self.shards_read = Some(id);
        self.previous_end = end.clone().unwrap_or_default();
        Ok(Some(Shard { id, state, end }))
    }

    /// How many shards there are, or `None` if some were read already.
    pub(crate) fn unread_parts(&self) -> Option<u32> {
        (self.shards_read == Some(0)).then_some(self.head.parts)
    }

    /// A hash of everything that was read so far.
    pub(crate) const fn digest(&self) -> u64 {
        self.frames.digest
    }
}

impl<R: Read> Frames<R> {
    /// Reads and verifies the frames of one shard. Returns its encoded state and the end of its range.
    fn read_shard(&mut self) -> Result<(Vec<u8>, Option<Bytes>), BackupError> {
        let mut bytes = Vec::new();
        loop {
            let digest_before = self.digest;
            match self.next()? {
                Item::Data(data) => bytes.extend_from_slice(&data),
                Item::End { end, digest } if digest == digest_before => return Ok((bytes, end)),
                Item::End { .. } => return Err(BackupError::Damaged),
            }
        }
    }

    fn next<T: DeserializeOwned>(&mut self) -> Result<T, BackupError> {
        loop {
            match frame::decode(FRAME_BYTES_MAX, &mut self.buffer) {
                Ok(Some(body)) => {
                    self.digest = chain_digest(self.digest, &body);
                    return decode(&body).map_err(|_| BackupError::Damaged);
                }
                Ok(None) => {
                    let has_more = self.fill()?;
                    if !has_more {
                        return Err(BackupError::Damaged);
                    }
                }
                Err(_) => return Err(BackupError::Damaged),
            }
        }
    }

    /// Reads more bytes into the buffer. Returns `false` at the end of the input.
    fn fill(&mut self) -> Result<bool, BackupError> {
        let mut more = Vec::new();
        self.from.by_ref().take(READ_BYTES).read_to_end(&mut more).map_err(BackupError::Io)?;
        self.buffer.extend_from_slice(&more);
        Ok(!more.is_empty())
    }
}

impl<R> fmt::Debug for Backup<R> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Backup")
            .field("head", &self.head)
            .field("encoding", &self.encoding)
            .finish_non_exhaustive()
    }
}
