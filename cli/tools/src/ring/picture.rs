//! Draws the shares of the nodes as SVG.

use std::fmt::{self, Write as _};

use quorate_page::{Escaped, picture, shorten_inside};

use super::measure::Share;

const STYLE: &str = concat!("\n", include_str!("picture.css"));

// These sizes are in pixels. A row has a name, a bar and numbers.
const ROW_HEIGHT: usize = 22;
const TITLE_HEIGHT: usize = 64;
const NAMES_WIDTH: usize = 200;
const BAR_WIDTH: usize = 480;
const NUMBERS_WIDTH: usize = 190;
/// Longer names are shortened to this many characters.
const NAME_MAX: usize = 24;

pub(super) fn draw(title: &str, shares: &[Share]) -> String {
    let mut svg = String::new();
    write(title, shares, &mut svg).unwrap_or_default(); // a string can always be written to
    picture(
        "ring",
        (NAMES_WIDTH + BAR_WIDTH + NUMBERS_WIDTH, TITLE_HEIGHT + shares.len() * ROW_HEIGHT + 12),
        STYLE,
        &svg,
    )
}

fn write(title: &str, shares: &[Share], svg: &mut String) -> fmt::Result {
    let largest = shares.iter().map(|share| share.actual.max(share.fair)).fold(f64::MIN_POSITIVE, f64::max);
    writeln!(
        svg,
        "<text class=\"title\" x=\"12\" y=\"24\">{}</text>\n\
         <text class=\"note\" x=\"12\" y=\"46\">the mark is the fair share by weight; orange bars exceed it</text>",
        Escaped(title)
    )?;
    for (row, share) in shares.iter().enumerate() {
        bar(row, share, largest, svg)?;
    }
    Ok(())
}

/// Writes the row of one node. The share `largest` fills the whole width of a bar.
#[expect(clippy::cast_precision_loss, reason = "pixels are small numbers")]
fn bar(row: usize, share: &Share, largest: f64, svg: &mut String) -> fmt::Result {
    let y = TITLE_HEIGHT + row * ROW_HEIGHT;
    let baseline = y + 15;
    let pixels = |fraction: f64| fraction / largest * BAR_WIDTH as f64;
    let class = if share.actual > share.fair { "much" } else { "few" };
    let name = shorten_inside(&share.node, NAME_MAX);
    let mark = NAMES_WIDTH as f64 + pixels(share.fair);
    writeln!(
        svg,
        "<g><title>{}: {} of all, {} is fair</title>\
         <text x=\"{}\" y=\"{baseline}\" text-anchor=\"end\">{}</text>\
         <rect class=\"{class}\" x=\"{NAMES_WIDTH}\" y=\"{}\" width=\"{:.1}\" height=\"{}\"/>\
         <line class=\"fair\" x1=\"{mark:.1}\" x2=\"{mark:.1}\" y1=\"{y}\" y2=\"{}\"/>\
         <text x=\"{}\" y=\"{baseline}\">{} ({:.2} of fair)</text></g>",
        Escaped(&share.node),
        percent(share.actual),
        percent(share.fair),
        NAMES_WIDTH - 10,
        Escaped(&name),
        y + 3,
        pixels(share.actual),
        ROW_HEIGHT - 6,
        y + ROW_HEIGHT,
        NAMES_WIDTH + BAR_WIDTH + 10,
        percent(share.actual),
        share.actual / share.fair,
    )
}

/// Formats a fraction as a percentage, as in `9.09 %`.
pub(super) fn percent(fraction: f64) -> String {
    format!("{:.2} %", fraction * 100.0)
}
