use core::{fmt, ops::AddAssign, time::Duration};

use crate::{plan::Expect, recording::Recording};

/// The result of one run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Report {
    /// A hash over every step and the final states. Equal runs have equal fingerprints.
    pub fingerprint: u64,
    /// How many inputs the state machines processed.
    pub events: u64,
    /// How much virtual time passed.
    pub virtual_time: Duration,
    /// How the run ended.
    pub verdict: Verdict,
    /// A detailed explanation of the verdict, for example why a history is not linearizable.
    pub explanation: Option<String>,
    /// Counts of messages, faults and other events.
    pub counters: Counters,
    /// How often each of the subject's [marks](crate::Subject::marks) was hit.
    pub marks: Marks,
    /// The trace of the run. Empty unless the run was recorded.
    pub recording: Recording,
}

/// Coverage marks: how often each rare situation occurred. Use them to check that a test suite reaches these
/// situations.
#[doc(alias("coverage", "sometimes"))]
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Marks(Vec<(&'static str, u64)>);

impl Marks {
    /// These marks, with a count of zero.
    pub fn new(names: &[&'static str]) -> Self {
        Self(names.iter().map(|name| (*name, 0)).collect())
    }

    /// Counts a rare situation. Adds the name if the subject did not declare it.
    pub fn hit(&mut self, name: &'static str) {
        self.count(name, 1);
    }

    /// Names and counts, in the order of their declaration.
    pub fn iter(&self) -> impl Iterator<Item = (&'static str, u64)> {
        self.0.iter().copied()
    }

    /// The marks that never occurred.
    pub fn missed(&self) -> Vec<&'static str> {
        self.iter().filter(|(_, count)| *count == 0).map(|(name, _)| name).collect()
    }

    fn count(&mut self, name: &'static str, times: u64) {
        match self.0.iter_mut().find(|(known, _)| *known == name) {
            Some((_, count)) => *count += times,
            None => self.0.push((name, times)),
        }
    }
}

impl AddAssign<&Self> for Marks {
    fn add_assign(&mut self, other: &Self) {
        for (name, count) in other.iter() {
            self.count(name, count);
        }
    }
}

impl fmt::Display for Marks {
    /// One `name count` per line.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.iter().try_for_each(|(name, count)| writeln!(f, "  {name:<62}{count:>12}"))
    }
}

/// How a run ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// All invariants held, and the healed nodes recovered.
    Passed,
    /// A safety failure: an invariant was violated.
    Violated {
        /// The invariant.
        invariant: &'static str,
        /// How many inputs had been processed.
        at: u64,
        /// How it was violated.
        why: String,
    },
    /// An invariant could not be decided, because its search reached the step limit.
    Undecided {
        /// The invariant.
        invariant: &'static str,
        /// The reason.
        why: String,
    },
    /// A liveness failure: the healed nodes did not recover, or made no progress under load.
    Stuck {
        /// The invariant that reported it, or `at rest` for [`Subject::at_rest`](crate::Subject::at_rest).
        invariant: &'static str,
        /// What is missing.
        why: String,
    },
    /// The plan destroyed more disks than the state machine claims to tolerate, so progress is not required.
    Unrecoverable {
        /// What was destroyed.
        why: String,
    },
}

impl Verdict {
    /// Whether the run passed.
    pub const fn is_passed(&self) -> bool {
        matches!(self, Self::Passed)
    }

    /// Whether the plan expects this verdict.
    pub const fn meets(&self, expect: Expect) -> bool {
        match expect {
            Expect::Passed => matches!(self, Self::Passed),
            Expect::Unrecoverable => matches!(self, Self::Unrecoverable { .. }),
        }
    }

    /// The invariant that was violated, stuck or undecided.
    pub const fn invariant(&self) -> Option<&'static str> {
        match self {
            Self::Passed => None,
            Self::Violated { invariant, .. }
            | Self::Stuck { invariant, .. }
            | Self::Undecided { invariant, .. } => Some(invariant),
            Self::Unrecoverable { .. } => Some("recoverable"),
        }
    }
}

impl fmt::Display for Verdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Passed => f.write_str("passed"),
            Self::Violated { invariant, at, why } => {
                write!(f, "violated after {at} events: {invariant}: {why}")
            }
            Self::Undecided { invariant, why } => write!(f, "undecided: {invariant}: {why}"),
            Self::Stuck { invariant, why } => write!(f, "stuck: {invariant}: {why}"),
            Self::Unrecoverable { why } => write!(f, "unrecoverable: {why}"),
        }
    }
}

macro_rules! counters {
    ($($(#[$doc:meta])* $name:ident,)*) => {
        /// Counts of messages, faults and other events in a run or a whole check.
        #[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
        #[non_exhaustive]
        pub struct Counters { $($(#[$doc])* pub $name: u64,)* }

        impl Counters {
            /// Names and counts, in the order of declaration.
            pub fn iter(&self) -> impl Iterator<Item = (&'static str, u64)> {
                [$((stringify!($name), self.$name),)*].into_iter()
            }
        }

        impl AddAssign for Counters {
            fn add_assign(&mut self, other: Self) {
                $(self.$name += other.$name;)*
            }
        }
    };
}

counters! {
    /// Messages handed to the network.
    sent,
    /// Messages delivered, including duplicates.
    delivered,
    /// Messages lost at random.
    lost,
    /// Messages dropped by a partition.
    cut,
    /// Messages that arrived twice.
    duplicated,
    /// Old messages that arrived again.
    replayed,
    /// Messages with an unusually long delay.
    spiked,
    /// Messages dropped by a full link.
    overflowed,
    /// Messages that arrived corrupted and were discarded.
    corrupted,
    /// Messages to a node that was down.
    missed,
    /// Messages to nodes that do not exist.
    stray,
    /// Client commands submitted.
    commands,
    /// Client commands for a node that was down.
    unreachable,
    /// Events that machines emitted.
    told,
    /// Records handed to the disks.
    persisted,
    /// Syncs completed.
    syncs,
    /// Crashes that lost nothing that was handed to the disk.
    crashes_losing_nothing,
    /// Crashes that lost a suffix of the unsynced records.
    crashes_losing_suffix,
    /// Crashes that lost all unsynced records.
    crashes_losing_all,
    /// Crashes that lost any subset of the unsynced records.
    crashes_losing_subset,
    /// Crashes that left a torn write.
    crashes_torn,
    /// Crashes that lost unsynced pages of a write-ahead log.
    crashes_losing_pages,
    /// Records that crashes destroyed.
    records_lost,
    /// Crashes that left durable but unacknowledged records.
    never_told,
    /// Crashes between two effects of a step.
    crashes_mid_step,
    /// Restarts from an image.
    restarts,
    /// Checkpoints started.
    checkpoints,
    /// Checkpoints completed.
    checkpoints_done,
    /// Pauses.
    pauses,
    /// Partitions and isolations.
    cuts,
    /// Clogs.
    clogs,
    /// Clock jumps forward.
    jumps,
    /// Clock jumps back.
    jumps_back,
    /// Periods of slow syncs.
    slowed,
    /// Processes that exited because their disk was full.
    filled,
    /// Disks that were wiped.
    wipes,
    /// Write-ahead logs with bit rot in their synced part.
    rots,
    /// Misdirected writes.
    misdirections,
    /// Restarts that detected a corrupted write-ahead log.
    damage_noticed,
    /// Restarts that read a truncated write-ahead log, because the format cannot detect corruption at its
    /// very end.
    damage_missed,
    /// Faults triggered by an event rather than a time.
    triggered,
    /// Events that announced a new leader.
    leaders,
}

impl fmt::Display for Counters {
    /// Prints one `name count` per line. The last line lists everything that never happened.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (name, count) in self.iter().filter(|(_, count)| *count > 0) {
            writeln!(f, "  {name:<62}{count:>12}")?;
        }
        let never: Vec<_> = self.iter().filter(|(_, count)| *count == 0).map(|(name, _)| name).collect();
        if never.is_empty() { Ok(()) } else { writeln!(f, "  never: {}", never.join(", ")) }
    }
}
