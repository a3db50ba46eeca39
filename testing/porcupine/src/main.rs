//! Checks each history with porcupine-rs, and fails unless that confirms the verdict of our own checker.
//! `cli/tests/lost_disks/export.rs` writes the files, and `.ci/porcupine` runs both.
#![allow(clippy::print_stdout, reason = "the output is the report")]

mod model;

use std::{env, error::Error, fs, path::Path, time::Duration};

use porcupine_rs::{CheckResult, Operation, check_operations_timeout};
use serde::Deserialize;

use crate::model::{Command, Key};

/// After this time, a history is undecided, which is a failure.
const TIMEOUT: Duration = Duration::from_secs(300);

/// The history of one key.
#[derive(Deserialize)]
struct History {
    /// The verdict of our own checker.
    is_linearizable: bool,
    /// In the order in which they were called.
    calls: Vec<Call>,
}

#[derive(Deserialize)]
struct Call {
    command: Command,
    called: i64,
    /// A call that has not returned may take effect at any later time.
    returned: Option<i64>,
}

fn main() -> Result<(), Box<dyn Error>> {
    let mut verdicts = Vec::new();
    for path in env::args_os().skip(1) {
        let path = Path::new(&path);
        let verdict = judge(path).map_err(|error| format!("{}: {error}", path.display()))?;
        verdicts.push(verdict);
    }

    if !verdicts.contains(&true) || !verdicts.contains(&false) {
        return Err("the files must include a linearizable history, and a control that is not".into());
    }
    Ok(())
}

/// Returns the verdict on which both checkers agree.
fn judge(path: &Path) -> Result<bool, Box<dyn Error>> {
    let history: History = serde_json::from_slice(&fs::read(path)?)?;
    require_results(&history.calls)?;
    let operations = operations(&history.calls);

    let result = check_operations_timeout(&operations, TIMEOUT);
    let unknown = history.calls.iter().filter(|call| call.returned.is_none()).count();
    println!(
        "{}: {result:?}, {} operations, {unknown} without a result",
        path.display(),
        history.calls.len()
    );

    Ok(confirm(history.is_linearizable, &result)?)
}

/// Rejects a history that would be linearizable only because it lacks results.
fn require_results(calls: &[Call]) -> Result<(), &'static str> {
    let mut has_read = false;
    for call in calls.iter().filter(|call| call.returned.is_some()) {
        if call.command.lacks_result() {
            return Err("a call has returned, but its result is missing");
        }
        has_read |= matches!(call.command, Command::Read { .. });
    }

    if !has_read {
        return Err("no read has returned");
    }
    Ok(())
}

fn operations(calls: &[Call]) -> Vec<Operation<Key>> {
    let mut operations = Vec::new();
    let mut open_increments = 0;

    for call in calls {
        let mut op = call.command;
        if matches!(op, Command::Read { value: None }) {
            continue; // It changes no verdict, but doubles the search.
        }
        if matches!(op, Command::Add { amount: 1, sum: None }) {
            op = Command::OpenIncrement { nth: open_increments };
            open_increments += 1;
        }

        let return_time = call.returned.unwrap_or(i64::MAX);
        operations.push(Operation {
            client_id: None,
            call_time: call.called,
            return_time,
            op,
            metadata: None,
        });
    }
    operations
}

fn confirm(is_linearizable: bool, result: &CheckResult) -> Result<bool, &'static str> {
    match result {
        CheckResult::Ok if is_linearizable => Ok(true),
        CheckResult::Illegal if !is_linearizable => Ok(false),
        CheckResult::Ok | CheckResult::Illegal => Err("the checkers disagree"),
        CheckResult::Unknown => Err("porcupine-rs has not decided"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_history_without_results_is_rejected() {
        let call = |command, returned| Call { command, called: 0, returned };
        let read = || call(Command::Read { value: Some(0) }, Some(1));
        let swap = Command::Swap { from: 0, to: 1, swapped: None };

        assert_eq!(require_results(&[read(), call(swap, None)]), Ok(()));

        assert!(require_results(&[]).is_err());
        assert!(require_results(&[call(Command::Write { value: 1 }, Some(1))]).is_err());
        assert!(require_results(&[call(Command::Read { value: None }, Some(1))]).is_err());
        assert!(require_results(&[read(), call(swap, Some(2))]).is_err());
    }

    #[test]
    fn only_the_same_verdict_passes() {
        assert_eq!(confirm(true, &CheckResult::Ok), Ok(true));
        assert_eq!(confirm(false, &CheckResult::Illegal), Ok(false));

        assert!(confirm(true, &CheckResult::Illegal).is_err());
        assert!(confirm(false, &CheckResult::Ok).is_err());
        assert!(confirm(true, &CheckResult::Unknown).is_err());
        assert!(confirm(false, &CheckResult::Unknown).is_err());
    }
}
