//! The page of a violation that has an explanation in words, but no timeline or dependency cycle to draw.

use std::{fmt::Write as _, path::Path};

use quorate_page::{Escaped, Page};

const BODY: &str = "<h1>{{headline}}</h1>\n<p>{{file}}</p>\n<main>\n{{lines}}</main>\n";

const STYLE: &str = "\
:root { color-scheme: light dark; }
body { margin: 16px; max-width: 110ch; font: 14px/1.5 system-ui, sans-serif; overflow-wrap: anywhere; }
h1 { margin: 0; font-size: 16px; color: light-dark(#c2410c, #ff8a5c); }
p { margin: 0 0 4px; }
main { margin-top: 16px; }";

/// The most lines on a page.
const LINES_MAX: usize = 2_000;

/// Shows the lines of an explanation, with their indentation.
pub(super) fn explanation(file: &Path, headline: &str, lines: &[String]) -> String {
    let mut markup = String::new();
    for line in lines.iter().take(LINES_MAX) {
        let text = line.trim_start();
        let indent = line.len() - text.len();
        let _ = writeln!(markup, "<p style=\"margin-left: {indent}ch\">{}</p>", Escaped(text)); // cannot fail
    }

    let omitted = lines.len().saturating_sub(LINES_MAX);
    if omitted > 0 {
        let _ = writeln!(markup, "<p>{omitted} more lines are not shown. --explain prints them.</p>");
    }

    let file = file.display().to_string();
    let page = Page { title: &format!("{file}: {headline}"), style: STYLE, body: BODY, ..Page::default() };
    page.fill(&[
        ("headline", Escaped(headline).to_string()),
        ("file", Escaped(&file).to_string()),
        ("lines", markup),
    ])
}
