/// Limits of a journal and a runner. The defaults suit a small cluster with records of up to 1 MiB.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Limits {
    /// The maximum size of an encoded record, in bytes. A larger one stops the node, since the state machine
    /// relies on every record being written. The records of a checkpoint may be larger.
    pub record_bytes_max: u32,
    /// A checkpoint is written once the write-ahead log is longer than both this many bytes and the previous
    /// checkpoint.
    pub checkpoint_bytes_min: u64,
    /// The number of bytes queued for the disk above which a [`Runner`](crate::Runner) takes no more inputs.
    pub queue_bytes_max: usize,
    /// The capacity of a [`Runner`](crate::Runner)'s [`Inbox`](crate::Inbox). When it is full, other threads
    /// block. It is allocated at the start, and a value above 2²⁰ counts as 2²⁰.
    pub inputs_max: usize,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            record_bytes_max: 4 << 20,
            checkpoint_bytes_min: 64 << 20,
            queue_bytes_max: 256 << 20,
            inputs_max: 4_096,
        }
    }
}
