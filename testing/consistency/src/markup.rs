//! Writes HTML.

use alloc::string::{String, ToString as _};
use core::fmt::{self, Write as _};

use quorate_page::Escaped;

use crate::linear::explain::shorten;

/// A text is shortened to this many characters.
pub(crate) const TEXT_MAX: usize = 2_000;

pub(crate) fn escaped(text: &str) -> String {
    Escaped(&shorten(text, TEXT_MAX)).to_string()
}

/// Escapes the text. Parts between backticks become code.
pub(crate) fn coded(text: &str) -> String {
    let mut html = String::new();
    for (index, part) in escaped(text).split('`').enumerate() {
        if index % 2 == 1 {
            let _ = write!(html, "<code>{part}</code>");
        } else {
            html.push_str(part);
        }
    }
    html
}

/// A buffer for markup. Writing to it cannot fail.
pub(crate) struct Markup(pub(crate) String);

impl Markup {
    pub(crate) fn put(&mut self, piece: fmt::Arguments<'_>) {
        let _ = self.0.write_fmt(piece);
        self.0.push('\n');
    }
}
