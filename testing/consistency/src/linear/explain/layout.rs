//! The layout of a timeline, in columns as wide as a character. Operations further to the right are later,
//! but distances have no meaning.

use alloc::{collections::BTreeMap, format, string::String, vec, vec::Vec};

use quorate_page::shorten_inside;

use super::{Explanation, Shown};

/// The smallest number of columns between two marks.
const GAP: usize = 3;
/// The number of free columns after a state in the strip.
const STATE_PADDING: usize = 2;

pub(crate) struct Layout<'a> {
    pub(crate) explanation: &'a Explanation,
    /// The processes, from top to bottom.
    pub(crate) lanes: Vec<u64>,
    /// The bar of each operation of the explanation.
    pub(crate) bars: Vec<Bar>,
    /// Where the ordered operations take effect, in their order: the operation and the column.
    pub(crate) points: Vec<(usize, usize)>,
    /// The top row, which shows the states of the object, each with its first column.
    pub(crate) strip: Vec<(usize, String)>,
    pub(crate) width: usize,
}

/// The bar of an operation, from its invocation to its return.
pub(crate) struct Bar {
    pub(crate) lane: usize,
    pub(crate) from: usize,
    /// `None` for pending operations, which end at the right edge.
    pub(crate) to: Option<usize>,
    pub(crate) label: String,
}

/// A point of an operation that needs a column. Marks with equal times are sorted in the order of the
/// variants.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Mark {
    Call,
    /// The linearization point with this number.
    Point(usize),
    Return,
}

impl<'a> Layout<'a> {
    /// Labels are shortened to `label_max` characters, and states to `state_max`.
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
        layout.assign_columns(state_max);
        layout
    }

    /// Goes from left to right, and gives each mark the first column at which its texts fit.
    fn assign_columns(&mut self, state_max: usize) {
        let operations = &self.explanation.operations;
        let mut x = 0;
        // The first column that is free in each lane, and in the strip of states.
        let mut lane_free_from = vec![0; self.lanes.len()];
        let mut strip_free_from = 0;
        let mut previous_number = None;
        let mut labels_end = 0;

        for (index, mark) in marks(self.explanation) {
            let bar = &mut self.bars[index];
            // The label is above the bar.
            let label_width = bar.label.chars().count();
            match mark {
                Mark::Call => {
                    x = (x + GAP).max(lane_free_from[bar.lane]);
                    bar.from = x;
                    labels_end = labels_end.max(x + label_width + GAP);
                }
                Mark::Return => {
                    x = (x + GAP).max(bar.from + label_width);
                    if index == self.explanation.culprit {
                        x = x.max(strip_free_from);
                    }
                    bar.to = Some(x);
                    lane_free_from[bar.lane] = x + GAP;
                }
                Mark::Point(_) => {
                    let Some(place) = &operations[index].place else { continue };
                    if self.strip.is_empty() {
                        let before = shorten(&place.before, state_max);
                        strip_free_from = before.chars().count() + STATE_PADDING;
                        self.strip.push((0, before));
                    }

                    x = (x + GAP).max(strip_free_from);
                    if previous_number.is_some_and(|previous| previous + 1 != place.number) {
                        // Some operations before this one are not shown, and have changed the state.
                        let before = shorten(&format!("… {}", place.before), state_max);
                        let width = before.chars().count() + STATE_PADDING;
                        self.strip.push((x, before));
                        x += width;
                    }

                    self.points.push((index, x));
                    if place.before != place.after {
                        let after = shorten(&place.after, state_max);
                        strip_free_from = x + after.chars().count() + STATE_PADDING;
                        self.strip.push((x, after));
                    }
                    previous_number = Some(place.number);
                }
            }
        }
        self.width = (x + GAP).max(labels_end).max(strip_free_from);
    }

    pub(crate) fn culprit(&self) -> &Bar {
        &self.bars[self.explanation.culprit]
    }
}

/// The marks of all operations in the order of time, each with its operation. An operation takes effect when
/// it and all earlier ones of the order have been invoked.
fn marks(explanation: &Explanation) -> Vec<(usize, Mark)> {
    let operations = &explanation.operations;
    let mut marks = Vec::new();
    let mut order = BTreeMap::new();
    let violation_time = operations[explanation.culprit].returned;
    for (index, operation) in operations.iter().enumerate() {
        marks.push((operation.called, Mark::Call, index));
        // Operations that return after the unexplained return are not drawn to their end.
        let drawn_return = operation
            .returned
            .filter(|returned| violation_time.is_none_or(|violation_time| *returned <= violation_time));
        marks.extend(drawn_return.map(|returned| (returned, Mark::Return, index)));
        if let Some(place) = &operation.place {
            order.insert(place.number, (index, operation.called));
        }
    }

    let mut latest = 0;
    for (number, (index, called)) in order {
        latest = latest.max(called);
        marks.push((latest, Mark::Point(number), index));
    }

    marks.sort_unstable();
    marks.into_iter().map(|(_, mark, index)| (index, mark)).collect()
}

/// Shortens a text in its middle, because growing values differ at their ends. Line breaks become blanks.
pub(crate) fn shorten(text: &str, chars: usize) -> String {
    shorten_inside(text, chars).replace(char::is_control, " ")
}
