//! The recorded table: the mean and the limit of each figure.

use std::fmt::Write as _;

/// By what factor a figure may always exceed its mean.
const TOLERANCE: f64 = 1.1;
/// How many standard deviations are allowed in addition. None of 20 values can be more than 4.25 away from
/// their mean, so the code that was recorded passes its check.
const DEVIATIONS: f64 = 5.0;

/// What one set of seeds has measured. Less is better.
pub(super) struct Figure {
    pub(super) name: &'static str,
    pub(super) value: f64,
    /// By how much it may always exceed its mean. A figure that grows in steps can show no spread by chance.
    pub(super) margin: f64,
}

impl Figure {
    pub(super) const fn new(name: &'static str, value: f64) -> Self {
        Self { name, value, margin: 0.0 }
    }
}

pub(super) struct Row {
    /// The first two cells.
    key: String,
    mean: f64,
    limit: f64,
}

impl Row {
    /// `values` has the figure's value in each set of seeds.
    pub(super) fn new(case: &str, figure: &Figure, values: &[f64]) -> Self {
        let count = values.len() as f64;
        let mean = values.iter().sum::<f64>() / count;
        let squares: f64 = values.iter().map(|value| (value - mean).powi(2)).sum();
        let deviation = (squares / (count - 1.0)).sqrt();

        let limit = (mean * TOLERANCE + DEVIATIONS * deviation).max(mean + figure.margin);
        Self { key: key(case, figure.name), mean, limit: (limit * 100.0).ceil() / 100.0 }
    }
}

fn key(case: &str, figure: &str) -> String {
    format!("| {case} | {figure} |")
}

pub(super) fn render(rows: &[Row]) -> String {
    let mut table = "| case | figure | mean | limit |\n|---|---|---:|---:|\n".to_owned();
    for Row { key, mean, limit } in rows {
        writeln!(table, "{key} {mean:.2} | {limit:.2} |").expect("a string can grow");
    }
    table
}

/// The limit of a figure in a rendered table.
pub(super) fn limit(table: &str, case: &str, figure: &str) -> Option<f64> {
    let key = key(case, figure);
    let cells = table.lines().find_map(|line| line.strip_prefix(&key))?;
    cells.split('|').nth(1)?.trim().parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn recorded_limit(margin: f64, values: &[f64]) -> Option<f64> {
        let figure = Figure { margin, ..Figure::new("latency", 0.0) };
        limit(&render(&[Row::new("LAN", &figure, values)]), "LAN", "latency")
    }

    #[test]
    fn a_steady_figure_may_be_a_tenth_worse() {
        assert_eq!(recorded_limit(0.0, &[40.0; 20]), Some(44.0));
    }

    #[test]
    fn a_limit_allows_for_the_spread() {
        assert_eq!(recorded_limit(0.0, &[90.0, 100.0, 110.0]), Some(160.0));
    }

    #[test]
    fn a_figure_that_was_always_zero_may_grow_only_by_its_margin() {
        assert_eq!(recorded_limit(0.0, &[0.0; 20]), Some(0.0));
        assert_eq!(recorded_limit(2.0, &[0.0; 20]), Some(2.0));
    }

    #[test]
    fn every_recorded_set_is_within_the_limit() {
        let mut values = [0.0; super::super::SETS as usize];
        values[0] = 100.0;
        assert!(recorded_limit(0.0, &values) >= Some(100.0));
    }

    #[test]
    fn a_missing_row_has_no_limit() {
        assert_eq!(limit(&render(&[]), "LAN", "latency"), None);
    }
}
