//! The application's side of linearizable reads, which counts and checks them.

use core::ops::Range;

/// The reads that a node has served.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Served {
    /// Their number.
    pub count: u64,
    /// The sum of their ids, which shows if one was served in place of another.
    pub id_sum: u64,
    /// How many had another read index than that of the last applied entry. No write is open during a read, so a lower
    /// index would allow a stale result, and a higher one would not be applied yet.
    pub wrong: u64,
}

impl Served {
    /// Serves the reads that share the read index `index`, from the state after the entry `applied`.
    #[inline]
    pub fn serve(&mut self, ids: Range<u64>, index: u64, applied: u64) {
        for id in ids {
            self.count += 1;
            self.id_sum += id;
            self.wrong += u64::from(index != applied);
        }
    }
}
