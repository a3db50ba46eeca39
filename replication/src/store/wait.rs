//! What a command can wait for.
//!
//! A command that cannot continue names one or more [`Wait`]s, and is not examined again until one of them is
//! over. So they must cover every change that can let it continue. To examine it too early is harmless, because
//! it checks all its conditions again.

use bytes::Bytes;

use super::{event::Copies, state::Store};
use crate::{
    Few,
    clock::{Clock, Dot, Origin},
};

/// The result of examining a command.
pub(crate) enum Progress {
    /// Its event has been emitted.
    Ended,
    /// It may continue when any of these is over. With none, it can only time out.
    Waits(Few<Wait>),
}

impl Progress {
    pub(crate) const fn waits_for(wait: Wait) -> Self {
        Self::Waits(Few::one(wait))
    }

    pub(crate) fn times_out() -> Self {
        Self::Waits(Few::default())
    }

    pub(crate) fn waits_for_any(waits: &[Wait], other: Wait) -> Self {
        Self::Waits(waits.iter().cloned().chain([other]).collect())
    }
}

/// One change that a command waits for.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Wait {
    /// The counter reaches the target.
    Counter { counter: Counter, target: u64 },
    /// This node's disk gets its first write of an origin. That is no counter, because each input visits all counters,
    /// and clients can name any number of origins.
    FirstWrite(Origin),
    /// The window of this level is no longer full.
    Window(Copies),
    /// A record that changes this key becomes durable.
    Key(Bytes),
    /// The older reads in this line have left it.
    Turn(Line),
}

/// The reads of one key at one level that wait for the replicas to agree. None of them can complete before the
/// oldest, so only that one is examined. Otherwise, steady writes of the key would make all of them start over.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Line {
    pub(crate) key: Bytes,
    pub(crate) copies: usize,
}

/// The line in which a command with these waits is, if any.
pub(crate) fn line_of(waits: &[Wait]) -> Option<&Line> {
    waits.iter().find_map(|wait| if let Wait::Turn(line) = wait { Some(line) } else { None })
}

/// A number that follows from the node's state. While it is below one target, it is also below all higher ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Counter {
    /// The writes of an origin that are on this node's disk.
    Durable(Origin),
    /// The writes of an origin that are on this many disks.
    Stored { origin: Origin, copies: usize },
    /// The latest round to which this many replicas have responded.
    Quorum { copies: usize },
    /// `Peer::answered` of one peer.
    Answered { slot: usize },
    /// The writes of an origin in `Peer::included` of one peer.
    Included { slot: usize, origin: Origin },
    /// The writes of an origin whose tombstones this node has purged.
    Purged(Origin),
    /// 1 if this node has an origin for its writes, and 0 otherwise.
    HasOrigin,
    /// 1 if this node counts towards read quorums, and 0 otherwise.
    Vouches,
}

impl Counter {
    pub(crate) const fn reaches(self, target: u64) -> Wait {
        Wait::Counter { counter: self, target }
    }
}

impl Store {
    pub(super) fn has_reached(&self, counter: Counter, target: u64) -> bool {
        match counter {
            Counter::Durable(origin) => self.disk.seen.get(origin) >= target,
            Counter::Stored { origin, copies } => {
                Dot::new(origin, target).is_some_and(|dot| self.is_stored(dot, copies))
            }
            Counter::Quorum { copies } => self.has_read_quorum(target, copies),
            Counter::Answered { slot } => self.peers[slot].answered >= target,
            Counter::Included { slot, origin } => self.peers[slot].included.get(origin) >= target,
            Counter::Purged(origin) => self.disk.purged.get(origin) >= target,
            Counter::HasOrigin => self.origin().is_some(),
            Counter::Vouches => self.vouches(),
        }
    }

    /// The wait for the first write of a session token's clock that this node's disk lacks, if there is one.
    pub(super) fn session_wait(&self, clock: &Clock) -> Option<Wait> {
        let missing = clock.iter().find(|dot| !self.disk.seen.contains(*dot))?;

        if self.disk.seen.get(missing.actor) == 0 {
            return Some(Wait::FirstWrite(missing.actor));
        }
        Some(Counter::Durable(missing.actor).reaches(missing.counter.get()))
    }
}
