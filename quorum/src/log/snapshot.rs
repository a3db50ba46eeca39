//! Snapshots in chunks: how a node assembles one that it receives, and how it writes its own to disk.
//!
//! `OVERHEAD` is the size of a chunk without its content, in bytes.

use alloc::{collections::BTreeMap, sync::Arc, vec::Vec};

use super::may_scan;

/// The chunks of a snapshot that is being received.
#[derive(Clone, Debug, Hash)]
pub struct Assembly<T, const OVERHEAD: usize> {
    chunks: Vec<T>,
    bytes: usize,
    /// Later chunks, which arrived out of order.
    early: BTreeMap<u32, T>,
}

impl<T: AsRef<[u8]>, const OVERHEAD: usize> Assembly<T, OVERHEAD> {
    /// Creates an assembly that already has the first `chunks` of the snapshot, which may be none.
    pub fn new(chunks: Vec<T>) -> Self {
        let bytes = chunks.iter().map(|chunk| OVERHEAD + chunk.as_ref().len()).fold(0, usize::saturating_add);
        Self { chunks, bytes, early: BTreeMap::new() }
    }

    /// Keeps a chunk if it is one of the next `window` ones. Returns the chunks that now follow the earlier
    /// ones without a gap.
    pub fn insert(&mut self, number: u32, chunk: T, window: usize) -> &[T] {
        let before = self.chunks.len();
        if number.checked_sub(self.count()).is_some_and(|ahead| (ahead as usize) < window) {
            self.early.insert(number, chunk);
        }

        while let Some(chunk) = self.early.remove(&self.count()) {
            self.bytes = self.bytes.saturating_add(OVERHEAD + chunk.as_ref().len());
            self.chunks.push(chunk);
        }
        &self.chunks[before..]
    }

    /// Returns the chunks before the first gap.
    pub fn chunks(&self) -> &[T] {
        &self.chunks
    }

    /// Returns the chunks before the first gap, and drops the later ones.
    pub fn into_chunks(self) -> Vec<T> {
        self.chunks
    }

    /// Returns the number of chunks before the first gap.
    pub fn count(&self) -> u32 {
        u32::try_from(self.chunks.len()).unwrap_or(u32::MAX)
    }

    /// Returns `(bytes, bytes_max)` if the chunks before the first gap take more memory than `chunks_max`
    /// chunks of `chunk_bytes_max`: their size, and that limit. The caller then adds no more chunks, so the
    /// limit is exceeded by at most one window of them.
    pub fn excess(&self, chunks_max: u32, chunk_bytes_max: usize) -> Option<(usize, usize)> {
        let bytes_max = chunk_bytes_max.saturating_add(OVERHEAD).saturating_mul(chunks_max as usize);
        if self.bytes > bytes_max { Some((self.bytes, bytes_max)) } else { None }
    }

    /// Recounts the size in a debug build, and checks that only chunks behind a gap wait.
    pub fn check(&self) {
        if may_scan(self.chunks.len()) {
            let sizes = self.chunks.iter().map(|chunk| OVERHEAD + chunk.as_ref().len());
            assert_eq!(self.bytes, sizes.fold(0, usize::saturating_add), "the size of the received chunks");
            assert!(self.early.range(..=self.count()).next().is_none(), "a chunk waits without a gap");
        }
    }
}

/// Splits a node's own snapshot into batches. The node writes each once the previous one is durable, so votes
/// and entries wait for one batch at most, however large the snapshot is.
#[derive(Clone, Debug, Hash)]
pub struct Writer<T, const OVERHEAD: usize> {
    chunks: Arc<[T]>,
    written: usize,
    /// The size of the log when the latest batch was written.
    log_bytes: usize,
}

impl<T: AsRef<[u8]> + Clone, const OVERHEAD: usize> Writer<T, OVERHEAD> {
    /// Begins to write `chunks`, while the log has `log_bytes`.
    pub const fn new(chunks: Arc<[T]>, log_bytes: usize) -> Self {
        Self { chunks, written: 0, log_bytes }
    }

    /// Returns the chunks that have a record. A checkpoint must include them, since the next batch continues
    /// from there.
    pub fn written(&self) -> &[T] {
        &self.chunks[..self.written]
    }

    /// Returns whether all chunks have a record.
    pub fn is_complete(&self) -> bool {
        self.written == self.chunks.len()
    }

    /// Begins again with the first chunk, because another record has invalidated the written ones.
    pub const fn restart(&mut self) {
        self.written = 0;
    }

    /// Returns how many chunks the next batch needs at least, so that the snapshot is complete before the log
    /// is full. That is more if the log has grown fast since the last batch.
    ///
    /// Call it once for each batch: it stores `log_bytes` to measure the growth until the next call.
    pub fn pace(&mut self, log_bytes: usize, log_bytes_max: usize) -> usize {
        let grown = log_bytes.saturating_sub(self.log_bytes) as u64;
        self.log_bytes = log_bytes;

        // At this rate, the log uses up `capacity` in `capacity / grown` batches, which must carry all
        // remaining chunks. Counting only half of the free space leaves a margin if the log grows faster.
        let capacity = log_bytes_max.saturating_sub(log_bytes) / 2;
        let remaining = (self.chunks.len() - self.written) as u64;
        let chunks = remaining.saturating_mul(grown) / capacity.max(1) as u64;
        usize::try_from(chunks).unwrap_or(usize::MAX)
    }

    /// Returns the next chunks with their numbers, and counts them as written. The batch has at least
    /// `bytes_min` bytes and `chunks_min` chunks, or else all remaining chunks.
    pub fn next_batch(&mut self, bytes_min: usize, chunks_min: usize) -> Vec<(u32, T)> {
        let mut batch = Vec::new();
        let mut bytes: usize = 0;
        let first = u32::try_from(self.written).unwrap_or(u32::MAX);
        for (number, chunk) in (first..).zip(&self.chunks[self.written..]) {
            if bytes >= bytes_min && batch.len() >= chunks_min {
                break;
            }
            bytes = bytes.saturating_add(OVERHEAD + chunk.as_ref().len());
            batch.push((number, chunk.clone()));
        }

        self.written += batch.len();
        batch
    }
}

/// The sizes in these tests exceed a `usize` of 32 bits.
#[cfg(test)]
mod tests {
    use alloc::{vec, vec::Vec};

    use super::{Assembly, Writer};

    const MIB: usize = 1 << 20;
    const CHUNKS: usize = 8_192;

    /// Chunks of 8 GiB in total, which share their memory.
    fn chunks() -> Vec<&'static [u8]> {
        static CHUNK: [u8; MIB] = [0; MIB];
        vec![&CHUNK; CHUNKS]
    }

    #[test]
    fn a_large_snapshot_exceeds_the_limit_of_an_assembly() {
        let assembly = Assembly::<_, 0>::new(chunks());
        assert!(assembly.excess(1, MIB).is_some());
    }

    #[test]
    fn a_large_snapshot_can_be_written_in_one_batch() {
        let mut writer = Writer::<_, 0>::new(chunks().into(), 0);
        assert_eq!(writer.next_batch(MIB, usize::MAX).len(), CHUNKS);
    }

    #[test]
    fn a_large_snapshot_keeps_pace_with_the_log() {
        // Half of the free space lasts for 32 batches.
        let mut writer = Writer::<_, 0>::new(chunks().into(), 0);
        assert_eq!(writer.pace(MIB, 65 * MIB), CHUNKS / 32);
    }
}
