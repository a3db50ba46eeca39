//! The formats of recorded histories, and their detection.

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
        let text = without_byte_order_mark(text).trim_start();
        let first_element = text.strip_prefix('[').map_or(text, str::trim_start);
        let first_field = first_json_field(first_element);
        let is_object = text.starts_with('{');
        let is_nested_array = text.starts_with('[') && first_element.starts_with('[');
        let is_dbcop_object =
            is_object && matches!(first_field, Some("params" | "info" | "start" | "end" | "data"));
        let begins_with_any = |prefixes: &[&str]| prefixes.iter().any(|prefix| text.starts_with(prefix));

        if etcd::is_logged(text) || etcd::is_row(text) {
            Self::Etcd
        } else if begins_with_any(&["r(", "w("]) {
            Self::Plume
        } else if begins_with_any(&["r ", "w ", "---", "==="]) {
            Self::Awdit
        } else if is_object && is_native(text) {
            Self::Native
        } else if is_nested_array || is_dbcop_object {
            Self::Dbcop
        } else if after_first_quote(first_element).is_some() {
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

/// If the text begins like a JSON object, the text after the opening quote of its first field.
fn after_first_quote(text: &str) -> Option<&str> {
    text.strip_prefix('{')?.trim_start().strip_prefix('"')
}

/// If the text begins like a JSON object, the name of its first field.
fn first_json_field(text: &str) -> Option<&str> {
    let (name, _) = after_first_quote(text)?.split_once('"')?;
    Some(name)
}

/// Whether a JSON object is a native header: it begins with `quorate`, or its line has all parts in any
/// order.
fn is_native(text: &str) -> bool {
    if first_json_field(text) == Some("quorate") {
        return true;
    }
    let first_line = text.lines().next().unwrap_or_default();
    ["\"quorate\"", "\"history\"", "\"version\""].iter().all(|part| first_line.contains(part))
}

/// Removes the byte order mark that some editors write.
pub(super) fn without_byte_order_mark(text: &str) -> &str {
    text.strip_prefix('\u{feff}').unwrap_or(text)
}
