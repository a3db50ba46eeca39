//! Reads the tables of a Markdown page.

use crate::Result;

pub(crate) struct Table {
    heading: &'static str,
    pub(crate) columns: Vec<String>,
    pub(crate) rows: Vec<Row>,
}

pub(crate) struct Row {
    line: usize,
    pub(crate) cells: Vec<String>,
}

impl Table {
    /// The first table between `heading` and the next heading.
    pub(crate) fn under(page: &str, heading: &'static str) -> Result<Self> {
        let mut rows = (1..)
            .zip(page.lines())
            .skip_while(|(_, text)| text.trim_end() != heading)
            .skip(1)
            .take_while(|(_, text)| !text.starts_with('#'))
            .skip_while(|(_, text)| !text.starts_with('|'))
            .take_while(|(_, text)| text.starts_with('|'))
            .map(|(line, text)| Row { line, cells: cells(text) });
        let columns = rows.next().ok_or(format!("there is no table under `{heading}`"))?.cells;
        let is_dashes = |cell: &String| cell.trim_matches([':', '-']).is_empty();
        if !rows.next().is_some_and(|row| row.cells.iter().all(is_dashes)) {
            return Err(format!("the table under `{heading}` has no line of dashes below its header").into());
        }
        let rows: Vec<Row> = rows.collect();

        if rows.is_empty() {
            return Err(format!("the table under `{heading}` has no rows").into());
        }
        if let Some(Row { line, cells }) = rows.iter().find(|row| row.cells.len() != columns.len()) {
            return Err(format!("line {line} has {} cells instead of {}", cells.len(), columns.len()).into());
        }
        Ok(Self { heading, columns, rows })
    }

    pub(crate) fn require_row(&self, name: &str) -> Result<()> {
        if self.rows.iter().any(|row| row.cells[0] == name) {
            return Ok(());
        }
        Err(format!("the table under `{}` has no row `{name}`", self.heading).into())
    }

    pub(crate) fn text<'a>(&self, row: &'a Row, column: &str) -> Result<&'a str> {
        match self.columns.iter().position(|name| name == column) {
            Some(index) => Ok(&row.cells[index]),
            None => Err(format!("the table under `{}` has no column `{column}`", self.heading).into()),
        }
    }

    /// The numbers of a cell such as `1,420 / 6.5 / –`, in which a dash says that there is no figure.
    pub(crate) fn figures<const N: usize>(&self, row: &Row, column: &str) -> Result<[Option<f64>; N]> {
        let text = self.text(row, column)?;
        let error =
            || format!("line {}, column `{column}`: expected {N} number(s), found `{text}`", row.line);
        let mut figures = Vec::new();
        for part in text.split('/').map(str::trim) {
            match part.replace(',', "").parse::<f64>() {
                Ok(number) if number.is_finite() && number >= 0.0 => figures.push(Some(number)),
                _ if part == "–" => figures.push(None),
                _ => return Err(error().into()),
            }
        }
        Ok(figures.try_into().map_err(|_| error())?)
    }

    /// Like `figures`, but a dash is an error.
    pub(crate) fn numbers<const N: usize>(&self, row: &Row, column: &str) -> Result<[f64; N]> {
        let figures = self.figures::<N>(row, column)?;
        if figures.contains(&None) {
            return Err(format!("line {}, column `{column}`: a number is missing", row.line).into());
        }
        Ok(figures.map(Option::unwrap_or_default))
    }
}

/// The cells of a line, without emphasis, backticks and the targets of links.
fn cells(line: &str) -> Vec<String> {
    let mut text = line.replace(['`', '*', '['], "");
    while let Some((before, rest)) = text.split_once("](") {
        let after = rest.split_once(')').map_or(rest, |(_, after)| after);
        text = format!("{before}{after}");
    }
    text.trim_end()[1..].split_terminator('|').map(|cell| cell.trim().to_owned()).collect()
}
