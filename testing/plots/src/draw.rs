//! Draws panels of bars or curves as SVG. The background is opaque, so that a plot is legible on a dark page.
#![expect(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "pixels and exponents are small"
)]
#![expect(clippy::cast_possible_wrap, reason = "so are the counts of rows")]

use std::ops::Range;

use plotters::prelude::*;
use plotters::style::text_anchor::{HPos, Pos, VPos};

use crate::Result;

type Area<'a> = DrawingArea<SVGBackend<'a>, plotters::coord::Shift>;
type Pixel = (i32, i32);
/// Draws the symbol of a style in the legend.
type DrawSymbol = fn(&Area<'_>, usize, Pixel) -> Result<()>;

const WIDTH: i32 = 860;
const HEADER_HEIGHT: i32 = 84;
const COLUMN_TITLE_HEIGHT: i32 = 20;
const GROUP_TITLE_HEIGHT: i32 = 28;
const GROUP_AXIS_HEIGHT: i32 = 28;
const BAR_HEIGHT: i32 = 13;
const ROW_GAP: i32 = 6;
/// The space to the right of an axis, for the figure of its longest bar.
const COLUMN_GAP: i32 = 46;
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

/// A group of rows that share their axes.
pub(crate) struct Bars {
    pub(crate) title: String,
    pub(crate) rows: Vec<Row>,
}

pub(crate) struct Row {
    pub(crate) name: String,
    pub(crate) bars: Vec<Bar>,
}

pub(crate) struct Bar {
    pub(crate) is_ours: bool,
    /// One for each column.
    pub(crate) values: Vec<Option<f64>>,
}

impl Bars {
    fn bars(&self) -> impl Iterator<Item = &Bar> + Clone {
        self.rows.iter().flat_map(|row| &row.bars)
    }

    fn height(&self) -> i32 {
        self.rows.iter().map(Row::height).sum::<i32>() + GROUP_TITLE_HEIGHT + GROUP_AXIS_HEIGHT
    }
}

impl Row {
    fn height(&self) -> i32 {
        self.bars.len() as i32 * BAR_HEIGHT + ROW_GAP
    }

    /// The name, which is broken near its middle if it is long and the row is high enough.
    fn lines(&self) -> Vec<&str> {
        let name = self.name.as_str();
        if self.bars.len() == 1 || width_of(name) <= WIDTH / 4 {
            return vec![name];
        }

        let spaces = name.match_indices(' ').map(|(index, _)| index);
        match spaces.min_by_key(|index| index.abs_diff(name.len() / 2)) {
            Some(index) => vec![&name[..index], &name[index + 1..]],
            None => vec![name],
        }
    }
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
}

/// Draws a panel for each group and column. A logarithmic axis has no zero for a bar to start from, so it gets markers.
pub(crate) fn bars(labels: &Labels<'_>, columns: &[&str], scale: Scale, groups: &[Bars]) -> Result<String> {
    let rows = groups.iter().flat_map(|group| &group.rows);
    let names_width = rows.flat_map(Row::lines).map(width_of).max().unwrap_or(0) + 16;
    let column_width = (WIDTH - names_width) / columns.len() as i32;
    let height = COLUMN_TITLE_HEIGHT + groups.iter().map(Bars::height).sum::<i32>() + 8;
    let draw_symbol = if scale == Scale::Linear { draw_swatch } else { draw_marker };
    let all_values = groups.iter().flat_map(Bars::bars).flat_map(|bar| &bar.values).flatten().copied();

    picture(labels, draw_symbol, height, |root| {
        let left_of = |column: usize| names_width + column as i32 * column_width;
        for (column, name) in columns.iter().enumerate() {
            root.draw_text(name, &bold(15), (left_of(column), HEADER_HEIGHT + 8))?;
        }

        let mut top = HEADER_HEIGHT + COLUMN_TITLE_HEIGHT;
        for group in groups {
            draw_names(root, group, (names_width - 8, top))?;
            for column in 0..columns.len() {
                // Logarithmic panels share one axis.
                let (range, ticks) = match scale {
                    Scale::Linear => scale.range(group.bars().filter_map(|bar| bar.values[column]))?,
                    Scale::Logarithmic => scale.range(all_values.clone())?,
                };
                let left = left_of(column);
                let right = left + column_width - COLUMN_GAP;
                Panel { scale, range, ticks, left, right, top }.draw(root, group, column)?;
            }
            top += group.height();
        }
        Ok(())
    })
}

/// Draws the title of a group, and the names of its rows, which end at `right`.
fn draw_names(root: &Area<'_>, group: &Bars, (right, top): Pixel) -> Result<()> {
    root.draw_text(&group.title, &bold(15), (16, top + 16))?;

    let mut row_top = top + GROUP_TITLE_HEIGHT;
    for row in &group.rows {
        let lines = row.lines();
        let mut y = row_top + (row.height() - (lines.len() as i32 - 1) * BAR_HEIGHT) / 2;
        for line in lines {
            root.draw_text(line, &text(HPos::Right), (right, y))?;
            y += BAR_HEIGHT;
        }
        row_top += row.height();
    }
    Ok(())
}

/// The axis and the place of one column of a group of bars.
struct Panel {
    scale: Scale,
    range: Range<f64>,
    ticks: usize,
    left: i32,
    right: i32,
    /// The top of the group's title.
    top: i32,
}

impl Panel {
    fn draw(&self, root: &Area<'_>, group: &Bars, column: usize) -> Result<()> {
        let mut row_top = self.top + GROUP_TITLE_HEIGHT;
        let size = (self.right - self.left, group.height() - GROUP_TITLE_HEIGHT);
        let area = root.clone().shrink((self.left, row_top), size);
        let mut chart = ChartBuilder::on(&area)
            .x_label_area_size(GROUP_AXIS_HEIGHT)
            .build_cartesian_2d(self.range.clone(), 0.0..1.0)?;
        let ticks_max = (self.right - self.left) / width_of("10,000");
        let mut mesh = chart.configure_mesh();
        mesh.disable_mesh().label_style(FONT).x_labels(self.ticks.min(ticks_max as usize)).y_labels(0);
        mesh.x_label_formatter(&|position| self.scale.tick(*position)).draw()?;

        for row in &group.rows {
            let mut y = row_top + i32::midpoint(ROW_GAP, BAR_HEIGHT);
            for bar in &row.bars {
                if let Some(value) = bar.values[column] {
                    let (x, _) = chart.backend_coord(&(self.scale.position(value), 0.0));
                    self.draw_bar(root, bar, (x, y))?;
                    root.draw_text(&number(value), &text(HPos::Left), (x + 9, y))?;
                } else {
                    // A missing figure is the worst result, so it belongs at the worse end of the axis.
                    root.draw_text("(not achieved)", &text(HPos::Right), (self.right, y))?;
                }
                y += BAR_HEIGHT;
            }
            row_top += row.height();
        }
        Ok(())
    }

    fn draw_bar(&self, root: &Area<'_>, bar: &Bar, (end, y): Pixel) -> Result<()> {
        let style = usize::from(!bar.is_ours);
        if self.scale == Scale::Logarithmic {
            root.draw(&PathElement::new([(self.left, y), (end, y)], GRID))?;
            return draw_marker(root, style, (end, y));
        }

        // Even the shortest bar shows its colour.
        let end = end.max(self.left + 1);
        let corners = [(self.left, y - BAR_HEIGHT / 2), (end, y + BAR_HEIGHT / 2)];
        Ok(root.draw(&Rectangle::new(corners, STYLES[style].0.filled()))?)
    }
}

/// Draws a grid of panels, each `height` pixels high.
pub(crate) fn curves(labels: &Labels<'_>, columns: usize, height: i32, panels: &[Curves]) -> Result<String> {
    let rows = panels.len().div_ceil(columns);
    picture(labels, draw_marker, rows as i32 * height, |root| {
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
            mesh.x_labels(x_ticks).x_desc(x.name);
            mesh.y_labels(y_ticks).y_desc(y.name);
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
fn picture(
    labels: &Labels<'_>,
    draw_symbol: DrawSymbol,
    height: i32,
    body: impl Fn(&Area<'_>) -> Result<()>,
) -> Result<String> {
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
        draw_symbol(&root, style, (left, 67))?;
        root.draw_text(name, &text(HPos::Left), (left + 12, 67))?;
        left += width_of(name) + 40;
    }

    body(&root)?;
    root.present()?;
    drop(root);
    Ok(svg)
}

fn draw_swatch(root: &Area<'_>, style: usize, (x, y): Pixel) -> Result<()> {
    Ok(root.draw(&Rectangle::new([(x - 6, y - 6), (x + 6, y + 6)], STYLES[style].0.filled()))?)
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
