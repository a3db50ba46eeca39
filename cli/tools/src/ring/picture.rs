//! Draws the shares of the nodes as SVG.

use std::fmt::{self, Write as _};

use quorate_page::{Escaped, picture, shorten_inside};

use super::measure::Share;

const STYLE: &str = concat!("\n", include_str!("picture.css"));

/// The height of a row and of the title; the widths of names, of the longest bar, and of the numbers after
/// it.
const ROW: usize = 22;
const HEAD: usize = 64;
const NAMES: usize = 200;
const BARS: usize = 480;
const NUMBERS: usize = 190;
const NAME_MAX: usize = 24;

pub(super) fn draw(title: &str, shares: &[Share]) -> String {
    let mut drawn = String::new();
    write(title, shares, &mut drawn).unwrap_or_default(); // a string can always be written to
    picture("ring", (NAMES + BARS + NUMBERS, HEAD + shares.len() * ROW + 12), STYLE, &drawn)
}

fn write(title: &str, shares: &[Share], svg: &mut String) -> fmt::Result {
    let most = shares.iter().map(|share| share.has.max(share.fair)).fold(f64::MIN_POSITIVE, f64::max);
    writeln!(
        svg,
        "<text class=\"title\" x=\"12\" y=\"24\">{}</text>\n\
         <text class=\"note\" x=\"12\" y=\"46\">the mark is the fair share by weight; orange bars exceed it</text>",
        Escaped(title)
    )?;
    for (row, share) in shares.iter().enumerate() {
        bar(row, share, most, svg)?;
    }
    Ok(())
}

fn bar(row: usize, share: &Share, most: f64, svg: &mut String) -> fmt::Result {
    let y = HEAD + row * ROW;
    let text = y + 15;
    let pixels = |part: f64| part / most * 480.0;
    let class = if share.has > share.fair { "much" } else { "few" };
    let name = shorten_inside(&share.node, NAME_MAX);
    let mark = 200.0 + pixels(share.fair);
    writeln!(
        svg,
        "<g><title>{}: {} of all, {} is fair</title>\
         <text x=\"{}\" y=\"{text}\" text-anchor=\"end\">{}</text>\
         <rect class=\"{class}\" x=\"{NAMES}\" y=\"{}\" width=\"{:.1}\" height=\"{}\"/>\
         <line class=\"fair\" x1=\"{mark:.1}\" x2=\"{mark:.1}\" y1=\"{y}\" y2=\"{}\"/>\
         <text x=\"{}\" y=\"{text}\">{} ({:.2} of fair)</text></g>",
        Escaped(&share.node),
        percent(share.has),
        percent(share.fair),
        NAMES - 10,
        Escaped(&name),
        y + 3,
        pixels(share.has),
        ROW - 6,
        y + ROW,
        NAMES + BARS + 10,
        percent(share.has),
        share.has / share.fair,
    )
}

/// `9.09 %`
pub(super) fn percent(part: f64) -> String {
    format!("{:.2} %", part * 100.0)
}
