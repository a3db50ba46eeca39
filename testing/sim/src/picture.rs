//! Draws a run: nodes are lanes, time runs down, and messages are arrows.
//!
//! The layout is computed here, once. The page's script only handles what the reader does.

mod arrows;
mod lanes;
mod layout;
mod page;
mod rows;
mod svg;
mod text;

use crate::{picture::layout::Layout, plan::Plan, report::Report};

/// The largest number of recorded events that a diagram shows. Record this many for [`Report::html`].
pub const PICTURE_MOMENTS: usize = 10_000;
/// The largest number of steps that a page shows.
const PAGE_STEPS: usize = 3_000;

impl Report {
    /// Draws the recording as a space-time diagram, in a self-contained HTML page that opens offline.
    ///
    /// The page shows the latest [`PICTURE_MOMENTS`] events at most, and says how many it omits. Events that
    /// did not causally precede a violation are faded. Click a step to see its input, its effects and the
    /// changed lines of its [portrait](crate::Subject::portrait), or a message to see its contents. The URL
    /// fragment `#step=17` selects a step by its number in the printed trace.
    pub fn html(&self, plan: &Plan) -> String {
        page::page(&Layout::of(self, PICTURE_MOMENTS, PAGE_STEPS), self, plan)
    }

    /// Draws the latest `moments` events of the recording as an SVG space-time diagram.
    pub fn svg(&self, moments: usize) -> String {
        svg::standalone(&Layout::of(self, moments, usize::MAX))
    }
}
