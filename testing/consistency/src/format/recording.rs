//! A recording, which is a header and a list of entries, whatever the format of its file.

use alloc::{borrow::Cow, string::String, vec::Vec};

use super::{
    Entry, FailedCas, Format, FormatError, Mistake, Reader, RecordedOp, Transactions, Value,
    assemble_transactions, awdit, dbcop, lines::newlines, native, plume, sessions::Sessions, write,
};

/// A recorded history: its entries in order, and its header.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Recording {
    /// Metadata of the history. Only the [native](Format::Native) format stores a model, an initial value,
    /// and the meaning of a failed compare-and-set. In logs of [Jepsen's etcd tests](Format::Etcd), a failed
    /// compare-and-set is a mismatch unless it has an error.
    pub header: Header,
    /// The invocations and completions.
    pub entries: Vec<Entry>,
}

/// Metadata of a history.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Header {
    /// The name of the model, as in `quorate check`.
    pub model: Option<String>,
    /// The initial value of the object.
    pub init: Option<Value>,
    /// The meaning of the order of the entries.
    pub order: Order,
    /// The meaning of a failed compare-and-set.
    pub failed_cas: FailedCas,
}

/// The meaning of the order of the entries.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Order {
    /// Real-time order.
    #[default]
    Time,
    /// The order within each process only.
    Sessions,
}

impl Recording {
    /// Parses a text. If there are only completions, each gets an invocation, and the history has no
    /// real-time order.
    ///
    /// Entries of the nemesis are skipped, as are those of other named processes that only record `:info`;
    /// a [`Reader`] counts them. Clients that have a name get the numbers after those of all other clients.
    ///
    /// # Errors
    /// Returns the first invalid line. A text without entries is also an error.
    pub fn read(text: &str, format: Format) -> Result<Self, FormatError> {
        Reader::default().read(text, format)
    }

    /// Writes the recording so that [`read`](Self::read) returns it again, with these exceptions: line
    /// numbers and session names change, only the native format keeps the header, and Plume's format splits
    /// an uncommitted transaction into its operations.
    ///
    /// # Errors
    /// Returns the line of the first entry that the format cannot represent.
    pub fn write(&self, format: Format) -> Result<String, FormatError> {
        let first = self.entries.first().map_or(1, |entry| entry.line);
        let with_line = |mistake| FormatError { line: first, mistake };
        if self.entries.is_empty() {
            return Err(with_line(Mistake::Empty));
        }

        let order = if format.is_of_sessions() { Order::Sessions } else { Order::Time };
        if format != Format::Native && order != self.header.order {
            return Err(with_line(Mistake::Unwritable(match order {
                Order::Time => "sessions without a real-time order",
                Order::Sessions => "a real-time order",
            })));
        }

        let text = match format {
            Format::Native => {
                let mut text = String::new();
                // Writing to a `String` cannot fail.
                let _ = native::write_header(&mut text, &self.header);
                let _ = self.entries.iter().try_for_each(|entry| native::write_entry(&mut text, entry));
                text
            }
            Format::Awdit => awdit::write(&Sessions::from_entries(&self.entries)?).unwrap_or_default(),
            Format::Plume => plume::write(&Sessions::from_entries(&self.entries)?).unwrap_or_default(),
            Format::Dbcop => dbcop::write(&Sessions::from_entries(&self.entries)?).unwrap_or_default(),
            Format::Edn | Format::Json | Format::Etcd => write(&self.entries, format),
        };
        self.check_round_trip(&text, format)?;
        Ok(text)
    }

    /// Reads the text again and compares. This finds what the format cannot express.
    fn check_round_trip(&self, text: &str, format: Format) -> Result<(), FormatError> {
        let reread = Self::read(text, format).map_or_default(|reread| reread.entries);
        let mut expected = Cow::Borrowed(&self.entries);
        if format.is_of_sessions() {
            let mut sessions = Sessions::from_entries(&self.entries)?;
            if format == Format::Plume {
                sessions = sessions.with_aborted_split();
            }
            expected = Cow::Owned(sessions.entries()?);
        }

        let is_same = |one: &Entry, other: &Entry| {
            let Entry { line: _, process, kind, f, value, key } = one;
            (process, kind, f, value, key)
                == (&other.process, &other.kind, &other.f, &other.value, &other.key)
        };
        for (index, entry) in expected.iter().enumerate() {
            if reread.get(index).is_none_or(|other| !is_same(entry, other)) {
                return Err(FormatError { line: entry.line, mistake: UNWRITABLE_ENTRY });
            }
        }
        if reread.len() > expected.len() {
            return Err(FormatError { line: 1, mistake: UNWRITABLE_ENTRY });
        }
        Ok(())
    }

    /// Builds transactions from the entries. Each value must be a list of `[f key value]`.
    ///
    /// # Errors
    /// As [`assemble_transactions`].
    pub fn transactions<O: RecordedOp>(&self) -> Result<Transactions<O>, FormatError> {
        let Transactions { history, lines } = assemble_transactions(&self.entries)?;
        let history = if self.header.order == Order::Time { history } else { history.without_real_time() };
        Ok(Transactions { history, lines })
    }
}

const UNWRITABLE_ENTRY: Mistake = Mistake::Unwritable("this entry");

/// Parses a text whose entries are in real-time order. Entries of the nemesis are skipped.
///
/// # Errors
/// Returns the first invalid line. A text without entries is also an error, as is a session format, which has
/// no real-time order: use [`Recording::read`] for those.
pub fn read(text: &str, format: Format) -> Result<Vec<Entry>, FormatError> {
    let recording = Recording::read(text, format)?;
    match recording.header.order {
        Order::Time => Ok(recording.entries),
        Order::Sessions => Err(FormatError { line: 1, mistake: Mistake::Timeless }),
    }
}

/// Converts bytes to text.
///
/// # Errors
/// Returns the first line that is not UTF-8.
pub fn text(bytes: &[u8]) -> Result<&str, FormatError> {
    core::str::from_utf8(bytes).map_err(|error| {
        let valid = bytes.get(..error.valid_up_to()).unwrap_or_default();
        let line = 1 + newlines(valid);
        FormatError { line, mistake: Mistake::NotText }
    })
}
