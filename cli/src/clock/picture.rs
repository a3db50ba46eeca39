//! Writes a layout as SVG. Elements at the back come first.

use std::fmt::Write as _;

use quorate_page::{Escaped, escaped_lines, picture, shorten, shorten_inside};

use super::{
    arrow::{Arrow, Place},
    layout::{Layout, Row},
};

const STYLE: &str = concat!("\n", include_str!("picture.css"));

/// The height of a row, the rows between repeated host names, and the width of line numbers.
const ROW: usize = 18;
const ROWS_PER_BAND: usize = 50;
const AXIS: usize = 44;
/// The radius of a dot, and the length of an arrow's head.
const DOT: f64 = 4.5;
const HEAD: f64 = 6.5;
/// The approximate width of a character.
const CHAR: usize = 7;
/// Longer texts and names are cut. The tooltip has the whole text.
const TEXT_MAX: usize = 110;
const NAME_MAX: usize = 26;
const COLOURS: usize = 10;

/// Converts rows and columns to pixels.
struct Sheet<'a> {
    layout: &'a Layout<'a>,
    column: usize,
    /// The height of the host names, and whether they are slanted.
    band: usize,
    aslant: bool,
    width: usize,
    height: usize,
}

pub(super) fn draw(layout: &Layout<'_>) -> String {
    let sheet = Sheet::new(layout);
    let mut drawn = String::new();
    sheet.write(&mut drawn).unwrap_or_default(); // a string can always be written to
    picture("clocks", (sheet.width, sheet.height), STYLE, &drawn)
}

impl<'a> Sheet<'a> {
    fn new(layout: &'a Layout<'a>) -> Self {
        let column = match layout.hosts.len() {
            0..=4 => 120,
            5..=8 => 88,
            9..=16 => 60,
            _ => 40,
        };
        let longest = layout.hosts.iter().map(|host| host.chars().count().min(NAME_MAX)).max().unwrap_or(0);
        let aslant = longest * CHAR + 8 > column;
        // Slanted by 40 degrees, whose sine is about two thirds.
        let band = if aslant { longest * CHAR * 2 / 3 + 30 } else { 34 };
        let mut sheet = Self { layout, column, band, aslant, width: 0, height: 0 };
        let text = layout.rows.iter().map(|row| label(row).chars().count()).max().unwrap_or(0);
        sheet.width = sheet.words() + text * CHAR + 12;
        sheet.height = sheet.y(layout.rows.len().saturating_sub(1)) + ROW + 6;
        sheet
    }

    const fn x(&self, column: usize) -> usize {
        AXIS + self.column / 2 + column * self.column
    }

    /// The horizontal position of the texts.
    fn words(&self) -> usize {
        AXIS + self.layout.hosts.len() * self.column + 8
    }

    /// The vertical centre of a row.
    const fn y(&self, row: usize) -> usize {
        (row / ROWS_PER_BAND + 1) * self.band + row * ROW + ROW / 2
    }

    fn write(&self, svg: &mut String) -> std::fmt::Result {
        self.rows(svg)?;
        self.lanes(svg)?;
        for message in &self.layout.messages {
            self.arrow(message.from, message.to, svg)?;
        }
        for band in (0..self.layout.rows.len()).step_by(ROWS_PER_BAND) {
            self.names(band, svg)?;
        }
        self.events(svg)
    }

    /// The background of the rows, with a tooltip about each event.
    fn rows(&self, svg: &mut String) -> std::fmt::Result {
        for (at, Row { event, .. }) in self.layout.rows.iter().enumerate() {
            let broken = self.layout.broken.get(&at);
            let class = if broken.is_some() { "row bad" } else { "row" };
            let (y, width, line) = (self.y(at) - ROW / 2, self.width, event.line);
            write!(svg, "<rect class=\"{class}\" y=\"{y}\" width=\"{width}\" height=\"{ROW}\">")?;
            let mut told = format!("{event}\n{}\nline {line}", event.clock);
            if let Some(broken) = broken {
                write!(told, "\n{}", broken.rule)?;
            }
            writeln!(svg, "<title>{}</title></rect>", escaped_lines(&told))?;
        }
        Ok(())
    }

    fn lanes(&self, svg: &mut String) -> std::fmt::Result {
        let bottom = self.height - 4;
        for (column, (first, last)) in self.layout.spans().into_iter().enumerate() {
            let (x, colour) = (self.x(column), column % COLOURS);
            let (top, first, last) = (self.band - 4, self.y(first), self.y(last));
            writeln!(
                svg,
                "<path class=\"idle\" d=\"M{x} {top}V{bottom}\"/><path class=\"lane c{colour}\" d=\"M{x} {first}V{last}\"/>"
            )?;
        }
        Ok(())
    }

    fn names(&self, row: usize, svg: &mut String) -> std::fmt::Result {
        let y = self.y(row) - ROW / 2 - 8;
        for (column, host) in self.layout.hosts.iter().enumerate() {
            let (x, colour) = (self.x(column), column % COLOURS);
            let name = shorten_inside(host, NAME_MAX);
            let turned =
                if self.aslant { format!(" transform=\"rotate(-40 {x} {y})\"") } else { String::new() };
            let class = if self.aslant { "name aslant" } else { "name" };
            writeln!(
                svg,
                "<text class=\"{class} c{colour}\" x=\"{x}\" y=\"{y}\"{turned}>{}</text>",
                Escaped(&name)
            )?;
        }
        Ok(())
    }

    fn arrow(&self, from: usize, to: usize, svg: &mut String) -> std::fmt::Result {
        let colour = self.layout.rows[from].column % COLOURS;
        let (first, last) = (from.min(to), from.max(to));
        let between = (first + 1..last).map(|row| self.place(row));
        let (line, head) = Arrow::beside(self.place(from), self.place(to), &between).paths(DOT + 1.0, HEAD);
        writeln!(
            svg,
            "<g class=\"message c{colour}\"><path d=\"{line}\"/><path class=\"head\" d=\"{head}\"/></g>"
        )
    }

    /// The centre of a row's dot.
    #[expect(clippy::cast_precision_loss, reason = "pixels are small numbers")]
    fn place(&self, row: usize) -> Place {
        Place { x: self.x(self.layout.rows[row].column) as f64, y: self.y(row) as f64 }
    }

    fn events(&self, svg: &mut String) -> std::fmt::Result {
        let senders = self.layout.senders();
        for (at, row) in self.layout.rows.iter().enumerate() {
            let (x, y, colour) = (self.x(row.column), self.y(at), row.column % COLOURS);
            let class = if senders.contains(&at) { "dot sends" } else { "dot" };
            let (base, axis, words, line) = (y + 4, AXIS - 10, self.words(), row.event.line);
            let (event, text) = (format!("{}:{}", row.event.host, row.event.number()), label(row));
            let text = text.strip_prefix(event.as_str()).unwrap_or_default();
            writeln!(
                svg,
                "<circle class=\"{class} c{colour}\" cx=\"{x}\" cy=\"{y}\" r=\"{DOT}\"/>\
                 <text class=\"line\" x=\"{axis}\" y=\"{base}\">{line}</text>\
                 <text class=\"told\" x=\"{words}\" y=\"{base}\"><tspan class=\"who c{colour}\">{}</tspan>{}</text>",
                Escaped(&event),
                Escaped(text)
            )?;
        }
        Ok(())
    }
}

/// The text next to an event: its number and the first line of its description.
fn label(row: &Row<'_>) -> String {
    let event = row.event;
    let text = shorten(event.text.lines().next().unwrap_or_default(), TEXT_MAX).into_owned();
    format!("{}:{} {text}", event.host, event.number())
}
