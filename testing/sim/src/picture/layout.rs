//! The layout: one row per moment (recorded event), one lane per node.

use quorate_machine::{NodeId, Time};

use crate::{
    causality::Causality,
    picture::{
        arrows::{self, Arrow},
        lanes::{self, FaultBar, Role, Segment, SyncDelay},
        rows::{self, Row},
        text,
    },
    recording::{Happening, Moment},
    report::{Report, Verdict},
};

// From left to right, a picture has the time axis, a ribbon of fault bars, the lanes and the text. All
// positions and sizes are in pixels.

/// The right edge of the time axis.
pub(crate) const AXIS: i32 = 80;
/// The left edge of the ribbon.
pub(crate) const RIBBON: i32 = 88;
/// How many fault bars fit side by side.
pub(crate) const RIBBON_SLOTS: i32 = 4;
/// The distance from one fault bar to the next.
pub(crate) const RIBBON_STEP: i32 = 7;
/// The left edge of the first lane.
const LANES: i32 = 128;
/// The space between the last lane and the text.
const TEXT_MARGIN: i32 = 12;
const RIGHT_MARGIN: i32 = 8;
const BOTTOM_MARGIN: i32 = 20;
/// The number of characters in a line of text.
pub(crate) const TEXT_COLUMNS: usize = 72;
/// The largest width of a character, in tenths of a pixel.
const CHAR_TENTHS: i32 = 67;
pub(crate) const VERDICT_LINE_HEIGHT: i32 = 16;
/// Nodes with ids beyond the largest valid one share this lane.
const LANE_MAX: u64 = 65;
const VERDICT_LINES_MAX: usize = 6;

/// The layout of a picture.
pub(crate) struct Layout<'a> {
    /// The moments that it shows.
    pub(crate) moments: &'a [Moment],
    pub(crate) nodes: u8,
    pub(crate) width: i32,
    pub(crate) height: i32,
    pub(crate) rows: Vec<Row>,
    pub(crate) arrows: Vec<Arrow<'a>>,
    pub(crate) segments: Vec<Segment>,
    pub(crate) sync_delays: Vec<SyncDelay>,
    pub(crate) bars: Vec<FaultBar<'a>>,
    pub(crate) roles: Vec<Role<'a>>,
    pub(crate) causes: Causality,
    /// The moment at which an invariant was violated.
    pub(crate) violation_at: Option<usize>,
    /// For each moment, whether it led to the violation. Empty if there is none.
    pub(crate) past: Vec<bool>,
    /// The lines of the verdict, below the last row.
    pub(crate) verdict: Vec<String>,
    /// How many moments the picture omits.
    pub(crate) omitted: u64,
}

impl<'a> Layout<'a> {
    /// The latest `moments_max` moments with at most `steps_max` steps.
    pub(crate) fn of(report: &'a Report, moments_max: usize, steps_max: usize) -> Self {
        let recording = &report.recording;
        let first = first_shown(&recording.moments, moments_max, steps_max);
        let (earlier, moments) = recording.moments.split_at(first);
        let causes = Causality::of(moments);
        let (rows, bottom) = rows::rows(moments, &causes);
        let roles = lanes::roles(&recording.moments);
        let violation_at = violation_at(report, moments);
        let passed = report.verdict.is_passed();
        let verdict = if passed {
            Vec::new()
        } else {
            text::wrap(&report.verdict.to_string(), TEXT_COLUMNS, VERDICT_LINES_MAX)
        };

        let text_width = i32::try_from(TEXT_COLUMNS).unwrap_or(0) * CHAR_TENTHS / 10;
        let verdict_height = VERDICT_LINE_HEIGHT * i32::try_from(verdict.len()).unwrap_or(0);
        let mut layout = Self {
            moments,
            nodes: recording.nodes,
            width: text_left(recording.nodes) + text_width + RIGHT_MARGIN,
            height: bottom + verdict_height + BOTTOM_MARGIN,
            arrows: Vec::new(),
            segments: lanes::segments(earlier, moments, &rows, bottom, &roles),
            sync_delays: lanes::sync_delays(moments, &rows, bottom),
            bars: lanes::bars(moments, &rows, bottom),
            roles,
            past: violation_at.map_or_default(|index| causes.past(index)),
            rows,
            causes,
            violation_at,
            verdict,
            omitted: recording.forgotten + first as u64,
        };

        layout.arrows = arrows::arrows(&layout);
        layout
    }

    /// The centre of a node's lane.
    pub(crate) fn lane(&self, node: NodeId) -> i32 {
        let width = lane_width(self.nodes);
        let index = i32::try_from(node.0.min(LANE_MAX)).unwrap_or(0) - 1;
        LANES + width * index + width / 2
    }

    pub(crate) const fn lane_width(&self) -> i32 {
        lane_width(self.nodes)
    }

    /// Where the text begins.
    pub(crate) fn text_left(&self) -> i32 {
        text_left(self.nodes)
    }

    /// Whether to fade this moment because it did not lead to the violation.
    pub(crate) fn is_faded(&self, index: usize) -> bool {
        let is_fault_or_phase = matches!(
            self.moments.get(index).map(|moment| &moment.happening),
            Some(Happening::Crashed { .. } | Happening::Fault { .. } | Happening::Phase { .. })
        );
        !is_fault_or_phase && self.past.get(index) == Some(&false)
    }
}

fn text_left(nodes: u8) -> i32 {
    LANES + i32::from(nodes) * lane_width(nodes) + TEXT_MARGIN
}

/// Lanes get narrower as the cluster grows.
const fn lane_width(nodes: u8) -> i32 {
    match nodes {
        0..=3 => 96,
        4 => 76,
        5 => 60,
        6..=8 => 40,
        _ => 30,
    }
}

/// The index of the first moment to show.
fn first_shown(moments: &[Moment], moments_max: usize, steps_max: usize) -> usize {
    let steps = moments.iter().enumerate().rev().filter(|(_, moment)| is_step(moment));
    let by_steps = steps.map(|(index, _)| index).nth(steps_max).map_or(0, |index| index + 1);
    by_steps.max(moments.len().saturating_sub(moments_max))
}

const fn is_step(moment: &Moment) -> bool {
    matches!(moment.happening, Happening::Stepped(_))
}

/// The moment of the violation. A violation ends the run at its moment. If it was found after the run, as for
/// a history that is not linearizable, there is no such moment.
fn violation_at(report: &Report, moments: &[Moment]) -> Option<usize> {
    let Verdict::Violated { .. } = report.verdict else { return None };
    let end = Time::ZERO + report.virtual_time;
    let on_a_node = |moment: &Moment| moment.happening.node().is_some();
    let last = moments.iter().rposition(on_a_node)?;
    (moments[last].at == end).then_some(last)
}
