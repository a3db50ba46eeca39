//! Limits the nesting and the numbers of EDN before it is parsed. For deep forms, the EDN reader would allocate
//! many times the size of the text, and dropping them would overflow the stack.

use alloc::{format, vec::Vec};

use super::{FormatError, Mistake, lines::Lines};

/// How many brackets and tags may be open at once. This is more than a value may have, because an entry may
/// also contain other data.
const OPEN_MAX: usize = 1024;

/// The length of the longest number. The EDN reader needs quadratic time for its digits.
const NUMBER_BYTES_MAX: usize = 1024;

/// A construct that the EDN reader has begun, and that a later token ends.
#[derive(PartialEq)]
enum Open {
    Bracket,
    /// A tag such as `#inst`, which ends with the next form.
    Tag,
    /// `#_`, which discards the next form.
    Discard,
}

/// Splits the text into tokens as the EDN reader does, and rejects it if too much is open or a number is too long.
pub(super) fn check(text: &str) -> Result<(), FormatError> {
    let mut open = Vec::new();
    let mut rest = text;
    while let Some(first) = rest.chars().next() {
        let after = &rest[first.len_utf8()..];
        let (next, opened) = match first {
            ';' => (skip_to(after, |c| matches!(c, '\n' | '\r')), None),
            '[' | '(' | '{' => (after, Some(Open::Bracket)),
            // The brace of a set is counted in the next round.
            '#' if after.starts_with('{') => (after, None),
            '#' if after.starts_with('_') => (&after[1..], Some(Open::Discard)),
            '#' => (skip_token(after), Some(Open::Tag)),
            _ if is_blank(first) => (after, None),
            _ => (end_form(first, after, &mut open), None),
        };
        open.extend(opened);
        if open.len() > OPEN_MAX {
            return Err(FormatError { line: Lines::new(text).of(rest), mistake: Mistake::Deep });
        }

        let token = &rest[..rest.len() - next.len()];
        if token.len() > NUMBER_BYTES_MAX && is_number(token) {
            let start = &token[..token.floor_char_boundary(20)];
            let mistake = Mistake::Unsupported(format!("{start}…"));
            return Err(FormatError { line: Lines::new(text).of(rest), mistake });
        }
        rest = next;
    }
    Ok(())
}

/// Skips a token that ends a form, and closes the constructs that end with it. `first` is its first
/// character, and `after` is the text after that.
fn end_form<'a>(first: char, after: &'a str, open: &mut Vec<Open>) -> &'a str {
    let rest = match first {
        ']' | ')' | '}' => {
            // Pop everything up to and including the innermost bracket.
            while open.pop().is_some_and(|last| last != Open::Bracket) {}
            after
        }
        '"' => {
            let mut is_escaped = false;
            let is_end = |c| {
                let was_escaped = is_escaped;
                is_escaped = !was_escaped && c == '\\';
                !was_escaped && c == '"'
            };
            skip_to(after, is_end).get(1..).unwrap_or_default()
        }
        // A character literal may begin with any character, even with a delimiter.
        '\\' => skip_to(after.strip_prefix(|_| true).unwrap_or(after), is_delimiter),
        _ => skip_token(after),
    };

    while open.last() == Some(&Open::Tag) {
        open.pop();
    }
    if open.last() == Some(&Open::Discard) {
        open.pop();
    }
    rest
}

/// The text from the first character for which `is_end` holds.
fn skip_to(text: &str, is_end: impl FnMut(char) -> bool) -> &str {
    &text[text.find(is_end).unwrap_or(text.len())..]
}

fn skip_token(text: &str) -> &str {
    skip_to(text, |c| is_delimiter(c) || c == '"')
}

fn is_number(token: &str) -> bool {
    token.trim_start_matches(['+', '-']).starts_with(|c: char| c.is_ascii_digit())
}

fn is_blank(c: char) -> bool {
    c.is_whitespace() || c == ','
}

fn is_delimiter(c: char) -> bool {
    is_blank(c) || matches!(c, ';' | '[' | ']' | '(' | ')' | '{' | '}')
}
