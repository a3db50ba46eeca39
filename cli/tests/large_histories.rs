//! `quorate check` needs few steps and little memory for histories that are large, but easy.

use quorate_machine::Rng;

use crate::common::{Checked, Files};

/// An operation that overlaps with no other.
fn operation(process: usize, f: &str, argument: &str, result: &str) -> String {
    format!(
        "{{:process {process} :type :invoke :f :{f} :value {argument}}}\n\
         {{:process {process} :type :ok :f :{f} :value {result}}}\n"
    )
}

/// Four clients use a primary, and four only read from a replica that is ten writes behind.
#[test]
fn reads_from_a_lagging_replica_are_sequential() {
    let mut rng = Rng::new(1);
    let mut states = vec![["nil"; 3].map(String::from)];
    let mut history = String::new();
    for number in 0..2_000 {
        let process = usize::try_from(rng.below(8)).unwrap();
        let key = usize::try_from(rng.below(3)).unwrap();
        let uses_primary = process < 4;
        let lag = if uses_primary { 0 } else { 10 };
        let mut state = states[states.len().saturating_sub(1 + lag)].clone();

        if uses_primary && number % 3 > 0 {
            let write = format!("[{key} {number}]");
            history += &operation(process, "write", &write, &write);
            state[key] = number.to_string();
            states.push(state);
        } else {
            history +=
                &operation(process, "read", &format!("[{key} nil]"), &format!("[{key} {}]", state[key]));
        }
    }

    let files = Files::new();
    let file = files.write("lag.edn", &history);
    let checked = Checked::run(&["--model", "sequential", "--steps", "200000", &file]);
    assert_eq!(checked.stdout, format!("{file}\ttrue\n"));
}

#[cfg(target_os = "linux")]
mod within_a_gigabyte {
    use quorate_sim::harness;

    use super::operation;
    use crate::common::{Files, stderr, stdout};

    fn assert_verdict(arguments: &[&str], history: &str, verdict: &str) {
        let files = Files::new();
        let file = files.write("history.edn", history);

        let mut command = harness::command("sh");
        command.args(["-c", r#"ulimit -c 0 && ulimit -v 1048576 && exec "$0" check "$@""#]);
        command.arg(env!("CARGO_BIN_EXE_quorate")).args(arguments).arg(&file);
        let output = command.output().unwrap();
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
        for process in 0..20_000 {
            let write = format!("[0 {process}]");
            history += &operation(process, "write", &write, &write);
        }

        assert_verdict(&["--weakest"], &history, "linearizable");
        assert_verdict(&["--model", "sequential"], &history, "true");
    }
}
