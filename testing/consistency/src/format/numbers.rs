//! Numbers that EDN and JSON write in other ways than as whole numbers.

use alloc::{borrow::Cow, string::String, vec::Vec};

use super::{Mistake, Value};

/// Blanks the suffixes of numbers like `12N` and `1.50M`, which Clojure writes and the EDN reader does not
/// know. All other characters keep their places.
pub(super) fn without_suffixes(text: &str) -> Cow<'_, str> {
    let mut found = Vec::new();
    let (mut is_string, mut is_comment, mut start) = (false, false, 0);
    let mut bytes = text.bytes().enumerate();
    while let Some((at, byte)) = bytes.next() {
        let ends = |start: usize| text.get(start..at).is_some_and(has_suffix).then(|| at - 1);
        match byte {
            b'\n' if is_comment => (is_comment, start) = (false, at + 1),
            _ if is_comment => {}
            b'\\' => drop(bytes.next()),
            b'"' => (is_string, start) = (!is_string, at + 1),
            _ if is_string => {}
            b';' | b',' | b'(' | b')' | b'[' | b']' | b'{' | b'}' | b' ' | b'\t' | b'\r' | b'\n' => {
                found.extend(ends(start));
                (is_comment, start) = (byte == b';', at + 1);
            }
            _ => {}
        }
    }
    if !is_string && !is_comment && text.get(start..).is_some_and(has_suffix) {
        found.push(text.len() - 1);
    }
    if found.is_empty() {
        return Cow::Borrowed(text);
    }
    let mut plain = String::with_capacity(text.len());
    let mut copied = 0;
    for at in found {
        plain.push_str(&text[copied..at]);
        plain.push(' ');
        copied = at + 1;
    }
    plain.push_str(&text[copied..]);
    Cow::Owned(plain)
}

/// How many digits a number with a point may have, so that different ones remain different.
const DIGITS_MAX: usize = 15;

fn has_suffix(word: &str) -> bool {
    let digits = |word: &str| {
        let word = word.strip_prefix(['-', '+']).unwrap_or(word);
        let is_number = word.starts_with(|first: char| first.is_ascii_digit())
            && word.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.')
            && word.bytes().filter(|byte| *byte == b'.').count() <= 1;
        is_number.then_some(word.len())
    };
    match (word.strip_suffix('N'), word.strip_suffix('M')) {
        (Some(whole), _) => !whole.contains('.') && digits(whole).is_some(),
        (_, Some(decimal)) => digits(decimal).is_some_and(|count| count <= DIGITS_MAX + 1),
        (None, None) => false,
    }
}

/// A whole number if it is one, like 10.0; otherwise a word, because histories only compare fractions.
pub(super) fn fraction(shown: String) -> Result<Value, Mistake> {
    let whole = shown.strip_suffix(".0").unwrap_or(&shown);
    let is_plain = whole.bytes().all(|byte| byte.is_ascii_digit() || matches!(byte, b'.' | b'-'));
    if !is_plain || whole.bytes().filter(u8::is_ascii_digit).count() > DIGITS_MAX {
        return Err(Mistake::Unsupported(shown));
    }
    Ok(whole.parse().map_or_else(|_| Value::Word(whole.into()), Value::Int))
}
