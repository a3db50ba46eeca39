//! `quorate phi compare`: runs every model on the same heartbeats, and prints one table.

use std::{path::PathBuf, process::ExitCode};

use clap::{Args, ValueEnum as _};

use super::{
    arrivals::{self, Line, Unit},
    make::{self, Kind, TraceOptions},
    model::{Levels, ModelName, Parameters, levels},
    summary::{Level, Summary, optional_number, optional_seconds},
    watch::Observer,
};
use crate::{
    columns::{Align, aligned},
    problem::Problem,
    terminal,
};

/// Compare the accuracy, false positives and detection times of all models on the same heartbeats
#[derive(Debug, Args)]
pub(super) struct Options {
    #[command(flatten)]
    parameters: Parameters,
    /// Thresholds of φ to compare
    #[arg(long, value_name = "PHI,…", default_value = "1,3,8", value_parser = levels)]
    levels: Levels,
    /// Unit of the times
    #[arg(long, value_name = "UNIT", default_value = "s")]
    unit: Unit,
    /// Generate heartbeats like quorate phi make instead of reading them
    #[arg(long, value_name = "KIND", conflicts_with = "file")]
    make: Option<Kind>,
    #[command(flatten)]
    trace: TraceOptions,
    /// Print one line of JSON per model
    #[arg(long)]
    json: bool,
    /// File with heartbeat arrival times; - is standard input
    #[arg(value_name = "FILE", default_value = "-")]
    file: PathBuf,
}

pub(super) fn run(options: &Options) -> Result<ExitCode, Problem> {
    let lines = options.lines()?;
    let mut summaries = Vec::new();
    for name in ModelName::value_variants() {
        summaries.push(options.summarize(*name, &lines)?);
    }

    if summaries.iter().all(|summary| summary.heartbeats == 0) {
        return Err(Problem::new("there are no heartbeats"));
    }

    if options.json {
        for summary in &summaries {
            terminal::print(serde_json::to_string(summary).map_err(Problem::new)?);
        }
        return Ok(ExitCode::SUCCESS);
    }

    for line in table(&summaries) {
        terminal::print(line);
    }
    Ok(ExitCode::SUCCESS)
}

impl Options {
    fn lines(&self) -> Result<Vec<Line>, Problem> {
        if let Some(kind) = self.make {
            return make::lines(kind, &self.trace);
        }
        let mut lines = Vec::new();
        arrivals::read(&self.file, self.unit, |line| lines.push(line))?;
        Ok(lines)
    }

    fn summarize(&self, name: ModelName, lines: &[Line]) -> Result<Summary, Problem> {
        let mut observer = Observer::new(self.parameters.build(name)?, self.levels.0.clone(), None)?;
        for line in lines {
            observer.process(*line, &mut |_| ());
        }
        Ok(Summary::of(name.text(), &observer))
    }
}

fn table(summaries: &[Summary]) -> Vec<String> {
    let header =
        ["model", "φ", "measured φ", "95 %", "false positives", "per hour", "lasting", "detected after"];
    let mut rows = vec![header.map(str::to_owned)];
    for summary in summaries {
        // Only the first row of a model shows its name.
        let mut name = summary.model.clone();
        for level in &summary.levels {
            rows.push(cells(std::mem::take(&mut name), level));
        }
    }

    let mut columns = [Align::Right; 8];
    columns[0] = Align::Left;

    // All models have seen the same heartbeats, so the first one describes them.
    let mut lines = summaries.first().map_or_default(Summary::trace_lines);
    lines.extend(aligned(columns, &rows));
    lines
}

fn cells(name: String, level: &Level) -> [String; 8] {
    [
        name,
        level.phi.to_string(),
        optional_number(level.measured, 2),
        level.limits(),
        terminal::format_count(level.mistakes),
        optional_number(level.mistakes_per_hour, 2),
        optional_seconds(level.mistake_duration),
        level.detected(),
    ]
}
