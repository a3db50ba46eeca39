//! `quorate check` needs few steps and little memory for histories that are large, but easy.

use quorate_machine::Rng;

use crate::common::{Checked, Files};

fn entry(process: usize, kind: &str, f: &str, value: &str) -> String {
    format!("{{:process {process} :type :{kind} :f :{f} :value {value}}}\n")
}

/// Four clients use a primary, and four only read from a replica that is ten writes behind. Operations take effect
/// when they return, which misleads a search in the order of their invocations.
#[test]
fn reads_from_a_lagging_replica_are_sequential() {
    enum Open {
        Read { key: usize },
        Write { key: usize, value: u32 },
    }

    let mut rng = Rng::new(1);
    let mut states = vec![[0; 3]];
    let mut open = [const { None }; 8];
    let mut history = String::new();
    for step in 1..4_000 {
        let process = usize::try_from(rng.below(8)).unwrap();
        let key = usize::try_from(rng.below(3)).unwrap();
        let uses_primary = process < 4;
        let lag = if uses_primary { 0 } else { 10 };
        let mut state = states[states.len().saturating_sub(1 + lag)];

        match open[process].take() {
            None if uses_primary && step % 3 > 0 => {
                history += &entry(process, "invoke", "write", &format!("[{key} {step}]"));
                open[process] = Some(Open::Write { key, value: step });
            }
            None => {
                history += &entry(process, "invoke", "read", &format!("[{key} nil]"));
                open[process] = Some(Open::Read { key });
            }
            Some(Open::Write { key, value }) => {
                history += &entry(process, "ok", "write", &format!("[{key} {value}]"));
                state[key] = value;
                states.push(state);
            }
            Some(Open::Read { key }) => {
                history += &entry(process, "ok", "read", &format!("[{key} {}]", state[key]));
            }
        }
    }

    let files = Files::new();
    let file = files.write("lag.edn", &history);
    let checked = Checked::run(&["--model", "sequential", "--steps", "200000", "--init", "0", &file]);
    assert_eq!(checked.stdout, format!("{file}\ttrue\n"));
}

#[cfg(target_os = "linux")]
mod within_limited_memory {
    use quorate_sim::harness;

    use super::entry;
    use crate::common::{Files, output_of, stderr, stdout};

    /// An operation that overlaps with no other.
    fn operation(process: usize, f: &str, argument: &str, result: &str) -> String {
        entry(process, "invoke", f, argument) + &entry(process, "ok", f, result)
    }

    /// Checks the history with 400 MB of address space.
    fn assert_verdict(arguments: &[&str], history: &str, verdict: &str) {
        let files = Files::new();
        let file = files.write("history.edn", history);

        let mut command = harness::command("sh");
        command.args(["-c", r#"ulimit -c 0 && ulimit -v 400000 && exec "$0" check "$@""#]);
        command.arg(env!("CARGO_BIN_EXE_quorate")).args(arguments).arg(&file);
        let output = output_of(command);
        assert_eq!(stdout(&output), format!("{file}\t{verdict}\n"), "{}", stderr(&output));
    }

    #[test]
    fn a_set_that_has_lost_a_value_gets_its_verdict() {
        let mut values: Vec<_> = (0..10_000).map(|value| value.to_string()).collect();
        let mut history: String = values.iter().map(|value| operation(0, "add", value, value)).collect();
        values.remove(5_000);
        history += &operation(0, "read", "nil", &format!("[{}]", values.join(" ")));

        assert_verdict(&["--model", "set"], &history, "false");
    }

    /// The checks of the causal models would need a clock entry per process and operation.
    #[test]
    fn a_linearizable_history_of_many_processes_gets_its_strongest_model() {
        let mut history = String::new();
        for process in 0..10_000 {
            let value = process.to_string();
            history += &operation(process, "write", &value, &value);
        }

        assert_verdict(&["--weakest"], &history, "linearizable");
        assert_verdict(&["--model", "sequential"], &history, "true");
    }
}
