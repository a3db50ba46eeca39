//! The entry point of parsing, and the state that the parsers of all formats share.

use alloc::{borrow::ToOwned as _, collections::BTreeMap, string::String};

use super::{
    Entry, FailedCas, Format, FormatError, Header, Kind, Mistake, Order, Recording, Value, edn, etcd, guess,
    json, native, partial, sessions,
};

/// Parses histories like [`Recording::read`], but takes options, and counts the entries that it skips.
///
/// ```
/// use quorate_consistency::format::{Format, Reader};
///
/// let mut reader = Reader::default();
/// let recording = reader.read(":nemesis :info :kill nil\n0 :invoke :read nil", Format::Etcd)?;
/// assert_eq!(recording.entries.len(), 1);
/// assert!(reader.skipped().eq([("nemesis", 1)]));
/// # Ok::<(), quorate_consistency::format::FormatError>(())
/// ```
#[derive(Clone, Debug, Default)]
pub struct Reader {
    /// The caller's override of what a failed compare-and-set means.
    failed_cas: Option<FailedCas>,
    /// Whether a Porcupine call at the time of its client's last return follows that return.
    pub(super) orders_ties: bool,
    /// The number of skipped entries of each named process.
    skipped: BTreeMap<String, usize>,
    /// The clients that have a name, with their provisional numbers, which count up from
    /// `FIRST_NAMED_CLIENT`.
    clients: BTreeMap<String, u64>,
}

/// The first provisional number of a named client. It is above all process numbers in a file.
const FIRST_NAMED_CLIENT: u64 = 1 << 63;

impl Reader {
    /// Overrides what a failed compare-and-set means. Default: the meaning in the format.
    #[must_use]
    pub const fn with_failed_cas(mut self, failed_cas: FailedCas) -> Self {
        self.failed_cas = Some(failed_cas);
        self
    }

    /// Puts a Porcupine call at the time of its client's last return after that return, so that it stays in
    /// its session. Porcupine lets the two overlap, so this is only for checks that need sessions.
    ///
    /// This is for the `quorate` command, and not a part of the stable API.
    #[doc(hidden)]
    #[must_use]
    pub const fn with_ordered_ties(mut self) -> Self {
        self.orders_ties = true;
        self
    }

    /// Parses a text, as [`Recording::read`] describes.
    ///
    /// # Errors
    /// Returns the first invalid line. A text without entries is also an error.
    pub fn read(&mut self, text: &str, format: Format) -> Result<Recording, FormatError> {
        self.skipped.clear();
        self.clients.clear();

        let text = guess::without_byte_order_mark(text);
        let mut recording = match format {
            Format::Edn => partial::fill_in(edn::read(text, self)?)?,
            Format::Json => partial::fill_in(json::read(text, self)?)?,
            Format::Etcd => etcd::read(text, self)?,
            Format::Native => native::read(text)?,
            Format::Awdit | Format::Plume | Format::Dbcop => {
                let header = Header { order: Order::Sessions, ..Header::default() };
                Recording { header, entries: sessions::read(text, format)?.entries()? }
            }
        };

        if recording.entries.is_empty() {
            return Err(FormatError { line: 1, mistake: Mistake::Empty });
        }
        if !self.clients.is_empty() {
            number_named_clients(&mut recording.entries);
        }
        recording.header.failed_cas = self.failed_cas.unwrap_or(recording.header.failed_cas);
        Ok(recording)
    }

    /// The processes whose entries the last [`read`](Self::read) skipped, with the number of these entries.
    pub fn skipped(&self) -> impl Iterator<Item = (&str, usize)> {
        self.skipped.iter().map(|(process, count)| (process.as_str(), *count))
    }

    /// The provisional number of a process that has a name, or `None` if its entry is skipped. A fault
    /// injector is called `nemesis`, or only records `:info`. Any other process is a client.
    pub(super) fn client(&mut self, name: &str, kind: Option<Kind>) -> Option<u64> {
        if let Some(process) = self.clients.get(name) {
            return Some(*process);
        }
        if name.trim_start_matches(':').eq_ignore_ascii_case("nemesis") || kind == Some(Kind::Info) {
            *self.skipped.entry(name.to_owned()).or_default() += 1;
            return None;
        }
        let process = FIRST_NAMED_CLIENT + self.clients.len() as u64;
        self.clients.insert(name.to_owned(), process);
        Some(process)
    }

    /// Handles the `error` of an entry. If failures of compare-and-set count as mismatches, one that has an
    /// error was not executed at all. Its value is then replaced, so that [`Entry::is_error`] holds.
    pub(super) fn apply_error(&self, entry: &mut Entry, error: &str, format_default: FailedCas) {
        let is_mismatch = self.failed_cas.unwrap_or(format_default) == FailedCas::Mismatch;
        // Maelstrom reports a mismatch as this error.
        if is_mismatch && entry.is_failed_cas() && !error.contains("precondition-failed") {
            entry.value = Value::Word("error".to_owned());
        }
    }
}

/// Gives the clients that have a name the numbers after those of all other clients.
fn number_named_clients(entries: &mut [Entry]) {
    let numbers = entries.iter().map(|entry| entry.process).filter(|process| *process < FIRST_NAMED_CLIENT);
    let first = numbers.max().map_or(0, |last| last + 1);
    for entry in entries.iter_mut().filter(|entry| entry.process >= FIRST_NAMED_CLIENT) {
        entry.process = entry.process - FIRST_NAMED_CLIENT + first;
    }
}
