//! The bounds of a check.

/// How often each action may happen, in the whole cluster.
#[derive(Clone, Copy, Debug, PartialEq, Hash)]
pub struct Budget {
    /// Commands of [`Kind::Write`](crate::Kind::Write).
    pub writes: u8,
    /// Commands of [`Kind::Read`](crate::Kind::Read).
    pub reads: u8,
    /// Commands of [`Kind::Chore`](crate::Kind::Chore).
    pub chores: u8,
    /// Steps in which time passes. A heartbeat is one.
    pub timeouts: u8,
    /// Restarts, which lose the unsynced records.
    pub crashes: u8,
    /// Restarts with an empty disk.
    pub lost_disks: u8,
    /// Restarts that exchange a node's disk for the first one that it has lost, as if a path were corrected.
    pub returned_disks: u8,
    /// Duplications of one message.
    pub duplicates: u8,
}

impl Budget {
    /// Allows only deliveries, syncs and replies.
    pub const NONE: Self = Self {
        writes: 0,
        reads: 0,
        chores: 0,
        timeouts: 0,
        crashes: 0,
        lost_disks: 0,
        returned_disks: 0,
        duplicates: 0,
    };
}

/// How disks and the network behave in a complete search. Messages are reordered in any scope. They are also lost,
/// since a search checks the states in which they have not arrived.
#[derive(Clone, Copy, Debug)]
pub struct Scope {
    /// Whether a sync is a step of its own, so that a crash can lose records.
    pub slow_disk: bool,
    /// Whether work that is due waits for a step of its own, so that inputs are batched.
    pub batches: bool,
    /// Whether each message can arrive any number of times.
    pub duplicating: bool,
}

impl Scope {
    /// A node syncs and does all due work in the step of each input.
    pub const PLAIN: Self = Self { slow_disk: false, batches: false, duplicating: false };

    /// A sync is a step of its own.
    pub const SLOW_DISK: Self = Self { slow_disk: true, ..Self::PLAIN };

    /// A sync is a step of its own, and each message can arrive again.
    pub const DUPLICATES: Self = Self { duplicating: true, ..Self::SLOW_DISK };

    pub(crate) const WALK: Self = Self { batches: true, ..Self::SLOW_DISK };
}
