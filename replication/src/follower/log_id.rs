use quorate_machine::Seed;

/// The identity of a log, which all its replicas share, under any leader.
///
/// A leader that has lost its disk begins a log whose epochs and indices can equal those of the lost one. Only
/// the id tells the two apart. **Store it with the log's first entries**, and never in a configuration file, where it
/// would outlive the log.
///
/// ```
/// use quorate_replication::{Seed, follower::{Epochs, LogId}};
///
/// let epochs = Epochs::new(LogId::new(Seed::random())); // the disk has no entries
/// let stored = epochs.log().to_bytes();
///
/// let restarted = Epochs::new(LogId::from_bytes(stored));
/// assert_eq!(restarted.log(), epochs.log());
/// ```
#[doc(alias("system identifier", "replication id"))]
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct LogId(pub(super) u64);

impl LogId {
    /// The id of a log whose entries were stored without one, by version 0.2 or earlier. It differs from every new id.
    pub const LEGACY: Self = Self(0);

    /// A new id, for a leader or follower that starts without entries.
    #[expect(clippy::needless_pass_by_value, reason = "a seed must not be used twice")]
    pub fn new(seed: Seed) -> Self {
        // With 53 bits, every reader of JSON keeps the number exact.
        Self((seed.number() % (1 << 53)).max(1))
    }

    /// The id as bytes, to store it without serde.
    pub const fn to_bytes(self) -> [u8; 8] {
        self.0.to_le_bytes()
    }

    /// The inverse of [`to_bytes`](Self::to_bytes).
    pub const fn from_bytes(bytes: [u8; 8]) -> Self {
        Self(u64::from_le_bytes(bytes))
    }
}
