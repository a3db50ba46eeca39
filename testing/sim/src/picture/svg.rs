//! Draws a layout as SVG, from back to front.
//!
//! All numbers are pixels. The classes are those of `picture.css`, where `out` fades an element. The
//! attributes `data-m` and `data-a` give the page's script the index of a moment and of an arrow.

use core::fmt;

use quorate_machine::NodeId;
use quorate_page::{Escaped, picture};

use crate::{
    picture::{
        arrows::{Arrow, Kind},
        lanes::{End, State},
        layout::{AXIS, Layout, RIBBON, RIBBON_STEP, VERDICT_LINE_HEIGHT},
    },
    recording::{Fed, Happening},
};

const STYLE: &str = include_str!("picture.css");
const HEAD_HEIGHT: i32 = 28;
const ARROWHEAD_LENGTH: f64 = 6.5;
const ARROWHEAD_HALF_WIDTH: f64 = 3.2;

/// The titles of the columns.
pub(crate) struct Head<'a>(pub(crate) &'a Layout<'a>);

/// Everything below the titles of the columns.
pub(crate) struct Body<'a>(pub(crate) &'a Layout<'a>);

/// Explains the marks.
pub(crate) struct Legend<'a> {
    pub(crate) layout: &'a Layout<'a>,
    pub(crate) width: i32,
}

/// A complete SVG file: titles, body and legend.
pub(crate) fn standalone(layout: &Layout<'_>) -> String {
    let legend = Legend { layout, width: layout.width };
    let below = HEAD_HEIGHT + layout.height;
    let content = format!(
        "<g>{}</g>\n<g transform=\"translate(0 {HEAD_HEIGHT})\">{}</g>\n\
         <g transform=\"translate(0 {below})\">{legend}</g>\n",
        Head(layout),
        Body(layout),
    );
    picture("picture faded", (layout.width, below + legend.height()), STYLE, &content)
}

/// Puts a fragment into an `<svg>` element, for a page that contains the style already.
pub(crate) fn framed(fragment: &dyn fmt::Display, id: &str, (width, height): (i32, i32)) -> String {
    format!(
        "<svg id=\"{id}\" class=\"picture\" viewBox=\"0 0 {width} {height}\" width=\"{width}\" \
         height=\"{height}\">{fragment}</svg>"
    )
}

impl Head<'_> {
    pub(crate) const HEIGHT: i32 = HEAD_HEIGHT;
}

impl fmt::Display for Head<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self(layout) = self;
        write!(f, "<text class=\"time\" x=\"{AXIS}\" y=\"18\">ms</text>")?;
        for node in (1..=u64::from(layout.nodes)).map(NodeId) {
            write!(f, "<text class=\"lane-name\" x=\"{}\" y=\"18\">{node}</text>", layout.lane(node))?;
        }

        let above = match layout.omitted {
            0 => String::new(),
            omitted => format!("{omitted} earlier events are omitted"),
        };
        write!(f, "<text class=\"words dim\" x=\"{}\" y=\"18\">{above}</text>", layout.text_left())
    }
}

impl fmt::Display for Body<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self(layout) = self;
        for (index, row) in layout.rows.iter().enumerate() {
            let class = if layout.violation_at == Some(index) { "row blamed" } else { "row" };
            let top = row.y - row.height / 2;
            let height = row.height;
            let width = layout.width;
            writeln!(
                f,
                "<rect class=\"{class}\" data-m=\"{index}\" y=\"{top}\" width=\"{width}\" height=\"{height}\"/>"
            )?;
        }

        draw_lanes(layout, f)?;
        draw_bars(layout, f)?;
        draw_sync_delays(layout, f)?;
        for (index, arrow) in layout.arrows.iter().enumerate() {
            draw_arrow(layout, index, arrow, f)?;
        }

        for index in 0..layout.rows.len() {
            draw_mark(layout, index, f)?;
        }
        draw_verdict(layout, f)
    }
}

fn draw_lanes(layout: &Layout<'_>, f: &mut fmt::Formatter<'_>) -> fmt::Result {
    for segment in &layout.segments {
        let x = layout.lane(segment.node);
        let top = segment.top;
        let bottom = segment.bottom;
        let class = match segment.state {
            State::Up(Some(role)) => format!("lane role{}", role % ROLE_COLOURS),
            State::Up(None) => "lane".to_owned(),
            State::Down => "lane down".to_owned(),
            State::Unknown => "lane unknown".to_owned(),
        };

        writeln!(f, "<path class=\"{class}\" d=\"M{x} {top}V{bottom}\"/>")?;
    }
    Ok(())
}

const ROLE_COLOURS: usize = 6;

fn draw_bars(layout: &Layout<'_>, f: &mut fmt::Formatter<'_>) -> fmt::Result {
    for bar in &layout.bars {
        let x = RIBBON + bar.slot * RIBBON_STEP;
        let height = bar.bottom - bar.top;
        let y = bar.top;
        let moment = bar.moment;
        let text = Escaped(bar.text);

        writeln!(
            f,
            "<path class=\"leader\" d=\"M{from} {y}H{to}\"/><rect class=\"bar\" data-m=\"{moment}\" x=\"{x}\" y=\"{y}\" \
             width=\"5\" height=\"{height}\" rx=\"2\"><title>{text}</title></rect>",
            from = x + 5,
            to = layout.text_left() - 6,
        )?;
    }
    Ok(())
}

fn draw_sync_delays(layout: &Layout<'_>, f: &mut fmt::Formatter<'_>) -> fmt::Result {
    for delay in &layout.sync_delays {
        let x = layout.lane(delay.node) + 6 + delay.slot * 6;
        let moment = delay.moment;
        let y = delay.top;
        let height = (delay.bottom - delay.top).max(2);
        let faded = if layout.is_faded(delay.moment) { " out" } else { "" };
        // The bar ends with a stroke if the records were kept, and with a cross if they were lost.
        let (class, cap) = match delay.end {
            End::Durable | End::Survived => ("kept", format!("M{} {}h7", x - 1, delay.bottom)),
            End::Lost | End::SomeLost => ("gone", format!("M{} {}l5 5m0 -5l-5 5", x, delay.bottom - 2)),
            End::Open => ("open", String::new()),
        };

        let records = delay.records;
        let end = delay.end.description();
        let what = if records == 1 { "a record".to_owned() } else { format!("{records} records") };
        writeln!(
            f,
            "<g class=\"gap {class}{faded}\" data-m=\"{moment}\"><rect x=\"{x}\" y=\"{y}\" width=\"5\" \
             height=\"{height}\"/><path d=\"{cap}\"/><title>{what}: {end}</title></g>"
        )?;
    }
    Ok(())
}

fn draw_arrow(
    layout: &Layout<'_>,
    index: usize,
    arrow: &Arrow<'_>,
    f: &mut fmt::Formatter<'_>,
) -> fmt::Result {
    let Arrow { kind, sent, ended, line: [(x1, y1), (x2, y2)], first_part, .. } = arrow;
    // A message that was sent but not received led to nothing.
    let led_to_violation = ended.is_some_and(|index| layout.past.get(index) == Some(&true));
    let faded = !layout.past.is_empty() && !led_to_violation;
    let class = if faded { " out" } else { "" };
    let kind_class = kind.class();
    write!(
        f,
        "<g class=\"m {kind_class}{class}\" data-a=\"{index}\"><path class=\"line\" d=\"M{x1:.0} \
         {y1:.0}L{x2:.1} {y2:.1}",
    )?;
    if let Some([(x, y), (to_x, to_y)]) = first_part {
        write!(f, "M{x:.0} {y:.0}L{to_x:.1} {to_y:.1}m-3 0h6")?;
    }

    write!(f, "\"/><path class=\"end\" d=\"")?;
    draw_end(arrow, f)?;

    // A short stroke marks a line that does not begin at the step that sent the message.
    let begins_after_sender = sent.is_none_or(|sent| f64::from(layout.rows[sent].y) < *y1);
    if begins_after_sender {
        write!(f, "M{x1:.1} {y1:.1}m-3 0h6")?;
    }
    writeln!(f, "\"/></g>")
}

/// The head of an arrow, or the mark that replaces it.
fn draw_end(arrow: &Arrow<'_>, f: &mut fmt::Formatter<'_>) -> fmt::Result {
    let [(x1, y1), (x2, y2)] = arrow.line;
    let length = ((x2 - x1) * (x2 - x1) + (y2 - y1) * (y2 - y1)).sqrt().max(1.0);

    // The unit vector in the direction of the arrow.
    let ux = (x2 - x1) / length;
    let uy = (y2 - y1) / length;

    // Draws an arrowhead whose tip is `back` pixels before the end of the line.
    let mut head = |back: f64| {
        let tip_x = x2 - ux * back;
        let tip_y = y2 - uy * back;
        let base_x = tip_x - ux * ARROWHEAD_LENGTH;
        let base_y = tip_y - uy * ARROWHEAD_LENGTH;
        // The normal vector leads from the middle of the base to a corner.
        let nx = -uy * ARROWHEAD_HALF_WIDTH;
        let ny = ux * ARROWHEAD_HALF_WIDTH;
        let [ax, ay] = [base_x + nx, base_y + ny];
        let [bx, by] = [base_x - nx, base_y - ny];
        write!(f, "M{ax:.1} {ay:.1}L{tip_x:.1} {tip_y:.1}L{bx:.1} {by:.1}")
    };

    match arrow.kind {
        Kind::Duplicated => head(0.0).and_then(|()| head(5.0)),
        Kind::Arrived | Kind::Replayed | Kind::Corrupt | Kind::Missed | Kind::InFlight => head(0.0),
        Kind::Prevented => write!(f, "M{:.1} {:.1}h5", x2 - 2.5, y2),
        Kind::Lost | Kind::Cut | Kind::Overflowed | Kind::Stray => {
            write!(f, "M{:.1} {:.1}l7 7m0 -7l-7 7", x2 - 3.5, y2 - 3.5)
        }
    }
}

/// The time, the mark and the text of a row.
fn draw_mark(layout: &Layout<'_>, index: usize, f: &mut fmt::Formatter<'_>) -> fmt::Result {
    let row = &layout.rows[index];
    let happening = &layout.moments[index].happening;
    let faded = if layout.is_faded(index) { " out" } else { "" };
    let y = row.y;
    let baseline = row.y + 4;
    if let Some((middle, span)) = &row.idle_label {
        let baseline = middle + 3;
        write!(f, "<text class=\"silence\" x=\"{AXIS}\" y=\"{baseline}\">⋮ {span}</text>")?;
    }

    write!(f, "<g class=\"say{faded}\" data-m=\"{index}\">")?;
    if let Some(time) = &row.time {
        write!(f, "<text class=\"time\" x=\"{AXIS}\" y=\"{baseline}\">{time}</text>")?;
    }

    if matches!(happening, Happening::Phase { .. }) {
        let from = AXIS + 6;
        let to = layout.text_left() - 6;
        write!(f, "<path class=\"phase-line\" d=\"M{from} {y}H{to}\"/>")?;
    }

    if let Some(node) = happening.node() {
        draw_node_mark(layout.lane(node), y, happening, row.new_role.as_deref(), f)?;
    }

    write!(f, "<text class=\"words\" x=\"{}\" y=\"{baseline}\">", layout.text_left())?;
    for (class, text) in &row.words {
        match *class {
            "" => write!(f, "{}", Escaped(text))?,
            class => write!(f, "<tspan class=\"{class}\">{}</tspan>", Escaped(text))?,
        }
    }

    writeln!(f, "</text></g>")
}

fn draw_node_mark(
    x: i32,
    y: i32,
    happening: &Happening,
    new_role: Option<&str>,
    f: &mut fmt::Formatter<'_>,
) -> fmt::Result {
    if let Some(initial) = new_role.and_then(|role| role.chars().next()) {
        let initial = initial.to_uppercase().to_string();
        return write!(
            f,
            "<circle class=\"badge\" cx=\"{x}\" cy=\"{y}\" r=\"7.5\"/><text class=\"initial\" x=\"{x}\" \
             y=\"{}\">{}</text>",
            y + 4,
            Escaped(&initial)
        );
    }
    match happening {
        Happening::Stepped(step) => match &step.fed {
            Fed::Started => write!(f, "<circle class=\"badge\" cx=\"{x}\" cy=\"{y}\" r=\"5.5\"/>"),
            Fed::Received { .. } => write!(f, "<circle class=\"mark\" cx=\"{x}\" cy=\"{y}\" r=\"4\"/>"),
            Fed::Submitted { .. } => write!(f, "<path class=\"mark\" d=\"M{x} {}l6 6l-6 6l-6 -6z\"/>", y - 6),
            Fed::Persisted(_) => {
                write!(f, "<rect class=\"mark\" x=\"{}\" y=\"{}\" width=\"7\" height=\"7\"/>", x - 3, y - 3)
            }
            Fed::Woken => write!(f, "<circle class=\"mark hollow\" cx=\"{x}\" cy=\"{y}\" r=\"3.5\"/>"),
        },
        Happening::Crashed { .. } => {
            write!(f, "<path class=\"crash\" d=\"M{} {}l12 12m0 -12l-12 12\"/>", x - 6, y - 6)
        }
        Happening::Undelivered { .. }
        | Happening::Synced { .. }
        | Happening::Checkpointed { .. }
        | Happening::Fault { .. }
        | Happening::Phase { .. } => Ok(()),
    }
}

fn draw_verdict(layout: &Layout<'_>, f: &mut fmt::Formatter<'_>) -> fmt::Result {
    let top = layout.height - VERDICT_LINE_HEIGHT * i32::try_from(layout.verdict.len()).unwrap_or(0) - 6;
    for (line, index) in layout.verdict.iter().zip(0..) {
        let y = top + index * VERDICT_LINE_HEIGHT;
        writeln!(
            f,
            "<text class=\"words verdict\" x=\"{}\" y=\"{y}\">{}</text>",
            layout.text_left(),
            Escaped(line)
        )?;
    }

    Ok(())
}

impl Legend<'_> {
    const ITEM_WIDTH: i32 = 152;
    const LINE_HEIGHT: i32 = 22;

    pub(crate) fn height(&self) -> i32 {
        self.lines() * Self::LINE_HEIGHT + 16
    }

    fn per_line(&self) -> i32 {
        (self.width / Self::ITEM_WIDTH).max(1)
    }

    fn lines(&self) -> i32 {
        let items = i32::try_from(self.items().len()).unwrap_or(0);
        (items + self.per_line() - 1) / self.per_line()
    }

    /// Each item is a drawing, centred, and its explanation. Only kinds of messages that occur are included.
    fn items(&self) -> Vec<(String, String)> {
        let layout = self.layout;
        let lane = |class: String| format!("<path class=\"lane {class}\" d=\"M0 -8V8\"/>");
        let roles = layout.roles.iter().enumerate();
        let mut items: Vec<_> = roles
            .map(|(index, role)| (lane(format!("role{}", index % ROLE_COLOURS)), role.name.to_owned()))
            .collect();

        let marks = [
            (lane("down".to_owned()), "down"),
            ("<circle class=\"mark\" r=\"4\"/>".to_owned(), "received"),
            ("<path class=\"mark\" d=\"M0 -6l6 6l-6 6l-6 -6z\"/>".to_owned(), "command"),
            (
                "<rect class=\"mark\" x=\"-3\" y=\"-3\" width=\"7\" height=\"7\"/>".to_owned(),
                "sync acknowledged",
            ),
            ("<circle class=\"mark hollow\" r=\"3.5\"/>".to_owned(), "woken"),
            (
                "<g class=\"gap\"><rect x=\"-3\" y=\"-8\" width=\"5\" height=\"16\"/></g>".to_owned(),
                "not durable yet",
            ),
            (
                "<rect class=\"bar\" x=\"-3\" y=\"-8\" width=\"5\" height=\"16\" rx=\"2\"/>".to_owned(),
                "a fault",
            ),
        ];
        items.extend(marks.map(|(mark, meaning)| (mark, meaning.to_owned())));

        let kinds = [
            (Kind::Arrived, "message"),
            (Kind::Duplicated, "duplicated"),
            (Kind::Replayed, "replayed"),
            (Kind::Lost, "lost"),
            (Kind::Cut, "partitioned"),
            (Kind::Overflowed, "link full"),
            (Kind::Corrupt, "corrupted"),
            (Kind::Missed, "receiver down"),
            (Kind::Stray, "unknown receiver"),
            (Kind::Prevented, "never sent"),
            (Kind::InFlight, "in flight"),
        ];
        let occurs = |kind: Kind| layout.arrows.iter().any(|arrow| arrow.kind == kind);

        for (kind, meaning) in kinds.into_iter().filter(|(kind, _)| occurs(*kind)) {
            let node = NodeId(1);
            let ends = if kind.reaches_lane() { 11.0 } else { 6.0 };
            let sample = Arrow {
                kind,
                number: 0,
                text: "",
                from: node,
                to: node,
                sent: None,
                ended: None,
                line: [(-12.0, 0.0), (ends, 0.0)],
                first_part: None,
            };

            items.push((Sample(&sample).to_string(), meaning.to_owned()));
        }

        items
    }
}

/// An arrow in the legend.
struct Sample<'a>(&'a Arrow<'a>);

impl fmt::Display for Sample<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Arrow { kind, line: [(x1, y1), (x2, y2)], .. } = self.0;
        let class = kind.class();
        write!(
            f,
            "<g class=\"m {class}\"><path class=\"line\" d=\"M{x1} {y1}L{x2} {y2}\"/><path class=\"end\" d=\""
        )?;
        draw_end(self.0, f)?;
        write!(f, "\"/></g>")
    }
}

impl fmt::Display for Legend<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for ((mark, meaning), index) in self.items().iter().zip(0..) {
            let x = 24 + index % self.per_line() * Self::ITEM_WIDTH;
            let y = 14 + index / self.per_line() * Self::LINE_HEIGHT;
            writeln!(
                f,
                "<g transform=\"translate({x} {y})\">{mark}<text class=\"legend\" x=\"20\" y=\"4\">{}</text></g>",
                Escaped(meaning)
            )?;
        }
        Ok(())
    }
}
