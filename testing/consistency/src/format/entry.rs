//! The entries of a recording, which all formats have in common.

use alloc::{
    borrow::ToOwned as _,
    string::{String, ToString as _},
};

use super::{FailedCas, FormatError, Mistake, Reader, Value};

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

    pub(super) fn is_failed_cas(&self) -> bool {
        self.kind == Kind::Fail && self.f == "cas"
    }

    /// Makes an entry of these fields. Returns `None` for an entry that the reader skips. All other fields
    /// are ignored, whatever their values are. `field` looks up a field by its name.
    pub(super) fn from_fields(
        line: usize,
        reader: &mut Reader,
        field: impl FnMut(&str) -> Result<Option<Value>, Mistake>,
    ) -> Result<Option<Self>, FormatError> {
        Self::parse_fields(line, reader, field).map_err(|mistake| FormatError { line, mistake })
    }

    fn parse_fields(
        line: usize,
        reader: &mut Reader,
        mut field: impl FnMut(&str) -> Result<Option<Value>, Mistake>,
    ) -> Result<Option<Self>, Mistake> {
        let kind = field("type")?.as_ref().and_then(Value::name).and_then(Kind::named);
        let process = match field("process")? {
            Some(Value::Int(process)) => u64::try_from(process).ok(),
            // A string that contains a number is rejected, instead of being treated as the name of a client.
            Some(Value::Word(name) | Value::Text(name)) if name.parse::<f64>().is_err() => {
                let Some(process) = reader.client(&name, kind) else { return Ok(None) };
                Some(process)
            }
            None | Some(Value::Nil) => Some(UNNAMED),
            _ => None,
        };
        let process = process.ok_or(Mistake::Part("a :process that is a number"))?;
        let kind = kind.ok_or(Mistake::Part("a :type: :invoke, :ok, :fail or :info"))?;

        let value = field("value")?.unwrap_or_default();
        let f = match (field("f")?, &value) {
            (Some(Value::Word(f) | Value::Text(f)), _) => Some(f),
            // Elle's examples omit the name when all operations are transactions.
            (None, Value::List(_)) => Some("txn".to_owned()),
            _ => None,
        };
        let f = f.ok_or(Mistake::Part("an :f, its operation"))?;

        let mut entry = Self { line, process, kind, f, value, key: field("key")? };
        if entry.is_failed_cas() {
            // An error may be of any type, even one that is no `Value`.
            let error = field("error").unwrap_or_else(|mistake| Some(Value::Text(mistake.to_string())));
            if let Some(error) = error.filter(|error| *error != Value::Nil) {
                reader.apply_error(&mut entry, &error.to_string(), FailedCas::NotDone);
            }
        }
        Ok(Some(entry))
    }
}
