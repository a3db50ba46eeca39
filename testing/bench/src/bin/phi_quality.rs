//! Compares the accuracy and speed of failure detectors: `phi_quality [SEEDS] [HEARTBEATS]` prints tables in
//! Markdown.
//!
//! The same arguments print the same tables on every machine, because nothing is timed.
#![expect(clippy::print_stdout, reason = "it prints figures")]

use std::{env, error::Error};

use quorate_bench::phi::{Evaluation, LEVELS, RATES, TRACES, calibrated, candidates, evaluate};

fn main() -> Result<(), Box<dyn Error>> {
    let mut arguments = env::args().skip(1);
    let seeds: u64 = arguments.next().map_or(Ok(20), |seeds| seeds.parse())?;
    let heartbeats: usize = arguments.next().map_or(Ok(250_000), |heartbeats| heartbeats.parse())?;
    println!("{seeds} seeds of {heartbeats} heartbeats\n");

    let mut evaluations: Vec<(&str, Vec<Evaluation>)> = vec![];
    for setting in TRACES {
        let by_candidate =
            candidates().iter().map(|candidate| evaluate(candidate, &setting, seeds, heartbeats)).collect();
        evaluations.push((setting.name, by_candidate));
    }

    for (name, evaluations) in &evaluations {
        calibration(name, evaluations);
    }
    detection(&evaluations);
    Ok(())
}

/// Prints the φ that each detector really achieves on a trace, for each φ that it claims.
fn calibration(trace: &str, evaluations: &[Evaluation]) {
    let levels: Vec<String> = LEVELS.iter().map(|level| format!("φ {level}")).collect();
    println!("| {trace} | {} |\n|---|{}", levels.join(" | "), "---:|".repeat(levels.len()));
    for (candidate, evaluation) in candidates().iter().zip(evaluations) {
        if !candidate.is_phi {
            continue;
        }

        let cells: Vec<String> = calibrated(evaluation)
            .iter()
            .map(|level| match (level.measured, level.limits.high) {
                (Some(measured), Some(high)) => format!("{measured:.2} ({:.2}–{high:.2})", level.limits.low),
                _ => format!("> {:.2}", level.limits.low),
            })
            .collect();
        println!("| {} | {} |", candidate.name, cells.join(" | "));
    }
    println!();
}

/// Prints the detection times at equal rates of false positives.
fn detection(evaluations: &[(&str, Vec<Evaluation>)]) {
    let traces: Vec<&str> = evaluations.iter().map(|(name, _)| *name).collect();
    println!("| `T_D`, ms | {} |\n|---|{}", traces.join(" | "), "---:|".repeat(traces.len()));

    for (index, candidate) in candidates().iter().enumerate() {
        let cells: Vec<String> = evaluations
            .iter()
            .map(|(_, by_candidate)| {
                let times = RATES.map(|rate| {
                    let time = by_candidate.get(index).and_then(|evaluation| evaluation.detection_time(rate));
                    time.map_or_else(|| "–".to_owned(), |time| format!("{:.0}", time * 1e3))
                });
                times.join(" / ")
            })
            .collect();
        println!("| {} | {} |", candidate.name, cells.join(" | "));
    }
}
