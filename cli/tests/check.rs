//! Tests `quorate check` on files.

use std::process::Output;

use crate::{
    common::{Files, NOT_FOUND, assert_contains, output, stderr, stdout},
    exit_code::{BAD_INPUT, SUCCESS, UNKNOWN, USAGE, VIOLATION},
};

const GOOD: &str = "\
{:process 0, :type :invoke, :f :write, :value 1}
{:process 1, :type :invoke, :f :read, :value nil}
{:process 1, :type :ok, :f :read, :value 1}
{:process 0, :type :ok, :f :write, :value 1}
";

/// These entries end with a stale read if they follow `GOOD`.
const STALE: &str = "\
{:process 2, :type :invoke, :f :write, :value 2}
{:process 1, :type :invoke, :f :read, :value nil}
{:process 1, :type :ok, :f :read, :value nil}
";

fn check(arguments: &[&str]) -> Output {
    output(&[&["check"], arguments].concat())
}

#[test]
fn each_verdict_has_a_line_and_an_exit_code() {
    let files = Files::new();
    let good = files.write("good.edn", GOOD);
    let bad = files.write("bad.edn", format!("{GOOD}{STALE}"));
    let all = check(&["--model", "cas-register", &good, &bad]);
    assert_eq!(stdout(&all), format!("{good}\ttrue\n{bad}\tfalse\n"));
    assert_eq!(all.status.code(), Some(VIOLATION));

    let one = check(&["--model", "register", &good]);
    assert_eq!(stdout(&one), format!("{good}\ttrue\n"));
    assert_eq!(one.status.code(), Some(SUCCESS));

    let unknown = check(&["--model", "cas-register", "--steps", "1", &good]);
    assert_eq!(stdout(&unknown), format!("{good}\tunknown\n"));
    assert_eq!(unknown.status.code(), Some(UNKNOWN));
}

#[test]
fn the_verdict_depends_on_the_initial_value() {
    let files = Files::new();
    let zero = files.write(
        "zero.edn",
        "{:process 0, :type :invoke, :f :read, :value nil}\n{:process 0, :type :ok, :f :read, :value 0}\n",
    );
    assert_eq!(check(&["--model", "cas-register", &zero]).status.code(), Some(VIOLATION));
    assert_eq!(check(&["--model", "cas-register", "--init", "0", &zero]).status.code(), Some(SUCCESS));
    assert_eq!(check(&["--model", "counter", &zero]).status.code(), Some(SUCCESS));
    assert_eq!(check(&["--model", "counter", "--init", "-1", &zero]).status.code(), Some(VIOLATION));

    let wrong = check(&["--model", "mutex", "--init", "0", &zero]);
    assert_contains(&stderr(&wrong), "--init 0 does not fit the model");
    assert_eq!(stdout(&wrong), "");
}

#[test]
fn a_violation_is_explained() {
    let files = Files::new();
    let bad = files.write("bad.edn", format!("{GOOD}{STALE}"));
    for model in ["cas-register", "register"] {
        let result = check(&["--model", model, "--explain", &bad]);
        let text = stdout(&result);
        for part in
            ["line 7", "process 1", "`read nil`", "invoked in line 6", "  1; still open: `write 2` (line 5)"]
        {
            assert_contains(&text, part);
        }
    }

    let json = check(&["--model", "cas-register", "--json", &bad]);
    let line: serde_json::Value = serde_json::from_slice(&json.stdout).unwrap();
    assert_eq!(line["linearizable"], false);
    assert_eq!(line["operations"], 4);
    assert_eq!(line["unreturned"], 1);
    assert_eq!(line["violation"]["returned"]["line"], 7);
    assert_eq!(json.status.code(), Some(VIOLATION));
}

#[test]
fn a_malformed_file_gets_an_error_and_no_verdict() {
    let files = Files::new();
    let good = files.write("good.edn", GOOD);
    let cases = [
        ("syntax.edn", format!("{GOOD}{{:process 0"), "line 5: "),
        (
            "type.edn",
            format!("{GOOD}{{:process 0, :type :began, :f :read}}\n"),
            "line 5: an entry needs a :type",
        ),
        (
            "f.edn",
            format!("{GOOD}{{:process 0, :type :invoke, :f :push}}\n"),
            "line 5: the model has no operation `push`",
        ),
        (
            "twice.edn",
            format!("{GOOD}{{:process 0, :type :ok, :f :write}}\n"),
            "line 5: process 0 has no open operation",
        ),
        ("empty.edn", "; nothing\n".to_owned(), "line 1: there are no operations"),
        (
            "log.log",
            "INFO  jepsen.util - 0\t:invoke\t:read\tnil\nhello\n".to_owned(),
            "line 2: an entry needs to begin",
        ),
    ];

    for (name, text, expected) in cases {
        let bad = files.write(name, &text);
        let result = check(&["--model", "cas-register", &bad, &good]);
        assert_eq!(result.status.code(), Some(BAD_INPUT), "{name}");
        assert_eq!(stdout(&result), format!("{good}\ttrue\n"), "the other file is still checked");
        let error = stderr(&result);
        assert!(error.contains(&format!("error: {bad}: {expected}")), "{expected} is not in {error}");
    }

    let missing = check(&["--model", "cas-register", files.path("none").to_str().unwrap()]);
    assert_eq!(missing.status.code(), Some(BAD_INPUT));
    assert_contains(&stderr(&missing), NOT_FOUND);
}

#[test]
fn every_format_is_read() {
    let files = Files::new();
    let json = r#"[{"process": 0, "type": "invoke", "f": "cas", "value": [null, 1]},
{"process": 0, "type": "ok", "f": "cas", "value": [null, 1]}]"#;
    let json = files.write("history.json", json);
    assert_eq!(check(&["--model", "cas-register", &json]).status.code(), Some(SUCCESS));
    assert_eq!(check(&["--model", "cas-register", "--format", "edn", &json]).status.code(), Some(BAD_INPUT));

    // The failed compare-and-set was either not executed, or has found another value.
    let log = "INFO  jepsen.util - 0 :invoke :cas [nil 1]\nINFO  jepsen.util - 0 :fail :cas [nil 1]\n\
        INFO  jepsen.util - 0 :invoke :write 2\nINFO  jepsen.util - 0 :ok :write 2\n";
    let log = files.write("etcd.log", log);
    assert_eq!(check(&["--model", "cas-register", &log]).status.code(), Some(VIOLATION));
    assert_eq!(
        check(&["--model", "cas-register", "--failed-cas", "not-done", &log]).status.code(),
        Some(SUCCESS)
    );

    let kv = "{:process 0, :type :invoke, :f :get, :key \"k\", :value nil}\n{:process 0, :type :ok, :f :get, :key \"k\", :value \"\"}\n";
    let kv = files.write("kv.txt", kv);
    assert_eq!(check(&["--model", "kv", &kv]).status.code(), Some(VIOLATION));
    assert_eq!(check(&["--model", "kv", "--init", "\"\"", &kv]).status.code(), Some(SUCCESS));
    assert_eq!(check(&["--model", "kv", "--format", "porcupine-kv", &kv]).status.code(), Some(SUCCESS));
}

/// A write that completes before the next operation begins.
fn write(process: u64, key: &str, value: u64) -> String {
    completed(process, "write", &format!("[:{key} {value}]"))
}

/// A read that returns `value` before the next operation begins.
fn read(process: u64, key: &str, value: u64) -> String {
    completed(process, "read", &format!("[:{key} {value}]"))
}

/// The invocation of an operation, followed by its successful completion.
fn completed(process: u64, f: &str, value: &str) -> String {
    entry(process, "invoke", f, value) + &entry(process, "ok", f, value)
}

#[test]
fn each_weak_model_forbids_exactly_its_litmus_tests() {
    let files = Files::new();
    let store_buffering = files
        .write("sb.edn", [write(0, "x", 1), read(0, "y", 0), write(1, "y", 1), read(1, "x", 0)].concat());
    let message_passing = files
        .write("mp.edn", [write(0, "x", 1), write(0, "y", 1), read(1, "y", 1), read(1, "x", 0)].concat());
    let causality = files.write(
        "wrc.edn",
        [write(0, "x", 1), read(1, "x", 1), write(1, "y", 1), read(2, "y", 1), read(2, "x", 0)].concat(),
    );
    let stale = files.write("stale.edn", [write(0, "x", 1), read(1, "x", 0)].concat());
    let good = files.write("good.edn", [write(0, "x", 1), read(1, "x", 1)].concat());

    // The verdicts are for these histories: store buffering, message passing, causality, stale and good.
    for (model, verdicts) in [
        ("linearizable", [false, false, false, false, true]),
        ("sequential", [false, false, false, true, true]),
        ("causal-convergent", [true, false, false, true, true]),
        ("causal-memory", [true, false, false, true, true]),
        ("causal", [true, false, false, true, true]),
        ("pram", [true, false, true, true, true]),
        ("sessions", [true, false, false, true, true]),
    ] {
        for (file, holds) in
            [&store_buffering, &message_passing, &causality, &stale, &good].into_iter().zip(verdicts)
        {
            let result = check(&["--model", model, "--init", "0", "--explain", file]);
            let exit_code = if holds { SUCCESS } else { VIOLATION };
            assert_eq!(stdout(&result).lines().next().unwrap(), format!("{file}\t{holds}"), "{model}");
            assert_eq!(result.status.code(), Some(exit_code), "{model} {file}");
        }
    }

    let strongest =
        check(&["--weakest", "--init", "0", &store_buffering, &message_passing, &causality, &stale, &good]);
    assert_eq!(
        stdout(&strongest),
        format!(
            "{store_buffering}\tcausal-memory,causal-convergent\n{message_passing}\tnone\n{causality}\tpram\n{stale}\tsequential\n\
             {good}\tlinearizable\n"
        )
    );
    assert_eq!(strongest.status.code(), Some(VIOLATION));

    let explanation = stdout(&check(&["--model", "causal", "--init", "0", "--explain", &message_passing]));
    assert_contains(&explanation, "line 7 reads the initial value although line 1 is causally before it");

    let explanation =
        stdout(&check(&["--model", "linearizable", "--init", "0", "--explain", &message_passing]));
    assert_contains(
        &explanation,
        "reads see one of the last 2 values that were written, and are late by up to 5 events",
    );

    let explanation = stdout(&check(&["--model", "sessions", "--init", "0", "--explain", &message_passing]));
    assert_contains(&explanation, "not monotonic reads and monotonic writes: ");

    let json = check(&["--weakest", "--init", "0", "--json", &causality]);
    let line: serde_json::Value = serde_json::from_slice(&json.stdout).unwrap();
    assert_eq!(line["answer"], "pram");
    assert_eq!(line["operations"], 5);
}

/// These histories satisfy the causal models, so they reach the solver for transactions.
#[test]
fn sequential_consistency_keeps_the_order_of_each_process() {
    let files = Files::new();
    let verdict = |history: &[String]| {
        let file = files.write("history.edn", history.concat());
        check(&["--model", "sequential", "--init", "0", &file]).status.code()
    };

    // Two readers see two writes in opposite orders, unless the last read belongs to a third reader.
    for ending in ["ok", "info"] {
        for (last_reader, exit_code) in [(3, VIOLATION), (4, SUCCESS)] {
            let history = [
                write(0, "x", 1),
                entry(1, "invoke", "write", "[:y 1]"),
                entry(1, ending, "write", "[:y 1]"),
                read(2, "x", 1),
                read(2, "y", 0),
                read(3, "y", 1),
                read(last_reader, "x", 0),
            ];
            assert_eq!(verdict(&history), Some(exit_code), "{ending}, process {last_reader}");
        }
    }
}

#[test]
fn causal_models_reject_a_value_that_is_written_twice() {
    let files = Files::new();
    let twice = files.write("twice.edn", [write(0, "x", 1), write(1, "x", 1), read(0, "x", 1)].concat());
    let result = check(&["--model", "causal", &twice]);
    assert_eq!(result.status.code(), Some(BAD_INPUT));
    assert_eq!(stdout(&result), "");
    assert_contains(&stderr(&result), "line 1 and line 3 write the same value to the same key");

    // A model with one order of all operations does not need different values.
    assert_eq!(check(&["--model", "sequential", &twice]).status.code(), Some(SUCCESS));

    let neither = check(&[&twice]);
    assert_contains(&stderr(&neither), "--model");
}

#[test]
fn transactions_are_checked_at_the_requested_level() {
    let files = Files::new();
    let txn = |process, kind, ops| format!("{{:process {process}, :type :{kind}, :f :txn, :value {ops}}}\n");
    let one = "[[:r :x []] [:append :y 1]]";
    let other = "[[:r :y []] [:append :x 1]]";
    let skew =
        [txn(0, "invoke", one), txn(1, "invoke", other), txn(0, "ok", one), txn(1, "ok", other)].concat();
    let skew = files.write("skew.edn", &skew);
    let explained = check(&["--model", "list-append", "--explain", &skew]);
    let text = stdout(&explained);
    let code = explained.status.code();
    assert!(text.starts_with(&format!("{skew}\tfalse\n  not repeatable-read\n  G2-item\n")), "{text}");
    assert!(text.ends_with("  where T0 line 1, T1 line 2\n"), "{text}");
    assert_eq!(code, Some(VIOLATION));

    let weaker = check(&["--model", "list-append", "--level", "snapshot-isolation", &skew]);
    assert_eq!(stdout(&weaker), format!("{skew}\ttrue\n"));
    assert_eq!(weaker.status.code(), Some(SUCCESS));

    let sessions = files.write("sessions.txt", "w 0 1\n=====\nw 0 2\n=====\nr 0 1\nr 0 2\n");
    let committed = ["--model", "rw-register", "--level", "read-committed", &sessions];
    assert_eq!(check(&committed).status.code(), Some(SUCCESS));

    let json = check(&["--model", "rw-register", "--json", "--format", "awdit", &sessions]);
    assert!(
        stdout(&json).contains(r#""level":"strict-serializable","holds":false,"transactions":3"#),
        "{}",
        stdout(&json)
    );

    for (arguments, expected_error) in [
        (
            ["--model", "rw-register", "--level", "cursor-stability", &sessions],
            "cannot be checked for cursor-stability",
        ),
        (["--model", "register", "--level", "causal", &sessions], "are for transactions"),
        (["--model", "list-append", "--level", "nonsense", &skew], "it must be one of"),
        (["--model", "list-append", "--level", "causal", &sessions], "line 1"),
    ] {
        let rejected = check(&arguments);
        assert_contains(&stderr(&rejected), expected_error);
        assert_eq!(stdout(&rejected), "");
    }
}

#[test]
fn anomalies_of_registers_are_explained() {
    let files = Files::new();
    // Each transaction has its own process, and all are concurrent.
    let history = |txns: &[&str]| {
        let line = |kind, (process, ops): (usize, &&str)| {
            format!("{{:process {process}, :type :{kind}, :f :txn, :value {ops}}}\n")
        };
        let invoked = txns.iter().enumerate().map(|txn| line("invoke", txn));
        invoked.chain(txns.iter().enumerate().map(|txn| line("ok", txn))).collect::<String>()
    };

    let lost = files.write("lost.edn", history(&["[[:r x nil] [:w x 1]]", "[[:r x nil] [:w x 2]]"]));
    let result = check(&["--model", "rw-register", "--explain", &lost]);
    let expected = format!(
        "{lost}\tfalse\n  not cursor-stability\n  lost-update: T0 and T1 both read and then overwrite"
    );
    assert!(stdout(&result).starts_with(&expected), "{}", stdout(&result));
    assert_eq!(result.status.code(), Some(VIOLATION));

    // No read shows the order of these writes, but each possible order contradicts the reads.
    let blind = ["[[:w x 1] [:w y 1]]", "[[:w x 2] [:w y 2]]", "[[:r x 1] [:r y 2]]"];
    let torn = check(&["--model", "rw-register", "--explain", &files.write("torn.edn", history(&blind))]);
    assert_contains(&stdout(&torn), "\tfalse\n  not strong-session-consistent-view\n  cycle of commits:\n");

    let clean = ["[[:w x 1] [:w y 1]]", "[[:w x 2] [:w y 2]]", "[[:r x 2] [:r y 2]]"];
    let clean = files.write("clean.edn", history(&clean));
    assert_eq!(
        check(&["--model", "rw-register", "--linearizable-keys", &clean]).status.code(),
        Some(SUCCESS)
    );

    let lists =
        files.write("lists.edn", history(&["[[:r x []] [:append y 1]]", "[[:r y []] [:append x 1]]"]));
    let weakest = check(&["--model", "list-append", "--weakest", &lists]);
    assert_eq!(stdout(&weakest), format!("{lists}\tstrong-snapshot-isolation\n"));

    for (arguments, expected_error) in [
        (["--model", "list-append", "--sequential-keys", &lists], "--model rw-register"),
        (["--model", "list-append", "--negative-balances", &lists], "--model bank"),
        (["--model", "register", "--weakest", &lists], "--weakest is for"),
        (["--model", "bank", "--level=serializable", &lists], "--level is for"),
    ] {
        let rejected = check(&arguments);
        assert_contains(&stderr(&rejected), expected_error);
        assert_eq!(stdout(&rejected), "");
    }
}

/// A line of a history in EDN.
fn entry(process: u64, kind: &str, f: &str, value: &str) -> String {
    format!("{{:process {process}, :type :{kind}, :f :{f}, :value {value}}}\n")
}

#[test]
fn a_bank_must_keep_its_total_and_have_no_negative_balance() {
    let files = Files::new();
    let transfer = "{:from 0, :to 1, :amount 3}";
    let bank = [
        entry(0, "invoke", "transfer", transfer),
        entry(1, "invoke", "read", "nil"),
        entry(1, "ok", "read", "{0 2, 1 5}"),
        entry(0, "ok", "transfer", transfer),
        entry(1, "invoke", "read", "nil"),
        entry(1, "ok", "read", "{0 2, 1 8}"),
    ];
    let bank = files.write("bank.edn", bank.concat());
    let result = check(&["--model", "bank", "--total", "10", "--explain", &bank]);
    assert_eq!(
        stdout(&result),
        format!(
            "{bank}\tfalse\n  not consistent-view\n  wrong-total: operation 0 of T1 reads a total of 7 instead \
             of 10\n  where T1 line 2\n"
        )
    );
    assert_eq!(result.status.code(), Some(VIOLATION));

    let overdrawn = files.write(
        "overdrawn.edn",
        [entry(0, "invoke", "read", "nil"), entry(0, "ok", "read", "{0 -2, 1 12}")].concat(),
    );
    assert_eq!(check(&["--model", "bank", &overdrawn]).status.code(), Some(VIOLATION));
    assert_eq!(
        check(&["--model", "long-fork", &bank]).status.code(),
        Some(BAD_INPUT),
        "a bank is another workload"
    );
    assert_eq!(check(&["--model", "bank", "--negative-balances", &overdrawn]).status.code(), Some(SUCCESS));

    let cents = [entry(0, "invoke", "read", "nil"), entry(0, "ok", "read", "{0 0.10M, 1 0.2}")].concat();
    let cents = files.write("cents.edn", &cents);
    for (total, status) in
        [("0.3", SUCCESS), ("0.30", SUCCESS), ("1", VIOLATION), ("0.305", BAD_INPUT), ("x", USAGE)]
    {
        assert_eq!(
            check(&["--model", "bank", "--total", total, &cents]).status.code(),
            Some(status),
            "{total}"
        );
    }
}

#[test]
fn a_long_fork_violates_prefix_consistency() {
    let files = Files::new();
    let fork = [
        completed(0, "write", "[[:w 0 1]]"),
        completed(1, "write", "[[:w 1 1]]"),
        entry(2, "invoke", "read", "[[:r 0 nil] [:r 1 nil]]"),
        entry(2, "ok", "read", "[[:r 0 1] [:r 1 nil]]"),
        entry(3, "invoke", "read", "[[:r 1 nil] [:r 0 nil]]"),
        entry(3, "ok", "read", "[[:r 1 1] [:r 0 nil]]"),
    ];
    let fork = files.write("fork.edn", fork.concat());
    let json = check(&["--model", "long-fork", "--json", &fork]);
    let expected = r#""level":"prefix","holds":false,"transactions":4,"violated":["prefix"],"findings":["long-fork: T2 sees 0"#;
    assert_contains(&stdout(&json), expected);
}

#[test]
fn failures_that_are_not_checked_as_mismatches_are_reported() {
    let failure = "\
{:process 2, :type :invoke, :f :cas, :value [1 2]}
{:process 2, :type :fail, :f :cas, :value [1 2], :error :wrong-value}
";
    let files = Files::new();
    let file = files.write("history.edn", format!("{GOOD}{failure}"));
    let warning = "failed `cas` operations with an error count as not executed, not as mismatches: 1";

    let mismatch = check(&["--model", "cas-register", "--failed-cas", "mismatch", &file]);
    assert_eq!(mismatch.status.code(), Some(SUCCESS));
    assert_contains(&stderr(&mismatch), warning);

    let not_done = check(&["--model", "cas-register", &file]);
    assert!(!stderr(&not_done).contains(warning));
}
