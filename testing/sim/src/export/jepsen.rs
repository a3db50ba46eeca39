use core::fmt::Write as _;

use crate::{
    export::{
        processes::Processes,
        value::{Keyword, Value, keyed},
    },
    history::{Entry, History, Kind},
};

/// An operation that can be exported to Jepsen and Porcupine.
///
/// ```
/// use quorate_machine::{Tag, Time};
/// use quorate_sim::{History, Kind, export::{Exported, Value}};
///
/// enum Op {
///     Write(u64),
///     Read(Option<u64>),
/// }
///
/// impl Exported for Op {
///     fn f(&self) -> &str {
///         match self {
///             Self::Write(_) => "write",
///             Self::Read(_) => "read",
///         }
///     }
///
///     fn value(&self) -> Value {
///         match self {
///             Self::Write(value) => (*value).into(),
///             Self::Read(value) => (*value).into(),
///         }
///     }
/// }
///
/// let mut history = History::new();
/// history.push(Tag(7), Kind::Invoke, Op::Write(3), Time::from_nanos(100));
/// history.push(Tag(8), Kind::Invoke, Op::Read(None), Time::from_nanos(150));
/// history.push(Tag(7), Kind::Ok, Op::Write(3), Time::from_nanos(300));
/// history.push(Tag(8), Kind::Ok, Op::Read(Some(3)), Time::from_nanos(400));
/// assert_eq!(history.jepsen(), "\
/// {:type :invoke, :f :write, :value 3, :process 0, :time 100, :index 0}
/// {:type :invoke, :f :read, :value nil, :process 1, :time 150, :index 1}
/// {:type :ok, :f :write, :value 3, :process 0, :time 300, :index 2}
/// {:type :ok, :f :read, :value 3, :process 1, :time 400, :index 3}
/// ");
/// ```
pub trait Exported {
    /// The name of the function, such as `read`, `write`, `cas` or `txn`.
    fn f(&self) -> &str;

    /// The argument of an invocation, or the result. For one register of many, use [`keyed`](super::keyed) to
    /// include the key.
    fn value(&self) -> Value;

    /// The key, if it has a field of its own, as in a key-value store.
    fn key(&self) -> Option<Value> {
        None
    }

    /// Whether the operation ran and changed nothing, because its condition did not hold. Jepsen writes
    /// `:fail` for this.
    fn is_refused(&self) -> bool {
        false
    }
}

/// An operation on one of many objects, with its key.
impl<K: Clone + Into<Value>, Op: Exported> Exported for (K, Op) {
    fn f(&self) -> &str {
        self.1.f()
    }

    fn value(&self) -> Value {
        keyed(self.0.clone(), self.1.value())
    }

    fn is_refused(&self) -> bool {
        self.1.is_refused()
    }
}

/// The kind of the entry in the exported history.
pub(super) fn kind<Op: Exported>(entry: &Entry<Op>) -> Kind {
    if entry.kind == Kind::Ok && entry.op.is_refused() { Kind::Fail } else { entry.kind }
}

impl<Op: Exported> History<Op> {
    /// Writes the history in Jepsen's format, with one EDN map per entry.
    ///
    /// Processes are numbered by Jepsen's rules. A number is reused after its operation has succeeded or
    /// failed, but never after an unknown outcome. A process with several operations keeps its number. Times
    /// are in nanoseconds of global virtual time.
    pub fn jepsen(&self) -> String {
        let mut processes = Processes::of(self);
        let mut lines = String::new();
        for (index, entry) in self.entries().iter().enumerate() {
            let key = entry.op.key().map_or_default(|key| format!(", :key {key}"));
            let kind = match kind(entry) {
                Kind::Invoke => "invoke",
                Kind::Ok => "ok",
                Kind::Fail => "fail",
                Kind::Info => "info",
            };

            let _ = writeln!(
                lines,
                "{{:type :{kind}, :f {f}, :value {value}{key}, :process {process}, :time {time}, :index {index}}}",
                f = Keyword(entry.op.f()),
                value = entry.op.value(),
                process = processes.number(entry),
                time = entry.at.as_nanos(),
            );
        }

        lines
    }
}
