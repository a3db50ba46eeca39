//! Draws φ over time and the histogram of the intervals as SVG.

use std::error::Error;

use plotters::prelude::*;

use super::curve::{Bins, Curve, Intervals, Point};

const SIZE: (u32, u32) = (1000, 720);
/// The height of the upper chart, in pixels.
const UPPER_HEIGHT: i32 = 430;
const BINS: usize = 60;
/// The φ axis ends at this multiple of the highest threshold, at most.
const HEADROOM: f64 = 1.5;
/// The time axis must not be empty, even for a single point.
const TIME_AXIS_SECONDS_MIN: f64 = 1e-3;
const DASH_LENGTH: i32 = 6;
const DASH_GAP: i32 = 4;
const PHI_COLOUR: RGBColor = RGBColor(0x2f, 0x6f, 0xc0);
const LEVEL_COLOUR: RGBColor = RGBColor(0xc2, 0x5b, 0x1a);
const BAR_COLOUR: RGBColor = RGBColor(0x7f, 0xa6, 0xd6);
const FONT: (&str, u32) = ("monospace", 13);

/// The data of the picture.
pub(super) struct Chart<'a> {
    pub(super) title: &'a str,
    /// The thresholds of φ, which are drawn as dashed lines.
    pub(super) levels: &'a [f64],
    pub(super) curve: &'a Curve,
    pub(super) intervals: &'a Intervals,
}

impl Chart<'_> {
    pub(super) fn draw(&self) -> Result<String, String> {
        let mut svg = String::new();
        self.draw_into(&mut svg).map_err(|error| format!("the picture cannot be drawn: {error}"))?;
        Ok(svg)
    }

    fn draw_into(&self, svg: &mut String) -> Result<(), Box<dyn Error + '_>> {
        let canvas = SVGBackend::with_string(svg, SIZE).into_drawing_area();
        canvas.fill(&WHITE)?;
        let (above, below) = canvas.split_vertically(UPPER_HEIGHT);
        self.draw_curve(&above)?;
        self.draw_intervals(&below)?;
        canvas.present()?;
        Ok(())
    }

    fn draw_curve(&self, area: &Area<'_>) -> Result<(), Box<dyn Error + '_>> {
        let points = self.curve.points();
        let from = points.first().map_or(0.0, |point| point.seconds);
        let to = points.last().map_or(1.0, |point| point.seconds).max(from + TIME_AXIS_SECONDS_MIN);
        let highest = points.iter().map(|point| point.phi).fold(1.0, f64::max);
        let ceiling = self.levels.iter().copied().fold(1.0, f64::max) * HEADROOM;
        let top = highest.min(ceiling) * 1.02;

        let mut chart = ChartBuilder::on(area)
            .caption(self.title, ("monospace", 16))
            .margin(10)
            .x_label_area_size(36)
            .y_label_area_size(52)
            .build_cartesian_2d(from..to, 0.0..top)?;
        let mut mesh = chart.configure_mesh();
        mesh.light_line_style(WHITE).label_style(FONT).x_desc("seconds").y_desc("φ").draw()?;

        let clipped = points.iter().map(|Point { seconds, phi }| (*seconds, phi.min(top)));
        chart.draw_series(LineSeries::new(clipped, PHI_COLOUR.stroke_width(1)))?;
        for level in self.levels.iter().filter(|level| **level <= top) {
            chart.draw_series(DashedLineSeries::new(
                [(from, *level), (to, *level)],
                DASH_LENGTH,
                DASH_GAP,
                LEVEL_COLOUR.stroke_width(1),
            ))?;
        }

        Ok(())
    }

    #[expect(clippy::cast_precision_loss, reason = "the counts are only drawn")]
    fn draw_intervals(&self, area: &Area<'_>) -> Result<(), Box<dyn Error + '_>> {
        let Bins { from, width, counts } = self.intervals.bins(BINS);
        let max_count = counts.iter().copied().max().unwrap_or(0).max(1) as f64;
        let to = from + width * BINS as f64;

        let mut chart = ChartBuilder::on(area)
            .caption("intervals between heartbeats", ("monospace", 14))
            .margin(10)
            .x_label_area_size(36)
            .y_label_area_size(52)
            .build_cartesian_2d(from..to, 0.0..max_count * 1.05)?;
        let mut mesh = chart.configure_mesh();
        mesh.light_line_style(WHITE)
            .label_style(FONT)
            .x_desc("seconds (the last bar includes all longer intervals)");
        mesh.y_desc("heartbeats").draw()?;

        chart.draw_series(counts.iter().enumerate().map(|(bin, count)| {
            let left = from + width * bin as f64;
            Rectangle::new([(left, 0.0), (left + width, *count as f64)], BAR_COLOUR.filled())
        }))?;
        Ok(())
    }
}

type Area<'a> = DrawingArea<SVGBackend<'a>, plotters::coord::Shift>;
