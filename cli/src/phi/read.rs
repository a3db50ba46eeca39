//! `quorate phi read`: runs a failure detector on a recorded trace of heartbeats.

use std::{fs, path::PathBuf, process::ExitCode, time::Duration};

use clap::Args;
use quorate_phi_detector::Threshold;

use super::{
    arrivals::{self, Unit},
    chart::Chart,
    model::{Levels, ModelName, Parameters, levels},
    summary::{self, Summary},
    watch::{Event, Observer},
};
use crate::{problem::Problem, terminal, units};

/// Report suspicions, false positives and detection times for a heartbeat trace
#[derive(Debug, Args)]
pub(super) struct Options {
    #[command(flatten)]
    pub(super) detector: DetectorOptions,
    /// Unit of the times
    #[arg(long, value_name = "UNIT", default_value = "s")]
    unit: Unit,
    /// File with heartbeat arrival times; - is standard input
    #[arg(value_name = "FILE", default_value = "-")]
    file: PathBuf,
}

/// Options of the detector and its output.
#[derive(Debug, Args)]
pub(super) struct DetectorOptions {
    /// Model of the heartbeats
    #[arg(long, value_name = "NAME", default_value = "normal")]
    pub(super) model: ModelName,
    #[command(flatten)]
    pub(super) parameters: Parameters,
    /// Thresholds of φ to report
    #[arg(long, value_name = "PHI,…", default_value = "1,3,8", value_parser = levels)]
    pub(super) levels: Levels,
    /// Print φ at this interval
    #[arg(long, value_name = "DURATION", value_parser = units::duration)]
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

impl DetectorOptions {
    pub(super) fn observer(&self) -> Result<Observer, Problem> {
        if self.every.is_some_and(|every| every.is_zero()) {
            return Err(Problem::new("--every must be greater than zero"));
        }

        // The user gives the thresholds in the model's own unit of φ, but the detector needs the standard
        // unit.
        let scale = self.model.scale();
        let unscaled =
            |level: &Threshold| Threshold::new(level.phi() / scale.unwrap_or(1.0)).map_err(Problem::new);
        let levels = self.levels.0.iter().map(unscaled).collect::<Result<_, _>>()?;
        Ok(Observer::new(self.parameters.build(self.model)?, levels, self.every)?.with_scale(scale))
    }

    pub(super) fn print_event(&self, event: &Event) {
        if self.quiet {
            return;
        }
        if self.json {
            terminal::print(summary::event_json(event));
        } else {
            terminal::print(summary::event_line(event));
        }
    }

    /// Prints and draws the summary.
    pub(super) fn print_summary(&self, mut observer: Observer) -> Result<(), Problem> {
        observer.finish();
        let summary = Summary::of(self.model.text(), &observer);
        if self.json {
            terminal::print(serde_json::to_string(&summary).map_err(Problem::new)?);
        } else {
            for line in summary.lines() {
                terminal::print(line);
            }
        }

        self.warn_of_long_intervals(&observer);

        let Some(out) = &self.svg else { return Ok(()) };
        let levels: Vec<_> = self.levels.0.iter().map(Threshold::phi).collect();
        let chart = Chart {
            title: &summary.title(),
            levels: &levels,
            curve: &observer.curve,
            intervals: &observer.intervals,
        };

        let svg = chart.draw().map_err(Problem::new)?;
        fs::write(out, svg).map_err(|error| Problem::new(error).in_file(out))
    }

    /// A model that cannot learn the usual interval suspects the sender before every heartbeat.
    fn warn_of_long_intervals(&self, observer: &Observer) {
        /// The histogram rounds a percentile up by at most this factor.
        const ROUNDING: f64 = 1.001;

        let Some(longest) = self.parameters.longest(self.model) else { return };
        if observer.intervals.percentile(50.0) > longest.as_secs_f64() * ROUNDING {
            terminal::eprint(format_args!(
                "warning: most intervals exceed {}, so the model cannot learn them: raise --longest and --interval",
                terminal::format_duration(longest)
            ));
        }
    }
}

pub(super) fn run(options: &Options) -> Result<ExitCode, Problem> {
    let mut observer = options.detector.observer()?;
    arrivals::read(&options.file, options.unit, |line| {
        observer.process(line, &mut |event| options.detector.print_event(&event));
    })?;
    if observer.heartbeats == 0 {
        return Err(Problem::new("there are no heartbeats").in_file(&options.file));
    }

    options.detector.print_summary(observer)?;
    Ok(ExitCode::SUCCESS)
}
