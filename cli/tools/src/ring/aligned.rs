//! Splits the lines of a table whose columns are aligned with spaces, as PowerShell's `Format-Table` prints it.

use std::ops::Range;

use unicode_width::UnicodeWidthStr as _;

/// The position of each heading in its line.
pub(super) struct Layout {
    headings: Vec<Range<usize>>,
}

impl Layout {
    /// Returns `None` unless the rule underlines exactly the headings.
    pub(super) fn of(header: &str, rule: &str) -> Option<Self> {
        let is_dashed = rule.contains('-') && rule.chars().all(|c| matches!(c, '-' | ' '));
        let headings = words(rule);
        if !is_dashed || header.trim_end().len() != rule.trim_end().len() {
            return None;
        }

        // A heading may have several words.
        let header_words = words(header);
        let is_underlined = |heading: &Range<usize>| {
            header_words.iter().any(|word| word.start == heading.start)
                && header_words.iter().any(|word| word.end == heading.end)
        };
        headings.iter().all(is_underlined).then_some(Self { headings })
    }

    /// The cells of a line. Text begins where its heading does, and a number ends where its heading does.
    pub(super) fn cells(&self, line: &str) -> Result<Vec<String>, String> {
        let position = |offset: usize| line[..offset].width();

        let mut spans: Vec<Option<Range<usize>>> = vec![None; self.headings.len()];
        for word in words(line) {
            let end = position(word.end);
            let column = self.headings.iter().rposition(|heading| heading.start < end).unwrap_or(0);
            spans[column].get_or_insert(word.clone()).end = word.end;
        }

        let mut cells = Vec::new();
        for (span, heading) in spans.into_iter().zip(&self.headings) {
            let Some(span) = span else {
                cells.push(String::new());
                continue;
            };

            let cell = &line[span.clone()];
            if position(span.start) != heading.start && position(span.end) != heading.end {
                return Err(format!("{cell:?} is not aligned with a heading"));
            }
            if cell.ends_with("...") || cell.ends_with('…') {
                return Err(format!("{cell:?} is cut off: save the table with Export-Csv"));
            }
            cells.push(cell.to_owned());
        }
        Ok(cells)
    }
}

/// The byte offsets of the words between spaces.
fn words(line: &str) -> Vec<Range<usize>> {
    let mut words = Vec::new();
    let mut start = 0;
    for word in line.split(' ') {
        if !word.is_empty() {
            words.push(start..start + word.len());
        }
        start += word.len() + 1;
    }
    words
}
