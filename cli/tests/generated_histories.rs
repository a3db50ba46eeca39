//! Checks generated histories with `quorate check`.

use std::fs;

use quorate_sim::depth::scaled;

use crate::{
    common::{Files, assert_contains, output, stderr, stdout, success},
    exit_code::{FAILURE, SUCCESS, USAGE, VIOLATION},
};

const MODELS: [&str; 13] = [
    "register",
    "cas-register",
    "multi-register",
    "mutex",
    "set",
    "counter",
    "queue",
    "unordered-queue",
    "stack",
    "kv",
    "list",
    "bag",
    "log",
];

/// Runs `quorate history gen`, and returns its standard output.
pub(crate) fn generate(arguments: &[&str]) -> String {
    success("history", &[&["gen"], arguments].concat())
}

#[test]
fn a_generated_history_is_linearizable_unless_bad_is_given() {
    let files = Files::new();
    let mut correct = Vec::new();
    let mut corrupted = Vec::new();
    for model in MODELS {
        let sizes = ["--seed", "7", "--operations", "60", "--processes", "4"];
        // The quick tier runs only the first two cases.
        for (keys, bad) in [("1", false), ("3", true), ("3", false), ("1", true)].into_iter().take(scaled(4))
        {
            let name = format!("{model}-{keys}-{bad}.jsonl");
            let out = files.name(&name);
            let mut options = vec!["--model", model, "--keys", keys];
            options.extend(sizes);
            if bad {
                options.push("--bad");
            }

            assert_eq!(generate(&[&options[..], &[&out]].concat()), "");
            assert_eq!(
                fs::read_to_string(&out).unwrap(),
                generate(&options),
                "the seed determines the history"
            );

            if bad {
                corrupted.push(out);
            } else {
                correct.push(out);
            }
        }
    }

    for (files, verdict, code) in [(correct, "true", SUCCESS), (corrupted, "false", VIOLATION)] {
        let files: Vec<_> = files.iter().map(String::as_str).collect();
        let checked = output(&[&["check"], &files[..]].concat());
        let expected = files.iter().map(|file| format!("{file}\t{verdict}\n")).collect::<Vec<_>>().concat();
        assert_eq!(stdout(&checked), expected, "{}", stderr(&checked));
        assert_eq!(checked.status.code(), Some(code), "{}", stderr(&checked));
    }
}

#[test]
fn generated_transactions_have_the_requested_isolation_level() {
    let files = Files::new();
    let levels = ["read-committed", "snapshot-isolation", "serializable", "strict-serializable"];
    for level in levels {
        let file = files.name(&format!("{level}.jsonl"));
        generate(&[
            "--model",
            "list-append",
            "--level",
            level,
            "--operations",
            "300",
            "--keys",
            "4",
            "--seed",
            "3",
            &file,
        ]);
        assert_eq!(output(&["check", "--level", level, &file]).status.code(), Some(SUCCESS), "{level}");

        if level != "strict-serializable" {
            assert_eq!(output(&["check", &file]).status.code(), Some(VIOLATION), "{level} is not strict");
        }
    }

    // All formats of sessions lead to the same verdict.
    for format in ["plume", "dbcop", "native"] {
        let file = files.name(format);
        for (model, bad, code) in [
            ("rw-register", false, SUCCESS),
            ("mini-transactions", false, SUCCESS),
            ("mini-transactions", true, VIOLATION),
        ] {
            let options = if bad { &["--bad"][..] } else { &[] };
            generate(
                &[&["--model", model, "--format", format, "--failed", "10"][..], options, &[&file]].concat(),
            );
            let checked = output(&["check", "--model", "rw-register", "--level", "causal", &file]);
            assert_eq!(checked.status.code(), Some(code), "{model} as {format}: {}", stderr(&checked));
        }
    }

    let pending =
        output(&["history", "gen", "--model", "rw-register", "--format", "plume", "--pending", "90"]);
    assert_eq!(pending.status.code(), Some(FAILURE));
    assert_eq!(stdout(&pending), "");
    assert_contains(&stderr(&pending), "whose outcome is unknown");
}

#[test]
fn histories_are_generated_in_each_format_that_can_represent_them() {
    let files = Files::new();
    for (model, format) in
        [("cas-register", "porcupine-etcd"), ("kv", "porcupine-kv"), ("queue", "edn"), ("stack", "json")]
    {
        let file = files.name(model);
        generate(&["--model", model, "--format", format, "--pending", "5", &file]);
        let checked = output(&["check", "--model", model, "--format", format, &file]);
        assert_eq!(checked.status.code(), Some(SUCCESS), "{model}: {}{}", stdout(&checked), stderr(&checked));
    }

    let registers = files.name("registers");
    generate(&["--model", "register", "--keys", "3", "--values", "0", &registers]);
    let weakest = output(&["check", "--weakest", &registers]);
    assert_eq!(stdout(&weakest), format!("{registers}\tlinearizable\n"), "{}", stderr(&weakest));

    let rejected = output(&["history", "gen", "--model", "set", "--format", "json"]);
    assert_contains(&stderr(&rejected), "the format cannot represent this entry");
    assert_eq!(output(&["history", "gen", "--model", "teapot"]).status.code(), Some(USAGE));
    assert_eq!(
        output(&["history", "gen", "--model", "list-append", "--level", "none"]).status.code(),
        Some(USAGE)
    );
}
