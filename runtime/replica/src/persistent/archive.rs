use alloc::vec::Vec;
use core::ops::RangeInclusive;

/// Storage for the latest applied entries, such as files beside the write-ahead log. From them, a follower
/// that was absent receives only what it lacks.
///
/// It may lose any record at any time, and so needs no sync: that follower then receives the whole database.
/// But it must never return other bytes than were appended, nor those of another cluster.
pub trait Archive: Send {
    /// Appends a record with the entries at these indexes, and drops the oldest records beyond its capacity.
    ///
    /// The indexes usually continue those of the last record. After a restart they may begin earlier, and
    /// after the node has installed a snapshot, later.
    fn append(&mut self, indexes: RangeInclusive<u64>, bytes: &[u8]);

    /// A record that includes this index: its last index, and its bytes. Each follower reads in order.
    fn read(&mut self, index: u64) -> Option<(u64, Vec<u8>)>;

    /// Drops all records, so that none returns after a crash, and frees their space. A node calls this while it stages the
    /// rows of a snapshot, and when it migrates to names.
    fn clear(&mut self);
}
