//! Splits a line into words, with the quoting of `redis-cli`: for inline commands, and for the prompts of
//! the `quorate` command.
//!
//! For that command and the tests of this crate; not part of the public API.

use thiserror::Error;

/// Which quotes start and end a quoted text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Quotes {
    /// As in Redis, a quoted text can start within a word.
    Anywhere,
    /// A quoted text is a whole word, so `it's` and `{"a":1}` need no quotes. A single quote at the end of a
    /// word always closes it, as in `'C:\'`.
    AroundWords,
}

/// An error in a line.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
pub enum QuoteError {
    /// A quote is not closed.
    #[error("a quote is not closed")]
    Unclosed,
    /// A closing quote is followed by something other than a space.
    #[error("there must be a space after a closing quote")]
    MissingSpace,
}

/// Splits a line at white space.
///
/// Between double quotes `\n`, `\r`, `\t`, `\b`, `\a` and `\xff` stand for bytes, and any other escaped byte
/// for itself. Between single quotes only `\'` is an escape.
///
/// # Errors
/// If a quote is not closed, or a closing quote does not end its word.
pub fn split(line: &[u8], quotes: Quotes) -> Result<Vec<Vec<u8>>, QuoteError> {
    let mut words = Vec::new();
    let mut rest = line.trim_ascii_start();
    while !rest.is_empty() {
        let mut word = Vec::new();
        rest = read_word(rest, quotes, &mut word)?;
        if !ends_word(rest) {
            return Err(QuoteError::MissingSpace);
        }

        words.push(word);
        rest = rest.trim_ascii_start();
    }

    Ok(words)
}

fn ends_word(rest: &[u8]) -> bool {
    rest.first().is_none_or(u8::is_ascii_whitespace)
}

/// Reads up to white space or a closing quote, and returns the rest of the line.
fn read_word<'a>(mut rest: &'a [u8], quotes: Quotes, word: &mut Vec<u8>) -> Result<&'a [u8], QuoteError> {
    loop {
        let may_quote = quotes == Quotes::Anywhere || word.is_empty();
        match rest {
            [b'"', after @ ..] if may_quote => return read_double_quoted(after, word),
            [b'\'', after @ ..] if may_quote => return read_single_quoted(after, quotes, word),
            [byte, after @ ..] if !byte.is_ascii_whitespace() => {
                word.push(*byte);
                rest = after;
            }
            _ => return Ok(rest),
        }
    }
}

fn read_double_quoted<'a>(mut rest: &'a [u8], word: &mut Vec<u8>) -> Result<&'a [u8], QuoteError> {
    loop {
        let (byte, after) = match rest {
            [] => return Err(QuoteError::Unclosed),
            [b'"', after @ ..] => return Ok(after),
            [b'\\', b'x', high, low, after @ ..] if high.is_ascii_hexdigit() && low.is_ascii_hexdigit() => {
                (hex_value(*high) << 4 | hex_value(*low), after)
            }
            [b'\\', b'n', after @ ..] => (b'\n', after),
            [b'\\', b'r', after @ ..] => (b'\r', after),
            [b'\\', b't', after @ ..] => (b'\t', after),
            [b'\\', b'b', after @ ..] => (0x08, after),
            [b'\\', b'a', after @ ..] => (0x07, after),
            [b'\\', byte, after @ ..] | [byte, after @ ..] => (*byte, after),
        };

        word.push(byte);
        rest = after;
    }
}

fn read_single_quoted<'a>(
    mut rest: &'a [u8],
    quotes: Quotes,
    word: &mut Vec<u8>,
) -> Result<&'a [u8], QuoteError> {
    loop {
        let (byte, after) = match rest {
            [] => return Err(QuoteError::Unclosed),
            [b'\'', after @ ..] => return Ok(after),
            [b'\\', b'\'', after @ ..] if quotes == Quotes::Anywhere || !ends_word(after) => (b'\'', after),
            [byte, after @ ..] => (*byte, after),
        };

        word.push(byte);
        rest = after;
    }
}

fn hex_value(digit: u8) -> u8 {
    match digit {
        b'0'..=b'9' => digit - b'0',
        _ => digit.to_ascii_lowercase() - b'a' + 10,
    }
}
