//! Draws the curves as SVG: one chart for times, one for traffic.

use std::error::Error;

use plotters::prelude::*;
use quorate_subjects::gossip::curves::Measured;

const SIZE: (u32, u32) = (1000, 820);
/// The height of the upper chart, in pixels.
const UPPER_HEIGHT: i32 = 480;
const FONT: (&str, u32) = ("monospace", 13);
const COLOURS: [RGBColor; 3] =
    [RGBColor(0x2f, 0x6f, 0xc0), RGBColor(0xc2, 0x5b, 0x1a), RGBColor(0x3c, 0x8c, 0x4a)];

type Area<'a> = DrawingArea<SVGBackend<'a>, plotters::coord::Shift>;

/// One quantity, plotted against the group size.
struct Curve {
    name: &'static str,
    value: fn(&Measured) -> f64,
}

pub(super) fn draw(measurements: &[Measured]) -> Result<String, String> {
    let mut svg = String::new();
    draw_into(measurements, &mut svg).map_err(|error| format!("the picture cannot be drawn: {error}"))?;
    Ok(svg)
}

fn draw_into<'a>(measurements: &[Measured], svg: &'a mut String) -> Result<(), Box<dyn Error + 'a>> {
    let canvas = SVGBackend::with_string(svg, SIZE).into_drawing_area();
    canvas.fill(&WHITE)?;
    let (above, below) = canvas.split_vertically(UPPER_HEIGHT);

    let times = [
        Curve { name: "all have an update", value: |measured| measured.news.as_secs_f64() },
        Curve { name: "one has detected a crash", value: |measured| measured.first.as_secs_f64() },
        Curve { name: "all have detected it", value: |measured| measured.all.as_secs_f64() },
    ];
    draw_chart(&above, measurements, "seconds until …", &times)?;

    let traffic = [Curve { name: "bytes", value: |measured| measured.bytes }];
    draw_chart(&below, measurements, "bytes sent per member and second", &traffic)?;

    canvas.present()?;
    Ok(())
}

/// Draws one line per curve and loss rate. The lines of the lowest loss rate are thicker.
fn draw_chart<'a>(
    area: &Area<'a>,
    measurements: &[Measured],
    title: &str,
    curves: &[Curve],
) -> Result<(), Box<dyn Error + 'a>> {
    let sizes = || measurements.iter().map(|measured| f64::from(measured.nodes));
    let smallest = sizes().fold(f64::MAX, f64::min);
    let largest = sizes().fold(1.0, f64::max);
    let values = measurements.iter().flat_map(|measured| curves.iter().map(|curve| (curve.value)(measured)));
    let top = values.fold(1.0, f64::max) * 1.05;

    let mut chart = ChartBuilder::on(area)
        .caption(title, ("monospace", 16))
        .margin(10)
        .margin_right(40)
        .x_label_area_size(36)
        .y_label_area_size(60)
        .build_cartesian_2d((smallest..largest.max(smallest + 1.0)).log_scale(), 0.0..top)?;
    chart.configure_mesh().light_line_style(WHITE).label_style(FONT).x_desc("members").draw()?;

    let mut losses: Vec<u32> = measurements.iter().map(|measured| measured.loss).collect();
    losses.sort_unstable();
    losses.dedup();

    for (Curve { name, value }, colour) in curves.iter().zip(COLOURS) {
        for (index, loss) in losses.iter().enumerate() {
            let mut points: Vec<_> = measurements
                .iter()
                .filter(|measured| measured.loss == *loss)
                .map(|measured| (f64::from(measured.nodes), value(measured)))
                .collect();
            points.sort_by(|(size, _), (other_size, _)| size.total_cmp(other_size));

            let style = colour.stroke_width(if index == 0 { 3 } else { 1 });
            chart
                .draw_series(LineSeries::new(points, style))?
                .label(format!("{name}, {loss} % lost"))
                .legend(move |(x, y)| PathElement::new([(x, y), (x + 20, y)], style));
        }
    }

    chart
        .configure_series_labels()
        .label_font(FONT)
        .border_style(BLACK)
        .background_style(WHITE)
        .position(SeriesLabelPosition::UpperLeft)
        .draw()?;
    Ok(())
}
