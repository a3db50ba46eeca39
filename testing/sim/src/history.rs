use quorate_machine::{Tag, Time};

/// The invocations and completions of client operations, in global virtual time order.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct History<Op> {
    entries: Vec<Entry<Op>>,
    /// Whether the run drops its history.
    unkept: bool,
}

/// The invocation or completion of an operation. An operation that never completes has an unknown outcome, as
/// with [`Kind::Info`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry<Op> {
    /// The client, which runs one operation at a time. Often each command is its own client, identified by
    /// its tag.
    pub process: Tag,
    /// Whether this is the invocation, or which kind of completion.
    pub kind: Kind,
    /// The operation, or its result.
    pub op: Op,
    /// The global virtual time.
    pub at: Time,
}

/// The kind of an [`Entry`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Kind {
    /// The client sent a request.
    Invoke,
    /// The operation succeeded.
    Ok,
    /// The operation certainly had no effect.
    Fail,
    /// The outcome is unknown.
    Info,
}

impl<Op> History<Op> {
    /// An empty history.
    pub const fn new() -> Self {
        Self { entries: Vec::new(), unkept: false }
    }

    /// A history that discards all entries.
    pub(crate) const fn unkept() -> Self {
        Self { entries: Vec::new(), unkept: true }
    }

    /// Records the invocation or completion of an operation.
    pub fn push(&mut self, process: Tag, kind: Kind, op: Op, at: Time) {
        if !self.unkept {
            self.entries.push(Entry { process, kind, op, at });
        }
    }

    /// All entries in order.
    pub fn entries(&self) -> &[Entry<Op>] {
        &self.entries
    }
}
