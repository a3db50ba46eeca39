//! Tests the isolation levels of registers in `quorate check`.

use crate::{
    common::{Checked, Files, assert_contains, output, stderr, stdout},
    exit_code::{BAD_INPUT, SUCCESS, UNKNOWN, VIOLATION},
};

fn check(arguments: &[&str]) -> Checked {
    Checked::run(&[&["--model", "rw-register"], arguments].concat())
}

/// A history in which all these transactions overlap. Each has its own process.
fn concurrent(txns: &[&str]) -> String {
    let lines = |kind| txns.iter().enumerate().map(move |(process, ops)| entry(process, kind, ops));
    lines("invoke").chain(lines("ok")).collect()
}

/// A history in which each transaction completes before the next begins. Each has its own process.
fn sequential(txns: &[&str]) -> String {
    let lines = |(process, ops): (usize, &&str)| entry(process, "invoke", ops) + &entry(process, "ok", ops);
    txns.iter().enumerate().map(lines).collect()
}

fn entry(process: usize, kind: &str, ops: &str) -> String {
    format!("{{:process {process}, :type :{kind}, :f :txn, :value {ops}}}\n")
}

const WRITE_SKEW: [&str; 2] = ["[[:r :x nil] [:w :y 1]]", "[[:r :y nil] [:w :x 1]]"];
const LOST_UPDATE: [&str; 2] = ["[[:r :x nil] [:w :x 1]]", "[[:r :x nil] [:w :x 2]]"];
const LONG_FORK: [&str; 4] =
    ["[[:w :x 1]]", "[[:w :y 1]]", "[[:r :x 1] [:r :y nil]]", "[[:r :x nil] [:r :y 1]]"];
const STALE_READ: [&str; 2] = ["[[:w :x 1]]", "[[:r :x nil]]"];

#[test]
fn each_level_forbids_exactly_its_anomalies() {
    let files = Files::new();
    let skew = files.write("skew.edn", concurrent(&WRITE_SKEW));
    let lost = files.write("lost.edn", concurrent(&LOST_UPDATE));
    let fork = files.write("fork.edn", concurrent(&LONG_FORK));
    let stale = files.write("stale.edn", sequential(&STALE_READ));
    let all = [&skew, &lost, &fork, &stale];

    // The columns are write skew, lost update, long fork and stale read.
    for (level, holds) in [
        ("causal", [true, true, true, true]),
        ("prefix", [true, true, false, true]),
        ("snapshot-isolation", [true, false, false, true]),
        ("strong-session-snapshot-isolation", [true, false, false, true]),
        ("strong-snapshot-isolation", [true, false, false, false]),
        ("serializable", [false, false, false, true]),
        ("strong-session-serializable", [false, false, false, true]),
        ("strict-serializable", [false, false, false, false]),
    ] {
        for (file, holds) in all.into_iter().zip(holds) {
            let exit_code = if holds { SUCCESS } else { VIOLATION };
            let expected = Checked::new(format!("{file}\t{holds}\n"), exit_code);
            assert_eq!(check(&["--level", level, file]), expected, "{level}");
        }
    }

    let Checked { stdout: strongest, exit_code } = check(&["--weakest", &skew, &lost, &fork, &stale]);
    assert_eq!(
        strongest,
        format!("{skew}\tstrong-snapshot-isolation\n{lost}\tprefix\n{fork}\tcausal\n{stale}\tserializable\n")
    );
    assert_eq!(exit_code, Some(SUCCESS));
}

#[test]
fn read_uncommitted_allows_dirty_reads_but_no_write_cycles() {
    let files = Files::new();
    for (txns, exit_code) in [
        (["[[:w :x 1] [:w :x 2]]", "[[:r :x 1]]"], SUCCESS),
        (["[[:w :x 1] [:r :y 1]]", "[[:w :y 1] [:r :x 1]]"], SUCCESS),
        (["[[:w :x 1] [:r :y 2] [:w :y 1]]", "[[:w :y 2] [:r :x 1] [:w :x 2]]"], VIOLATION),
        (["[[:r :x 2] [:w :x 1]]", "[[:r :x 1] [:w :x 2]]"], VIOLATION),
        (["[[:w :x 1]]", "[[:r :x 7]]"], VIOLATION),
    ] {
        let file = files.write("history.edn", concurrent(&txns));
        assert_eq!(check(&["--level", "read-uncommitted", &file]).exit_code, Some(exit_code), "{txns:?}");
    }
}

#[test]
fn a_violated_level_is_explained_as_text_and_json() {
    let files = Files::new();
    let skew = files.write("skew.edn", concurrent(&WRITE_SKEW));
    let explanation = check(&["--level", "serializable", "--explain", &skew]).stdout;
    assert_eq!(
        explanation,
        format!(
            "{skew}\tfalse\n  not serializable\n  no order is possible:\n    \
             T0 comes before T1, since it reads the initial value of :x, which T1 writes\n    \
             T1 comes before T0, since it reads the initial value of :y, which T0 writes\n  \
             where T0 line 1, T1 line 2\n"
        )
    );

    let explanation = check(&["--weakest", "--explain", &skew]).stdout;
    assert_contains(&explanation, "\n  not serializable\n");

    let json = check(&["--weakest", "--json", &skew]).stdout;
    let line: serde_json::Value = serde_json::from_str(&json).unwrap();
    assert_eq!(line["strongest"][0], "strong-snapshot-isolation");
    assert_eq!(line["holds"], true);
    assert_eq!(line["violated"][0], "serializable");
    assert_eq!(line["transactions"], 2);

    let Checked { stdout: json, exit_code } = check(&["--level", "serializable", "--json", &skew]);
    let line: serde_json::Value = serde_json::from_str(&json).unwrap();
    assert_eq!(line["level"], "serializable");
    assert_eq!(line["holds"], false);
    assert_eq!(exit_code, Some(VIOLATION));
}

#[test]
fn reaching_the_step_limit_gives_unknown() {
    let files = Files::new();
    // Two orders of the writers of x remain, so the check needs a search.
    let undecided = ["[[:w :x 1]]", "[[:w :x 2] [:r :y nil]]", "[[:r :x 1] [:w :y 1]]", "[[:r :x 2]]"];
    let undecided = files.write("open.edn", concurrent(&undecided));
    let result = check(&["--level", "serializable", "--steps", "0", "--explain", &undecided]);
    assert_eq!(
        result,
        Checked::new(format!("{undecided}\tunknown\n  the step limit was reached\n"), UNKNOWN)
    );

    let result = check(&["--weakest", "--steps", "0", &undecided]);
    assert_eq!(result, Checked::new(format!("{undecided}\tunknown\n"), UNKNOWN));

    let json = check(&["--level", "serializable", "--steps", "0", "--json", &undecided]).stdout;
    assert!(json.contains(r#""holds":null"#), "{json}");
    assert_eq!(
        check(&["--level", "serializable", &undecided]),
        Checked::new(format!("{undecided}\ttrue\n"), SUCCESS)
    );
}

#[test]
fn the_default_level_is_the_strongest_that_a_history_can_show() {
    let files = Files::new();
    let stale = files.write("stale.edn", sequential(&["[[:w :x 1]]", "[[:w :x 2]]", "[[:r :x 1]]"]));
    assert_eq!(check(&[&stale]), Checked::new(format!("{stale}\tfalse\n"), VIOLATION));
    assert_eq!(check(&["--level", "causal", &stale]), Checked::new(format!("{stale}\ttrue\n"), SUCCESS));

    let sessions = files.write("sessions.txt", "w 0 1\n=====\nr 0 1\n");
    let result = output(&["check", &sessions]);
    assert_eq!(stdout(&result), format!("{sessions}\ttrue\n"));
    assert_contains(&stderr(&result), "only serializable is checked");

    let line: serde_json::Value = serde_json::from_str(&check(&["--json", &sessions]).stdout).unwrap();
    assert_eq!(line["level"], "serializable");
}

#[test]
fn real_time_levels_are_rejected_for_session_formats() {
    let files = Files::new();
    let sessions = files.write("sessions.txt", "w 0 1\n=====\nr 0 1\n");
    assert_eq!(
        check(&["--weakest", &sessions]),
        Checked::new(format!("{sessions}\tserializable\n"), SUCCESS)
    );

    let rejected = output(&["check", "--model", "rw-register", "--level", "strict-serializable", &sessions]);
    assert_contains(&stderr(&rejected), "needs a real-time order");
    assert_eq!(stdout(&rejected), "");
    assert_eq!(rejected.status.code(), Some(BAD_INPUT));

    let torn = files.write("torn.txt", "w 0 1\nw 0 2\n=====\nr 0 1\n");
    assert_eq!(check(&["--weakest", &torn]), Checked::new(format!("{torn}\tnone\n"), VIOLATION));
}

#[test]
fn options_that_do_not_fit_the_model_are_rejected() {
    let files = Files::new();
    let skew = files.write("skew.edn", concurrent(&WRITE_SKEW));
    for (arguments, expected_error) in [
        (["--model", "queue", "--weakest", &skew], "--weakest is for registers"),
        (["--model", "rw-register", "--level=causal", "--weakest"], "cannot be used with"),
        (
            ["--model", "rw-register", "--level=repeatable-read", &skew],
            "cannot be checked for repeatable-read",
        ),
    ] {
        let mut all = vec!["check"];
        all.extend(arguments);
        all.push(&skew);
        let rejected = output(&all);
        assert_contains(&stderr(&rejected), expected_error);
        assert_eq!(stdout(&rejected), "");
    }
}
