//! Tests the explanations of `quorate check`: reasons, timelines, pages and minimized histories.

use std::{fmt::Write as _, process::Output};

use crate::{
    common::{Files, NOT_FOUND, assert_contains, output, stderr, stdout},
    exit_code::{BAD_INPUT, FAILURE, SUCCESS, VIOLATION},
};

/// A history with a stale read in lines 8 and 9: it returns 7 after 1 was written. The write of 2 is pending.
const STALE: &str = "\
{:process 0, :type :invoke, :f :write, :value 7}
{:process 0, :type :ok, :f :write, :value 7}
{:process 3, :type :invoke, :f :read, :value nil}
{:process 3, :type :ok, :f :read, :value 7}
{:process 0, :type :invoke, :f :write, :value 1}
{:process 0, :type :ok, :f :write, :value 1}
{:process 1, :type :invoke, :f :write, :value 2}
{:process 2, :type :invoke, :f :read, :value nil}
{:process 2, :type :ok, :f :read, :value 7}
{:process 2, :type :invoke, :f :read, :value nil}
";

fn check(arguments: &[&str]) -> Output {
    output(&[&["check", "--model", "cas-register"], arguments].concat())
}

#[test]
fn explain_prints_reasons_and_a_timeline() {
    let files = Files::new();
    let bad = files.write("bad.edn", STALE);
    let result = check(&["--explain", &bad]);
    let text = stdout(&result);
    println!("{text}");
    assert_eq!(result.status.code(), Some(VIOLATION));

    for part in [
        "  1; still open: `write 2` (line 7)",
        "`read` cannot return 7: the register holds 1",
        "`write 2` leads to 2",
        "`read` cannot return 7: the register holds 2",
        "process 2",
        "read → 7",
        "╞═",
        "operations not shown: 1 later",
    ] {
        assert_contains(&text, part);
    }
}

#[test]
fn states_are_announced_only_if_the_search_has_found_some() {
    let mut history = String::new();
    for (f, value) in [("add", "1"), ("add", "2"), ("add", "3"), ("read", "[1 3]")] {
        for kind in ["invoke", "ok"] {
            writeln!(history, "{{:process 0 :type :{kind} :f :{f} :value {value}}}").unwrap();
        }
    }
    let files = Files::new();
    let file = files.write("set.edn", history);

    for (steps, has_states) in [("1000", true), ("1", false)] {
        let text = stdout(&output(&["check", "--model", "set", "--explain", "--steps", steps, &file]));
        assert_contains(&text, "no order explains line 8");
        assert_eq!(text.contains("Possible states"), has_states, "{text}");
    }
}

#[test]
fn html_draws_the_same_page_every_time() {
    let files = Files::new();
    let bad = files.write("bad.edn", STALE);
    let out = files.name("why.html");
    let result = check(&["--html", &out, &bad]);
    assert_eq!(result.status.code(), Some(VIOLATION));
    assert_eq!(stdout(&result), format!("{bad}\tfalse\n"));

    let page = files.read("why.html");
    assert!(page.starts_with("<!doctype html>"));
    assert!(page.contains("the register holds 1"));
    assert!(page.contains("lines 8 and 9"), "the page names the lines of the stale read");
    assert_eq!(check(&["--html", &out, &bad]).status.code(), Some(VIOLATION));
    assert_eq!(files.read("why.html"), page, "the same every time");
}

#[test]
fn a_minimized_history_keeps_its_model_and_initial_value() {
    // The read alone is a violation only because the register begins with 0.
    let history = r#"{"quorate": "history", "version": 1, "model": "cas-register", "init": 0}
{"p": 0, "t": "invoke", "f": "write", "v": 1}
{"p": 0, "t": "ok", "f": "write", "v": 1}
{"p": 0, "t": "invoke", "f": "read"}
{"p": 0, "t": "ok", "f": "read", "v": null}
"#;
    let files = Files::new();
    let whole = files.write("whole.jsonl", history);
    let small = files.name("small.jsonl");
    assert_eq!(output(&["check", "--minimize", &small, &whole]).status.code(), Some(VIOLATION));

    assert_eq!(output(&["check", &small]).status.code(), Some(VIOLATION));
    assert_eq!(check(&[&small]).status.code(), Some(VIOLATION));
}

#[test]
fn a_minimized_history_keeps_its_format_and_its_violation() {
    let files = Files::new();
    let bad = files.write("bad.edn", STALE);
    let out = files.name("small.edn");
    let result = check(&["--minimize", &out, &bad]);
    assert_eq!(result.status.code(), Some(VIOLATION));
    assert_eq!(stdout(&result), format!("{bad}\tfalse\n"));

    let remark = "2 of 6 operations are enough to see the violation; all of them are needed";
    assert_contains(&stderr(&result), remark);

    let expected = "\
{:process 0, :type :invoke, :f :write, :value 1}
{:process 0, :type :ok, :f :write, :value 1}
{:process 2, :type :invoke, :f :read, :value nil}
{:process 2, :type :ok, :f :read, :value 7}
";
    assert_eq!(files.read("small.edn"), expected);
    assert_eq!(check(&[&out]).status.code(), Some(VIOLATION), "the minimized history is a violation too");

    let json = r#"[{"process": 0, "type": "invoke", "f": "write", "value": "a\"b"},
{"process": 0, "type": "ok", "f": "write", "value": "a\"b"},
{"process": 0, "type": "invoke", "f": "read"}, {"process": 0, "type": "ok", "f": "read", "value": "a\"b"},
{"process": 1, "type": "invoke", "f": "read"}, {"process": 1, "type": "ok", "f": "read", "value": null}]"#;
    let bad = files.write("bad.json", json);
    let out = files.name("small.json");
    assert_eq!(check(&["--minimize", &out, &bad]).status.code(), Some(VIOLATION));

    let first = r#"{"process": 0, "type": "invoke", "f": "write", "value": "a\"b"}"#;
    assert_eq!(files.read("small.json").lines().next(), Some(first));
    assert_eq!(check(&[&out]).status.code(), Some(VIOLATION));

    let log = "INFO  jepsen.util - 0 :invoke :cas [nil 1]\nINFO  jepsen.util - 0 :fail :cas [nil 1]\n\
        INFO  jepsen.util - 1 :invoke :read nil\n";
    let bad = files.write("bad.log", log);
    let out = files.name("small.log");
    assert_eq!(check(&["--minimize", &out, &bad]).status.code(), Some(VIOLATION));
    assert_eq!(files.read("small.log").lines().count(), 2);
    assert_eq!(check(&[&out]).status.code(), Some(VIOLATION), "the failed cas keeps its meaning");
}

#[test]
fn minimize_reports_when_it_runs_out_of_steps() {
    let files = Files::new();
    let bad = files.write("bad.edn", STALE);
    let result = check(&["--steps", "26", "--minimize", &files.name("small.edn"), &bad]);
    assert_eq!(result.status.code(), Some(VIOLATION));
    assert_contains(&stderr(&result), "more steps might find fewer");
    assert_eq!(check(&[&files.name("small.edn")]).status.code(), Some(VIOLATION));
}

#[test]
fn html_needs_one_history_with_a_violation_and_a_writable_file() {
    let files = Files::new();
    let good = files.write("good.edn", &STALE[..STALE.find("{:process 2").unwrap()]);
    let bad = files.write("bad.edn", STALE);
    let out = files.name("why.html");
    let result = check(&["--html", &out, &good]);
    assert_eq!(result.status.code(), Some(SUCCESS));
    assert_eq!(stdout(&result), format!("{good}\ttrue\n"));
    assert_contains(&stderr(&result), "no violation was found");
    assert!(!files.path("why.html").exists());

    let two = check(&["--html", &out, &good, &bad]);
    assert_eq!(two.status.code(), Some(FAILURE));
    assert_eq!(stdout(&two), "");
    assert_contains(&stderr(&two), "one history at a time");

    let nowhere = check(&["--html", &files.name("none/why.html"), &bad]);
    assert_eq!(nowhere.status.code(), Some(BAD_INPUT));
    assert_eq!(stdout(&nowhere), format!("{bad}\tfalse\n"));
    assert_contains(&stderr(&nowhere), NOT_FOUND);
}

#[test]
fn anomalies_of_transactions_are_drawn() {
    let files = Files::new();
    let txns = files.write(
        "skew.edn",
        "{:process 0, :type :invoke, :f :txn, :value [[:append x 1] [:append y 1]]}
{:process 1, :type :invoke, :f :txn, :value [[:r x nil] [:r y nil]]}
{:process 0, :type :ok, :f :txn, :value [[:append x 1] [:append y 1]]}
{:process 1, :type :ok, :f :txn, :value [[:r x [1]] [:r y []]]}
{:process 2, :type :invoke, :f :txn, :value [[:r y nil]]}
{:process 2, :type :ok, :f :txn, :value [[:r y [1]]]}
",
    );
    let out = files.name("why.html");
    let result = output(&["check", "--model", "list-append", "--html", &out, &txns]);
    assert_eq!(result.status.code(), Some(VIOLATION), "{}", stderr(&result));

    let page = files.read("why.html");
    for part in ["<h2>G-single</h2>", "read :x [1]", "line 2", "class=\"arrow back"] {
        assert_contains(&page, part);
    }

    let levels =
        output(&["check", "--model", "rw-register", "--level", "serializable", "--html", &out, &txns]);
    assert_eq!(levels.status.code(), Some(FAILURE));
    assert_contains(&stderr(&levels), "--html is for");
}

/// Only the search for an order finds this violation, so there is no anomaly to draw.
#[test]
fn the_page_of_a_stale_read_has_its_explanation() {
    let files = Files::new();
    let history = |read: u8| {
        let text = format!(
            "{{:process 0 :type :invoke :f :txn :value [[:w :<x> 1]]}}
{{:process 0 :type :ok :f :txn :value [[:w :<x> 1]]}}
{{:process 0 :type :invoke :f :txn :value [[:w :<x> 2]]}}
{{:process 0 :type :ok :f :txn :value [[:w :<x> 2]]}}
{{:process 1 :type :invoke :f :txn :value [[:r :<x> nil]]}}
{{:process 1 :type :ok :f :txn :value [[:r :<x> {read}]]}}
"
        );
        files.write("read.edn", text)
    };
    let out = files.name("why.html");

    let fresh = output(&["check", "--model", "rw-register", "--html", &out, &history(2)]);
    assert_contains(&stderr(&fresh), "no violation was found");
    assert!(!files.path("why.html").exists());

    let stale = output(&["check", "--model", "rw-register", "--html", &out, &history(1)]);
    assert_eq!(stale.status.code(), Some(VIOLATION));
    assert_eq!(stderr(&stale), "");

    let page = files.read("why.html");
    for part in ["<h1>not strict-serializable</h1>", "since it reads :&lt;x&gt; from T0", "T2 line 5"] {
        assert_contains(&page, part);
    }
}
