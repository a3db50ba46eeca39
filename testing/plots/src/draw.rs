//! Draws panels of bars or curves as SVG. The background is opaque, so that a plot is legible on a dark page.
#![expect(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "pixels and exponents are small"
)]
#![expect(clippy::cast_possible_wrap, clippy::cast_precision_loss, reason = "so are the counts of rows")]

use std::ops::Range;

use plotters::prelude::*;
use plotters::style::text_anchor::{HPos, Pos, VPos};

use crate::Result;

type Area<'a> = DrawingArea<SVGBackend<'a>, plotters::coord::Shift>;
type Pixel = (i32, i32);

const WIDTH: i32 = 860;
const HEADER_HEIGHT: i32 = 84;
const BAR_HEIGHT: i32 = 18;
/// The room for the title and the axis of a group of bars.
const GROUP_PADDING: i32 = 56;
/// An upper bound for the mean width of a character, since the viewer chooses the font.
const CHARACTER_WIDTH: i32 = 7;
const FONT: (&str, i32) = ("sans-serif", 15);
const GRID: RGBColor = RGBColor(0xe4, 0xe4, 0xe4);
/// Colours from the palette of Okabe and Ito for colour-blind readers, each with the outline of its own marker.
const STYLES: [(RGBColor, &[Pixel]); 5] = [
    (RGBColor(0x00, 0x72, 0xb2), &[(-4, -4), (4, -4), (4, 4), (-4, 4)]),
    (RGBColor(0xe6, 0x9f, 0x00), &[(0, -6), (6, 0), (0, 6), (-6, 0)]),
    (BLACK, &[(0, -6), (5, 4), (-5, 4)]),
    (RGBColor(0xcc, 0x79, 0xa7), &[(0, 6), (5, -4), (-5, -4)]),
    (RGBColor(0x00, 0x9e, 0x73), &[(-5, -5), (5, 5), (-5, 5), (5, -5)]),
];

pub(crate) struct Labels<'a> {
    pub(crate) title: &'a str,
    pub(crate) note: &'a str,
    pub(crate) legend: &'a [&'a str],
}

pub(crate) struct Bars {
    pub(crate) title: &'static str,
    pub(crate) bars: Vec<Bar>,
}

pub(crate) struct Bar {
    pub(crate) name: String,
    pub(crate) is_ours: bool,
    /// For the left and the right panel.
    pub(crate) values: [Option<f64>; 2],
}

pub(crate) struct Curves {
    pub(crate) title: String,
    pub(crate) x: Axis,
    pub(crate) y: Axis,
    /// The points for each entry of the legend.
    pub(crate) series: Vec<Vec<(f64, f64)>>,
}

pub(crate) struct Axis {
    pub(crate) name: &'static str,
    pub(crate) scale: Scale,
}

#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Scale {
    Linear,
    Logarithmic,
}

impl Scale {
    fn position(self, value: f64) -> f64 {
        if self == Self::Linear { value } else { value.log10() }
    }

    /// The positions that an axis covers, and its number of ticks. It starts at zero, or spans whole decades.
    fn range(self, values: impl Iterator<Item = f64> + Clone) -> Result<(Range<f64>, usize)> {
        let min = values.clone().reduce(f64::min).ok_or("a panel has no figures")?;
        let max = values.fold(min, f64::max);
        if self == Self::Linear {
            let end = if max > 0.0 { max * 1.25 } else { 1.0 };
            return Ok((0.0..end, 4));
        }
        if min <= 0.0 {
            return Err("a logarithmic axis cannot show 0".into());
        }

        // The tolerance keeps the rounding of a host's logarithm from adding a decade.
        let first = (min.log10() + 1e-9).floor();
        let last = (max.log10() - 1e-9).ceil().max(first + 1.0);
        Ok((first..last, (last - first) as usize + 1))
    }

    fn tick(self, position: f64) -> String {
        number(if self == Self::Linear { position } else { 10_f64.powf(position) })
    }

    fn describe(self, name: &str) -> String {
        match self {
            Self::Linear => name.to_owned(),
            Self::Logarithmic if name.is_empty() => "logarithmic".to_owned(),
            Self::Logarithmic => format!("{name} (logarithmic)"),
        }
    }
}

/// Draws two panels for each group. A logarithmic axis has no zero for a bar to start from, so it gets markers.
pub(crate) fn bars(labels: &Labels<'_>, sides: [&str; 2], scale: Scale, groups: &[Bars]) -> Result<String> {
    let height_of = |group: &Bars| group.bars.len() as i32 * BAR_HEIGHT + GROUP_PADDING;
    let all = groups.iter().flat_map(|group| &group.bars);
    let names_width = all.clone().map(|bar| width_of(&bar.name)).max().unwrap_or(0) + 16;
    let panel_width = (WIDTH - names_width) / 2;

    picture(labels, groups.iter().map(height_of).sum::<i32>() + 28, |root| {
        for (side, name) in sides.into_iter().enumerate() {
            let left = names_width + side as i32 * panel_width;
            root.draw_text(name, &bold(15), (left, HEADER_HEIGHT + 8))?;

            let mut top = HEADER_HEIGHT + 20;
            for group in groups {
                // Logarithmic panels share one axis.
                let (range, ticks) = match scale {
                    Scale::Linear => scale.range(group.bars.iter().filter_map(|bar| bar.values[side]))?,
                    Scale::Logarithmic => scale.range(all.clone().flat_map(|bar| bar.values).flatten())?,
                };
                let area = root.clone().shrink((left, top + 28), (panel_width - 46, height_of(group) - 28));
                let mut chart = ChartBuilder::on(&area)
                    .x_label_area_size(GROUP_PADDING - 28)
                    .build_cartesian_2d(range.clone(), group.bars.len() as f64..0.0)?;
                let mut mesh = chart.configure_mesh();
                mesh.disable_mesh().label_style(FONT).x_labels(ticks).y_labels(0);
                mesh.x_label_formatter(&|position| scale.tick(*position)).draw()?;

                if side == 0 {
                    root.draw_text(group.title, &bold(15), (16, top + 16))?;
                }
                for (row, bar) in group.bars.iter().enumerate() {
                    let pixel = |position| chart.backend_coord(&(position, row as f64 + 0.5));
                    let end = bar.values[side].map(|value| (value, pixel(scale.position(value)).0));
                    draw_bar(root, bar, scale, pixel(range.start), end)?;
                    if side == 0 {
                        root.draw_text(&bar.name, &text(HPos::Right), (left - 8, pixel(range.start).1))?;
                    }
                }
                top += height_of(group);
            }
        }
        Ok(())
    })
}

/// `end` is the value with its horizontal pixel.
fn draw_bar(
    root: &Area<'_>,
    bar: &Bar,
    scale: Scale,
    (left, y): Pixel,
    end: Option<(f64, i32)>,
) -> Result<()> {
    let Some((value, right)) = end else {
        return Ok(root.draw_text("(not achieved)", &text(HPos::Left), (left + 9, y))?);
    };

    let style = usize::from(!bar.is_ours);
    if scale == Scale::Linear {
        root.draw(&Rectangle::new([(left, y - 6), (right, y + 6)], STYLES[style].0.filled()))?;
    } else {
        root.draw(&PathElement::new([(left, y), (right, y)], GRID))?;
        draw_marker(root, style, (right, y))?;
    }
    Ok(root.draw_text(&number(value), &text(HPos::Left), (right + 9, y))?)
}

/// Draws a grid of panels, each `height` pixels high.
pub(crate) fn curves(labels: &Labels<'_>, columns: usize, height: i32, panels: &[Curves]) -> Result<String> {
    let rows = panels.len().div_ceil(columns);
    picture(labels, rows as i32 * height, |root| {
        let areas = root.margin(HEADER_HEIGHT, 0, 8, 8).split_evenly((rows, columns));
        for (area, Curves { title, x, y, series }) in areas.iter().zip(panels) {
            let points = series.iter().flatten();
            let (x_range, x_ticks) = x.scale.range(points.clone().map(|point| point.0))?;
            let (y_range, y_ticks) = y.scale.range(points.map(|point| point.1))?;

            area.draw_text(title, &bold(15), (8, 12))?;
            let mut chart = ChartBuilder::on(area)
                .margin_top(30)
                .margin_bottom(12)
                .margin_right(if x.scale == Scale::Linear { 16 } else { 40 })
                .x_label_area_size(40)
                .y_label_area_size(width_of(&y.scale.tick(y_range.end.ceil())).max(24) + 34)
                .build_cartesian_2d(x_range, y_range)?;
            let mut mesh = chart.configure_mesh();
            mesh.max_light_lines(0).bold_line_style(GRID).label_style(FONT);
            mesh.x_labels(x_ticks).x_desc(x.scale.describe(x.name));
            mesh.y_labels(y_ticks).y_desc(y.scale.describe(y.name));
            mesh.x_label_formatter(&|it| x.scale.tick(*it))
                .y_label_formatter(&|it| y.scale.tick(*it))
                .draw()?;

            for (style, points) in series.iter().enumerate() {
                let pixel =
                    |it: &(f64, f64)| chart.backend_coord(&(x.scale.position(it.0), y.scale.position(it.1)));
                let mut pixels: Vec<Pixel> = points.iter().map(pixel).collect();
                pixels.sort_by_key(|pixel| pixel.0);
                root.draw(&PathElement::new(pixels.clone(), STYLES[style].0.stroke_width(2)))?;
                for pixel in pixels {
                    draw_marker(root, style, pixel)?;
                }
            }
        }
        Ok(())
    })
}

/// Draws the labels, and lets `body` draw the `height` pixels below them.
fn picture(labels: &Labels<'_>, height: i32, body: impl Fn(&Area<'_>) -> Result<()>) -> Result<String> {
    if labels.legend.len() > STYLES.len() {
        return Err(
            format!("there are {} series, but only {} styles", labels.legend.len(), STYLES.len()).into()
        );
    }

    let mut svg = String::new();
    let root = SVGBackend::with_string(&mut svg, (WIDTH as u32, (HEADER_HEIGHT + height) as u32));
    let root = root.into_drawing_area();
    root.fill(&WHITE)?;
    root.draw_text(labels.title, &bold(20), (16, 22))?;
    root.draw_text(labels.note, &text(HPos::Left), (16, 45))?;

    let mut left = 22;
    for (style, name) in labels.legend.iter().enumerate() {
        draw_marker(&root, style, (left, 67))?;
        root.draw_text(name, &text(HPos::Left), (left + 12, 67))?;
        left += width_of(name) + 40;
    }

    body(&root)?;
    root.present()?;
    drop(root);
    Ok(svg)
}

/// Markers are hollow, so that one does not hide another.
fn draw_marker(root: &Area<'_>, style: usize, (x, y): Pixel) -> Result<()> {
    let (colour, corners) = STYLES[style];
    let outline = corners.iter().chain(&corners[..2]).map(|(right, down)| (x + right, y + down));
    Ok(root.draw(&PathElement::new(outline.collect::<Vec<_>>(), colour.stroke_width(2)))?)
}

fn text(alignment: HPos) -> TextStyle<'static> {
    TextStyle::from(FONT).pos(Pos::new(alignment, VPos::Center))
}

fn bold(size: i32) -> TextStyle<'static> {
    TextStyle::from((FONT.0, size, FontStyle::Bold)).pos(Pos::new(HPos::Left, VPos::Center))
}

fn width_of(text: &str) -> i32 {
    text.chars().count() as i32 * CHARACTER_WIDTH
}

/// Writes a number as the pages do: `11,400` or `0.42`.
fn number(value: f64) -> String {
    let mut text = format!("{value:.3}");
    for index in (1..text.len() - 4).rev().skip(2).step_by(3) {
        text.insert(index, ',');
    }
    text.trim_end_matches('0').trim_end_matches('.').to_owned()
}
