//! `quorate ring balance`: compares each node's share of the keys with its fair share.

use std::{fs, path::PathBuf, process::ExitCode};

use clap::Args;
use serde::Serialize;

use super::{
    algorithm::TableOptions,
    measure::{self, Balance, Share, balance, sampled},
    nodes,
    picture::{self, percent},
};
use crate::{
    columns::{Align, aligned},
    problem::Problem,
    terminal,
};

/// The width of the longest bar, in characters.
const BAR_WIDTH: usize = 40;

/// Compare each node's share with its fair share by weight
#[derive(Debug, Args)]
pub(super) struct Options {
    #[command(flatten)]
    table: TableOptions,
    /// Number of keys to place, for algorithms without exact shares
    #[arg(long, value_name = "N", default_value_t = 1_000_000)]
    keys: u32,
    /// Draw the shares as an SVG picture
    #[arg(long, value_name = "FILE")]
    svg: Option<PathBuf>,
    /// Print a JSON object
    #[arg(long)]
    json: bool,
    /// The list of nodes
    #[arg(value_name = "NODES")]
    nodes: PathBuf,
}

/// The result. The field names are those of the JSON output.
#[derive(Serialize)]
struct Report<'a> {
    algorithm: &'a str,
    /// The number of placed keys; `null` if the shares are exact.
    keys: Option<u32>,
    balance: Balance,
    nodes: &'a [Share],
}

pub(super) fn run(options: &Options) -> Result<ExitCode, Problem> {
    let nodes = nodes::read(&options.nodes, options.table.naming())?;
    let table = options.table.build(&nodes, None)?;
    if table.nodes().is_empty() {
        return Err(Problem::new("there are no nodes").in_file(&options.nodes));
    }

    let exact = table.exact_shares();
    let keys = exact.is_none().then_some(options.keys);
    let shares = exact.unwrap_or_else(|| sampled(&*table, measure::keys(options.keys)));
    let report = Report { algorithm: options.table.name(), keys, balance: balance(&shares), nodes: &shares };

    if options.json {
        terminal::print(serde_json::to_string(&report).map_err(Problem::new)?);
    } else {
        for line in report.lines() {
            terminal::print(line);
        }
    }

    if let Some(out) = &options.svg {
        fs::write(out, picture::draw(&report.title(), &shares))
            .map_err(|error| Problem::new(error).in_file(out))?;
    }
    Ok(ExitCode::SUCCESS)
}

impl Report<'_> {
    fn title(&self) -> String {
        let basis = match self.keys {
            None => "exact shares of all hashes".to_owned(),
            Some(keys) => format!("shares of {} keys", terminal::format_count(u64::from(keys))),
        };
        format!("{}, {} nodes: {basis}", self.algorithm, self.nodes.len())
    }

    fn lines(&self) -> Vec<String> {
        let largest =
            self.nodes.iter().map(|share| share.actual.max(share.fair)).fold(f64::MIN_POSITIVE, f64::max);
        let header = ["node", "weight", "share", "fair", "of fair", ""].map(str::to_owned);
        let row = |share: &Share| {
            [
                share.node.clone(),
                share.weight.to_string(),
                percent(share.actual),
                percent(share.fair),
                format!("{:.2}", share.actual / share.fair),
                bar(share.actual / largest, share.fair / largest),
            ]
        };

        let rows: Vec<_> = [header].into_iter().chain(self.nodes.iter().map(row)).collect();
        let columns = [Align::Left, Align::Right, Align::Right, Align::Right, Align::Right, Align::Left];
        let Balance { most, least, deviation } = self.balance;
        let mut lines = vec![self.title()];
        lines.extend(aligned(columns, &rows));
        lines.push(format!(
            "the largest share is {most:.3} times the fair share, the smallest {least:.3}; the standard deviation is {}",
            percent(deviation)
        ));
        lines
    }
}

/// A bar with a mark at the fair share. Both are relative to the longest bar.
fn bar(actual: f64, fair: f64) -> String {
    let filled = cells(actual);
    let mark = cells(fair).saturating_sub(1);
    let cell = |index| {
        if index == mark {
            '|'
        } else if index < filled {
            '█'
        } else {
            ' '
        }
    };
    (0..BAR_WIDTH).map(cell).collect::<String>().trim_end().to_owned()
}

#[expect(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    clippy::cast_precision_loss,
    reason = "the result is between 0 and BAR_WIDTH"
)]
/// The number of characters for this fraction of the longest bar.
fn cells(fraction: f64) -> usize {
    (fraction.clamp(0.0, 1.0) * BAR_WIDTH as f64).round() as usize
}
