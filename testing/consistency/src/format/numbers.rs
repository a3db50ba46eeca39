//! Converts numbers that may have a fraction.

use alloc::string::String;

use super::{Mistake, Value};

/// How many significant digits an `f64` preserves. With more, different numbers could become equal.
const DIGITS_MAX: usize = 15;

/// Converts a number without an exponent or trailing zeros, as `f64` prints it. A whole one becomes an integer.
/// Any other becomes a word, because histories only compare fractions.
pub(super) fn fraction(text: String) -> Result<Value, Mistake> {
    let is_plain = text.bytes().all(|byte| byte.is_ascii_digit() || matches!(byte, b'.' | b'-'));
    if !is_plain || text.bytes().filter(u8::is_ascii_digit).count() > DIGITS_MAX {
        return Err(Mistake::Unsupported(text));
    }
    Ok(text.parse().map_or(Value::Word(text), Value::Int))
}
