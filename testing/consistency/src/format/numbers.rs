//! Numbers that EDN and JSON write in other ways than as whole numbers.

use alloc::{borrow::Cow, string::String, vec::Vec};

use super::{Mistake, Value};

/// Blanks the suffixes of numbers like `12N` and `1.50M`, which Clojure writes and the EDN reader does not
/// know. All other characters keep their places.
pub(super) fn without_suffixes(text: &str) -> Cow<'_, str> {
    let mut suffixes = Vec::new();
    let mut in_string = false;
    let mut in_comment = false;
    let mut token_start = 0;
    let mut bytes = text.bytes().enumerate();
    while let Some((offset, byte)) = bytes.next() {
        match byte {
            b'\n' if in_comment => {
                in_comment = false;
                token_start = offset + 1;
            }
            _ if in_comment => {}
            b'\\' => {
                bytes.next();
            }
            b'"' => {
                in_string = !in_string;
                token_start = offset + 1;
            }
            _ if in_string => {}
            b';' | b',' | b'(' | b')' | b'[' | b']' | b'{' | b'}' | b' ' | b'\t' | b'\r' | b'\n' => {
                if text.get(token_start..offset).is_some_and(has_suffix) {
                    suffixes.push(offset - 1);
                }
                in_comment = byte == b';';
                token_start = offset + 1;
            }
            _ => {}
        }
    }
    if !in_string && !in_comment && text.get(token_start..).is_some_and(has_suffix) {
        suffixes.push(text.len() - 1);
    }

    if suffixes.is_empty() {
        return Cow::Borrowed(text);
    }

    let mut plain = String::with_capacity(text.len());
    let mut copied = 0;
    for offset in suffixes {
        plain.push_str(&text[copied..offset]);
        plain.push(' ');
        copied = offset + 1;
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

/// Converts a floating-point number. A whole one, such as 10.0, becomes an integer. Any other becomes a word,
/// because histories only compare fractions.
pub(super) fn fraction(text: String) -> Result<Value, Mistake> {
    let whole = text.strip_suffix(".0").unwrap_or(&text);
    let is_plain = whole.bytes().all(|byte| byte.is_ascii_digit() || matches!(byte, b'.' | b'-'));
    if !is_plain || whole.bytes().filter(u8::is_ascii_digit).count() > DIGITS_MAX {
        return Err(Mistake::Unsupported(text));
    }
    Ok(whole.parse().map_or_else(|_| Value::Word(whole.into()), Value::Int))
}
