//! Writes a layout as SVG. Elements at the back come first.

use std::fmt::Write as _;

use quorate_page::{Escaped, escaped_lines, picture, shorten, shorten_inside};

use super::{
    arrow::{Arrow, ArrowPaths, Point},
    layout::{Layout, Row},
};

const STYLE: &str = concat!("\n", include_str!("picture.css"));

// Lengths are in pixels.
const ROW_HEIGHT: usize = 18;
/// The host names are repeated above each band of this many rows.
const ROWS_PER_BAND: usize = 50;
/// The width of the line numbers at the left.
const AXIS_WIDTH: usize = 44;

const DOT_RADIUS: f64 = 4.5;
const ARROWHEAD_LENGTH: f64 = 6.5;
/// The approximate width of a character.
const CHAR_WIDTH: usize = 7;
/// The most characters of an event's text. The tooltip has the whole text.
const TEXT_MAX: usize = 110;
/// The most characters of a host name.
const NAME_MAX: usize = 26;
/// The number of colour classes in `picture.css`: `c0`, `c1` and so on.
const COLOURS: usize = 10;

/// Converts rows and columns to pixels.
struct Canvas<'a> {
    layout: &'a Layout<'a>,
    column_width: usize,
    /// The height of the host names above a band.
    header_height: usize,
    /// Whether the host names are slanted, because they are wider than a column.
    is_slanted: bool,
    width: usize,
    height: usize,
}

pub(super) fn draw(layout: &Layout<'_>) -> String {
    let canvas = Canvas::new(layout);
    let mut svg = String::new();
    canvas.write(&mut svg).unwrap_or_default(); // a string can always be written to
    picture("clocks", (canvas.width, canvas.height), STYLE, &svg)
}

impl<'a> Canvas<'a> {
    fn new(layout: &'a Layout<'a>) -> Self {
        let column_width = match layout.hosts.len() {
            0..=4 => 120,
            5..=8 => 88,
            9..=16 => 60,
            _ => 40,
        };

        let longest_name =
            layout.hosts.iter().map(|host| host.chars().count().min(NAME_MAX)).max().unwrap_or(0);
        let is_slanted = longest_name * CHAR_WIDTH + 8 > column_width;

        // The names are slanted by 40 degrees, whose sine is about two thirds.
        let header_height = if is_slanted { longest_name * CHAR_WIDTH * 2 / 3 + 30 } else { 34 };
        let mut canvas = Self { layout, column_width, header_height, is_slanted, width: 0, height: 0 };
        let longest_label = layout.rows.iter().map(|row| label(row).chars().count()).max().unwrap_or(0);
        canvas.width = canvas.text_x() + longest_label * CHAR_WIDTH + 12;
        canvas.height = canvas.y(layout.rows.len().saturating_sub(1)) + ROW_HEIGHT + 6;
        canvas
    }

    const fn x(&self, column: usize) -> usize {
        AXIS_WIDTH + self.column_width / 2 + column * self.column_width
    }

    /// The horizontal position of the texts.
    fn text_x(&self) -> usize {
        AXIS_WIDTH + self.layout.hosts.len() * self.column_width + 8
    }

    /// The vertical centre of a row.
    const fn y(&self, row: usize) -> usize {
        (row / ROWS_PER_BAND + 1) * self.header_height + row * ROW_HEIGHT + ROW_HEIGHT / 2
    }

    fn write(&self, svg: &mut String) -> std::fmt::Result {
        self.write_backgrounds(svg)?;
        self.write_lanes(svg)?;
        for message in &self.layout.messages {
            self.write_arrow(message.from, message.to, svg)?;
        }

        for band in (0..self.layout.rows.len()).step_by(ROWS_PER_BAND) {
            self.write_host_names(band, svg)?;
        }
        self.write_events(svg)
    }

    /// The background of the rows, with a tooltip about each event.
    fn write_backgrounds(&self, svg: &mut String) -> std::fmt::Result {
        for (index, Row { event, .. }) in self.layout.rows.iter().enumerate() {
            let broken = self.layout.broken.get(&index);
            let class = if broken.is_some() { "row bad" } else { "row" };
            let y = self.y(index) - ROW_HEIGHT / 2;
            let width = self.width;
            let line = event.line;
            write!(svg, "<rect class=\"{class}\" y=\"{y}\" width=\"{width}\" height=\"{ROW_HEIGHT}\">")?;
            let mut tooltip = format!("{event}\n{}\nline {line}", event.clock);
            if let Some(broken) = broken {
                write!(tooltip, "\n{}", broken.rule)?;
            }
            writeln!(svg, "<title>{}</title></rect>", escaped_lines(&tooltip))?;
        }

        Ok(())
    }

    /// The vertical line of each host, which is coloured from its first event to its last.
    fn write_lanes(&self, svg: &mut String) -> std::fmt::Result {
        let bottom = self.height - 4;
        for (column, (first, last)) in self.layout.host_row_ranges().into_iter().enumerate() {
            let x = self.x(column);
            let colour = column % COLOURS;
            let top = self.header_height - 4;
            let first = self.y(first);
            let last = self.y(last);
            writeln!(
                svg,
                "<path class=\"idle\" d=\"M{x} {top}V{bottom}\"/><path class=\"lane c{colour}\" d=\"M{x} {first}V{last}\"/>"
            )?;
        }

        Ok(())
    }

    /// The host names above this row.
    fn write_host_names(&self, row: usize, svg: &mut String) -> std::fmt::Result {
        let y = self.y(row) - ROW_HEIGHT / 2 - 8;
        for (column, host) in self.layout.hosts.iter().enumerate() {
            let x = self.x(column);
            let colour = column % COLOURS;
            let name = shorten_inside(host, NAME_MAX);
            let rotation =
                if self.is_slanted { format!(" transform=\"rotate(-40 {x} {y})\"") } else { String::new() };
            let class = if self.is_slanted { "name aslant" } else { "name" };
            writeln!(
                svg,
                "<text class=\"{class} c{colour}\" x=\"{x}\" y=\"{y}\"{rotation}>{}</text>",
                Escaped(&name)
            )?;
        }

        Ok(())
    }

    /// The arrow of a message between two rows.
    fn write_arrow(&self, from: usize, to: usize, svg: &mut String) -> std::fmt::Result {
        let colour = self.layout.rows[from].column % COLOURS;
        let first = from.min(to);
        let last = from.max(to);
        let between = (first + 1..last).map(|row| self.centre(row));
        let ArrowPaths { line, head } = Arrow::avoiding(self.centre(from), self.centre(to), &between)
            .paths(DOT_RADIUS + 1.0, ARROWHEAD_LENGTH);
        writeln!(
            svg,
            "<g class=\"message c{colour}\"><path d=\"{line}\"/><path class=\"head\" d=\"{head}\"/></g>"
        )
    }

    /// The centre of a row's dot.
    #[expect(clippy::cast_precision_loss, reason = "pixels are small numbers")]
    fn centre(&self, row: usize) -> Point {
        Point { x: self.x(self.layout.rows[row].column) as f64, y: self.y(row) as f64 }
    }

    /// The dot, the line number and the text of each event.
    fn write_events(&self, svg: &mut String) -> std::fmt::Result {
        let senders = self.layout.senders();
        for (index, row) in self.layout.rows.iter().enumerate() {
            let x = self.x(row.column);
            let y = self.y(index);
            let colour = row.column % COLOURS;
            let class = if senders.contains(&index) { "dot sends" } else { "dot" };
            let baseline = y + 4;
            let axis = AXIS_WIDTH - 10;
            let text_x = self.text_x();
            let line = row.event.line;
            let event = format!("{}:{}", row.event.host, row.event.number());
            let text = label(row);
            let text = text.strip_prefix(event.as_str()).unwrap_or_default();
            writeln!(
                svg,
                "<circle class=\"{class} c{colour}\" cx=\"{x}\" cy=\"{y}\" r=\"{DOT_RADIUS}\"/>\
                 <text class=\"line\" x=\"{axis}\" y=\"{baseline}\">{line}</text>\
                 <text class=\"told\" x=\"{text_x}\" y=\"{baseline}\"><tspan class=\"who c{colour}\">{}</tspan>{}</text>",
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
