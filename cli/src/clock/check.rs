//! `quorate clock check`: checks that the vector clocks of a log are valid.

use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
    process::ExitCode,
};

use clap::Args;
use quorate_vclock::shiviz::{Broken, Execution, Rule};
use serde::Serialize;

use super::open;
use crate::{exit_code, problem::Problem, terminal};

/// Check that a log's vector clocks are valid: each host counts its events without gaps, and each clock
/// includes all causes
#[derive(Debug, Args)]
pub(super) struct Options {
    /// Print one JSON object per file
    #[arg(long)]
    json: bool,
    /// Logs in the ShiViz format
    #[arg(required = true, value_name = "LOG")]
    logs: Vec<PathBuf>,
}

/// The most errors that are printed per execution.
const PRINTED_VIOLATIONS_MAX: usize = 20;

const ONE_LOG_PER_PROCESS: &str = "hint: each file is checked alone, and a clock counts events of a host that has none in its \
    file. If each process has written its own log, as with GoVector, check them as one: cat *-Log.txt > run.log";

/// The JSON object of a file.
#[derive(Serialize)]
struct FileReport<'a> {
    file: &'a str,
    /// Whether all its clocks are valid.
    sound: bool,
    executions: Vec<ExecutionReport<'a>>,
}

/// The counts and the invalid clocks of one execution. A log can hold several executions.
#[derive(Serialize)]
struct ExecutionReport<'a> {
    label: &'a str,
    hosts: usize,
    events: usize,
    messages: usize,
    broken: Vec<Violation>,
}

/// An invalid clock: its line, and the rule that it violates.
#[derive(Serialize)]
struct Violation {
    line: usize,
    rule: String,
    /// Whether the clock counts events of a host that has none in the log.
    #[serde(skip)]
    lacks_host: bool,
}

/// The result of checking a file.
struct Verdict {
    is_sound: bool,
    lacks_host: bool,
}

pub(super) fn run(options: &Options) -> ExitCode {
    let mut has_bad_input = false;
    let mut has_violation = false;
    let mut lacks_host = false;
    for log in &options.logs {
        match check(log, options.json) {
            Ok(verdict) => {
                has_violation |= !verdict.is_sound;
                lacks_host |= verdict.lacks_host;
            }
            Err(problem) => {
                has_bad_input = true;
                terminal::eprint(problem);
            }
        }
    }

    if lacks_host {
        terminal::eprint(ONE_LOG_PER_PROCESS);
    }

    if has_bad_input {
        ExitCode::from(exit_code::BAD_INPUT)
    } else if has_violation {
        ExitCode::from(exit_code::VIOLATION)
    } else {
        ExitCode::SUCCESS
    }
}

/// Checks a log and prints the result.
fn check(file: &Path, json: bool) -> Result<Verdict, Problem> {
    let log = open(file)?;
    let executions: Vec<ExecutionReport<'_>> = log.executions.iter().map(ExecutionReport::new).collect();
    let sound = executions.iter().all(|execution| execution.broken.is_empty());
    let mut violations = executions.iter().flat_map(|execution| &execution.broken);
    let verdict = Verdict { is_sound: sound, lacks_host: violations.any(|violation| violation.lacks_host) };
    let name = file.display().to_string();

    if json {
        let line = FileReport { file: &name, sound, executions };
        terminal::print(serde_json::to_string(&line).map_err(Problem::new)?);
        return Ok(verdict);
    }

    terminal::print_verdict(name, sound);
    for execution in &executions {
        execution.print();
    }
    Ok(verdict)
}

impl<'a> ExecutionReport<'a> {
    fn new(execution: &'a Execution) -> Self {
        let hosts: BTreeSet<&str> = execution.events.iter().map(|event| event.host.as_str()).collect();
        let to_violation = |broken: Broken| Violation {
            line: broken.line,
            rule: broken.rule.to_string(),
            lacks_host: matches!(broken.rule, Rule::Unmade { made: 0, .. }),
        };
        Self {
            label: &execution.label,
            hosts: hosts.len(),
            events: execution.events.len(),
            messages: execution.messages().len(),
            broken: execution.check().into_iter().map(to_violation).collect(),
        }
    }

    fn print(&self) {
        let Self { label, hosts, events, messages, broken } = self;
        let prefix = if label.is_empty() { String::new() } else { format!("{label}: ") };
        let events = counted(*events, "event");
        let hosts = counted(*hosts, "host");
        terminal::print_line(format_args!(
            "  {prefix}{events} at {hosts}, {}",
            counted(*messages, "message")
        ));
        for Violation { line, rule, .. } in broken.iter().take(PRINTED_VIOLATIONS_MAX) {
            terminal::print_line(format_args!("  line {line}: {rule}"));
        }

        let more = broken.len().saturating_sub(PRINTED_VIOLATIONS_MAX);
        if more > 0 {
            terminal::print(format_args!("  and {more} more; --json has all of them"));
        }
    }
}

/// Formats a number with its noun, as in `1 event` or `2 events`.
fn counted(number: usize, noun: &str) -> String {
    let suffix = if number == 1 { "" } else { "s" };
    format!("{} {noun}{suffix}", terminal::format_count(number as u64))
}
