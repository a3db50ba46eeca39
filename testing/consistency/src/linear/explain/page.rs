//! The HTML page: the timeline as SVG, and the reasons next to it. The script only shows and hides parts.

use alloc::{format, string::String, vec::Vec};

use quorate_page::Page;

use super::{
    Explanation, Next, Shown, Situation,
    layout::{Bar, Layout, shorten},
};
use crate::markup::{Markup, TEXT_MAX, coded, escaped};

const BODY: &str = include_str!("page.html");
const STYLE: &str = include_str!("page.css");
const SCRIPT: &str = include_str!("page.js");

/// How many characters of a label are shown.
const LABEL_MAX: usize = 32;
/// How many characters of a state are shown.
const STATE_MAX: usize = 20;

// The sizes of the timeline's parts, in pixels.
const COLUMN_WIDTH: usize = 8;
const STRIP_HEIGHT: usize = 46;
const LANE_HEIGHT: usize = 54;
const LABEL_HEIGHT: usize = 24;
const BAR_HEIGHT: usize = 18;
const MARGIN: usize = 12;
/// The distance from the top of a bar to the baseline of its process's name.
const NAME_BASELINE: usize = 13;
/// The middle of the boxes in the strip of states.
const STRIP_MIDDLE: usize = 18;
/// Half the width of the cross that marks the violation.
const CROSS_RADIUS: usize = 4;

impl Explanation {
    /// Draws the violation as a timeline, in a self-contained HTML page that opens offline.
    ///
    /// Each lane is a process, and each bar an operation from invocation to return. The numbers give a
    /// partial linearization, and the top row shows the object's states along it. Click an operation to see
    /// where it was recorded and what it would do in each state. The URL fragment `#operation=3` selects an
    /// operation. `title` describes the history.
    pub fn page(&self, title: &str) -> String {
        let layout = Layout::new(self, LABEL_MAX, STATE_MAX);
        let processes = layout.lanes.len();
        let mut shown = format!("{} operations of {processes} processes", self.operations.len());
        if let Some(remark) = self.remark() {
            shown = format!("{shown}; {remark}");
        }

        let page = Page {
            title: &format!("{}: not linearizable", shorten(title, TEXT_MAX)),
            style: STYLE,
            body: BODY,
            script: SCRIPT,
            ..Page::default()
        };
        page.fill(&[
            ("title", escaped(title)),
            ("headline", coded(&self.headline())),
            ("shown", escaped(&shown)),
            ("names", process_names_svg(&layout)),
            ("body", timeline_svg(&layout)),
            ("why", overview(self)),
            ("details", details(self)),
        ])
    }
}

const fn column_x(column: usize) -> usize {
    column * COLUMN_WIDTH
}

const fn lane_top(lane: usize) -> usize {
    STRIP_HEIGHT + lane * LANE_HEIGHT
}

fn height(layout: &Layout<'_>) -> usize {
    lane_top(layout.lanes.len()) + MARGIN
}

fn process_names_svg(layout: &Layout<'_>) -> String {
    let longest = layout.lanes.iter().map(|process| format!("process {process}").len()).max().unwrap_or(0);
    let width = longest * COLUMN_WIDTH + 2 * MARGIN;
    let mut svg = Markup(String::new());
    svg.put(format_args!("<svg id=\"names\" width=\"{width}\" height=\"{}\">", height(layout)));

    let right = width - MARGIN;
    if !layout.strip.is_empty() {
        svg.put(format_args!("<text class=\"dim\" x=\"{right}\" y=\"21\">holds</text>"));
    }
    for (lane, process) in layout.lanes.iter().enumerate() {
        let class = if layout.culprit().lane == lane { "culprit" } else { "process" };
        let y = lane_top(lane) + LABEL_HEIGHT + NAME_BASELINE;
        svg.put(format_args!("<text class=\"{class}\" x=\"{right}\" y=\"{y}\">process {process}</text>"));
    }
    svg.put(format_args!("</svg>"));
    svg.0
}

fn timeline_svg(layout: &Layout<'_>) -> String {
    let width = column_x(layout.width + 3);
    let height = height(layout);
    let mut svg = Markup(String::new());
    svg.put(format_args!("<svg id=\"body\" width=\"{width}\" height=\"{height}\">"));

    // A band highlights the time during which the failing operation was open.
    let culprit = layout.culprit();
    let from = column_x(culprit.from);
    let to = column_x(culprit.to.unwrap_or(layout.width));
    let band_width = to - from;
    svg.put(format_args!(
        "<rect class=\"band\" x=\"{from}\" y=\"0\" width=\"{band_width}\" height=\"{height}\"/>"
    ));

    for lane in 0..layout.lanes.len() {
        let y = lane_top(lane) + LABEL_HEIGHT + BAR_HEIGHT / 2;
        svg.put(format_args!("<line class=\"lane\" x1=\"0\" y1=\"{y}\" x2=\"{width}\" y2=\"{y}\"/>"));
    }

    // A line drops from the strip of states to each linearization point, and to the violation.
    draw_states(layout, &mut svg);
    for (index, column) in &layout.points {
        let x = column_x(*column);
        let y = lane_top(layout.bars[*index].lane) + LABEL_HEIGHT;
        svg.put(format_args!("<line class=\"drop\" x1=\"{x}\" y1=\"32\" x2=\"{x}\" y2=\"{y}\"/>"));
    }

    let end = lane_top(culprit.lane) + LABEL_HEIGHT;
    svg.put(format_args!("<line class=\"refused\" x1=\"{to}\" y1=\"28\" x2=\"{to}\" y2=\"{end}\"/>"));
    for (index, bar) in layout.bars.iter().enumerate() {
        draw_operation(layout, index, bar, &mut svg);
    }

    // Each linearization point is a circle with its number.
    for (index, column) in &layout.points {
        let Some(place) = &layout.explanation.operations[*index].place else { continue };
        let x = column_x(*column);
        let y = lane_top(layout.bars[*index].lane) + LABEL_HEIGHT + BAR_HEIGHT / 2;
        let radius = if place.number < 100 { 10 } else { 14 };
        let number = place.number;
        svg.put(format_args!(
            "<g class=\"number\"><circle cx=\"{x}\" cy=\"{y}\" r=\"{radius}\"/><text x=\"{x}\" y=\"{}\">{number}</text></g>",
            y + 4
        ));
    }
    draw_cross(to, lane_top(culprit.lane) + LABEL_HEIGHT + BAR_HEIGHT / 2, &mut svg);
    svg.put(format_args!("</svg>"));
    svg.0
}

/// Draws the object's states, from one linearization point to the next.
fn draw_states(layout: &Layout<'_>, svg: &mut Markup) {
    let end = layout.culprit().to.unwrap_or(layout.width);
    let ends = layout.strip.iter().skip(1).map(|(column, _)| *column).chain([end]);
    for ((from, state), to) in layout.strip.iter().zip(ends) {
        // The last state before the unexplained return may be longer than its box.
        let left = column_x(*from);
        let width = column_x(to.saturating_sub(*from));
        let state = escaped(state);
        svg.put(format_args!(
            "<rect class=\"held\" x=\"{left}\" y=\"8\" width=\"{width}\" height=\"20\"/><text class=\"state\" x=\"{}\" y=\"22\">{state}</text>",
            left + 6
        ));
    }
    if !layout.strip.is_empty() {
        draw_cross(column_x(end), STRIP_MIDDLE, svg);
    }
}

/// Draws the cross that marks the violation.
fn draw_cross(x: usize, y: usize, svg: &mut Markup) {
    let left = x.saturating_sub(CROSS_RADIUS);
    let right = x + CROSS_RADIUS;
    let up = y - CROSS_RADIUS;
    let down = y + CROSS_RADIUS;
    svg.put(format_args!(
        "<g class=\"end\"><circle cx=\"{x}\" cy=\"{y}\" r=\"10\"/>\
         <path d=\"M{left} {up}L{right} {down}M{right} {up}L{left} {down}\"/></g>"
    ));
}

fn draw_operation(layout: &Layout<'_>, index: usize, bar: &Bar, svg: &mut Markup) {
    let shown = &layout.explanation.operations[index];
    let mut class = String::from("op");
    if index == layout.explanation.culprit {
        class.push_str(" culprit");
    } else if shown.place.is_none() {
        class.push_str(" waiting");
    }
    if shown.returned.is_none() {
        class.push_str(" endless");
    }

    let from = column_x(bar.from);
    let y = lane_top(bar.lane);
    let to = column_x(bar.to.unwrap_or(layout.width));
    let width = to - from;
    let middle = y + LABEL_HEIGHT + BAR_HEIGHT / 2;
    let label_width = column_x(bar.label.chars().count()).max(width);

    let title = escaped(&shown.label());
    svg.put(format_args!(
        "<g class=\"{class}\" data-op=\"{index}\" tabindex=\"0\" role=\"button\"><title>{title}</title>"
    ));

    let bar_y = y + LABEL_HEIGHT;
    svg.put(format_args!(
        "<rect class=\"hit\" x=\"{from}\" y=\"{y}\" width=\"{label_width}\" height=\"{}\"/>",
        LABEL_HEIGHT + BAR_HEIGHT
    ));
    svg.put(format_args!(
        "<rect class=\"bar\" x=\"{from}\" y=\"{bar_y}\" width=\"{width}\" height=\"{BAR_HEIGHT}\" rx=\"4\"/><text x=\"{}\" y=\"{}\">{}</text>",
        from + 1,
        bar_y - 6,
        escaped(&bar.label)
    ));

    // An operation that is still open ends with an arrowhead.
    if bar.to.is_none() {
        let up = middle - 7;
        let down = middle + 7;
        let tip = to + 12;
        svg.put(format_args!(
            "<path class=\"tip\" d=\"M{} {up}L{tip} {middle}L{} {down}\"/>",
            to + 4,
            to + 4
        ));
    }
    svg.put(format_args!("</g>"));
}

/// The text that the panel shows until an operation is selected.
fn overview(explanation: &Explanation) -> String {
    let mut html = Markup(String::new());
    html.put(format_args!("<h2>Why</h2>"));

    let description = match explanation.situations.len() {
        0 => "The violation was found without a search, so there are no states to show.".into(),
        1 => "The earlier operations are linearizable, and lead to one state. \
              The red operation is not legal in it."
            .into(),
        count => {
            let count =
                if explanation.has_all_situations { format!("{count}") } else { format!("at least {count}") };
            format!(
                "The earlier operations are linearizable, and lead to {count} possible states. \
                 The red operation is legal in none of them."
            )
        }
    };
    html.put(format_args!("<p>{description}</p>"));
    for situation in &explanation.situations {
        write_situation(explanation, situation, None, &mut html);
    }
    write_legend(explanation, &mut html);
    html.0
}

/// Describes what each candidate, or `only` one operation, would do in a situation.
fn write_situation(explanation: &Explanation, situation: &Situation, only: Option<usize>, html: &mut Markup) {
    let candidates: Vec<_> = situation
        .candidates
        .iter()
        .filter(|candidate| only.is_none_or(|only| candidate.operation == only))
        .collect();
    if candidates.is_empty() {
        return;
    }
    html.put(format_args!("<div class=\"card\"><b>If {}</b><ul>", coded(&situation.holds)));
    for candidate in candidates {
        let class = match candidate.next {
            Next::Refused(_) => "refused",
            Next::Idle => "idle",
            Next::Leads(_) => "leads",
        };
        let description = explanation.tell(candidate.operation, &candidate.next);
        html.put(format_args!("<li class=\"{class}\">{}</li>", coded(&description)));
    }
    html.put(format_args!("</ul></div>"));
}

fn write_legend(explanation: &Explanation, html: &mut Markup) {
    html.put(format_args!("<h3>Legend</h3><div class=\"key\">"));
    let has = |wanted: &dyn Fn(&Shown) -> bool| {
        explanation
            .operations
            .iter()
            .enumerate()
            .any(|(index, shown)| index != explanation.culprit && wanted(shown))
    };

    let mut entry = |class: &str, text: &str, description: &str| {
        html.put(format_args!("<span class=\"swatch {class}\">{text}</span><span>{description}</span>"));
    };
    entry("culprit", "", "the operation that cannot be linearized");
    entry("band", "", "while it was open");
    if has(&|shown| shown.place.is_some()) {
        entry("point", "1", "its position in a linearization of the earlier operations");
        entry("state", "", "the object's state at that point");
    }
    if has(&|shown| shown.place.is_none()) {
        entry("waiting", "", "open, and not linearized yet");
    }
    if has(&|shown| shown.returned.is_none()) {
        entry("endless", "", "pending: its outcome is unknown");
    }
    html.put(format_args!("</div><p></p><p>Time runs to the right, not to scale. Click an operation, or <kbd>←</kbd> <kbd>→</kbd>; <kbd>v</kbd> the red one; <kbd>Esc</kbd> back here.</p>"));
}

/// The text for each operation, shown after a click.
fn details(explanation: &Explanation) -> String {
    let mut html = Markup(String::new());
    for (index, shown) in explanation.operations.iter().enumerate() {
        html.put(format_args!(
            "<template id=\"about-{index}\"><h2><code>{}</code></h2><dl>",
            escaped(&shown.label())
        ));

        let mut row = |name: &str, value: &str| {
            html.put(format_args!("<dt>{name}</dt><dd>{}</dd>", escaped(value)));
        };

        row("process", &format!("{}", shown.process));
        row("operation", &format!("{}", shown.id));
        if let Some(whence) = &shown.whence {
            row("recorded at", whence);
        }
        row("called", &format!("event {}", shown.called));
        match shown.returned {
            Some(returned) => row("returned", &format!("event {returned}")),
            None => row("returned", "never: its outcome is unknown"),
        }

        match &shown.place {
            Some(place) => {
                row("in the order", &format!("number {}", place.number));
                row("before it", &place.before);
                row("after it", &place.after);
            }
            None if index == explanation.culprit => row("in the order", "cannot be linearized"),
            None => row("in the order", "not linearized yet"),
        }
        html.put(format_args!("</dl>"));
        for situation in &explanation.situations {
            write_situation(explanation, situation, Some(index), &mut html);
        }
        html.put(format_args!("</template>"));
    }
    html.0
}
