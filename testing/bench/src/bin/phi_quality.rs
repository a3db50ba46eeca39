//! Compares the accuracy and speed of failure detectors: `phi_quality [SEEDS] [HEARTBEATS]` prints tables in
//! Markdown.
//!
//! The same arguments print the same tables on every machine, because nothing is timed.
#![expect(clippy::print_stdout, reason = "it prints figures")]

use std::{env, error::Error};

use quorate_bench::phi::{LEVELS, RATES, Record, TRACES, calibrated, candidates, evaluate};

fn main() -> Result<(), Box<dyn Error>> {
    let mut arguments = env::args().skip(1);
    let seeds: u64 = arguments.next().map_or(Ok(20), |seeds| seeds.parse())?;
    let beats: usize = arguments.next().map_or(Ok(250_000), |beats| beats.parse())?;
    println!("{seeds} seeds of {beats} heartbeats\n");
    let mut records: Vec<(&str, Vec<Record>)> = vec![];
    for setting in TRACES {
        let all = candidates().iter().map(|candidate| evaluate(candidate, &setting, seeds, beats)).collect();
        records.push((setting.name, all));
    }
    for (name, records) in &records {
        calibration(name, records);
    }
    detection(&records);
    Ok(())
}

fn calibration(trace: &str, records: &[Record]) {
    let levels: Vec<String> = LEVELS.iter().map(|level| format!("φ {level}")).collect();
    println!("| {trace} | {} |\n|---|{}", levels.join(" | "), "---:|".repeat(levels.len()));
    for (candidate, record) in candidates().iter().zip(records).filter(|(candidate, _)| candidate.is_phi) {
        let cells: Vec<String> = calibrated(record)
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

fn detection(records: &[(&str, Vec<Record>)]) {
    let traces: Vec<&str> = records.iter().map(|(name, _)| *name).collect();
    println!("| `T_D`, ms | {} |\n|---|{}", traces.join(" | "), "---:|".repeat(traces.len()));
    for (index, candidate) in candidates().iter().enumerate() {
        let cells: Vec<String> = records
            .iter()
            .map(|(_, all)| {
                let times = RATES.map(|rate| {
                    let time = all.get(index).and_then(|record| record.detection_time(rate));
                    time.map_or_else(|| "–".to_owned(), |time| format!("{:.0}", time * 1e3))
                });
                times.join(" / ")
            })
            .collect();
        println!("| {} | {} |", candidate.name, cells.join(" | "));
    }
}
