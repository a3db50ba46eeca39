use core::{fmt, num::ParseIntError, str::FromStr};

use crate::synod::Ballot;

/// A position in the log. The first entry has index 1; 0 is the position before it.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Index(pub u64);

/// Identifies an entry. Two logs that both hold it are equal up to there, because a leader proposes only at
/// the end of its log. The exception is an entry beyond the end of its epoch, which is never committed: if its leader
/// is replaced under the same id, a later epoch can use that ballot again.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct LogId {
    /// The ballot of the leader that proposed the entry first.
    pub ballot: Ballot,
    /// The entry's position in the log.
    pub index: Index,
}

impl Index {
    /// The position before the first entry.
    pub const ZERO: Self = Self(0);

    /// The highest index. No entry can have it, because none could follow; it occurs only in messages of a
    /// faulty peer or in a corrupt file.
    pub const END: Self = Self(u64::MAX);

    /// A received snapshot must end below this index, so that its node can never run out of indices as a leader. A
    /// log begins in the lower half of the range, and takes 100,000 years to get here at a million entries a second.
    pub(crate) const SNAPSHOT_END: Self = Self(3 << 62);

    /// The next index.
    #[must_use]
    pub const fn next(self) -> Self {
        Self(self.0.saturating_add(1))
    }

    /// The previous index; 0 for 0.
    #[must_use]
    pub const fn previous(self) -> Self {
        Self(self.0.saturating_sub(1))
    }

    /// The index that is higher by `entries`.
    #[must_use]
    pub const fn plus(self, entries: u64) -> Self {
        Self(self.0.saturating_add(entries))
    }

    /// How many entries follow `earlier` up to and including this index; 0 if `earlier` is higher.
    pub const fn distance_from(self, earlier: Self) -> u64 {
        self.0.saturating_sub(earlier.0)
    }
}

#[doc(hidden)]
impl crate::shared::LogIndex for Index {
    fn new(number: u64) -> Self {
        Self(number)
    }

    fn get(self) -> u64 {
        self.0
    }
}

impl LogId {
    /// The position before the first entry.
    pub const ZERO: Self = Self { ballot: Ballot::ZERO, index: Index::ZERO };
}

impl fmt::Debug for Index {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "i{}", self.0)
    }
}

impl fmt::Display for Index {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl FromStr for Index {
    type Err = ParseIntError;

    fn from_str(text: &str) -> Result<Self, ParseIntError> {
        text.parse().map(Self)
    }
}

impl fmt::Debug for LogId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}{:?}", self.ballot, self.index)
    }
}

#[cfg(test)]
mod tests {
    use quorate_machine::{Durable, Machine, NodeId, Outbox, Seed, Time};
    use quorate_quorum::Voters;

    use super::*;
    use crate::{
        identity::Envelope,
        log::{Body, Chunk, Config, Epoch, Image, Log, Members, Message},
    };

    #[test]
    fn a_received_snapshot_must_end_below_the_limit() {
        let voters = Voters::majority([NodeId(1), NodeId(2)]).unwrap();
        let ballot = Ballot { round: 1, node: NodeId(2) };

        for (index, nonsense) in [(Index::SNAPSHOT_END.previous(), 0), (Index::SNAPSHOT_END, 1)] {
            let config = Config::new(NodeId(1), voters.clone());
            let image = Image { incarnation: 1, ..Image::default() };
            let mut log = Log::recover(config, image, Seed::from_parts(1, 0), Time::ZERO).unwrap();
            let epoch = Epoch { since: Index::ZERO, voters: Members::without_wal_ids(voters.clone()).into() };
            let body = Body::Part(
                Chunk { last: LogId { ballot, index }, epoch, part: 0, parts: 2, bytes: "x".into() }.into(),
            );
            let message =
                Message { envelope: Envelope::ZERO, epoch: Index::ZERO, ballot, committed: index, body };

            log.receive(Time::ZERO, NodeId(2), message, &mut Outbox::new());
            assert_eq!(log.status().counters.nonsense, nonsense, "a snapshot up to {index}");
        }
    }
}
