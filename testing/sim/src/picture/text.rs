//! Text for pictures.

use core::time::Duration;

use quorate_machine::Time;

use crate::recording::Done;

/// Wrappers whose names say nothing about their contents.
const WRAPPERS: [&str; 4] = ["Message { ", "Record { ", "Event { ", "Command { "];

/// Removes unnecessary characters from [`Debug`] output.
pub(crate) fn compact(debug: &str) -> String {
    let wrapper = WRAPPERS.iter().find_map(|wrapper| debug.strip_prefix(wrapper)?.strip_suffix(" }"));
    wrapper.unwrap_or(debug).replace(" { ", "{").replace(" }", "}").replace(": ", ":").replace(", ", ",")
}

/// The name at the beginning of [`Debug`] output. For a wrapper, it is the name of the first value inside.
pub(crate) fn name(debug: &str) -> &str {
    let debug = first_named_value(debug).unwrap_or(debug);
    let end = debug.find(|char: char| !(char.is_alphanumeric() || char == '_')).unwrap_or(debug.len());
    if end == 0 { debug } else { &debug[..end] }
}

/// If the text is that of a wrapper, its rest from the first field whose value is capitalized.
fn first_named_value(debug: &str) -> Option<&str> {
    let fields = WRAPPERS.iter().find_map(|wrapper| debug.strip_prefix(wrapper))?;
    let mut values = fields.split(": ").skip(1);
    values.find(|value| value.starts_with(char::is_uppercase))
}

/// The effects of a step, by their names: `persist 5 Entries, send n1 n3 Append`.
pub(crate) fn effects(done: &[Done]) -> String {
    // Each effect is a verb and a name. Consecutive messages with the same name share one verb.
    let mut effects: Vec<(String, String)> = Vec::new();
    for done in done {
        match done {
            Done::Sent { to, text, .. } => match effects.last_mut() {
                Some((verb, what)) if verb.starts_with("send") && *what == name(text) => {
                    *verb = format!("{verb} {to}");
                }
                _ => effects.push((format!("send {to}"), name(text).to_owned())),
            },
            Done::Persisted { ticket: Some(ticket), text } => {
                effects.push((format!("persist {}", ticket.0), name(text).to_owned()));
            }
            Done::Persisted { ticket: None, text } => {
                effects.push(("note".to_owned(), name(text).to_owned()));
            }
            Done::Told { text } => effects.push(("emit".to_owned(), name(text).to_owned())),
        }
    }

    effects.iter().map(|(verb, what)| format!("{verb} {what}")).collect::<Vec<_>>().join(", ")
}

/// A time in milliseconds, with microseconds as decimals.
pub(crate) fn millis(at: Time) -> String {
    let micros = at.as_nanos() / 1_000;
    format!("{}.{:03}", micros / 1_000, micros % 1_000)
}

/// A duration in its largest unit.
pub(crate) fn span(span: Duration) -> String {
    match span.as_millis() {
        0 => format!("{} µs", span.as_micros()),
        millis @ 1..10_000 => format!("{millis} ms"),
        millis => format!("{} s", millis / 1_000),
    }
}

/// Wraps the text into lines of at most `chars` characters, between words if possible. Cuts everything after
/// the last line.
pub(crate) fn wrap(text: &str, chars: usize, lines_max: usize) -> Vec<String> {
    // A word that is longer than a line is split.
    let words = text.split_whitespace().flat_map(|word| {
        let word: Vec<char> = word.chars().collect();
        word.chunks(chars.max(1)).map(|chunk| chunk.iter().collect()).collect::<Vec<String>>()
    });
    let mut lines: Vec<String> = Vec::new();

    for word in words {
        match lines.last_mut() {
            Some(line) if line.chars().count() + 1 + word.chars().count() <= chars => {
                line.push(' ');
                line.push_str(&word);
            }
            _ => lines.push(word),
        }
    }

    if lines.len() > lines_max {
        lines.truncate(lines_max);
        if let Some(line) = lines.last_mut() {
            line.push('…');
        }
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_text_is_broken_between_words() {
        assert_eq!(wrap("ab cd efghij k", 4, 9), ["ab", "cd", "efgh", "ij k"]);
        assert_eq!(wrap("ab cd ef", 5, 1), ["ab cd…"]);
    }

    #[test]
    fn debug_text_is_compacted() {
        assert_eq!(compact("Store(Version { number: 1, value: 100 })"), "Store(Version{number:1,value:100})");
        assert_eq!(name("Append { term: Term(1) }"), "Append");
        let wrapper = "Message { term: t2, body: Append { entries: [] } }";
        assert_eq!(
            (name(wrapper), compact(wrapper)),
            ("Append", "term:t2,body:Append{entries:[]}".to_owned())
        );
        assert_eq!(name("[1, 2]"), "[1, 2]");
    }
}
