use alloc::{borrow::ToOwned as _, string::String};

use super::{FormatError, Mistake, Value};

/// A recorded invocation or completion of an operation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// The line on which the entry starts, counted from 1.
    pub line: usize,
    /// The process.
    pub process: u64,
    /// Whether this is the invocation, or which kind of completion.
    pub kind: Kind,
    /// The name of the operation, such as `read`.
    pub f: String,
    /// The argument or the result.
    pub value: Value,
    /// The key, if it is separate from the value.
    pub key: Option<Value>,
}

/// The kind of an [`Entry`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Kind {
    /// The operation was invoked.
    Invoke,
    /// The operation was executed.
    Ok,
    /// The operation certainly had no effect.
    Fail,
    /// The outcome is unknown.
    Info,
}

/// Marks an entry without a process. No process number in a file is this large.
pub(super) const UNNAMED: u64 = u64::MAX;

impl Kind {
    /// The kind with this name.
    pub fn named(name: &str) -> Option<Self> {
        match name {
            "invoke" => Some(Self::Invoke),
            "ok" => Some(Self::Ok),
            "fail" => Some(Self::Fail),
            "info" => Some(Self::Info),
            _ => None,
        }
    }
}

impl Entry {
    /// Whether the entry has an error in place of its value.
    pub const fn is_error(&self) -> bool {
        matches!(self.value, Value::Word(_))
    }

    /// Makes an entry of these fields. Returns `None` for an entry of the nemesis, whose process is a name.
    /// All other fields are ignored, whatever their values are.
    pub(super) fn from_fields(
        line: usize,
        mut field: impl FnMut(&str) -> Result<Option<Value>, Mistake>,
    ) -> Result<Option<Self>, FormatError> {
        let mut fields = || {
            let process = match field("process")? {
                Some(Value::Int(process)) => u64::try_from(process).ok(),
                Some(Value::Word(name) | Value::Text(name)) if name.parse::<f64>().is_err() => {
                    return Ok(None);
                }
                None | Some(Value::Nil) => Some(UNNAMED),
                _ => None,
            };
            let process = process.ok_or(Mistake::Part("a :process that is a number"))?;
            let kind = field("type")?.as_ref().and_then(Value::name).and_then(Kind::named);
            let kind = kind.ok_or(Mistake::Part("a :type: :invoke, :ok, :fail or :info"))?;
            let value = field("value")?.unwrap_or_default();
            let f = match (field("f")?, &value) {
                (Some(Value::Word(f) | Value::Text(f)), _) => Some(f),
                // Elle's examples omit the name when all operations are transactions.
                (None, Value::List(_)) => Some("txn".to_owned()),
                _ => None,
            };
            let f = f.ok_or(Mistake::Part("an :f, its operation"))?;
            Ok(Some(Self { line, process, kind, f, value, key: field("key")? }))
        };
        fields().map_err(|mistake| FormatError { line, mistake })
    }
}
