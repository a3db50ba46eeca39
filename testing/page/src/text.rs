//! Escaping and truncation of text.

use alloc::{
    borrow::Cow,
    string::{String, ToString as _},
    vec::Vec,
};
use core::fmt::{self, Write as _};

/// One line of text, escaped for HTML and SVG: between tags and in quoted attributes.
///
/// Line breaks and tabs become spaces. Characters that XML forbids, and bidirectional control characters,
/// become U+FFFD.
#[derive(Clone, Copy, Debug)]
pub struct Escaped<'a>(pub &'a str);

impl fmt::Display for Escaped<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.chars().try_for_each(|char| match char {
            '&' => f.write_str("&amp;"),
            '<' => f.write_str("&lt;"),
            '>' => f.write_str("&gt;"),
            '"' => f.write_str("&quot;"),
            '\'' => f.write_str("&#39;"),
            '\n' | '\r' | '\t' => f.write_char(' '),
            '\0'..' '
            | '\u{7f}'..'\u{a0}'
            | '\u{202a}'..='\u{202e}'
            | '\u{2066}'..='\u{2069}'
            | '\u{fffe}'
            | '\u{ffff}' => f.write_char('\u{fffd}'),
            char => f.write_char(char),
        })
    }
}

/// Like [`Escaped`], but keeps line breaks.
pub fn escaped_lines(text: &str) -> String {
    text.lines().map(|line| Escaped(line).to_string()).collect::<Vec<_>>().join("\n")
}

/// Truncates the text to at most `chars` characters (0 counts as 1), ending in an ellipsis if it was longer.
#[doc(alias = "truncate")]
pub fn shorten(text: &str, chars: usize) -> Cow<'_, str> {
    cut(text, chars, 0)
}

/// Truncates the text to at most `chars` characters by replacing its middle with an ellipsis. Use it for
/// names and growing values, which differ at their ends.
pub fn shorten_inside(text: &str, chars: usize) -> Cow<'_, str> {
    cut(text, chars, chars.saturating_sub(1) / 2)
}

/// Keeps `end` characters after the ellipsis.
fn cut(text: &str, chars: usize, end: usize) -> Cow<'_, str> {
    let count = text.chars().count();
    if count <= chars {
        return Cow::Borrowed(text);
    }
    let begin = text.chars().take(chars.saturating_sub(end + 1));
    Cow::Owned(begin.chain(['…']).chain(text.chars().skip(count - end)).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hostile_text_is_only_text() {
        let hostile = "</script><script>\"'&\n\u{0}\u{202e}\t\u{9b}";
        let escaped = "&lt;/script&gt;&lt;script&gt;&quot;&#39;&amp; \u{fffd}\u{fffd} \u{fffd}";
        assert_eq!(Escaped(hostile).to_string(), escaped);
        assert_eq!(escaped_lines("a\r\n\t<b>\n"), "a\n &lt;b&gt;");
    }

    #[test]
    fn a_long_text_is_cut_between_characters() {
        assert_eq!([shorten("täglich", 7), shorten("täglich", 4)], ["täglich", "täg…"]);
        assert_eq!([shorten_inside("täglich", 7), shorten_inside("täglich", 5)], ["täglich", "tä…ch"]);
        assert_eq!([shorten_inside("täglich", 4), shorten_inside("täglich", 1)], ["tä…h", "…"]);
    }
}
