//! The names of the built-in models.

/// The built-in models that a recorded history can be checked against.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ObjectKind {
    /// Reads and writes.
    Register,
    /// Reads, writes, compare-and-sets.
    CasRegister,
    /// Atomic reads and writes of several registers.
    MultiRegister,
    /// A lock that is acquired and released.
    Mutex,
    /// Values are added, removed and looked up. A read returns all of them.
    Set,
    /// Additions and reads.
    Counter,
    /// First in, first out.
    Queue,
    /// A queue whose values are dequeued in any order.
    UnorderedQueue,
    /// Last in, first out.
    Stack,
    /// Gets, puts, appends, deletes, compare-and-sets.
    Kv,
    /// Appends and reads.
    List,
    /// Values are added, removed and counted.
    Bag,
    /// Appends return offsets. Values are read by offset.
    Log,
}

impl ObjectKind {
    /// All kinds.
    pub const ALL: [Self; 13] = [
        Self::Register,
        Self::CasRegister,
        Self::MultiRegister,
        Self::Mutex,
        Self::Set,
        Self::Counter,
        Self::Queue,
        Self::UnorderedQueue,
        Self::Stack,
        Self::Kv,
        Self::List,
        Self::Bag,
        Self::Log,
    ];

    /// The name in `quorate check` and in a [header](super::Header).
    pub const fn name(self) -> &'static str {
        match self {
            Self::Register => "register",
            Self::CasRegister => "cas-register",
            Self::MultiRegister => "multi-register",
            Self::Mutex => "mutex",
            Self::Set => "set",
            Self::Counter => "counter",
            Self::Queue => "queue",
            Self::UnorderedQueue => "unordered-queue",
            Self::Stack => "stack",
            Self::Kv => "kv",
            Self::List => "list",
            Self::Bag => "bag",
            Self::Log => "log",
        }
    }

    /// The kind with this name.
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|kind| kind.name() == name)
    }
}
