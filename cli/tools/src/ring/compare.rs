//! `quorate ring compare`: measures all algorithms on one membership change.

use std::{path::PathBuf, process::ExitCode};

use clap::{Args, ValueEnum};
use quorate_hashring::Node;
use serde::Serialize;

use super::{
    algorithm::{Algorithm, Settings},
    limits,
    measure::{self, Balance, balance, minimum_moved, moved, sampled, to_f64},
    nodes,
    picture::percent,
    servers::Naming,
};
use crate::{
    columns::{Align, aligned},
    problem::Problem,
    terminal::{self, format_count},
};

/// Compare all algorithms on one membership change: moved keys, balance, memory and lookup time
#[derive(Debug, Args)]
pub(super) struct Options {
    #[command(flatten)]
    settings: Settings,
    /// Number of nodes, if no lists are given
    #[arg(long, value_name = "N", default_value_t = 10, value_parser = clap::value_parser!(u32).range(2..=100_000))]
    nodes: u32,
    /// Membership change, if no lists are given
    #[arg(long, value_enum, default_value_t = Change::Add)]
    change: Change,
    /// Number of keys to place
    #[arg(long, value_name = "N", default_value_t = 100_000, value_parser = clap::value_parser!(u32).range(1..=20_000_000))]
    keys: u32,
    /// Print a JSON object
    #[arg(long)]
    json: bool,
    /// Lists of the nodes before and after
    #[arg(value_names = ["BEFORE", "AFTER"], num_args = 2)]
    lists: Vec<PathBuf>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Change {
    /// Add a node
    Add,
    /// Remove the node that was added last
    RemoveLast,
    /// Remove a node in the middle
    RemoveMiddle,
}

/// The result. The field names are those of the JSON output.
#[derive(Serialize)]
struct Report {
    nodes_before: usize,
    nodes_after: usize,
    keys: u32,
    /// The smallest fraction of the keys that has to move.
    minimum: f64,
    algorithms: Vec<Row>,
    virtual_nodes: Vec<TokenBalance>,
}

#[derive(Serialize)]
struct Row {
    algorithm: &'static str,
    #[serde(flatten)]
    outcome: Outcome,
}

#[derive(Serialize)]
#[serde(untagged)]
enum Outcome {
    Measured {
        /// The fraction of the keys that moved.
        moved: f64,
        /// The fraction of the keys that moved between two nodes that did not change.
        needless: f64,
        balance: Balance,
        /// The size of the lookup table.
        bytes: usize,
        /// The time of one lookup.
        nanoseconds: f64,
    },
    /// The algorithm cannot handle these nodes, for this reason.
    Refused { refused: String },
}

/// The exact balance of rings, by the number of tokens per node.
#[derive(Serialize)]
struct TokenBalance {
    tokens: u32,
    /// The number of rings, each with its own seed.
    rings: usize,
    /// The standard deviation of all shares of all rings, relative to the fair share.
    deviation: f64,
    /// The deviation that theory predicts: one divided by the square root of the number of tokens.
    expected: f64,
    /// The largest share of a ring, on average.
    most: f64,
}

pub(super) fn run(options: &Options) -> Result<ExitCode, Problem> {
    let (before, after) = options.lists()?;
    let keys: Vec<_> = measure::keys(options.keys).collect();
    let bar =
        terminal::bar(Algorithm::COMPARED.len() as u64, "{elapsed} [{bar:40}] {pos} of {len} algorithms");

    let mut rows = Vec::new();
    for algorithm in Algorithm::COMPARED {
        rows.push(Row {
            algorithm: algorithm.name(),
            outcome: options.settings.outcome(*algorithm, &before, &after, &keys),
        });
        bar.inc(1);
    }

    bar.finish_and_clear();
    let report = Report {
        nodes_before: before.len(),
        nodes_after: after.len(),
        keys: options.keys,
        minimum: minimum_moved(&before, &after),
        algorithms: rows,
        virtual_nodes: options.settings.virtual_nodes(&before)?,
    };

    if options.json {
        terminal::print(serde_json::to_string(&report).map_err(Problem::new)?);
    } else {
        for line in report.lines() {
            terminal::print(line);
        }
    }

    Ok(ExitCode::SUCCESS)
}

impl Options {
    /// Reads or generates the nodes before and after the change.
    fn lists(&self) -> Result<(Vec<Node>, Vec<Node>), Problem> {
        if let [before, after] = self.lists.as_slice() {
            let before = nodes::read(before, Naming::Plain)?;
            let after = nodes::read(after, Naming::Plain)?;
            if before.is_empty() || after.is_empty() {
                return Err(Problem::new("a list is empty: there is nothing to compare"));
            }
            return Ok((before, after));
        }

        let before: Vec<_> = (1..=self.nodes).map(|i| Node::new(format!("node-{i}"))).collect();
        let mut after = before.clone();
        match self.change {
            Change::Add => after.push(Node::new(format!("node-{}", self.nodes + 1))),
            Change::RemoveLast => {
                after.pop();
            }
            Change::RemoveMiddle => {
                after.remove(after.len() / 2);
            }
        }

        Ok((before, after))
    }
}

impl Settings {
    fn outcome(&self, algorithm: Algorithm, before: &[Node], after: &[Node], keys: &[String]) -> Outcome {
        let (before, after) = match self.change(algorithm, before, after) {
            Ok(tables) => tables,
            Err(problem) => return Outcome::Refused { refused: problem.to_string() },
        };

        let moved_keys = moved(&*before, &*after, keys);
        let fraction = |count| to_f64(count) / to_f64(keys.len() as u64);
        Outcome::Measured {
            moved: fraction(moved_keys.keys),
            needless: fraction(moved_keys.needless),
            balance: balance(&after.exact_shares().unwrap_or_else(|| sampled(&*after, keys.iter()))),
            bytes: after.table_bytes(),
            nanoseconds: measure::lookup_nanos(&*after, keys),
        }
    }

    /// Measures rings with several numbers of tokens and several seeds. Omits the rings that the weights make
    /// too large.
    fn virtual_nodes(&self, nodes: &[Node]) -> Result<Vec<TokenBalance>, Problem> {
        const TOKENS_PER_WEIGHT: [u32; 5] = [1, 4, 16, 64, 256];
        /// Each round builds a ring with another seed.
        const ROUNDS_MAX: usize = 20;
        /// The budget of tokens for all rounds of one row.
        const TOKENS_MAX: usize = 1_000_000;
        /// A single ring may exceed the budget by having this many tokens for each of up to `NODES_MAX` nodes.
        const TOKENS_PER_NODE_MAX: usize = 256;
        const NODES_MAX: usize = 100_000;

        let ring_tokens_max = TOKENS_MAX.max(nodes.len().min(NODES_MAX) * TOKENS_PER_NODE_MAX);
        let mut rows = Vec::new();
        for tokens in TOKENS_PER_WEIGHT {
            let total_tokens = usize::try_from(limits::tokens(nodes, tokens)).unwrap_or(usize::MAX);
            if total_tokens > ring_tokens_max {
                break;
            }

            let rounds = (TOKENS_MAX / total_tokens.max(1)).clamp(1, ROUNDS_MAX);
            let mut variance = 0.0;
            let mut most = 0.0;
            for round in (0..).take(rounds) {
                let ring = self.with_tokens(tokens, round).build(Algorithm::Ring, nodes)?;
                let balance = balance(&ring.exact_shares().unwrap_or_default());
                variance += balance.deviation.powi(2) / to_f64(rounds as u64);
                most += balance.most / to_f64(rounds as u64);
            }

            let expected = f64::from(tokens).sqrt().recip();
            rows.push(TokenBalance { tokens, rings: rounds, deviation: variance.sqrt(), expected, most });
        }

        Ok(rows)
    }
}

impl Report {
    fn lines(&self) -> Vec<String> {
        let Self { nodes_before, nodes_after, keys, minimum, .. } = self;
        let mut lines = vec![
            format!(
                "{nodes_before} nodes, then {nodes_after}; of {} keys {} have to move at least",
                format_count(u64::from(*keys)),
                percent(*minimum)
            ),
            String::new(),
        ];
        let header = ["algorithm", "moved", "needless", "most", "least", "deviation", "bytes", "ns"]
            .map(str::to_owned);
        let rows: Vec<_> = [header].into_iter().chain(self.algorithms.iter().map(Row::cells)).collect();
        let mut columns = [Align::Right; 8];
        columns[0] = Align::Left;
        lines.extend(aligned(columns, &rows));
        lines.extend(self.algorithms.iter().filter_map(Row::refusal));

        let sampling_error = (to_f64(*nodes_after as u64) / f64::from(*keys)).sqrt();
        lines.extend([
            String::new(),
            "most, least: the largest and the smallest share as multiples of the fair one; bytes: the lookup table; ns: one lookup,"
                .to_owned(),
            "including the hash of the key. Shares of ring, maglev and slots are exact; the others are sampled, and deviate".to_owned(),
            format!("by {} by chance alone.", percent(sampling_error)),
        ]);
        if self.virtual_nodes.is_empty() {
            return lines;
        }

        lines.extend([
            String::new(),
            format!("rings of the {nodes_before} nodes by number of virtual nodes (tokens): the deviation falls with its square root"),
            String::new(),
        ]);

        let header = ["tokens", "deviation", "1/√tokens", "most", "rings"].map(str::to_owned);
        let row = |row: &TokenBalance| {
            [
                row.tokens.to_string(),
                percent(row.deviation),
                percent(row.expected),
                format!("{:.2}", row.most),
                row.rings.to_string(),
            ]
        };

        let rows: Vec<_> = [header].into_iter().chain(self.virtual_nodes.iter().map(row)).collect();
        lines.extend(aligned([Align::Right; 5], &rows));
        lines
    }
}

impl Row {
    fn cells(&self) -> [String; 8] {
        let name = self.algorithm.to_owned();
        let Outcome::Measured { moved, needless, balance, bytes, nanoseconds } = &self.outcome else {
            let mut cells = ["-"; 8].map(str::to_owned);
            cells[0] = name;
            return cells;
        };
        [
            name,
            percent(*moved),
            percent(*needless),
            format!("{:.3}", balance.most),
            format!("{:.3}", balance.least),
            percent(balance.deviation),
            format_count(*bytes as u64),
            format!("{nanoseconds:.1}"),
        ]
    }

    fn refusal(&self) -> Option<String> {
        match &self.outcome {
            Outcome::Measured { .. } => None,
            Outcome::Refused { refused } => {
                Some(format!("{}: {}", self.algorithm, refused.trim_start_matches("error: ")))
            }
        }
    }
}
