//! Runs plans (fault schedules) until one fails, all have passed, or the user interrupts.

use std::{
    fs,
    path::{Path, PathBuf},
    process::ExitCode,
    time::Instant,
};

use quorate_sim::{Check, Failure, PICTURE_MOMENTS, Plan, Tally};

use super::{
    Options, export,
    machines::Machine,
    summary::{Outcome, Summary},
};
use crate::{
    interrupt::{self, Interrupt},
    problem::Problem,
    terminal::{self, format_count},
};

/// The number of seeds between two updates of the progress bar.
const CHUNK_SEEDS: u64 = 50;
/// The number of runs for shrinking a plan.
const SHRINK_RUNS: u64 = 2_000;

pub(super) fn run(machine: &Machine, options: &Options) -> Result<ExitCode, Problem> {
    let default_shrink_runs = if options.plan.is_some() { 0 } else { SHRINK_RUNS };
    let shrink_runs = options.shrink.unwrap_or(default_shrink_runs);
    let check = Check { threads: options.threads, shrink_runs, environment: false, ..Check::default() };
    let started_at = Instant::now();
    let (mut tally, outcome) = match &options.plan {
        Some(file) => run_plan(machine, &check, &read(file)?),
        None => run_seeds(machine, &check, options)?,
    };

    tally.elapsed = started_at.elapsed();
    let mut summary = Summary::new(machine.name, &tally, &outcome);
    if options.html.is_some() || options.export.is_some() {
        // Draw or export the plan that has failed, or else the first one.
        let plan = match (&outcome, &options.plan) {
            (Outcome::Failed(failure), _) => failure.plan.clone(),
            (_, Some(file)) => read(file)?,
            (_, None) => machine.plan(options.first, options.mix, options.nodes),
        };
        if let Some(file) = &options.html {
            write(file, &machine.subject.record(&plan, PICTURE_MOMENTS).html(&plan))?;
        }
        if let Some(file) = &options.export {
            write(file, &export::export(machine.subject, &plan, file)?)?;
        }
        summary.html.clone_from(&options.html);
        summary.exported.clone_from(&options.export);
    }

    if let Outcome::Failed(failure) = &outcome {
        summary.saved = save(machine.name, failure).ok();
    }

    if options.json {
        summary.print_json()?;
    } else {
        summary.print(&tally, &outcome);
    }

    match outcome {
        Outcome::Passed => Ok(ExitCode::SUCCESS),
        Outcome::Interrupted => Ok(ExitCode::from(interrupt::EXIT_CODE)),
        Outcome::Failed(_) if options.json => Ok(ExitCode::FAILURE),
        Outcome::Failed(failure) => Err(failure_problem(machine.name, &failure, summary.saved.as_deref())),
    }
}

fn run_plan(machine: &Machine, check: &Check, plan: &Plan) -> (Tally, Outcome) {
    match machine.subject.check_plan(check, plan) {
        Ok(tally) => (tally, Outcome::Passed),
        Err(failure) => (Tally::default(), Outcome::Failed(failure)),
    }
}

fn run_seeds(machine: &Machine, check: &Check, options: &Options) -> Result<(Tally, Outcome), Problem> {
    let interrupt = Interrupt::watch()?;
    terminal::eprint(format_args!(
        "{} plans of {} on {} threads; Ctrl-C prints the coverage so far",
        format_count(options.seeds),
        machine.name,
        options.threads
    ));

    let end = options.first.saturating_add(options.seeds);
    let bar = terminal::bar(options.seeds, "{bar:30} {pos}/{len} plans  {msg}  {eta} left");
    let mut total = Tally::default();
    let mut first = options.first;
    let started_at = Instant::now();
    let outcome = loop {
        if first >= end {
            break Outcome::Passed;
        }
        if interrupt.is_pressed() {
            break Outcome::Interrupted;
        }

        let chunk = first..end.min(first.saturating_add(CHUNK_SEEDS));
        first = chunk.end;
        match machine.subject.check(check, chunk, &|seed| machine.plan(seed, options.mix, options.nodes)) {
            Ok(tally) => total += &tally,
            Err(failure) => break Outcome::Failed(failure),
        }

        total.elapsed = started_at.elapsed();
        bar.set_position(total.plans);
        bar.set_message(format!("{} events/s", format_count(total.events_per_second())));
    };

    bar.finish_and_clear();
    Ok((total, outcome))
}

fn read(file: &Path) -> Result<Plan, Problem> {
    let shown = file.display();
    crate::text::open(file)?.parse().map_err(|error| {
        Problem::new(format!("{shown}: {error}"))
            .hint("`quorate sim` prints a plan when it finds a violation")
    })
}

fn write(file: &Path, text: &str) -> Result<(), Problem> {
    fs::write(file, text).map_err(|error| Problem::new(format!("{}: {error}", file.display())))
}

fn failure_problem(machine: &str, failure: &Failure, saved: Option<&Path>) -> Problem {
    let problem = Problem::new(format!("seed {}: ", failure.seed)).details(failure.verdict());
    match saved {
        Some(file) => {
            problem.hint(format!("replay it with: quorate sim {machine} --plan {}", file.display()))
        }
        None => {
            problem.hint("save the plan above to replay it with --plan FILE (it could not be saved here)")
        }
    }
}

fn save(machine: &str, failure: &Failure) -> std::io::Result<PathBuf> {
    let file = PathBuf::from(format!("{machine}-{}.plan", failure.seed));
    fs::write(&file, failure.plan.to_string())?;
    Ok(file)
}
