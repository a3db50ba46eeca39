//! The application of every node, which counts the proposals.

/// What a node has applied. It reads every payload, so that no engine can avoid delivering them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Applied {
    /// The number of proposals.
    pub count: u64,
    /// The sum of their first bytes and their lengths.
    pub sum: u64,
}

impl Applied {
    /// Applies one proposal.
    pub fn apply(&mut self, payload: &[u8]) {
        self.count += 1;
        self.sum += payload.first().copied().map_or(0, u64::from) + payload.len() as u64;
    }

    /// Applies proposals without payloads.
    pub fn apply_indices(&mut self, count: u64) {
        self.count += count;
    }
}
