//! Summarizes the runs of one scenario as a row of a table.
#![expect(clippy::cast_precision_loss, reason = "figures for a table")]

use std::collections::BTreeMap;

use crate::{network::Counts, scenarios::Outcome};

pub(crate) const HEADER: &str = "\
| members | scenario | library | seconds | false deaths | deaths of sick members | revivals \
| kB per member | of which |\n|---:|---|---|---:|---:|---:|---:|---:|---|";

pub(crate) fn cells(outcomes: &[Outcome], members: usize) -> String {
    let seconds =
        outcomes.iter().map(|outcome| outcome.time.map_or(f64::INFINITY, |time| time.as_secs_f64()));
    let total = |counts: &Counts| counts.bytes.values().sum::<u64>() as f64;
    let kilobytes = outcomes.iter().map(|outcome| total(&outcome.counts) / 1e3 / members as f64);
    // Rounded up, so that 0 means none in any run.
    let mean = |count: fn(&Counts) -> u64| {
        let sum: u64 = outcomes.iter().map(|outcome| count(&outcome.counts)).sum();
        sum.div_ceil(outcomes.len() as u64).to_string()
    };

    let false_deaths = outcomes.iter().map(|outcome| outcome.counts.false_deaths);
    let most_false_deaths = false_deaths.max().unwrap_or(0);

    let cells = [
        spread(seconds.collect(), 3),
        format!("{} (up to {most_false_deaths})", mean(|counts| counts.false_deaths)),
        mean(|counts| counts.sick_deaths),
        mean(|counts| counts.revivals),
        spread(kilobytes.collect(), 1),
        shares(outcomes),
    ];
    cells.join(" | ")
}

/// The median, followed by the lowest and the highest value.
fn spread(mut values: Vec<f64>, decimals: usize) -> String {
    values.sort_by(f64::total_cmp);
    let median = values[values.len() / 2];
    match values[..] {
        [lowest, .., highest] => format!("{median:.decimals$} ({lowest:.decimals$} to {highest:.decimals$})"),
        _ => format!("{median:.decimals$}"),
    }
}

/// The share of each kind of message in the bytes.
fn shares(outcomes: &[Outcome]) -> String {
    let mut bytes: BTreeMap<&str, u64> = BTreeMap::new();
    for (kind, count) in outcomes.iter().flat_map(|outcome| &outcome.counts.bytes) {
        *bytes.entry(kind).or_default() += count;
    }

    let total: u64 = bytes.values().sum();
    let shares: Vec<String> =
        bytes.iter().map(|(kind, count)| format!("{kind} {} %", 100 * count / total)).collect();
    shares.join(", ")
}
