//! `quorate phi read`.

use std::{fs, path::PathBuf, process::ExitCode, time::Duration};

use clap::Args;
use quorate_phi_detector::Threshold;

use super::{
    arrivals::{self, Unit},
    chart::Chart,
    model::{Levels, Name, Parameters, levels},
    summary::{self, Summary},
    watch::{Told, Watch},
};
use crate::{problem::Problem, terminal, units};

/// Report suspicions, false positives and detection times for a heartbeat trace
#[derive(Debug, Args)]
pub(super) struct Options {
    #[command(flatten)]
    pub(super) watching: Watching,
    /// Unit of the times
    #[arg(long, value_name = "UNIT", default_value = "s")]
    unit: Unit,
    /// File with heartbeat arrival times; - is standard input
    #[arg(value_name = "FILE", default_value = "-")]
    file: PathBuf,
}

/// Options of the detector and its output.
#[derive(Debug, Args)]
pub(super) struct Watching {
    /// Model of the heartbeats
    #[arg(long, value_name = "NAME", default_value = "normal")]
    pub(super) model: Name,
    #[command(flatten)]
    pub(super) parameters: Parameters,
    /// Thresholds of φ to report
    #[arg(long, value_name = "PHI,…", default_value = "1,3,8", value_parser = levels)]
    pub(super) levels: Levels,
    /// Print φ at this interval
    #[arg(long, value_name = "DURATION", value_parser = units::span)]
    every: Option<Duration>,
    /// Print only the summary
    #[arg(long)]
    quiet: bool,
    /// Draw φ over time and the histogram of the intervals as SVG
    #[arg(long, value_name = "FILE")]
    svg: Option<PathBuf>,
    /// Print lines of JSON; the last one is the summary
    #[arg(long)]
    json: bool,
}

impl Watching {
    pub(super) fn watch(&self) -> Result<Watch, Problem> {
        if self.every.is_some_and(|every| every.is_zero()) {
            return Err(Problem::new("--every must be greater than zero"));
        }
        let scale = self.model.scale();
        let own =
            |level: &Threshold| Threshold::new(level.phi() / scale.unwrap_or(1.0)).map_err(Problem::new);
        let levels = self.levels.0.iter().map(own).collect::<Result<_, _>>()?;
        Ok(Watch::new(self.parameters.build(self.model)?, levels, self.every)?.in_scale(scale))
    }

    pub(super) fn tell(&self, told: &Told) {
        match (self.quiet, self.json) {
            (true, _) => {}
            (false, true) => terminal::say(summary::object(told)),
            (false, false) => terminal::say(summary::line(told)),
        }
    }

    /// Prints and draws the summary.
    pub(super) fn conclude(&self, mut watch: Watch) -> Result<(), Problem> {
        watch.finish();
        let summary = Summary::of(self.model.text(), &watch);
        if self.json {
            terminal::say(serde_json::to_string(&summary).map_err(Problem::new)?);
        } else {
            summary.lines().iter().for_each(terminal::say);
        }
        let Some(out) = &self.svg else { return Ok(()) };
        let levels: Vec<_> = self.levels.0.iter().map(Threshold::phi).collect();
        let chart = Chart {
            title: &summary.title(),
            levels: &levels,
            curve: &watch.curve,
            intervals: &watch.intervals,
        };
        let drawn = chart.draw().map_err(Problem::new)?;
        fs::write(out, drawn).map_err(|error| Problem::new(error).of(out))
    }
}

pub(super) fn run(options: &Options) -> Result<ExitCode, Problem> {
    let mut watch = options.watching.watch()?;
    arrivals::read(&options.file, options.unit, |line| {
        watch.line(line, &mut |told| options.watching.tell(&told));
    })?;
    if watch.heartbeats == 0 {
        return Err(Problem::new("there are no heartbeats").of(&options.file));
    }
    options.watching.conclude(watch)?;
    Ok(ExitCode::SUCCESS)
}
