//! Checks generated histories with `quorate check`.

use std::fs;

use quorate_sim::depth::scaled;

use crate::common::{Files, assert_contains, output, stderr, stdout, success};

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

pub(crate) fn make(arguments: &[&str]) -> String {
    success("history", &[&["gen"], arguments].concat())
}

#[test]
fn every_object_is_right_unless_it_shall_be_wrong() {
    let folder = Files::new();
    let (mut right, mut wrong) = (Vec::new(), Vec::new());
    for model in MODELS {
        let sizes = ["--seed", "7", "--operations", "60", "--processes", "4"];
        for (keys, bad) in [("1", false), ("3", true), ("3", false), ("1", true)].into_iter().take(scaled(4))
        {
            let name = format!("{model}-{keys}-{bad}.jsonl");
            let out = folder.name(&name);
            let mut more = vec!["--model", model, "--keys", keys];
            more.extend(sizes);
            more.extend(bad.then_some("--bad"));
            assert_eq!(make(&[&more[..], &[&out]].concat()), "");
            assert_eq!(fs::read_to_string(&out).unwrap(), make(&more), "it follows from the seed");
            if bad { &mut wrong } else { &mut right }.push(out);
        }
    }
    for (files, verdict, code) in [(right, "true", 0), (wrong, "false", 1)] {
        let files: Vec<_> = files.iter().map(String::as_str).collect();
        let told = output(&[&["check"], &files[..]].concat());
        let expected = files.iter().map(|file| format!("{file}\t{verdict}\n")).collect::<Vec<_>>().concat();
        assert_eq!((stdout(&told), told.status.code()), (expected, Some(code)), "{}", stderr(&told));
    }
}

#[test]
fn databases_are_as_isolated_as_is_asked_for() {
    let folder = Files::new();
    let levels = ["read-committed", "snapshot-isolation", "serializable", "strict-serializable"];
    for level in levels {
        let file = folder.name(&format!("{level}.jsonl"));
        make(&[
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
        assert_eq!(output(&["check", "--level", level, &file]).status.code(), Some(0), "{level}");
        if level != "strict-serializable" {
            assert_eq!(output(&["check", &file]).status.code(), Some(1), "{level} is not strict");
        }
    }
    // All formats of sessions lead to the same verdict.
    for format in ["plume", "dbcop", "native"] {
        let file = folder.name(format);
        for (model, bad, code) in
            [("rw-register", false, 0), ("mini-transactions", false, 0), ("mini-transactions", true, 1)]
        {
            let more = if bad { &["--bad"][..] } else { &[] };
            make(&[&["--model", model, "--format", format, "--failed", "10"][..], more, &[&file]].concat());
            let told = output(&["check", "--model", "rw-register", "--level", "causal", &file]);
            assert_eq!(told.status.code(), Some(code), "{model} as {format}: {}", stderr(&told));
        }
    }
    let pending =
        output(&["history", "gen", "--model", "rw-register", "--format", "plume", "--pending", "90"]);
    assert_eq!((pending.status.code(), stdout(&pending)), (Some(1), String::new()));
    assert_contains(&stderr(&pending), "whose outcome is unknown");
}

#[test]
fn other_formats_hold_what_is_made() {
    let folder = Files::new();
    for (model, format) in
        [("cas-register", "porcupine-etcd"), ("kv", "porcupine-kv"), ("queue", "edn"), ("stack", "json")]
    {
        let file = folder.name(model);
        make(&["--model", model, "--format", format, "--pending", "5", &file]);
        let told = output(&["check", "--model", model, "--format", format, &file]);
        assert_eq!(told.status.code(), Some(0), "{model}: {}{}", stdout(&told), stderr(&told));
    }
    let registers = folder.name("registers");
    make(&["--model", "register", "--keys", "3", "--values", "0", &registers]);
    let weakest = output(&["check", "--weakest", &registers]);
    assert_eq!(stdout(&weakest), format!("{registers}\tlinearizable\n"), "{}", stderr(&weakest));
    let refused = output(&["history", "gen", "--model", "set", "--format", "json"]);
    assert_contains(&stderr(&refused), "the format cannot represent this entry");
    assert_eq!(output(&["history", "gen", "--model", "teapot"]).status.code(), Some(2));
    assert_eq!(
        output(&["history", "gen", "--model", "list-append", "--level", "none"]).status.code(),
        Some(2)
    );
}
