//! The replicated state: numbered files that never change, and the latest lines in memory.

use serde::{Deserialize, Serialize};

use super::{
    Result,
    files::{FileInfo, Files},
};

/// Small, to show several files. Use megabytes, and the same value on every node.
const FILE_BYTES: usize = 4_000;

/// The whole snapshot.
#[derive(Default, Serialize, Deserialize)]
struct Manifest {
    /// In the order of their numbers. All are on this node's disk.
    files: Vec<FileInfo>,
    /// The lines after the last file.
    tail: Vec<u8>,
}

pub(crate) struct Lines {
    files: Files,
    manifest: Manifest,
}

impl Lines {
    pub(crate) fn new(files: Files) -> Self {
        Self { files, manifest: Manifest::default() }
    }

    /// Where a file ends depends only on the log. So all nodes have the same files, and any can serve them.
    pub(crate) fn append(&mut self, line: &[u8]) -> Result<()> {
        let Manifest { files, tail } = &mut self.manifest;
        tail.extend(line);
        tail.push(b'\n');

        if tail.len() >= FILE_BYTES {
            let info = FileInfo::of(files.len() as u64, tail);
            self.files.store(info, tail.as_slice())?;
            files.push(info);
            tail.clear();
        }
        Ok(())
    }

    pub(crate) fn manifest(&self) -> Result<Vec<u8>> {
        Ok(postcard::to_vec(&self.manifest)?)
    }

    /// Raft delivers its snapshot again at each start, so a fetch that a crash has interrupted continues here.
    pub(crate) fn restore(&mut self, manifest: &[u8]) -> Result<()> {
        let manifest: Manifest = postcard::from_bytes(manifest)?;
        for info in &manifest.files {
            self.files.fetch_if_missing(*info)?;
        }
        self.manifest = manifest;
        Ok(())
    }

    /// Reads all lines, one file at a time.
    pub(crate) fn checksum(&self) -> Result<u32> {
        let mut checksum = crc32fast::Hasher::new();
        for info in &self.manifest.files {
            checksum.update(&self.files.read(*info)?);
        }
        checksum.update(&self.manifest.tail);
        Ok(checksum.finalize())
    }
}
