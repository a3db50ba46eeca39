//! Number literals that are not plain integers: those with a Clojure suffix, and those with a fraction.

use alloc::{borrow::Cow, string::String, vec::Vec};

use super::{Mistake, Value};

/// Replaces the suffixes of numbers like `12N` and `1.50M` by spaces. Clojure writes them, and the EDN reader
/// does not support them. All other characters keep their offsets.
pub(super) fn without_suffixes(text: &str) -> Cow<'_, str> {
    let mut suffix_offsets = Vec::new();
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
            // An escaped character has no special meaning.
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
                    suffix_offsets.push(offset - 1);
                }
                in_comment = byte == b';';
                token_start = offset + 1;
            }
            _ => {}
        }
    }
    if !in_string && !in_comment && text.get(token_start..).is_some_and(has_suffix) {
        suffix_offsets.push(text.len() - 1);
    }

    if suffix_offsets.is_empty() {
        return Cow::Borrowed(text);
    }

    let mut plain = String::with_capacity(text.len());
    let mut copied = 0;
    for offset in suffix_offsets {
        plain.push_str(&text[copied..offset]);
        plain.push(' ');
        copied = offset + 1;
    }
    plain.push_str(&text[copied..]);
    Cow::Owned(plain)
}

/// How many significant digits an `f64` preserves. With more, different numbers could become equal.
const DIGITS_MAX: usize = 15;

/// Whether a token is an integer with `N`, or a decimal with `M` that is short enough to be read exactly.
fn has_suffix(token: &str) -> bool {
    if let Some(integer) = token.strip_suffix('N') {
        return !integer.contains('.') && unsigned_len(integer).is_some();
    }
    let Some(decimal) = token.strip_suffix('M') else { return false };
    // The length includes the decimal point.
    unsigned_len(decimal).is_some_and(|len| len <= DIGITS_MAX + 1)
}

/// The length of a decimal number without its sign, or `None` if the text is not such a number.
fn unsigned_len(text: &str) -> Option<usize> {
    let unsigned = text.strip_prefix(['-', '+']).unwrap_or(text);
    let is_number = unsigned.starts_with(|first: char| first.is_ascii_digit())
        && unsigned.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.')
        && unsigned.bytes().filter(|byte| *byte == b'.').count() <= 1;
    is_number.then_some(unsigned.len())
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
