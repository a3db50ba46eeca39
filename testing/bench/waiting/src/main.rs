//! Makes many commands wait on each state machine, counts the instructions of further inputs, and prints Markdown:
//! `waiting OUT_FILE [PREFIX]...`. Start it with `waiting.sh`.
#![expect(clippy::print_stdout, clippy::print_stderr, reason = "it prints figures")]

// The library of this file depends on all peers, which take minutes to build.
#[path = "../../src/cpu/callgrind.rs"]
#[expect(unreachable_pub, reason = "that library exports it")]
mod callgrind;
mod case;
mod cases;
mod comparison;
mod meter;
mod net;
mod probe;

use std::{env, error::Error, process::ExitCode};

use crate::{
    callgrind::Callgrind,
    case::Case,
    comparison::{Comparison, FEW, HEADER, MANY},
};

fn main() -> Result<ExitCode, Box<dyn Error>> {
    let arguments: Vec<String> = env::args().skip(1).collect();
    let [out_file, prefixes @ ..] = arguments.as_slice() else {
        return Err("usage: waiting.sh [PREFIX]...".into());
    };
    let cases = select(prefixes)?;

    let mut callgrind = Callgrind::new(out_file.clone());
    callgrind::counted(&mut || {});
    if callgrind.take()? == 0 {
        return Err("callgrind counts nothing; run waiting.sh".into());
    }

    println!("{HEADER}");
    let mut failures = Vec::new();
    for case in &cases {
        let few = case.measure(FEW, &mut callgrind);
        let many = case.measure(MANY, &mut callgrind);
        let comparison = Comparison { case, few, many };

        println!("{}", comparison.row());
        if let Err(failure) = comparison.check() {
            failures.push(format!("{}: {failure}", case.name));
        }
    }

    for failure in &failures {
        eprintln!("{failure}");
    }
    eprintln!("{} of {} cases fail", failures.len(), cases.len());
    Ok(if failures.is_empty() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// The cases whose names begin with one of the prefixes, or all if there is no prefix.
fn select(prefixes: &[String]) -> Result<Vec<Case>, String> {
    let mut cases = cases::all();
    for prefix in prefixes {
        if !cases.iter().any(|case| case.name.starts_with(prefix)) {
            return Err(format!("no case begins with `{prefix}`"));
        }
    }

    if !prefixes.is_empty() {
        cases.retain(|case| prefixes.iter().any(|prefix| case.name.starts_with(prefix)));
    }
    Ok(cases)
}
