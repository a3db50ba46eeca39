use super::etcd;

/// A format of recorded histories.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Format {
    /// Maps with `:process`, `:type`, `:f` and `:value`, in a sequence, or in a single vector or list.
    Edn,
    /// Objects with the same names, in a sequence or in one array. Also porcupine's operations and events.
    Json,
    /// Lines of Jepsen's logs, `INFO  jepsen.util - 3 :invoke :write 4`, or of its `history.txt`,
    /// `3 :invoke :write 4`.
    Etcd,
    /// This crate's format, in JSON Lines: a header, then one line per invocation or completion. It can
    /// represent every [value](super::Value).
    Native,
    /// Sessions of register transactions, in AWDIT's format: `w KEY VALUE` and `r KEY VALUE`, with `-----`
    /// between transactions and `=====` between sessions.
    Awdit,
    /// Operations of register transactions, in the format of Plume and `PolySI`: `w(KEY,VALUE,SESSION,TXN)`
    /// and `r(KEY,VALUE,SESSION,TXN)`.
    Plume,
    /// Sessions of register transactions, in dbcop's JSON format.
    Dbcop,
}

impl Format {
    /// All formats.
    pub const ALL: [Self; 7] =
        [Self::Edn, Self::Json, Self::Etcd, Self::Native, Self::Awdit, Self::Plume, Self::Dbcop];

    /// Guesses the format from the beginning of the text.
    pub fn guess(text: &str) -> Self {
        let text = without_mark(text).trim_start();
        let inner = text.strip_prefix('[').map_or(text, str::trim_start);
        // The first name in an object.
        let name = inner.strip_prefix('{').and_then(|rest| rest.trim_start().strip_prefix('"'));
        let is_named = |names: &[&str]| {
            let begins =
                |name: &str, rest: &str| rest.strip_prefix(name).is_some_and(|end| end.starts_with('"'));
            name.is_some_and(|rest| names.iter().any(|name| begins(name, rest)))
        };
        let begins = |beginnings: &[&str]| beginnings.iter().any(|beginning| text.starts_with(beginning));
        if etcd::is_logged(text) || etcd::is_row(text) {
            Self::Etcd
        } else if begins(&["r(", "w("]) {
            Self::Plume
        } else if begins(&["r ", "w ", "---", "==="]) {
            Self::Awdit
        } else if text.starts_with('{') && (is_named(&["quorate"]) || is_native(text)) {
            Self::Native
        } else if text.starts_with('[') && inner.starts_with('[')
            || text.starts_with('{') && is_named(&["params", "info", "start", "end", "data"])
        {
            Self::Dbcop
        } else if name.is_some() {
            Self::Json
        } else {
            Self::Edn
        }
    }

    /// Whether the format records the order of transactions only within each session, not between sessions.
    pub const fn is_of_sessions(self) -> bool {
        matches!(self, Self::Awdit | Self::Plume | Self::Dbcop)
    }
}

/// Whether the first line describes a native history, with its names in any order.
fn is_native(text: &str) -> bool {
    let first = text.lines().next().unwrap_or_default();
    ["\"quorate\"", "\"history\"", "\"version\""].iter().all(|part| first.contains(part))
}

/// Removes the byte order mark that some editors write.
pub(super) fn without_mark(text: &str) -> &str {
    text.strip_prefix('\u{feff}').unwrap_or(text)
}
