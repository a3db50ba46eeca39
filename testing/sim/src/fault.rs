use core::{fmt, time::Duration};

use quorate_machine::{NodeId, Time};

/// A set of the nodes n1 to n64.
#[derive(Clone, Copy, Default, PartialEq, Eq, Hash)]
pub struct NodeSet(u64);

impl NodeSet {
    /// The empty set.
    pub const EMPTY: Self = Self(0);

    /// The nodes n1 to `nodes`.
    pub fn first(nodes: u8) -> Self {
        (1..=u64::from(nodes)).map(NodeId).collect()
    }

    /// Adds `node`. The set ignores ids outside 1 to 64.
    #[must_use]
    pub const fn with(self, node: NodeId) -> Self {
        Self(self.0 | Self::bit(node))
    }

    /// Removes `node`.
    #[must_use]
    pub const fn without(self, node: NodeId) -> Self {
        Self(self.0 & !Self::bit(node))
    }

    /// Whether `node` is a member.
    pub const fn contains(self, node: NodeId) -> bool {
        self.0 & Self::bit(node) != 0
    }

    /// The number of members.
    pub const fn len(self) -> usize {
        self.0.count_ones() as usize
    }

    /// Whether the set is empty.
    pub const fn is_empty(self) -> bool {
        self.0 == 0
    }

    /// The members in ascending order.
    pub fn iter(self) -> impl Iterator<Item = NodeId> {
        (1..=64).map(NodeId).filter(move |node| self.contains(*node))
    }

    const fn bit(node: NodeId) -> u64 {
        if node.0 == 0 || node.0 > 64 { 0 } else { 1 << (node.0 - 1) }
    }
}

impl FromIterator<NodeId> for NodeSet {
    fn from_iter<I: IntoIterator<Item = NodeId>>(nodes: I) -> Self {
        nodes.into_iter().fold(Self::EMPTY, Self::with)
    }
}

impl fmt::Display for NodeSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (at, node) in self.iter().enumerate() {
            write!(f, "{}{node}", if at == 0 { "" } else { "," })?;
        }
        Ok(())
    }
}

impl fmt::Debug for NodeSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{{{self}}}")
    }
}

/// When a fault is injected. Counts start at 1 and continue across restarts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Trigger {
    /// At this global virtual time.
    At(Time),
    /// Right after the node handed its n-th record to its disk, with or without a ticket. The record is not
    /// synced yet. If the fault is a crash, the later effects of the same step never happen.
    AfterPersist {
        /// The node.
        node: NodeId,
        /// The number of the record.
        nth: u64,
    },
    /// Right after the node's n-th message left.
    AfterSend {
        /// The node.
        node: NodeId,
        /// The number of the message.
        nth: u64,
    },
    /// Right after the node emitted its n-th event.
    AfterEvent {
        /// The node.
        node: NodeId,
        /// The number of the event.
        nth: u64,
    },
    /// Right after the n-th event, on any node, for which
    /// [`Subject::is_leader_event`](crate::Subject::is_leader_event) returns true.
    AfterLeader {
        /// The number of the event.
        nth: u64,
    },
}

/// The target of a fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Who {
    /// This node.
    Node(NodeId),
    /// The node that triggered the fault. Not valid with [`Trigger::At`].
    It,
}

/// Which unsynced records a crash loses. Except with [`Loss::Subset`], the remaining records are a prefix
/// that includes every acknowledged one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Loss {
    /// None. All records are durable, even those that were not acknowledged.
    Nothing,
    /// A random suffix.
    Suffix,
    /// All of them.
    All,
    /// A random subset. This breaks the storage contract, so use it only for state machines that claim to
    /// tolerate it.
    Subset,
    /// A torn write: the write-ahead log ends in the middle of an unsynced record. Same as `Suffix` if the
    /// subject does not [encode](crate::Subject::encode) its records.
    Torn,
    /// Reordered writes: each unsynced page of the write-ahead log is independently written or missing. Same
    /// as `Suffix` if the subject does not encode its records.
    Pages,
}

/// A fault that the simulator can inject.
#[doc(alias("nemesis", "fault injection"))]
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Fault {
    /// The process crashes, and later restarts from its disk.
    #[doc(alias("kill", "bounce", "restart"))]
    Crash {
        /// The node.
        who: Who,
        /// How long the process is down.
        down: Duration,
        /// What its disk loses.
        loss: Loss,
    },
    /// The process pauses, as in a long garbage collection or a VM migration. Afterwards it handles its
    /// backlog in order.
    Pause {
        /// The node.
        who: Who,
        /// How long the pause lasts.
        span: Duration,
    },
    /// A network partition: messages from one set of nodes to the other are lost.
    #[doc(alias = "partition")]
    Cut {
        /// The senders.
        from: NodeSet,
        /// The receivers.
        to: NodeSet,
        /// Whether messages in the other direction are lost, too.
        both: bool,
        /// How long the partition lasts.
        span: Duration,
    },
    /// Partitions one node from all others, in both directions.
    Isolate {
        /// The node.
        who: Who,
        /// How long the isolation lasts.
        span: Duration,
    },
    /// Messages are held back, and all delivered when the fault ends.
    #[doc(alias = "hold")]
    Clog {
        /// The senders.
        from: NodeSet,
        /// The receivers.
        to: NodeSet,
        /// Whether messages in the other direction are held back, too.
        both: bool,
        /// How long this lasts.
        span: Duration,
    },
    /// The node's clock jumps forward or back.
    Jump {
        /// The node.
        who: Who,
        /// The size of the jump.
        by: Duration,
        /// Whether the clock is set back.
        back: bool,
    },
    /// A slow disk: syncs that start during the fault take longer.
    Slow {
        /// The node.
        who: Who,
        /// How much longer.
        by: Duration,
        /// How long this lasts.
        span: Duration,
    },
    /// The disk is full. The next write fails and the process exits. It restarts when there is space again.
    #[doc(alias = "ENOSPC")]
    Full {
        /// The node.
        who: Who,
        /// How long the disk is full.
        span: Duration,
    },
    /// Disk loss: the process stops and its disk is erased. The node stays down, unless
    /// [`Subject::survives_wipe`](crate::Subject::survives_wipe) lets it return.
    Wipe {
        /// The node.
        who: Who,
        /// How long the node is down, if it may return. It then starts with an empty disk.
        down: Duration,
    },
    /// Bit rot: a few synced bits of the write-ahead log flip. When the next start detects this, the node
    /// stays down.
    Rot {
        /// The node.
        who: Who,
    },
    /// A misdirected write: one frame of the write-ahead log overwrites another. When the next start detects
    /// this, the node stays down.
    Misdirect {
        /// The node.
        who: Who,
    },
}

impl Fault {
    /// The target, if the fault has a single one.
    pub(crate) const fn who(&self) -> Option<Who> {
        match *self {
            Self::Crash { who, .. }
            | Self::Pause { who, .. }
            | Self::Isolate { who, .. }
            | Self::Jump { who, .. }
            | Self::Slow { who, .. }
            | Self::Full { who, .. }
            | Self::Wipe { who, .. }
            | Self::Rot { who }
            | Self::Misdirect { who } => Some(who),
            Self::Cut { .. } | Self::Clog { .. } => None,
        }
    }

    /// How long the fault lasts, if it ends.
    pub(crate) const fn span(&self) -> Option<Duration> {
        match *self {
            Self::Crash { down, .. } | Self::Wipe { down, .. } => Some(down),
            Self::Pause { span, .. }
            | Self::Cut { span, .. }
            | Self::Isolate { span, .. }
            | Self::Clog { span, .. }
            | Self::Slow { span, .. }
            | Self::Full { span, .. } => Some(span),
            Self::Jump { .. } | Self::Rot { .. } | Self::Misdirect { .. } => None,
        }
    }

    /// Whether the fault's target is the node that triggered it.
    pub(crate) const fn targets_trigger(&self) -> bool {
        matches!(self.who(), Some(Who::It))
    }

    /// Whether the fault damages the bytes of records.
    pub(crate) const fn corrupts_bytes(&self) -> bool {
        matches!(
            self,
            Self::Crash { loss: Loss::Torn | Loss::Pages, .. } | Self::Rot { .. } | Self::Misdirect { .. }
        )
    }
}
