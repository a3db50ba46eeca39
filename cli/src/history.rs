//! `quorate history`: shows, converts and generates histories.

mod make;
mod stats;

use std::{
    fs,
    path::{Path, PathBuf},
    process::ExitCode,
};

use clap::{Args, Subcommand, ValueEnum};
use quorate_consistency::format::{Order, Value};

use self::stats::Stats;
use crate::{
    check::Model,
    exit_code,
    problem::Problem,
    recorded::{FormatName, Source},
    terminal,
};

const EXAMPLES: &str = "\
Examples:
  quorate history stats *.edn                          counts operations and processes
  quorate history convert --to json history.edn        prints it as JSON
  quorate history convert --to edn etcd.log etcd.edn   writes it to a file
  quorate history convert --to native --model cas-register etcd.log   also stores the model
  quorate history convert --to plume --forget-time txns.edn    for other checkers
  quorate history gen --model queue --operations 1000 --bad queue.jsonl   with one wrong result
  quorate history gen --model list-append --level snapshot-isolation --seed 7";

/// Show, convert and generate recorded histories
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Options {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    Stats(StatsOptions),
    Convert(ConvertOptions),
    Gen(make::Options),
}

/// Count operations and processes, and how many operations overlap
#[derive(Debug, Args)]
struct StatsOptions {
    /// Format of the histories
    #[arg(long, value_name = "FORMAT", default_value = "auto")]
    format: FormatName,
    /// Print one JSON object per file
    #[arg(long)]
    json: bool,
    /// The histories
    #[arg(required = true, value_name = "FILE")]
    files: Vec<PathBuf>,
}

/// Convert a history to another format; fails if information would be lost
#[derive(Debug, Args)]
struct ConvertOptions {
    /// Format of the history
    #[arg(long, value_name = "FORMAT", default_value = "auto")]
    format: FormatName,
    /// Format to write
    #[arg(long, value_name = "FORMAT")]
    to: FormatName,
    /// Model of the object; the native format stores it
    #[arg(long, value_name = "MODEL")]
    model: Option<Model>,
    /// Initial value of the object, as EDN; the native format stores it
    #[arg(long, value_name = "VALUE", allow_hyphen_values = true)]
    init: Option<Value>,
    /// Keep only the order within each process, for session formats, which have no real-time order
    #[arg(long)]
    forget_time: bool,
    /// The history
    #[arg(value_name = "FILE")]
    file: PathBuf,
    /// Output file [default: standard output]
    #[arg(value_name = "OUT")]
    out: Option<PathBuf>,
}

pub(crate) fn run(options: &Options) -> Result<ExitCode, Problem> {
    match &options.command {
        Command::Stats(options) => print_stats(options),
        Command::Convert(options) => convert(options),
        Command::Gen(options) => write_output(&make::make(options)?, options.out.as_deref()),
    }
}

fn print_stats(options: &StatsOptions) -> Result<ExitCode, Problem> {
    let mut code = ExitCode::SUCCESS;
    for file in &options.files {
        let name = file.display();
        let recording = Source::open(file, options.format).and_then(|source| source.recording());
        let stats = recording
            .and_then(|recording| Stats::of(&recording.entries).map_err(|error| error.in_file(file)));

        match stats {
            Ok(stats) if options.json => {
                let name = name.to_string();
                let line = stats.to_json(&name);
                terminal::print(serde_json::to_string(&line).map_err(Problem::new)?);
            }
            Ok(stats) => {
                terminal::print_line(name);
                for line in stats.lines() {
                    terminal::print_line(format_args!("  {line}"));
                }
            }
            Err(problem) => {
                code = ExitCode::from(exit_code::BAD_INPUT);
                terminal::eprint(problem);
            }
        }
    }

    Ok(code)
}

fn convert(options: &ConvertOptions) -> Result<ExitCode, Problem> {
    let name = options.file.display();
    let mut recording = Source::open(&options.file, options.format)?.recording()?;
    if let Some(model) = options.model {
        recording.header.model = model.to_possible_value().map(|value| value.get_name().to_owned());
    }

    recording.header.init = options.init.clone().or(recording.header.init);
    if options.forget_time {
        recording.header.order = Order::Sessions;
    }

    let Some(to) = options.to.format() else {
        return Err(Problem::new("--to needs a specific format, not auto"));
    };
    let text = recording.write(to).map_err(|error| {
        Problem::new(format!("{name}: {error}")).hint(
            "native holds everything, EDN all but sessions; JSON has no keywords and no sets, the log no keys; \
             see --forget-time for session formats",
        )
    })?;
    write_output(&text, options.out.as_deref())
}

fn write_output(text: &str, out: Option<&Path>) -> Result<ExitCode, Problem> {
    match out {
        Some(out) => {
            fs::write(out, text).map_err(|error| Problem::new(format!("{}: {error}", out.display())))?;
        }
        None => terminal::print_data(text.trim_end()),
    }
    Ok(ExitCode::SUCCESS)
}
