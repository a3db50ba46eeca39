use alloc::collections::BTreeMap;
use core::{cmp::Reverse, fmt, time::Duration};

use crate::runner::hunt::results::{Bag, Catch};

/// The results of all hunts. [`Display`](fmt::Display) prints a Markdown table of all bugs, and a matrix of
/// bugs and generators.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Hunted {
    rows: Vec<Row>,
    generators: Vec<String>,
}

/// The results for one bug.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Row {
    /// Its name.
    pub bug: String,
    /// One result per generator, or a single one for a property test or a scenario test.
    pub bags: Vec<Bag>,
    /// The invariants that may catch the bug. If this is empty, any may.
    demanded: Vec<&'static str>,
}

impl Row {
    pub(super) fn new(bug: &str, demanded: &[&'static str]) -> Self {
        Self { bug: bug.to_owned(), bags: Vec::new(), demanded: demanded.to_vec() }
    }

    /// What caught the bug, and how often, with all generators together.
    pub fn caught(&self) -> BTreeMap<&Catch, usize> {
        let mut all = BTreeMap::new();
        for (by, times) in self.bags.iter().flat_map(|bag| &bag.caught) {
            *all.entry(by).or_default() += times;
        }
        all
    }

    /// The results with this generator.
    pub fn bag(&self, generator: &str) -> Option<&Bag> {
        self.bags.iter().find(|bag| bag.generator == generator)
    }

    /// Among the generators that caught the bug, the one with the fewest misses, and then the fewest seeds.
    fn fastest(&self) -> Option<&Bag> {
        self.bags.iter().filter(|bag| bag.times() > 0).min_by_key(|bag| (bag.missed, bag.median_seeds()))
    }

    fn unexpected_catches(&self) -> Vec<Catch> {
        let caught = self.caught().into_keys();
        caught.filter(|by| !by.is_one_of(&self.demanded)).cloned().collect()
    }
}

impl fmt::Display for Row {
    /// One line of the Markdown table.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut caught: Vec<_> = self.caught().into_iter().collect();
        caught.sort_by_key(|(_, times)| Reverse(*times));

        let caught: Vec<_> = caught.into_iter().map(|(by, times)| format!("{by} ({times})")).collect();
        let missed_by = self.bags.iter().filter(|bag| bag.times() == 0 && !bag.generator.is_empty());
        let missed_by: Vec<_> = missed_by.map(|bag| bag.generator.as_str()).collect();
        let fastest = self.fastest();
        let seeds = fastest.and_then(Bag::median_seeds).map(|seeds| seeds.to_string());

        write!(
            f,
            "| `{}` | {} | {} | {} | {} | {} |",
            self.bug,
            caught.join(", "),
            fastest.map_or("", |bag| bag.generator.as_str()),
            seeds.unwrap_or_default(),
            fastest.and_then(Bag::median_took).map_or_default(millis),
            missed_by.join(", "),
        )
    }
}

impl Hunted {
    pub(super) const fn new(rows: Vec<Row>, generators: Vec<String>) -> Self {
        Self { rows, generators }
    }

    /// Returns an error if a bug survived, or was caught by something unexpected.
    pub(super) fn judged(self) -> Result<Self, Box<Escaped>> {
        let mut survived = Vec::new();
        let mut otherwise = Vec::new();
        for row in &self.rows {
            if row.fastest().is_none() {
                survived.push(row.bug.clone());
            }
            for catch in row.unexpected_catches() {
                otherwise.push((row.bug.clone(), catch));
            }
        }

        if survived.is_empty() && otherwise.is_empty() {
            Ok(self)
        } else {
            Err(Box::new(Escaped { survived, otherwise, hunted: self }))
        }
    }

    /// The rows, in the order of the bugs.
    pub fn rows(&self) -> &[Row] {
        &self.rows
    }

    /// A Markdown table of all bugs: what caught them and how often; the fastest generator, with its median
    /// number of seeds and median milliseconds; and the generators that missed them.
    pub fn markdown(&self) -> String {
        let head = "| bug | caught by (times) | best generator | seeds | ms | missed by |\n|---|---|---|---|---|---|\n";
        self.rows.iter().fold(head.to_owned(), |table, row| table + &format!("{row}\n"))
    }

    /// For each bug that was hunted in plans, and each generator: the median number of seeds, the median
    /// milliseconds and, if some hunts failed, the number of hunts.
    pub fn matrix(&self) -> String {
        let mut header = vec!["seeds in ms (caught/hunts)".to_owned()];
        header.extend(self.generators.iter().cloned());

        let mut lines = vec![header];
        for row in &self.rows {
            let is_hunted_in_plans = row.bags.iter().any(|bag| !bag.generator.is_empty());
            if !is_hunted_in_plans {
                continue;
            }

            let mut line = vec![row.bug.clone()];
            line.extend(self.generators.iter().map(|generator| row.bag(generator).map_or_default(cell)));
            lines.push(line);
        }

        align_columns(&lines)
    }
}

/// Prints lines of cells, and pads each cell to the width of its column.
fn align_columns(lines: &[Vec<String>]) -> String {
    let width_of = |column: usize| lines.iter().map(|line| line[column].len()).max().unwrap_or(0);
    let mut text = String::new();
    for line in lines {
        let cells =
            line.iter().enumerate().map(|(column, cell)| format!("{cell:<width$}", width = width_of(column)));
        text.push_str(cells.collect::<Vec<_>>().join("  ").trim_end());
        text.push('\n');
    }
    text
}

fn cell(bag: &Bag) -> String {
    let (Some(seeds), Some(took)) = (bag.median_seeds(), bag.median_took()) else { return "-".to_owned() };
    let ratio = if bag.missed > 0 { format!(" ({}/{})", bag.times(), bag.hunts()) } else { String::new() };
    format!("{seeds} in {}{ratio}", millis(took))
}

fn millis(took: Duration) -> String {
    let millis = took.as_secs_f64() * 1_000.0;
    if millis < 0.01 {
        return "<0.01".to_owned();
    }
    let decimals = match millis {
        ..1.0 => 2,
        ..10.0 => 1,
        _ => 0,
    };
    format!("{millis:.decimals$}")
}

impl fmt::Display for Hunted {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}\n{}", self.markdown(), self.matrix())
    }
}

/// The bugs that were not caught as expected.
#[derive(Clone, PartialEq, Eq)]
pub struct Escaped {
    /// The bugs that survived.
    pub survived: Vec<String>,
    /// The bugs that were caught by something unexpected.
    pub otherwise: Vec<(String, Catch)>,
    /// The results of all hunts.
    pub hunted: Hunted,
}

impl core::error::Error for Escaped {}

impl fmt::Display for Escaped {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for bug in &self.survived {
            writeln!(f, "{bug} survives")?;
        }
        for (bug, by) in &self.otherwise {
            writeln!(f, "{bug} is caught by something else: {by}")?;
        }
        write!(f, "\n{}", self.hunted)
    }
}

impl fmt::Debug for Escaped {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}
