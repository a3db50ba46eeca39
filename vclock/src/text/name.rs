//! Writes the name of an actor so that the scanner reads it back.

use core::fmt::{self, Display, Write};

/// Whether a name without quotes ends before this character.
pub(super) fn ends_word(char: char) -> bool {
    char.is_whitespace() || matches!(char, ',' | '{' | '}' | '"')
}

pub(crate) fn is_control_or_line_break(char: char) -> bool {
    char.is_control() || matches!(char, '\u{2028}' | '\u{2029}')
}

/// Displays an actor as a JSON string.
pub(crate) struct Quoted<A>(pub(crate) A);

impl<A: Display> Display for Quoted<A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_char('"')?;
        write!(Escaping(f), "{}", self.0)?;
        f.write_char('"')
    }
}

struct Escaping<'a>(&'a mut dyn Write);

impl Write for Escaping<'_> {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        for char in text.chars() {
            match char {
                '"' | '\\' => write!(self.0, "\\{char}")?,
                _ if is_control_or_line_break(char) => write!(self.0, "\\u{:04x}", u32::from(char))?,
                _ => self.0.write_char(char)?,
            }
        }
        Ok(())
    }
}

/// Displays an actor, in quotes only if it needs them.
pub(crate) struct Name<A> {
    actor: A,
    may_be_empty: bool,
}

impl<A> Name<A> {
    pub(crate) const fn in_clock(actor: A) -> Self {
        Self { actor, may_be_empty: false }
    }

    /// The parser of contexts reads an empty name without quotes.
    pub(crate) const fn in_context(actor: A) -> Self {
        Self { actor, may_be_empty: true }
    }
}

impl<A: Display> Display for Name<A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut shape = Shape { is_empty: true, is_one_word: true };
        write!(shape, "{}", self.actor)?;

        let needs_quotes = !shape.is_one_word || (shape.is_empty && !self.may_be_empty);
        if needs_quotes { Quoted(&self.actor).fmt(f) } else { write!(f, "{}", self.actor) }
    }
}

/// Examines a text without storing it.
struct Shape {
    is_empty: bool,
    is_one_word: bool,
}

impl Write for Shape {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        self.is_empty &= text.is_empty();
        self.is_one_word &= !text.contains(ends_word);
        Ok(())
    }
}
