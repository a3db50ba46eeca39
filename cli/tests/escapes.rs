//! Control characters in input never reach the terminal.

use serde_json::{Value, json};

use crate::common::{Files, assert_contains, output, stderr, stdout, success};

/// A name that would change the color, and add a line that looks like a verdict, if it were not escaped.
const NAME: &str = "x\u{1b}[31m\u{9b}\nother.edn\ttrue";

/// A history in JSON, with one entry of the operation `f` for each of these types.
fn history(process: &Value, f: &str, types: &[&str]) -> String {
    let entry = |kind| json!({ "process": process, "type": kind, "f": f, "value": 1 }).to_string() + "\n";
    types.iter().map(entry).collect()
}

#[test]
fn names_of_processes_operations_and_executions_are_printed_escaped() {
    let files = Files::new();
    let write = history(&json!(0), "write", &["invoke", "ok"]);
    let skipped = write + &history(&json!(NAME), "start", &["info"]);
    let unknown = history(&json!(0), NAME, &["invoke", "ok"]);
    let labeled = "(?<host>\\S*) (?<clock>{.*})\\n(?<event>.*)\n^=== (?<trace>.*) ===$\n\
        === x\u{1b}[31m\t. ===\na {\"a\":1}\nbegins\n";
    let keyword = "{:process 0 :type :invoke :f :read}\n{:process 0 :type :ok :f :read :value :x\u{1b}c}\n";

    for (command, text) in [
        ("check --model register", skipped.as_str()),
        ("check --model register", &unknown),
        ("check --model register --explain", keyword),
        ("history stats", &unknown),
        ("clock check", labeled),
    ] {
        let file = files.write("input", text);
        let arguments: Vec<_> = command.split(' ').chain([file.as_str()]).collect();
        let result = output(&arguments);

        let printed = (stdout(&result) + &stderr(&result)).replace(&format!("{file}\t"), "");
        assert_contains(&printed, "x\\u001b");
        assert!(!printed.replace('\n', "").contains(char::is_control), "{command}: {printed:?}");
        assert!(!printed.contains("\nother.edn"), "{command}: {printed:?}");
    }
}

#[test]
fn no_message_has_a_bidirectional_control() {
    let files = Files::new();
    let name = "a\u{202e}b";
    let nodes = files.write("nodes", name);
    let named = files.write(name, history(&json!(0), "write", &["invoke", "ok"]));
    let missing = files.name("no\u{202e}b");

    for arguments in [
        &[name][..],
        &["ring", "place", &nodes, "--copies", name],
        &["ring", "balance", &nodes],
        &["check", "--model", "register", &named],
        &["check", "--model", "register", &missing],
    ] {
        let result = output(arguments);
        let printed = stdout(&result) + &stderr(&result);
        assert_contains(&printed, "\\u202eb");
        assert!(!printed.contains('\u{202e}'), "{arguments:?}: {printed:?}");
    }
}

#[test]
fn json_output_has_no_control_characters_and_keeps_the_name() {
    let files = Files::new();
    let file = files.write("input", history(&json!(0), NAME, &["invoke", "ok"]));

    let line = success("history", &["stats", "--json", &file]);
    assert!(!line.trim_end().contains(char::is_control), "{line:?}");
    assert_eq!(serde_json::from_str::<Value>(&line).unwrap()["by_operation"][NAME], 1);
}

#[cfg(unix)]
#[test]
fn a_file_name_cannot_add_a_verdict() {
    let files = Files::new();
    let file = files.write(NAME, history(&json!(0), "write", &["invoke", "ok"]));

    let verdict = success("check", &["--model", "register", &file]);
    assert!(verdict.ends_with("x\\u001b[31m\\u009b\\nother.edn\\ttrue\ttrue\n"), "{verdict:?}");
}

#[test]
fn keys_for_a_pipe_are_unchanged() {
    let files = Files::new();
    let placed = success("ring", &["place", &files.write("nodes", "a"), "x\u{1b}"]);
    assert_eq!(placed, "x\u{1b}\ta\n");
}
