//! `quorate clock`: compares vector clocks, and checks and draws event logs.

mod arrow;
mod check;
mod compare;
mod layout;
mod picture;

use std::{
    fs,
    path::{Path, PathBuf},
    process::ExitCode,
};

use clap::{Args, Subcommand};
use quorate_vclock::shiviz::{Execution, Log};

use self::layout::Layout;
use crate::{
    problem::{self, Problem},
    terminal, text,
};

const EXAMPLES: &str = "\
Examples:
  quorate clock compare '{a:3, b:1}' '{a:2, b:1, c:4}'   concurrent, and why
  quorate clock compare 'a:1 b:2' '{\"a\": 1, \"b\": 5}'     before; also reads JSON and bare entries
  quorate sim raft --seeds 1 --export run.log            a log for ShiViz
  quorate clock check run.log                            are these clocks valid?
  quorate clock draw run.log -o run.svg                  a space-time diagram, for a browser

A log has two lines for each event: its text, and the host with its clock, like n1 {\"n1\": 2, \"n2\": 1}, in either order. \
The exit code is 1 if a log has an invalid clock, 3 if something cannot be read or written, and otherwise 0. Errors name \
the column or the line.";

/// Compare vector clocks; check and draw event logs
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Options {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    Compare(compare::Options),
    Check(check::Options),
    Draw(DrawOptions),
}

/// Draw a log as a space-time diagram: hosts are lines, events are dots from top to bottom, messages are
/// arrows
#[derive(Debug, Args)]
struct DrawOptions {
    /// Which execution to draw if the log holds several; the first is 1
    #[arg(long, value_name = "NTH", default_value_t = 1)]
    execution: usize,
    /// Output file [default: standard output]
    #[arg(short, long, value_name = "FILE")]
    out: Option<PathBuf>,
    /// A log in the ShiViz format
    #[arg(value_name = "LOG")]
    log: PathBuf,
}

pub(crate) fn run(options: &Options) -> ExitCode {
    let result = match &options.command {
        Command::Compare(options) => compare::run(options),
        Command::Check(options) => return check::run(options),
        Command::Draw(options) => draw(options),
    };
    problem::to_exit_code(result)
}

fn open(file: &Path) -> Result<Log, Problem> {
    text::open(file)?.parse().map_err(|error| {
        Problem::new(error).in_file(file).hint("see quorate clock --help for what a log looks like")
    })
}

fn draw(options: &DrawOptions) -> Result<ExitCode, Problem> {
    let log = open(&options.log)?;
    let name = terminal::escaped(options.log.display());
    let execution_count = log.executions.len();
    let index = options.execution.checked_sub(1);
    let execution = index.and_then(|index| log.executions.get(index)).ok_or_else(|| {
        Problem::new(format!("{name}: there is no execution {}", options.execution))
            .hint(format!("--execution is 1 to {execution_count} for this log"))
    })?;

    if execution_count > 1 {
        let number = options.execution;
        terminal::eprint(format_args!(
            "{name}: this is execution {number} of {execution_count}; --execution draws another"
        ));
    }

    let layout = Layout::new(execution);
    warn_of_omissions_and_errors(&layout, execution, &options.log);
    let picture = picture::draw(&layout);
    match &options.out {
        Some(out) => fs::write(out, picture).map_err(|error| Problem::new(error).in_file(out))?,
        None => terminal::print_data(picture.trim_end()),
    }
    Ok(ExitCode::SUCCESS)
}

/// Reports what the diagram omits or shows in red.
fn warn_of_omissions_and_errors(layout: &Layout<'_>, execution: &Execution, log: &Path) {
    let name = terminal::escaped(log.display());
    let drawn_count = layout.rows.len();
    let event_count = execution.events.len();

    if drawn_count < event_count {
        terminal::eprint(format_args!(
            "{name}: only the first {drawn_count} of {event_count} events are drawn"
        ));
    }

    if let Some(first) = layout.broken.values().next() {
        let count = layout.broken.len();
        terminal::eprint(format_args!("{name}: invalid clocks, drawn in red: {count}"));
        terminal::eprint(format_args!("{name}: {}", terminal::escaped(first)));
    }
}
