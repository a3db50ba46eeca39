//! The common part of the formats that list register transactions by session: AWDIT, Plume and dbcop.

use alloc::{borrow::ToOwned as _, collections::BTreeMap, collections::BTreeSet, vec, vec::Vec};

use super::{Entry, Format, FormatError, Kind, Mistake, Transactions, Value, awdit, dbcop, guess, plume};
use crate::txn::{HistoryBuilder, Malformed, RegisterOp};

/// Register transactions by session, for formats without an order in time.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Sessions {
    transactions: Vec<Txn>,
    /// The index of each transaction that may get more operations, by its session and its number.
    indexes: BTreeMap<(u64, u64), usize>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Txn {
    line: usize,
    session: u64,
    pub(super) ops: Vec<RegisterOp<u64, u64>>,
    pub(super) is_aborted: bool,
}

impl Sessions {
    /// Adds an operation to the transaction with this number in this session.
    pub(super) fn add(&mut self, line: usize, session: u64, txn: u64, op: RegisterOp<u64, u64>) {
        let next = self.transactions.len();
        let index = *self.indexes.entry((session, txn)).or_insert(next);
        match self.transactions.get_mut(index) {
            Some(txn) => txn.ops.push(op),
            None => self.transactions.push(Txn { line, session, ops: vec![op], is_aborted: false }),
        }
    }

    /// Adds a transaction that did not commit.
    pub(super) fn add_aborted(
        &mut self,
        line: usize,
        session: u64,
        ops: impl IntoIterator<Item = RegisterOp<u64, u64>>,
    ) {
        self.transactions.push(Txn { line, session, ops: ops.into_iter().collect(), is_aborted: true });
    }

    /// Adds a transaction that committed.
    pub(super) fn add_committed(&mut self, line: usize, session: u64, ops: Vec<RegisterOp<u64, u64>>) {
        self.transactions.push(Txn { line, session, ops, is_aborted: false });
    }

    /// Treats 0 as the initial value of each key to which it is never written.
    pub(super) fn treat_zero_as_initial(&mut self) {
        let ops = self.transactions.iter().flat_map(|txn| &txn.ops);
        let keys_with_zero: BTreeSet<u64> =
            ops.filter_map(|op| if let RegisterOp::Write(key, 0) = op { Some(*key) } else { None }).collect();
        for op in self.transactions.iter_mut().flat_map(|txn| &mut txn.ops) {
            if let RegisterOp::Read(key, value @ Some(0)) = op
                && !keys_with_zero.contains(key)
            {
                *value = None;
            }
        }
    }

    /// Splits each aborted transaction into one per operation. This does not change the verdict about reads
    /// of its values.
    #[must_use]
    pub(super) fn with_aborted_split(self) -> Self {
        let mut transactions = Vec::new();
        for txn in self.transactions {
            if !txn.is_aborted {
                transactions.push(txn);
                continue;
            }
            for op in txn.ops {
                transactions.push(Txn { ops: vec![op], ..txn });
            }
        }
        Self { transactions, indexes: BTreeMap::new() }
    }

    /// The transactions of each session in order. Sessions are sorted by their first transactions.
    pub(super) fn by_session(&self) -> Vec<Vec<&Txn>> {
        let mut indexes: BTreeMap<u64, usize> = BTreeMap::new();
        let mut sessions: Vec<Vec<&Txn>> = Vec::new();
        for txn in &self.transactions {
            let index = *indexes.entry(txn.session).or_insert(sessions.len());
            if index == sessions.len() {
                sessions.push(Vec::new());
            }
            sessions[index].push(txn);
        }
        sessions
    }

    fn transactions(&self) -> Result<Transactions<RegisterOp<u64, u64>>, FormatError> {
        let mut builder = HistoryBuilder::new();
        let mut lines = Vec::new();
        for (process, session) in (0..).zip(self.by_session()) {
            for txn in session {
                let with_line = |error: Malformed| FormatError { line: txn.line, mistake: error.into() };
                builder.invoke(process, txn.ops.clone()).map_err(|refused| with_line(refused.why))?;
                let completed = if txn.is_aborted {
                    builder.fail(process)
                } else {
                    builder.ok(process, txn.ops.clone()).map_err(Malformed::from)
                };
                completed.map_err(with_line)?;
                lines.push(txn.line);
            }
        }
        Ok(Transactions { history: builder.finish().without_real_time(), lines })
    }

    /// Converts the transactions to entries, one after the other. The order between sessions has no meaning.
    pub(super) fn entries(&self) -> Result<Vec<Entry>, FormatError> {
        let mut entries = Vec::new();
        for (process, session) in (0..).zip(self.by_session()) {
            for txn in session {
                let kinds = [Kind::Invoke, if txn.is_aborted { Kind::Fail } else { Kind::Ok }];
                for kind in kinds {
                    let has_results = kind == Kind::Ok;
                    let ops = txn.ops.iter().map(|op| op_to_value(op, has_results)).collect::<Option<_>>();
                    let ops = ops.ok_or_else(|| FormatError {
                        line: txn.line,
                        mistake: Mistake::Unsupported("a number of 2⁶³ or more".to_owned()),
                    })?;
                    let f = "txn".to_owned();
                    let value = Value::List(ops);
                    entries.push(Entry { line: txn.line, process, kind, f, value, key: None });
                }
            }
        }
        Ok(entries)
    }

    /// Converts transactions on registers to sessions. Keys and values must be numbers.
    pub(super) fn from_entries(entries: &[Entry]) -> Result<Self, FormatError> {
        let mut sessions = Self::default();
        let mut open: BTreeMap<u64, usize> = BTreeMap::new();
        for (index, entry) in entries.iter().enumerate() {
            let with_line = |mistake| FormatError { line: entry.line, mistake };
            if entry.kind == Kind::Invoke {
                open.insert(entry.process, index);
                continue;
            }

            let invocation = open.remove(&entry.process).and_then(|index| entries.get(index));
            let invocation = invocation
                .ok_or_else(|| with_line(Mistake::Unwritable("a completion without an invocation")))?;
            match entry.kind {
                Kind::Ok => sessions.add_committed(
                    invocation.line,
                    entry.process,
                    numeric_ops(entry).map_err(with_line)?,
                ),
                Kind::Fail => {
                    sessions.add_aborted(
                        invocation.line,
                        entry.process,
                        numeric_ops(invocation).map_err(with_line)?,
                    );
                }
                Kind::Info | Kind::Invoke => return Err(with_line(UNKNOWN_OUTCOME)),
            }
        }

        match open.values().next().and_then(|index| entries.get(*index)) {
            Some(entry) => Err(FormatError { line: entry.line, mistake: UNKNOWN_OUTCOME }),
            None => Ok(sessions),
        }
    }
}

const UNKNOWN_OUTCOME: Mistake = Mistake::Unwritable("a transaction whose outcome is unknown");

/// Converts an operation to `[f key value]`. A read gets its value only if `has_results`. Returns `None` if a
/// number is too large.
fn op_to_value(op: &RegisterOp<u64, u64>, has_results: bool) -> Option<Value> {
    let int = |number: &u64| i64::try_from(*number).ok().map(Value::Int);
    let (f, key, value) = match op {
        RegisterOp::Write(key, value) => ("w", key, int(value)?),
        RegisterOp::Read(key, Some(value)) if has_results => ("r", key, int(value)?),
        RegisterOp::Read(key, _) => ("r", key, Value::Nil),
    };
    Some(Value::List(vec![Value::Word(f.to_owned()), int(key)?, value]))
}

fn numeric_ops(entry: &Entry) -> Result<Vec<RegisterOp<u64, u64>>, Mistake> {
    let number = |value: &Value| value.int().and_then(|number| u64::try_from(number).ok());
    let unwritable =
        || Mistake::Unwritable("anything but transactions of [:w KEY VALUE] and [:r KEY VALUE], of numbers");
    let parse_op = |op: &Value| {
        let [f, key, value] = op.list()? else { return None };
        match (f.name()?, value) {
            ("w", value) => Some(RegisterOp::Write(number(key)?, number(value)?)),
            ("r", Value::Nil) => Some(RegisterOp::Read(number(key)?, None)),
            ("r", value) => Some(RegisterOp::Read(number(key)?, Some(number(value)?))),
            _ => None,
        }
    };

    if entry.f != "txn" || entry.key.is_some() {
        return Err(unwritable());
    }
    let list = entry.value.list().ok_or_else(unwritable)?;
    list.iter().map(parse_op).collect::<Option<_>>().ok_or_else(unwritable)
}

pub(super) fn read(text: &str, format: Format) -> Result<Sessions, FormatError> {
    let text = guess::without_byte_order_mark(text);
    let sessions = match format {
        Format::Awdit => awdit::read(text)?,
        Format::Plume => plume::read(text)?,
        Format::Dbcop => dbcop::read(text)?,
        Format::Edn | Format::Json | Format::Etcd | Format::Native => {
            return Err(FormatError { line: 1, mistake: Mistake::Part("a session format") });
        }
    };
    if sessions.transactions.is_empty() {
        return Err(FormatError { line: 1, mistake: Mistake::Empty });
    }
    Ok(sessions)
}

/// Reads register transactions in a [session format](Format::is_of_sessions). Keys and values are numbers.
///
/// # Errors
/// Returns the first invalid line. A text without operations is also an error.
pub fn read_sessions(text: &str, format: Format) -> Result<Transactions<RegisterOp<u64, u64>>, FormatError> {
    read(text, format)?.transactions()
}
