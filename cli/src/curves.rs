//! `quorate curves`: simulated measurements of gossip at several group sizes.

mod chart;

use std::{fs, path::PathBuf, process::ExitCode};

use clap::Args;
use quorate_subjects::gossip::curves::{Measured, measure};
use quorate_tools::columns::{Align, aligned};
use serde_json::json;

use crate::{problem::Problem, terminal};

const EXAMPLES: &str = "\
Simulates members of `quorate gossip` with the default settings. Messages take 0.2 to 2 ms, and by default none or 10 % are lost. \
Each group runs for a minute; then one member publishes a value, and is killed.

Memory grows with the square of the group size: allow 10 GB for 10,000 members.

Examples:
  quorate curves                                  groups of 10 to 1,000
  quorate curves --nodes 50,5000 --loss 0,1,20
  quorate curves --svg curves.svg                 also draw them
  quorate curves --json                           one JSON object per line, for programs";

/// Measure simulated gossip: dissemination, false positives, traffic
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Options {
    /// Group sizes, from 3 to 20,000
    #[arg(long, value_name = "COUNTS", value_delimiter = ',', default_values_t = [10, 30, 100, 300, 1_000], value_parser = clap::value_parser!(u32).range(3..=20_000))]
    nodes: Vec<u32>,
    /// Message loss rates, in percent
    #[arg(long, value_name = "PERCENTS", value_delimiter = ',', default_values_t = [0, 10], value_parser = clap::value_parser!(u32).range(0..=50))]
    loss: Vec<u32>,
    /// Random seed
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Draw the curves as an SVG picture
    #[arg(long, value_name = "FILE")]
    svg: Option<PathBuf>,
    /// Print one JSON object per line
    #[arg(long)]
    json: bool,
}

const TABLE_HEADER: [&str; 8] =
    ["members", "loss", "update", "crash: first", "all", "suspected/h", "false positives", "bytes/s"];

pub(crate) fn run(options: &Options) -> Result<ExitCode, Problem> {
    let mut measurements = Vec::new();
    for nodes in &options.nodes {
        for loss in &options.loss {
            let measured = measure(*nodes, *loss, options.seed);
            if options.json {
                terminal::print(to_json(&measured));
            }
            measurements.push(measured);
        }
    }

    if !options.json {
        for line in table(&measurements) {
            terminal::print(line);
        }
    }

    if let Some(file) = &options.svg {
        let picture = chart::draw(&measurements).map_err(Problem::new)?;
        fs::write(file, picture).map_err(|error| Problem::new(format!("{}: {error}", file.display())))?;
    }
    Ok(ExitCode::SUCCESS)
}

fn to_json(measured: &Measured) -> String {
    json!({
        "nodes": measured.nodes,
        "loss_percent": measured.loss,
        "news_seconds": measured.news.as_secs_f64(),
        "death_first_seconds": measured.first.as_secs_f64(),
        "death_all_seconds": measured.all.as_secs_f64(),
        "suspicions_per_node_hour": measured.suspected,
        "false_deaths": measured.false_downs,
        "bytes_per_node_second": measured.bytes,
    })
    .to_string()
}

/// The lines of a table with one row per measurement.
fn table(measurements: &[Measured]) -> Vec<String> {
    let mut rows = vec![TABLE_HEADER.map(str::to_owned)];
    for measured in measurements {
        rows.push([
            measured.nodes.to_string(),
            format!("{} %", measured.loss),
            format!("{:.1} s", measured.news.as_secs_f64()),
            format!("{:.1} s", measured.first.as_secs_f64()),
            format!("{:.1} s", measured.all.as_secs_f64()),
            format!("{:.1}", measured.suspected),
            measured.false_downs.to_string(),
            format!("{:.0}", measured.bytes),
        ]);
    }
    aligned([Align::Right; TABLE_HEADER.len()], &rows)
}
