use alloc::collections::BTreeMap;

use bytes::Bytes;

/// The local writes that are not durable yet. They count towards the limits.
#[derive(Clone, Debug, Default)]
pub(crate) struct Pending {
    writes: BTreeMap<Bytes, usize>,
    pub(crate) bytes: usize,
}

impl Pending {
    /// The number of pending writes of this key.
    pub(crate) fn of(&self, key: &[u8]) -> usize {
        self.writes.get(key).copied().unwrap_or(0)
    }

    pub(crate) fn add(&mut self, key: &Bytes, bytes: usize) {
        *self.writes.entry(key.clone()).or_default() += 1;
        self.bytes += bytes;
    }

    pub(crate) fn remove(&mut self, key: &Bytes, bytes: usize) {
        self.bytes -= bytes;
        match self.writes.get_mut(key) {
            Some(count) if *count > 1 => *count -= 1,
            _ => _ = self.writes.remove(key),
        }
    }
}
