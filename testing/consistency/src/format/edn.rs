//! Jepsen's histories in EDN, the data notation of Clojure.

use alloc::{borrow::ToOwned as _, collections::BTreeSet, format, string::ToString as _, vec::Vec};

use clojure_reader::edn::{self, Edn};

use super::{Entry, FormatError, Mistake, Reader, Value, lines::newlines, nesting, numbers};

/// Reads a sequence of entries, or a single vector or list of them.
pub(super) fn read(text: &str, reader: &mut Reader) -> Result<Vec<Entry>, FormatError> {
    nesting::check(text)?;
    let mut cursor = Cursor { rest: text, line: 1 };
    let mut entries = Vec::new();
    cursor.skip_blank();

    let close = match cursor.rest.chars().next() {
        Some('[') => Some(']'),
        Some('(') => Some(')'),
        _ => None,
    };
    if close.is_some() {
        cursor.advance_to(&cursor.rest[1..]);
    }

    loop {
        cursor.skip_blank();
        match (cursor.rest.chars().next(), close) {
            (None, None) => return Ok(entries),
            (None, Some(close)) => {
                return Err(cursor.syntax_error(format!("`{close}` is missing at the end")));
            }
            (Some(next), Some(close)) if next == close => break,
            (Some(_), _) => {}
        }

        let line = cursor.line;
        let (form, rest) = edn::read(cursor.rest).map_err(|error| FormatError {
            // The EDN reader's own line number would also count other characters than line feeds.
            line: line + newlines(cursor.rest.as_bytes().get(..error.ptr.unwrap_or(0)).unwrap_or_default()),
            mistake: Mistake::Syntax(format!("invalid EDN: {:?}", error.code)),
        })?;
        entries.extend(parse_entry(line, &form, reader)?);
        cursor.advance_to(rest);
    }

    cursor.advance_to(&cursor.rest[1..]);
    cursor.skip_blank();
    if cursor.rest.is_empty() {
        Ok(entries)
    } else {
        Err(cursor.syntax_error("unexpected trailing text".to_owned()))
    }
}

#[expect(clippy::wildcard_enum_match_arm, reason = "no other form, present or future, is an entry")]
fn parse_entry(line: usize, form: &Edn<'_>, reader: &mut Reader) -> Result<Option<Entry>, FormatError> {
    let map = match form {
        Edn::Map(map) => Some(map),
        // A record, as Jepsen prints its operations.
        Edn::Tagged(_, form) => {
            if let Edn::Map(map) = &**form {
                Some(map)
            } else {
                None
            }
        }
        _ => None,
    };

    let map = map.ok_or(FormatError { line, mistake: Mistake::Part("to be a map") })?;
    Entry::from_fields(line, reader, |name| {
        let field = map.get(&Edn::Key(name.into())).or_else(|| map.get(&Edn::Str(name.into())));
        field.map(|form| convert(form, 0)).transpose()
    })
}

/// Reads one value, for instance from a command line.
pub(super) fn value(text: &str) -> Result<Value, Mistake> {
    value_before(text, None).map(|(value, _)| value)
}

/// Reads one value, which may be followed by `end` and anything else. Also returns what follows.
pub(super) fn value_before(text: &str, end: Option<char>) -> Result<(Value, &str), Mistake> {
    nesting::check(text).map_err(|error| error.mistake)?;
    let (form, rest) =
        edn::read(text).map_err(|error| Mistake::Syntax(format!("invalid EDN: {:?}", error.code)))?;

    let is_followed_by_end = end.is_some_and(|end| rest.trim_start_matches(' ').starts_with(end));
    if rest.trim().is_empty() || is_followed_by_end {
        Ok((convert(&form, 0)?, rest.trim_start()))
    } else {
        Err(Mistake::Syntax("unexpected trailing text".to_owned()))
    }
}

/// The tags that Jepsen's pairs of a key and a value may have, besides plain vectors.
const TUPLE_TAGS: [&str; 3] =
    ["jepsen.independent/tuple", "clojure.lang.MapEntry", "jepsen.independent.Tuple"];

/// How far the point of a decimal may be from its last digit, which may be one of many trailing zeros.
const SCALE_MAX: u64 = 1_000;

/// A position in the text.
struct Cursor<'a> {
    rest: &'a str,
    line: usize,
}

impl<'a> Cursor<'a> {
    fn advance_to(&mut self, rest: &'a str) {
        let skipped = &self.rest[..self.rest.len() - rest.len()];
        self.line += newlines(skipped.as_bytes());
        self.rest = rest;
    }

    /// Skips whitespace, commas and comments.
    fn skip_blank(&mut self) {
        loop {
            let rest = self.rest.trim_start_matches(|c: char| c.is_whitespace() || c == ',');
            let comment_len =
                if rest.starts_with(';') { rest.find(['\n', '\r']).unwrap_or(rest.len()) } else { 0 };
            self.advance_to(&rest[comment_len..]);
            if comment_len == 0 {
                return;
            }
        }
    }

    fn syntax_error(&self, message: alloc::string::String) -> FormatError {
        FormatError { line: self.line, mistake: Mistake::Syntax(message) }
    }
}

#[expect(
    clippy::wildcard_enum_match_arm,
    reason = "no other form, present or future, has a use in a history"
)]
/// Converts a form that is nested in `depth` others.
fn convert(form: &Edn<'_>, depth: usize) -> Result<Value, Mistake> {
    if depth > Value::DEPTH_MAX {
        return Err(Mistake::Deep);
    }
    let inner = |form: &Edn<'_>| convert(form, depth + 1);
    Ok(match form {
        Edn::Nil => Value::Nil,
        Edn::Bool(value) => Value::Bool(*value),
        Edn::Int(number) => Value::Int(*number),
        Edn::Double(number) => numbers::fraction(number.to_string())?,
        Edn::BigInt(number) => {
            Value::Int(number.try_into().map_err(|_| Mistake::Unsupported(form.to_string()))?)
        }
        Edn::BigDec(number) => {
            // Written out, a number such as `1e999999999M` would fill the memory.
            if number.fractional_digit_count().unsigned_abs() > SCALE_MAX {
                return Err(Mistake::Unsupported(form.to_string()));
            }

            let text = number.normalized().to_plain_string();
            match text.parse() {
                Ok(integer) => Value::Int(integer),
                Err(_) => numbers::fraction(text)?,
            }
        }
        Edn::Str(text) => Value::Text(text.clone().into_owned()),
        Edn::Key(word) | Edn::Symbol(word) => Value::Word(word.clone().into_owned()),
        Edn::Vector(list) | Edn::List(list) => Value::List(list.iter().map(inner).collect::<Result<_, _>>()?),
        Edn::Set(set) => {
            // The EDN reader sorts `1N` after `2`, and distinguishes it from `1`.
            let values = set.iter().map(inner).collect::<Result<BTreeSet<_>, _>>()?;
            Value::Set(values.into_iter().collect())
        }
        Edn::Map(map) => {
            let pair = |(key, value)| Ok((inner(key)?, inner(value)?));
            let mut pairs = map.iter().map(pair).collect::<Result<Vec<_>, Mistake>>()?;
            pairs.sort_unstable();
            Value::Map(pairs)
        }

        // A record becomes a map of its fields, and a pair of a key and a value becomes a list.
        Edn::Tagged(_, form) if matches!(**form, Edn::Map(_)) => inner(form)?,
        Edn::Tagged(tag, form)
            if TUPLE_TAGS.contains(&&**tag) && matches!(**form, Edn::Vector(_) | Edn::List(_)) =>
        {
            inner(form)?
        }
        other => return Err(Mistake::Unsupported(other.to_string())),
    })
}
