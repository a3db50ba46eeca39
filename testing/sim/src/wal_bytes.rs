//! The bytes of one node's write-ahead log, in the format of `quorate_wire`, and their corruption.
//!
//! The original bytes and the corruption are stored separately, so that what is read back can be compared
//! with what was written. A node that detects corruption stays down.

use core::{convert::Infallible, ops::Range};

use bytes::Bytes;
use quorate_machine::Rng;
use quorate_wire::journal::{Header, Scan, Writer};

use crate::fault::Loss;

/// An intact write-ahead log, and the corrupted bytes that overlay it.
pub(crate) struct WalBytes {
    header: Header,
    writer: Writer,
    /// Everything that was written, undamaged.
    file: Vec<u8>,
    /// The position of each frame in the file.
    frames: Vec<Range<usize>>,
    /// How many frames are synced.
    synced: usize,
    /// The position and the new value of each corrupted byte. Later entries override earlier ones.
    corruption: Vec<(usize, u8)>,
}

/// The state of a journal after a crash.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum WalState {
    /// All synced frames are intact, and so are this many of the unsynced ones.
    Intact { unsynced: usize },
    /// The format detected corruption.
    Corrupt,
    /// Synced frames are missing at the end. No later frame exists that could reveal this.
    Truncated,
    /// Frames that were never written, or the wrong ones. This is always a bug.
    Fabricated,
}

/// Smaller than the sectors of real disks, because records in tests are small.
const PAGE_BYTES: usize = 64;

impl WalBytes {
    pub(crate) fn new(salt: u64) -> Self {
        let header = Header::new(salt, 1);
        let writer = Writer::new(&header, 0, u32::MAX);
        let file = header.encode().to_vec();
        Self { header, writer, file, frames: Vec::new(), synced: 0, corruption: Vec::new() }
    }

    /// An empty journal in the same place.
    pub(crate) fn blank(self) -> Self {
        Self::new(self.header.salt().wrapping_add(1))
    }

    pub(crate) fn append(&mut self, body: &[u8]) {
        let start = self.file.len();
        let written = self.writer.append::<Infallible>(&mut self.file, |file| {
            file.extend_from_slice(body);
            Ok(())
        });
        debug_assert!(written.is_ok(), "a record of four gigabytes");
        self.frames.push(start..self.file.len());
    }

    /// Marks the next `frames` frames as synced.
    pub(crate) fn sync(&mut self, frames: usize) {
        self.synced = (self.synced + frames).min(self.frames.len());
        self.writer.mark_synced(self.header.first() + self.synced as u64 - 1);
    }

    /// A checkpoint replaces all but the last `kept` frames, which are copied into a new file. `synced` of
    /// these are synced.
    pub(crate) fn replace(&mut self, kept: usize, synced: usize) {
        let dropped = self.frames.len().saturating_sub(kept);
        self.rewrite(|nth| nth >= dropped);
        self.sync(synced);
    }

    /// Keeps only the unsynced frames whose flag is `true`.
    pub(crate) fn keep(&mut self, unsynced: &[bool]) {
        let synced = self.synced;
        self.rewrite(|nth| nth < synced || unsynced.get(nth - synced) == Some(&true));
        self.sync(self.frames.len());
    }

    /// Starts a new file with the frames whose index `keep` accepts. None of them is synced.
    fn rewrite(&mut self, keep: impl Fn(usize) -> bool) {
        let mut new = Self::new(self.header.salt().wrapping_add(1));
        for (nth, frame) in self.frames.iter().enumerate() {
            if keep(nth) {
                new.append(self.file.get(frame.start + FRAME_HEADER..frame.end).unwrap_or_default());
            }
        }
        *self = new;
    }

    /// Flips one to three bits in the synced part of the file. Returns false if no frame is synced.
    pub(crate) fn rot(&mut self, rng: &mut Rng) -> bool {
        let end = self.synced_end();
        for _ in 0..=rng.below(3) {
            let at = below(rng, end);
            let byte = self.byte(at) ^ (1 << rng.below(8));
            self.corruption.push((at, byte));
        }
        self.synced > 0
    }

    /// Overwrites a synced frame with a copy of another frame. Returns false if there are fewer than two.
    pub(crate) fn misdirect(&mut self, rng: &mut Rng) -> bool {
        if self.synced == 0 || self.frames.len() < 2 {
            return false;
        }

        let overwritten = below(rng, self.synced);
        // Any frame except the overwritten one.
        let other = (overwritten + 1 + below(rng, self.frames.len() - 1)) % self.frames.len();
        let from = self.frames[other].clone();
        let to = self.frames[overwritten].start;
        let end = self.file.len();
        for (offset, source) in from.enumerate() {
            if to + offset < end {
                self.corruption.push((to + offset, self.file[source]));
            }
        }

        true
    }

    /// Applies a crash to the unsynced end, reads the journal back, and truncates it after the last good
    /// frame.
    pub(crate) fn crash(&mut self, loss: Loss, rng: &mut Rng) -> WalState {
        let state = self.read_back(self.bytes_after_crash(loss, rng));
        let WalState::Intact { unsynced } = state else { return state };
        self.synced += unsynced;
        self.frames.truncate(self.synced);
        self.file.truncate(self.frames.last().map_or(HEADER, |frame| frame.end));
        self.corruption.clear();
        state
    }

    /// The bytes on the disk after the crash.
    fn bytes_after_crash(&self, loss: Loss, rng: &mut Rng) -> Vec<u8> {
        let synced = self.synced_end();
        let end = self.file.len();
        let mut file = self.file.clone();
        match loss {
            // For a subset, the disk chooses the frames that survive.
            Loss::Nothing | Loss::Subset => {}
            Loss::All => file.truncate(synced),
            Loss::Suffix => {
                let kept = self.synced + below(rng, self.frames.len() - self.synced + 1);
                file.truncate(self.end_of_frames(kept));
            }
            Loss::Torn => file.truncate(synced + below(rng, end - synced + 1)),
            Loss::Pages => {
                for page in (synced..end).step_by(PAGE_BYTES) {
                    let page_end = (page / PAGE_BYTES + 1) * PAGE_BYTES;
                    if rng.below(2) == 0 {
                        file[page..page_end.min(end)].fill(0);
                    }
                }
                if rng.below(4) == 0 {
                    file.truncate(synced + below(rng, end - synced + 1));
                }
            }
        }

        for (at, byte) in &self.corruption {
            if let Some(position) = file.get_mut(*at) {
                *position = *byte;
            }
        }
        file
    }

    /// Reads the bytes with the real format, and compares the result with what was written.
    fn read_back(&mut self, file: Vec<u8>) -> WalState {
        let is_intact = self.corruption.is_empty();
        // The format may report a failure only if a fault has corrupted the file.
        let failure = |state: WalState| if is_intact { WalState::Fabricated } else { state };

        let Ok(Some(mut scan)) = Scan::open(Bytes::from(file), None) else {
            return failure(WalState::Corrupt);
        };
        let frames: Vec<_> = scan.by_ref().collect();

        let written = |nth: usize| {
            let frame = self.frames.get(nth)?;
            self.file.get(frame.start + FRAME_HEADER..frame.end)
        };
        if frames.iter().enumerate().any(|(nth, frame)| written(nth) != Some(&frame.body[..])) {
            return WalState::Fabricated;
        }

        let Ok(end) = scan.end() else { return failure(WalState::Corrupt) };
        let Some(unsynced) = frames.len().checked_sub(self.synced) else {
            return failure(WalState::Truncated);
        };
        self.writer = Writer::resume(scan.header(), &end, u32::MAX);
        WalState::Intact { unsynced }
    }

    fn synced_end(&self) -> usize {
        self.end_of_frames(self.synced)
    }

    /// The position in the file after the first `count` frames.
    fn end_of_frames(&self, count: usize) -> usize {
        count.checked_sub(1).map_or(HEADER, |last| self.frames[last].end)
    }

    /// The byte at this position, including earlier corruption.
    fn byte(&self, at: usize) -> u8 {
        let corrupted =
            self.corruption.iter().rev().find(|(position, _)| *position == at).map(|(_, byte)| *byte);
        corrupted.or_else(|| self.file.get(at).copied()).unwrap_or(0)
    }
}

const HEADER: usize = quorate_wire::journal::HEADER_BYTES;
const FRAME_HEADER: usize = quorate_wire::journal::FRAME_HEADER_BYTES;

fn below(rng: &mut Rng, bound: usize) -> usize {
    usize::try_from(rng.below(bound as u64)).unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_frame_that_was_never_written_is_detected() {
        let written = |bodies: &[&str]| {
            let mut wal_bytes = WalBytes::new(7);
            for body in bodies {
                wal_bytes.append(body.as_bytes());
            }
            wal_bytes
        };

        let mut wal_bytes = written(&["one", "two"]);
        let other = written(&["one", "three"]);
        wal_bytes.sync(1);
        assert_eq!(wal_bytes.read_back(wal_bytes.file.clone()), WalState::Intact { unsynced: 1 });
        assert_eq!(wal_bytes.read_back(written(&["one"]).file), WalState::Intact { unsynced: 0 });
        assert_eq!(
            wal_bytes.read_back(other.file),
            WalState::Fabricated,
            "a frame that is not the one written"
        );
        assert_eq!(
            wal_bytes.read_back(written(&[]).file),
            WalState::Fabricated,
            "synced, undamaged and gone"
        );
        assert_eq!(wal_bytes.read_back(written(&["one", "two", "three"]).file), WalState::Fabricated);
    }
}
