//! Aligns tables.

use unicode_width::UnicodeWidthStr as _;

/// How the cells of a column are aligned.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Align {
    Left,
    Right,
}

/// Aligns the rows, with two spaces between columns. The header is a row like the others.
pub fn aligned<const N: usize>(columns: [Align; N], rows: &[[String; N]]) -> Vec<String> {
    let mut widths = [0; N];
    for row in rows {
        for (width, cell) in widths.iter_mut().zip(row) {
            *width = (*width).max(cell.width());
        }
    }

    let line = |row: &[String; N]| {
        let cells = row.iter().zip(widths).zip(columns).map(|((cell, width), align)| {
            let padding = " ".repeat(width - cell.width());
            match align {
                Align::Left => format!("{cell}{padding}"),
                Align::Right => format!("{padding}{cell}"),
            }
        });
        cells.collect::<Vec<_>>().join("  ").trim_end().to_owned()
    };
    rows.iter().map(line).collect()
}

#[cfg(test)]
mod tests {
    use super::{Align, aligned};

    #[test]
    fn columns_are_as_wide_as_their_widest_cell() {
        let rows = [["node", "keys"], ["a", "1,000"], ["löng-name", "7"]].map(|row| row.map(str::to_owned));
        let lines = aligned([Align::Left, Align::Right], &rows);
        assert_eq!(lines, ["node        keys", "a          1,000", "löng-name      7"]);
    }

    #[test]
    fn wide_and_combining_characters_do_not_shift_a_row() {
        let rows = [["缓存", "1"], ["e\u{301}", "2"], ["cache", "3"]].map(|row| row.map(str::to_owned));
        assert_eq!(aligned([Align::Left, Align::Right], &rows), ["缓存   1", "e\u{301}      2", "cache  3"]);
    }
}
