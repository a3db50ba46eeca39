//! The clock of an event, which is a JSON object.

use alloc::{collections::BTreeMap, string::String};

use crate::{
    VClock,
    error::{TextError, TextMistake},
    text::Scanner,
};

/// Parses a JSON object of actors and counters. Also returns whether it has an entry for `own`, even if that
/// is zero.
pub(super) fn read_json(text: &str, own: &str) -> Result<(VClock<String>, bool), TextError> {
    let mut scanner = Scanner::new(text);
    scanner.space();
    if !scanner.take('{') {
        return Err(scanner.mistake(TextMistake::Open));
    }

    let mut entries = BTreeMap::new();
    scanner.space();
    while !scanner.take('}') {
        if !entries.is_empty() {
            if !scanner.take(',') {
                let mistake = if scanner.is_at_end() { TextMistake::Close } else { TextMistake::Comma };
                return Err(scanner.mistake(mistake));
            }
            scanner.space();
        }

        let start = scanner;
        if !scanner.starts_with('"') {
            let mistake = if scanner.is_at_end() { TextMistake::Close } else { TextMistake::Actor };
            return Err(scanner.mistake(mistake));
        }
        let (actor, counter) = scanner.entry()?;
        if entries.insert(actor, counter).is_some() {
            return Err(start.mistake(TextMistake::Twice));
        }
        scanner.space();
    }

    let has_own = entries.contains_key(own);
    Ok((scanner.end(entries.into_iter().collect())?, has_own))
}
