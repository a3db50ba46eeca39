//! The layout of a timeline, in columns as wide as a character. Operations further to the right are later,
//! but distances have no meaning.

use alloc::{collections::BTreeMap, format, string::String, vec, vec::Vec};

use quorate_page::shorten_inside;

use super::{Explanation, Shown};

/// The smallest distance between two ends.
const GAP: usize = 3;

pub(crate) struct Layout<'a> {
    pub(crate) explanation: &'a Explanation,
    /// The processes, from top to bottom.
    pub(crate) lanes: Vec<u64>,
    pub(crate) bars: Vec<Bar>,
    /// Where the ordered operations take effect, in their order: the operation and the column.
    pub(crate) points: Vec<(usize, usize)>,
    /// The states of the object, each with its first column.
    pub(crate) strip: Vec<(usize, String)>,
    pub(crate) width: usize,
}

/// An operation.
pub(crate) struct Bar {
    pub(crate) lane: usize,
    pub(crate) from: usize,
    /// `None` for pending operations, which end at the right edge.
    pub(crate) to: Option<usize>,
    pub(crate) label: String,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Mark {
    Call,
    Point(usize),
    Return,
}

impl<'a> Layout<'a> {
    pub(crate) fn new(explanation: &'a Explanation, label_max: usize, state_max: usize) -> Self {
        let operations = &explanation.operations;
        let mut lanes: Vec<u64> = operations.iter().map(|operation| operation.process).collect();
        lanes.sort_unstable();
        lanes.dedup();
        let lane = |operation: &Shown| lanes.binary_search(&operation.process).unwrap_or(0);
        let bar = |operation: &Shown| {
            let label = shorten(&operation.label(), label_max);
            Bar { lane: lane(operation), from: 0, to: None, label }
        };
        let bars = operations.iter().map(bar).collect();
        let mut layout = Self { explanation, bars, points: Vec::new(), strip: Vec::new(), width: 0, lanes };
        layout.place(state_max);
        layout
    }

    fn place(&mut self, state_max: usize) {
        let operations = &self.explanation.operations;
        let (mut x, mut free, mut state_free) = (0, vec![0; self.lanes.len()], 0);
        let mut number = None;
        let mut widest = 0;
        for (at, mark) in marks(self.explanation) {
            let bar = &mut self.bars[at];
            // The label is above the bar.
            let label = bar.label.chars().count();
            match mark {
                Mark::Call => {
                    x = (x + GAP).max(free[bar.lane]);
                    bar.from = x;
                    widest = widest.max(x + label + GAP);
                }
                Mark::Return => {
                    x = (x + GAP).max(bar.from + label);
                    if at == self.explanation.culprit {
                        x = x.max(state_free);
                    }
                    bar.to = Some(x);
                    free[bar.lane] = x + GAP;
                }
                Mark::Point(_) => {
                    let Some(place) = &operations[at].place else { continue };
                    if self.strip.is_empty() {
                        let before = shorten(&place.before, state_max);
                        state_free = before.chars().count() + 2;
                        self.strip.push((0, before));
                    }
                    x = (x + GAP).max(state_free);
                    if number.is_some_and(|number| number + 1 != place.number) {
                        // Some operations before this one are not shown, and have changed the state.
                        let before = shorten(&format!("… {}", place.before), state_max);
                        let width = before.chars().count() + 2;
                        self.strip.push((x, before));
                        x += width;
                    }
                    self.points.push((at, x));
                    if place.before != place.after {
                        let after = shorten(&place.after, state_max);
                        state_free = x + after.chars().count() + 2;
                        self.strip.push((x, after));
                    }
                    number = Some(place.number);
                }
            }
        }
        self.width = (x + GAP).max(widest).max(state_free);
    }

    pub(crate) fn culprit(&self) -> &Bar {
        &self.bars[self.explanation.culprit]
    }
}

/// The ends and effects of operations in the order of time. An operation takes effect when it and all earlier
/// ones of the order have been invoked.
fn marks(explanation: &Explanation) -> Vec<(usize, Mark)> {
    let operations = &explanation.operations;
    let mut marks = Vec::new();
    let mut order = BTreeMap::new();
    let end = operations[explanation.culprit].returned;
    for (at, operation) in operations.iter().enumerate() {
        marks.push((operation.called, Mark::Call, at));
        // Operations that return after the unexplained return are not drawn to their end.
        let drawn = operation.returned.filter(|returned| end.is_none_or(|end| *returned <= end));
        marks.extend(drawn.map(|returned| (returned, Mark::Return, at)));
        if let Some(place) = &operation.place {
            order.insert(place.number, (at, operation.called));
        }
    }
    let mut latest = 0;
    for (number, (at, called)) in order {
        latest = latest.max(called);
        marks.push((latest, Mark::Point(number), at));
    }
    marks.sort_unstable();
    marks.into_iter().map(|(_, mark, at)| (at, mark)).collect()
}

/// Shortens a text in its middle, because growing values differ at their ends. Line breaks become blanks.
pub(crate) fn shorten(text: &str, chars: usize) -> String {
    shorten_inside(text, chars).replace(char::is_control, " ")
}
