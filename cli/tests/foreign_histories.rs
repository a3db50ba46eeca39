//! Histories as other programs write them, checked by `quorate check`.

use crate::{
    common::{Files, output, stderr, stdout},
    exit_code::{BAD_INPUT, SUCCESS, UNKNOWN},
};

/// The result of `quorate check` for one file.
struct Outcome {
    /// The verdict, or the whole line with `--json`.
    verdict: String,
    exit_code: Option<i32>,
    errors: String,
}

/// Writes this text to a file, and checks it.
fn check(name: &str, text: impl AsRef<[u8]>, arguments: &[&str]) -> Outcome {
    let files = Files::new();
    let result = output(&[&["check"], arguments, &[&files.write(name, text)]].concat());
    let verdict = stdout(&result).trim_end().rsplit('\t').next().unwrap_or_default().to_owned();
    Outcome { verdict, exit_code: result.status.code(), errors: stderr(&result) }
}

#[test]
fn jepsen_histories_are_checked_without_conversion() {
    let log = "2026-01-05 10:00:01,100{GMT}\tINFO\t[main] jepsen.core: Running test\n\
        2026-01-05 10:00:02,100{GMT}\tINFO\t[jepsen worker 0] jepsen.util: 0\t:invoke\t:write\t1\n\
        2026-01-05 10:00:02,101{GMT}\tINFO\t[jepsen worker 0] jepsen.util: 0\t:ok\t:write\t1\n";
    let bank = "{:process 0, :type :invoke, :f :read}\n{:process 0, :type :ok, :f :read, :value {0 10.00M, 1 90N}}\n";
    let drain =
        "0\t:invoke\t:enqueue\t1\n0\t:ok\t:enqueue\t1\n1\t:invoke\t:drain\tnil\n1\t:ok\t:drain\t[1]\n";

    for (name, text, model) in [
        ("jepsen.log", log, "register"),
        ("bank.edn", bank, "bank"),
        ("history.txt", drain, "unordered-queue"),
    ] {
        let outcome = check(name, text, &["--model", model]);
        assert_eq!(outcome.verdict, "true", "{name}");
        assert_eq!(outcome.exit_code, Some(SUCCESS), "{name}");
        assert_eq!(outcome.errors, "", "{name}");
    }

    let utf16: Vec<u8> = format!("\u{feff}{drain}").encode_utf16().flat_map(u16::to_le_bytes).collect();
    assert_eq!(check("wide.txt", utf16, &["--model", "queue"]).verdict, "true");
}

#[test]
fn a_history_without_operations_is_unknown_and_an_empty_file_an_error() {
    let nemesis = "{:process :nemesis, :type :info, :f :kill, :value nil}\n";
    let Outcome { verdict, exit_code, errors } = check("nemesis.edn", nemesis, &["--model", "register"]);
    assert_eq!(verdict, "unknown");
    assert_eq!(exit_code, Some(UNKNOWN));
    assert!(errors.contains("nemesis.edn: there are no operations to check"), "{errors}");
    assert_eq!(check("empty.edn", "", &["--model", "register"]).exit_code, Some(BAD_INPUT));
}

#[test]
fn a_hint_names_the_conventions_of_other_checkers() {
    let read = "0 :invoke :write 3\n0 :ok :write 3\n1 :invoke :read nil\n1 :ok :read nil\n";
    let Outcome { verdict, errors, .. } = check("nil.txt", read, &["--model", "register"]);
    assert_eq!(verdict, "false", "{errors}");
    assert!(errors.contains("Knossos accepts any such read"), "{errors}");

    let stale = read.replace("1 :ok :read nil", "1 :ok :read 2");
    assert_eq!(check("stale.txt", stale, &["--model", "register"]).errors, "");

    let get = "{:process 0, :type :invoke, :f :get, :key \"a\"}\n{:process 0, :type :ok, :f :get, :key \"a\", :value \"\"}\n";
    let Outcome { verdict, errors, .. } = check("get.edn", get, &["--model", "kv"]);
    assert_eq!(verdict, "false", "{errors}");
    assert!(errors.contains("--format porcupine-kv"), "{errors}");
    assert_eq!(check("get.edn", get, &["--model", "kv", "--init", "\"\""]).verdict, "true");
}

#[test]
fn ambiguous_transactions_are_reported_with_file_and_line() {
    let twice =
        "{:process 0, :type :invoke, :value [[:w :x 1]]}\n{:process 0, :type :ok, :value [[:w :x 1]]}\n"
            .repeat(2);

    for level in [&[][..], &["--level", "causal"], &["--weakest"]] {
        let arguments = [&["--model", "rw-register"], level].concat();
        let Outcome { exit_code, errors, .. } = check("twice.edn", &twice, &arguments);
        assert_eq!(exit_code, Some(BAD_INPUT), "{errors}");
        assert!(errors.contains("twice.edn: "), "{errors}");
        assert!(errors.contains("T1 line 3"), "{errors}");
    }
}

#[test]
fn a_history_in_which_nothing_succeeded_is_unknown() {
    for (f, value, arguments) in [
        ("write", "1", &["--model", "cas-register"][..]),
        ("write", "1", &["--model", "causal"]),
        ("write", "1", &["--model", "versioned-sessions"]),
        ("write", "1", &["--weakest"]),
        ("txn", "[[:append 1 1]]", &["--model", "list-append", "--level", "strict-serializable"]),
        ("txn", "[[:append 1 1]]", &["--model", "list-append", "--weakest"]),
        ("txn", "[[:w 1 1]]", &["--model", "rw-register"]),
        ("txn", "[[:w 1 1]]", &["--model", "rw-register", "--weakest"]),
        ("write", "[[:w 1 1]]", &["--model", "long-fork"]),
        ("transfer", "{:from 0, :to 1, :amount 3}", &["--model", "bank"]),
    ] {
        for outcome in ["fail", "info"] {
            let text = format!("0 :invoke :{f} {value}\n0 :{outcome} :{f} {value}\n");
            let Outcome { verdict, exit_code, errors } = check("history.txt", &text, arguments);
            assert_eq!(verdict, "unknown", "{arguments:?}: {errors}");
            assert_eq!(exit_code, Some(UNKNOWN), "{arguments:?}: {errors}");
            assert!(errors.contains("no operation succeeded"), "{errors}");
        }
    }

    let outcome = check("aborted.plume", "w(1,1,0,-1)\n", &["--weakest", "--json"]);
    let json = outcome.verdict;
    assert_eq!(outcome.exit_code, Some(UNKNOWN), "{json}");
    assert!(json.contains(r#""strongest":[],"holds":null"#), "{json}");
}

#[test]
fn gaps_in_a_correct_history_cause_warnings() {
    let text = "{:process :nemesis, :type :info, :f :kill}
        {:process 0, :type :invoke, :f :write, :value 1} {:process 0, :type :ok, :f :write, :value 1}
        {:process 0, :type :invoke, :f :read} {:process 0, :type :fail, :f :read}";
    let Outcome { exit_code, errors, .. } = check("gaps.edn", text, &["--model", "register"]);
    assert_eq!(exit_code, Some(SUCCESS));
    for part in ["skipped 1 entry of nemesis", "no `read` succeeded"] {
        assert!(errors.contains(part), "{part} is not in {errors}");
    }
}

#[test]
fn a_history_whose_values_are_in_another_field_is_unknown() {
    let text = "{:process 0, :type :invoke, :f :write, :val 1} {:process 0, :type :ok, :f :write, :val 1}
        {:process 1, :type :invoke, :f :read} {:process 1, :type :ok, :f :read, :val 2}";
    let Outcome { verdict, exit_code, errors } = check("val.edn", text, &["--model", "register"]);
    assert_eq!(verdict, "unknown", "{errors}");
    assert_eq!(exit_code, Some(UNKNOWN));
    assert!(errors.contains("all values are nil"), "{errors}");
}

#[test]
fn a_string_may_contain_a_nul_or_a_replacement_character() {
    let history = operation("write", "\"\0\u{fffd}\"", "\"\0\u{fffd}\"");
    assert_eq!(check("binary.edn", history, &["--model", "register"]).verdict, "true");
}

#[test]
fn a_counter_may_read_as_nil_only_before_its_first_addition() {
    let read = |value| format!("0 :invoke :read nil\n0 :ok :read {value}\n");
    let add = |amount| format!("1 :invoke :add {amount}\n1 :ok :add {amount}\n");
    let concurrent = format!("1 :invoke :add 4\n{}1 :ok :add 4\n", read("nil"));

    for (history, init, expected) in [
        (read("nil") + &read("0") + &add(4) + &read("4"), &[][..], "true"),
        (read("nil") + &add(4) + &read("4"), &["--init", "nil"], "true"),
        (concurrent, &[], "true"),
        (add(4) + &read("nil"), &[], "false"),
        (add(4) + &add(-4) + &read("nil"), &[], "false"),
        (read("nil"), &["--init", "0"], "false"),
    ] {
        let Outcome { verdict, errors, .. } =
            check("counter.txt", &history, &[&["--model", "counter"], init].concat());
        assert_eq!(verdict, expected, "{init:?}\n{history}{errors}");
    }
}

/// The invocation and the completion of an operation of process 0.
fn operation(f: &str, argument: &str, result: &str) -> String {
    format!(
        "{{:process 0 :type :invoke :f :{f} :value {argument}}}\n{{:process 0 :type :ok :f :{f} :value {result}}}\n"
    )
}

#[test]
fn registers_without_real_time_are_not_called_linearizable() {
    let history = "{:process 0 :type :ok :f :write :value 1}\n{:process 1 :type :ok :f :read :value 1}\n";
    assert_eq!(check("timeless.edn", history, &["--weakest"]).verdict, "sequential");
}

#[test]
fn a_multi_register_reads_the_nil_that_was_written() {
    for (txns, init, expected) in [
        (&["[[:w :x 1]]", "[[:w :x nil]]", "[[:r :x nil]]"][..], "{}", "true"),
        (&["[[:w :x 1]]", "[[:w :x nil] [:r :x nil]]"], "{}", "true"),
        (&["[[:r :x nil]]"], "{:x nil}", "true"),
        (&["[[:w :x 1]]", "[[:w :x nil]]", "[[:r :x 1]]"], "{}", "false"),
        (&["[[:w :x 1]]", "[[:r :x nil]]"], "{}", "false"),
    ] {
        let history: String = txns.iter().map(|ops| operation("txn", ops, ops)).collect();
        let outcome = check("multi.edn", history, &["--model", "multi-register", "--init", init]);
        assert_eq!(outcome.verdict, expected, "{txns:?}");
    }
}

#[test]
fn a_set_that_is_read_with_a_duplicate_is_a_violation() {
    let adds = operation("add", "1", "1") + &operation("add", "2", "2");
    // A removal makes the check search.
    for removal in [String::new(), operation("remove", "3", "3")] {
        for (read, expected) in [("[2 1]", "true"), ("[1 1]", "false"), ("[1 2 1]", "false")] {
            let history = format!("{adds}{removal}{}", operation("read", "nil", read));
            assert_eq!(check("set.edn", &history, &["--model", "set"]).verdict, expected, "{history}");
        }
    }
}

#[test]
fn a_read_that_completes_with_another_key_is_rejected() {
    for (model, history) in [
        ("register", operation("read", "[:x nil]", "[:y nil]")),
        ("register", operation("read", "nil :key :x", "nil :key :y")),
        ("kv", operation("get", "nil :key :x", "nil :key :y")),
        ("versioned-sessions", operation("read", "nil :key :x", "[] :key :y")),
    ] {
        let Outcome { exit_code, errors, .. } = check("keys.edn", &history, &["--model", model]);
        assert_eq!(exit_code, Some(BAD_INPUT), "{history}");
        assert!(errors.contains("line 2: ") && errors.contains("the key that was asked for"), "{errors}");
    }

    // A completion need not repeat the key.
    for result in ["nil", "nil :key nil", "nil :key :x"] {
        let history = operation("get", "nil :key :x", result);
        assert_eq!(check("keys.edn", history, &["--model", "kv"]).verdict, "true", "{result}");
    }
}
