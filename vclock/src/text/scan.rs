use alloc::{borrow::ToOwned as _, string::String};
use core::{num::NonZeroU64, str::FromStr};

use super::{TextError, TextMistake, name::ends_word};

/// The rest of a text that is being parsed.
#[derive(Clone, Copy)]
pub(crate) struct Scanner<'a> {
    text: &'a str,
    rest: &'a str,
}

impl<'a> Scanner<'a> {
    pub(crate) const fn new(text: &'a str) -> Self {
        Self { text, rest: text }
    }

    pub(crate) const fn is_at_end(&self) -> bool {
        self.rest.is_empty()
    }

    pub(crate) fn starts_with(&self, char: char) -> bool {
        self.rest.starts_with(char)
    }

    /// An error at the current position.
    pub(crate) fn mistake(&self, mistake: TextMistake) -> TextError {
        self.error_at(self.rest, mistake)
    }

    /// An error at the position where `rest` starts.
    fn error_at(&self, rest: &str, mistake: TextMistake) -> TextError {
        let read = self.text.len().saturating_sub(rest.len());
        let column = self.text.get(..read).map_or(0, |read| read.chars().count()) + 1;
        TextError { column, mistake }
    }

    /// Takes this character if it comes next, and returns whether it did.
    pub(crate) fn take(&mut self, char: char) -> bool {
        let Some(after) = self.rest.strip_prefix(char) else { return false };
        self.rest = after;
        true
    }

    /// Skips spaces. Returns whether there were any.
    pub(crate) fn space(&mut self) -> bool {
        let before = self.rest.len();
        self.rest = self.rest.trim_start();
        self.rest.len() < before
    }

    pub(super) const fn rest(&self) -> &'a str {
        self.rest
    }

    /// Takes a character that must come next.
    pub(crate) fn expect(&mut self, char: char) -> Result<(), TextError> {
        if self.take(char) { Ok(()) } else { Err(self.mistake(TextMistake::Separator)) }
    }

    /// Returns the parsed value if only whitespace is left.
    pub(crate) fn end<T>(mut self, value: T) -> Result<T, TextError> {
        self.space();
        if self.is_at_end() { Ok(value) } else { Err(self.mistake(TextMistake::Trailing)) }
    }

    /// Takes decimal digits.
    pub(crate) fn number(&mut self) -> Result<u64, TextError> {
        let len = self.rest.bytes().take_while(u8::is_ascii_digit).count();
        let (digits, after) = self.rest.split_at(len);
        let mistake = if digits.is_empty() { TextMistake::Counter } else { TextMistake::TooLarge };
        let number = digits.parse().map_err(|_| self.mistake(mistake))?;
        self.rest = after;
        Ok(number)
    }

    /// Takes the `..=7` of a range that starts at `first`.
    pub(crate) fn range_end(&mut self, first: NonZeroU64) -> Result<NonZeroU64, TextError> {
        for char in "..=".chars() {
            self.expect(char)?;
        }

        let start = *self;
        let last = NonZeroU64::new(self.number()?).filter(|last| *last >= first);
        last.ok_or_else(|| start.mistake(TextMistake::Backwards))
    }

    /// Parses the name of an actor that starts here.
    pub(super) fn actor<A: FromStr>(&self, name: &str) -> Result<A, TextError> {
        name.parse().map_err(|_| self.mistake(TextMistake::InvalidActor))
    }

    /// Takes an actor and its colon, which is the last one of `entry`. The rest must start with `entry`.
    pub(super) fn actor_before_colon<A: FromStr>(&mut self, entry: &str) -> Result<A, TextError> {
        let Some((name, _)) = entry.rsplit_once(':') else {
            return Err(self.error_at(&self.rest[entry.len()..], TextMistake::Colon));
        };
        let actor = self.actor(name)?;
        self.rest = &self.rest[name.len() + 1..];
        Ok(actor)
    }

    /// Takes an actor of a context, with or without quotes, and its colon.
    pub(crate) fn actor_of_context<A: FromStr>(&mut self) -> Result<A, TextError> {
        if !self.starts_with('"') {
            let (entry, _) = self.word();
            return self.actor_before_colon(entry);
        }

        let start = *self;
        let name = self.quoted()?;
        if !self.take(':') {
            return Err(self.mistake(TextMistake::Colon));
        }
        start.actor(&name)
    }

    /// An actor and its counter.
    pub(crate) fn entry(&mut self) -> Result<(String, u64), TextError> {
        let quoted = self.starts_with('"');
        let name = if quoted { self.quoted()? } else { self.unquoted_name()?.to_owned() };
        self.space();
        if !self.take(':') && !self.take('=') {
            return Err(self.mistake(TextMistake::Colon));
        }
        self.space();
        Ok((name, self.counter()?))
    }

    /// The name before the last colon of a word, or the whole word if the colon follows after a space.
    fn unquoted_name(&mut self) -> Result<&'a str, TextError> {
        let (word, after) = self.word();
        let is_colon = |char| matches!(char, ':' | '=');
        let is_whole = after.trim_start().starts_with(is_colon);
        let end = if is_whole { word.len() } else { word.rfind(is_colon).unwrap_or(word.len()) };
        let name = &word[..end];
        if name.is_empty() {
            return Err(self.mistake(TextMistake::Actor));
        }

        self.rest = &self.rest[end..];
        Ok(name)
    }

    /// The text up to the next space, comma, brace or quote, and the rest.
    fn word(&self) -> (&'a str, &'a str) {
        self.rest.split_at(self.rest.find(ends_word).unwrap_or(self.rest.len()))
    }

    fn counter(&mut self) -> Result<u64, TextError> {
        let (digits, after) = self.word();
        if digits.is_empty() || !digits.bytes().all(|byte| byte.is_ascii_digit()) {
            return Err(self.mistake(TextMistake::Counter));
        }

        let counter = digits.parse().map_err(|_| self.mistake(TextMistake::TooLarge))?;
        self.rest = after;
        Ok(counter)
    }

    /// Parses a JSON string.
    fn quoted(&mut self) -> Result<String, TextError> {
        let open = *self;
        let mut name = String::new();
        let mut chars = self.rest.chars();
        chars.next(); // the opening quote

        loop {
            let here = chars.as_str();
            match chars.next() {
                None => return Err(open.mistake(TextMistake::Quote)),
                Some('"') => break,
                Some('\\') => {
                    let (char, after) =
                        escape(chars.as_str()).ok_or_else(|| self.error_at(here, TextMistake::Escape))?;
                    name.push(char);
                    chars = after.chars();
                }
                Some(char) => name.push(char),
            }
        }

        self.rest = chars.as_str();
        Ok(name)
    }
}

/// The character of the escape after a `\`, and the rest.
fn escape(text: &str) -> Option<(char, &str)> {
    let mut chars = text.chars();
    let char = match chars.next()? {
        'n' => '\n',
        'r' => '\r',
        't' => '\t',
        'b' => '\u{8}',
        'f' => '\u{c}',
        'u' => return unicode(chars.as_str()),
        plain @ ('"' | '\\' | '/') => plain,
        _ => return None,
    };
    Some((char, chars.as_str()))
}

/// Parses four hexadecimal digits, or two groups of them if the character is a UTF-16 surrogate pair.
fn unicode(text: &str) -> Option<(char, &str)> {
    let (first, after) = unit(text)?;
    if let Some(char) = char::from_u32(first) {
        return Some((char, after));
    }

    let (second, after) = unit(after.strip_prefix("\\u")?)?;
    let low = second.checked_sub(0xdc00).filter(|low| *low < 0x400)?;
    let high = first.checked_sub(0xd800).filter(|high| *high < 0x400)?;
    Some((char::from_u32(0x1_0000 + (high << 10) + low)?, after))
}

/// Parses one UTF-16 code unit of four hexadecimal digits, and returns the rest.
fn unit(text: &str) -> Option<(u32, &str)> {
    let (digits, after) = text.split_at_checked(4)?;
    if !digits.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        return None;
    }
    let unit = u32::from_str_radix(digits, 16).ok()?;
    Some((unit, after))
}
