//! Splits the lines of a table whose columns are aligned with spaces, as PowerShell's `Format-Table` prints it.

use std::ops::Range;

use unicode_width::UnicodeWidthStr as _;

/// The position of each heading in its line.
pub(super) struct Layout {
    headings: Vec<Range<usize>>,
}

/// Where a cell is in its line, and where a terminal shows it.
#[derive(Clone)]
struct Span {
    bytes: Range<usize>,
    positions: Range<usize>,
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
            header_words.binary_search_by_key(&heading.start, |word| word.start).is_ok()
                && header_words.binary_search_by_key(&heading.end, |word| word.end).is_ok()
        };
        headings.iter().all(is_underlined).then_some(Self { headings })
    }

    /// The cells of a line. Text begins where its heading does, and a number ends where its heading does.
    pub(super) fn cells(&self, line: &str) -> Result<Vec<String>, String> {
        let mut spans: Vec<Option<Span>> = vec![None; self.headings.len()];
        let mut offset = 0;
        let mut position = 0;
        for word in words(line) {
            let start = position + (word.start - offset);
            position = start + line[word.clone()].width();
            offset = word.end;

            let column = self.headings.partition_point(|heading| heading.start < position).saturating_sub(1);
            let span = spans[column].get_or_insert(Span { bytes: word, positions: start..position });
            span.bytes.end = offset;
            span.positions.end = position;
        }

        let mut cells = Vec::new();
        for (span, heading) in spans.into_iter().zip(&self.headings) {
            let Some(Span { bytes, positions }) = span else {
                cells.push(String::new());
                continue;
            };

            let cell = &line[bytes];
            if positions.start != heading.start && positions.end != heading.end {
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
