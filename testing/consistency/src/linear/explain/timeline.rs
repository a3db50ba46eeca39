//! Draws an explanation as text.

use alloc::{format, string::String, vec, vec::Vec};
use core::fmt;

use super::{
    Explanation, Next, Shown,
    layout::{Bar, Layout},
};

/// How many characters of a label are shown.
const LABEL_MAX: usize = 24;
/// How many characters of a state are shown.
const STATE_MAX: usize = 16;
/// The largest number of operations in a timeline.
const TIMELINE_MAX: usize = 40;

/// The default width of a timeline.
const COLUMNS: usize = 120;

/// Prints an explanation as a timeline.
struct Timeline<'a>(&'a Explanation);

impl Timeline<'_> {
    fn width(&self) -> usize {
        let layout = Layout::new(self.0, LABEL_MAX, STATE_MAX);
        layout.width + name_width(&layout)
    }
}

/// The width of the column with the names of the processes, including two spaces after them.
fn name_width(layout: &Layout<'_>) -> usize {
    layout.lanes.iter().map(|process| format!("process {process}").len()).max().unwrap_or(0) + 2
}

impl fmt::Display for Timeline<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let layout = Layout::new(self.0, LABEL_MAX, STATE_MAX);
        let name_width = name_width(&layout);
        let end = layout.culprit().to;

        let mut states = Line::blank(layout.width);
        for (x, state) in &layout.strip {
            states.put(*x, state);
        }
        if !layout.strip.is_empty() {
            states.put(end.unwrap_or(layout.width), "✗");
            states.write(f, "holds", name_width)?;
        }

        for (lane, process) in layout.lanes.iter().enumerate() {
            let mut labels = Line::blank(layout.width);
            let mut bars = Line::blank(layout.width);
            for (index, bar) in layout.bars.iter().enumerate().filter(|(_, bar)| bar.lane == lane) {
                labels.put(bar.from, &bar.label);
                let is_culprit = index == self.0.culprit;
                let is_pending = self.0.operations[index].returned.is_none();
                bars.draw_bar(bar, layout.width, is_culprit, is_pending);
            }
            for (index, x) in &layout.points {
                let Some(place) = &self.0.operations[*index].place else { continue };
                if layout.bars[*index].lane == lane {
                    bars.put(*x, &format!("{}", place.number));
                }
            }

            labels.write(f, "", name_width)?;
            bars.write(f, &format!("process {process}"), name_width)?;
        }
        Ok(())
    }
}

/// A line of characters.
struct Line(Vec<char>);

impl Line {
    fn blank(width: usize) -> Self {
        Self(vec![' '; width + 1])
    }

    fn put(&mut self, x: usize, text: &str) {
        for (cell, char) in self.0.iter_mut().skip(x).zip(text.chars()) {
            *cell = char;
        }
    }

    fn draw_bar(&mut self, bar: &Bar, width: usize, is_culprit: bool, is_pending: bool) {
        let (line, end) = match (is_culprit, bar.to) {
            (true, _) => ('═', '✗'),
            (false, Some(_)) => ('─', '┤'),
            (false, None) if is_pending => ('┄', '▷'),
            (false, None) => ('─', '▷'),
        };

        let to = bar.to.unwrap_or(width);
        for cell in self.0.iter_mut().take(to).skip(bar.from) {
            *cell = line;
        }
        self.put(bar.from, if is_culprit { "╞" } else { "├" });
        self.0[to] = end;
    }

    fn write(&self, f: &mut fmt::Formatter<'_>, name: &str, name_width: usize) -> fmt::Result {
        let line: String = self.0.iter().collect();
        writeln!(f, "{}", format!("{name:<name_width$}{line}").trim_end())
    }
}

/// Prints the violation in one sentence, the situations with a reason for each candidate, and the timeline.
impl fmt::Display for Explanation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{}", self.headline())?;
        for situation in &self.situations {
            writeln!(f, "where {}:", situation.holds)?;
            for candidate in &situation.candidates {
                writeln!(f, "  {}", self.tell(candidate.operation, &candidate.next))?;
            }
        }
        f.write_str(&self.timeline(COLUMNS))
    }
}

impl Explanation {
    /// Draws a timeline as text. Each process has a lane with its operations from invocation to return.
    /// Numbers mark linearization points, and the top row shows the object's states. Operations that return
    /// later or never end with `▷`, and the failing one ends with `✗`. The timeline has as many operations as
    /// fit, and always those that could come next.
    pub fn timeline(&self, columns: usize) -> String {
        let mut shown = self.narrowed(TIMELINE_MAX);
        while Timeline(&shown).width() > columns {
            let fewer = shown.narrowed(shown.operations.len() - 1);
            if fewer.operations.len() == shown.operations.len() {
                break;
            }
            shown = fewer;
        }

        let mut text = format!("{}", Timeline(&shown));
        if let Some(remark) = shown.remark() {
            text.push_str(&remark);
            text.push('\n');
        }
        text
    }

    /// Describes what an operation would do, in one sentence.
    pub fn tell(&self, operation: usize, next: &Next) -> String {
        let op = self.operations.get(operation).map_or_default(Shown::label);
        match next {
            Next::Refused(reason) => reason.clone(),
            Next::Idle => format!("`{op}` changes nothing"),
            Next::Leads(state) => format!("`{op}` leads to {state}"),
        }
    }
}
