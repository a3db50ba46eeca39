//! The backup file: [`MAGIC`], a header frame, and a frame for each chunk of the state.

use std::{
    io::{self, Read, Write},
    path::Path,
};

use bytes::{Bytes, BytesMut};
use quorate_wire::{Codec as _, Postcard, frame};

use super::{Backup, BackupError};
use crate::{persistent::is_stream_magic, private_file::PrivateFile};

/// An incompatible format gets another number.
pub(crate) const MAGIC: &[u8] = b"quorate backup 1\n";

/// The cluster's name, the term and index of the last entry, and the number of chunks.
type Head = (String, (u64, u64), u64);

impl Backup {
    /// Saves the backup in a file that, on Unix, only its owner can read. An existing file is replaced atomically,
    /// once the new one is complete and synced.
    ///
    /// # Errors
    /// If the file cannot be written, or if `path` is a link or a device.
    pub fn save(&self, path: impl AsRef<Path>) -> io::Result<()> {
        let output = PrivateFile::create(path.as_ref())?;
        self.write_to(output.file())?;
        output.finish()
    }

    /// Writes the backup to a socket or another stream. For a file, use [`save`](Self::save).
    ///
    /// # Errors
    /// The writer's error. The output is then incomplete, and [`read_from`](Self::read_from) rejects it.
    pub fn write_to(&self, mut to: impl Write) -> io::Result<()> {
        let head: Head = (self.cluster.clone(), self.last, self.parts.len() as u64);
        let mut bytes = MAGIC.to_vec();
        frame::encode(u32::MAX, &mut bytes, |body| Postcard::encode(&head, body))
            .map_err(io::Error::other)?;

        for part in &self.parts {
            to.write_all(&bytes)?;
            bytes.clear();
            let copy = |body: &mut Vec<u8>| {
                body.extend_from_slice(part);
                Ok::<_, std::convert::Infallible>(())
            };
            frame::encode(u32::MAX, &mut bytes, copy).map_err(io::Error::other)?;
        }

        to.write_all(&bytes)?;
        to.flush()
    }

    /// Reads a backup to its end.
    ///
    /// # Errors
    /// If the input cannot be read, is corrupt, or is not a backup.
    pub fn read_from(mut from: impl Read) -> Result<Self, BackupError> {
        let mut magic = Vec::new();
        from.by_ref().take(MAGIC.len() as u64).read_to_end(&mut magic)?;
        if is_stream_magic(&magic) {
            return Err(BackupError::OtherKind);
        }
        if magic != MAGIC {
            return Err(BackupError::NotABackup);
        }

        let mut rest = Vec::new();
        from.read_to_end(&mut rest)?;
        let mut rest = BytesMut::from(Bytes::from(rest));

        let head = next_frame(&mut rest)?;
        let (cluster, last, count): Head = Postcard::decode(&head).map_err(|_| BackupError::Damaged)?;
        let mut parts = Vec::new();
        for _ in 0..count {
            parts.push(next_frame(&mut rest)?);
        }

        if !rest.is_empty() {
            return Err(BackupError::Damaged);
        }
        Ok(Self { cluster, last, parts, dropped_tail: None })
    }
}

fn next_frame(rest: &mut BytesMut) -> Result<Bytes, BackupError> {
    match frame::decode(u32::MAX, rest) {
        Ok(Some(body)) => Ok(body),
        Ok(None) | Err(_) => Err(BackupError::Damaged),
    }
}
