//! Tests the isolation levels of lists in `quorate check`.

mod history;
mod oracle;

use std::collections::BTreeMap;

use quorate_consistency::txn::{ListOp, Model, Status};
use quorate_sim::depth;
use serde_json::Value;

use self::history::{Generator, Txn, to_edn};
use crate::common::{Checked, Files, assert_contains, output, stderr, stdout};

/// The levels that have an oracle.
const LEVELS: [Model; 7] = [
    Model::ReadCommitted,
    Model::ReadAtomic,
    Model::Causal,
    Model::Prefix,
    Model::RepeatableRead,
    Model::Serializable,
    Model::StrictSerializable,
];

/// How many files one call gets. Windows limits the length of a command line.
const FILES_PER_CALL: usize = 200;

/// The answer of the command for each history.
fn answers(histories: &[String], options: &[&str]) -> Vec<String> {
    let files = Files::new();
    let mut answers = Vec::new();
    for chunk in histories.chunks(FILES_PER_CALL) {
        let write = |(index, text)| files.write(&format!("{index}.edn"), text);
        let names: Vec<String> = chunk.iter().enumerate().map(write).collect();
        let mut arguments = [&["--model", "list-append"], options].concat();
        arguments.extend(names.iter().map(String::as_str));

        let printed = Checked::run(&arguments).stdout;
        answers.extend(printed.lines().map(|line| line.rsplit('\t').next().unwrap().to_owned()));
    }
    answers
}

/// The answer for one history, with all lines of an explanation.
fn answer(history: &str, options: &[&str]) -> String {
    answers(&[history.to_owned()], options).join("\n")
}

fn json(history: &str, options: &[&str]) -> Value {
    serde_json::from_str(&answer(history, &[options, &["--json"]].concat())).unwrap()
}

fn entry(process: usize, kind: &str, ops: &str) -> String {
    format!("{{:process {process} :type :{kind} :f :txn :value [{ops}]}}\n")
}

/// A history in which all transactions overlap. Each is given as its completion type and its operations.
fn concurrent(txns: &[&str]) -> String {
    let mut invocations = String::new();
    let mut completions = String::new();
    for (process, txn) in txns.iter().enumerate() {
        let (kind, ops) = txn.split_once(' ').unwrap();
        invocations += &entry(process, "invoke", ops);
        completions += &entry(process, kind, ops);
    }
    invocations + &completions
}

const X: &str = "ok [:append :x 1]";
const Y: &str = "ok [:append :y 1]";
const BOTH: &str = "ok [:append :x 1] [:append :y 1]";
const UNKNOWN_BOTH: &str = "info [:append :x 1] [:append :y 1]";

const FRACTURED_READ: &[&str] = &[BOTH, "ok [:r :x [1]] [:r :y []]"];
const EFFECT_WITHOUT_CAUSE: &[&str] = &[X, "ok [:r :x [1]] [:append :y 1]", "ok [:r :y [1]] [:r :x []]"];
const LONG_FORK: &[&str] = &[X, Y, "ok [:r :x [1]] [:r :y []]", "ok [:r :x []] [:r :y [1]]"];

/// Histories, each with the number of `LEVELS` that hold for it.
const EXAMPLES: [(&str, &[&str], usize); 14] = [
    ("a read of a later own append", &["ok [:r :x [1]] [:append :x 1]"], 0),
    ("a read without an own append", &["ok [:append :x 1] [:r :x []]"], 0),
    ("a read beyond an own append", &["ok [:append :x 1] [:r :x [1 2]]", "ok [:append :x 2]"], 0),
    (
        "a cycle through a second read",
        &["ok [:r :x []] [:r :x [1]] [:append :y 1]", "ok [:r :y [1]] [:append :x 1]"],
        0,
    ),
    ("a non-repeatable read", &[X, "ok [:r :x []] [:r :x [1]]"], 1),
    ("a fractured read", FRACTURED_READ, 1),
    ("a fractured read of an earlier value", &[BOTH, "ok [:append :x 2]", "ok [:r :x [1 2]] [:r :y []]"], 1),
    ("half of a transaction of unknown outcome", &[UNKNOWN_BOTH, "ok [:r :x [1]] [:r :y []]"], 1),
    ("an effect without its cause", EFFECT_WITHOUT_CAUSE, 2),
    ("a long fork", LONG_FORK, 3),
    (
        "a lost update",
        &["ok [:r :x []] [:append :x 1]", "ok [:r :x []] [:append :x 2]", "ok [:r :x [1 2]]"],
        4,
    ),
    ("write skew", &["ok [:r :x []] [:append :y 1]", "ok [:r :y []] [:append :x 1]"], 4),
    ("all of a transaction of unknown outcome", &[UNKNOWN_BOTH, "ok [:r :x [1]] [:r :y [1]]"], 7),
    ("nothing of a transaction of unknown outcome", &[UNKNOWN_BOTH, "ok [:r :x []] [:r :y []]"], 7),
];

#[test]
fn each_level_of_lists_forbids_exactly_its_anomalies() {
    let histories = EXAMPLES.map(|(_, txns, _)| concurrent(txns));
    for (index, level) in LEVELS.into_iter().enumerate() {
        let answers = answers(&histories, &["--level", level.name()]);
        assert_eq!(answers.len(), EXAMPLES.len());
        for ((name, _, level_count), answer) in EXAMPLES.into_iter().zip(answers) {
            assert_eq!(answer, (index < level_count).to_string(), "{level} with {name}");
        }
    }
}

#[test]
fn under_read_uncommitted_a_read_does_not_prove_a_commit() {
    // The first transaction has either aborted, or is part of a write cycle.
    let overwriter = "ok [:append :x 2] [:append :y 2]";
    let history = concurrent(&[UNKNOWN_BOTH, overwriter, "ok [:r :x [1 2]]", "ok [:r :y [2]]"]);
    assert_eq!(answer(&history, &["--level", "read-uncommitted"]), "true");
    assert_eq!(answer(&history, &["--level", "read-committed"]), "false");
}

/// The command is stricter than the definitions of read atomic, causal and prefix consistency in one case: it
/// also demands Adya's read committed, under which each read is a prefix of the list's final value.
fn expected_answer(txns: &[Txn], level: Model) -> bool {
    let demands_read_committed = matches!(level, Model::ReadAtomic | Model::Causal | Model::Prefix);
    if demands_read_committed && !oracle::holds(txns, Model::ReadCommitted) {
        return false;
    }
    oracle::holds(txns, level)
}

#[test]
fn reads_that_are_no_prefixes_of_one_list_violate_even_the_levels_that_allow_them() {
    let txns = [1, 2].map(|value| Txn {
        ops: vec![ListOp::Append(0, value), ListOp::Read(0, vec![value])],
        status: Status::Committed,
        invoked: 0,
        ended: 0,
    });

    for level in [Model::ReadAtomic, Model::Causal, Model::Prefix] {
        assert!(oracle::holds(&txns, level), "{level}");
        assert!(!expected_answer(&txns, level), "{level}");
        assert_eq!(answer(&to_edn(&txns), &["--level", level.name()]), "false", "{level}");
    }
}

#[test]
fn the_levels_of_lists_agree_with_brute_force() {
    let mut histories: Vec<Vec<Txn>> = depth::seeds(3_000).map(Generator::history).collect();
    // Without a commit, the answer is unknown.
    histories.retain(|txns| txns.iter().any(|txn| txn.status == Status::Committed));
    let texts: Vec<String> = histories.iter().map(|txns| to_edn(txns)).collect();

    let by_level = LEVELS.map(|level| answers(&texts, &["--level", level.name()]));
    let strongest = answers(&texts, &["--weakest"]);

    // How many histories with an unknown outcome satisfy each number of levels.
    let mut counts: BTreeMap<usize, usize> = BTreeMap::new();
    for (index, txns) in histories.iter().enumerate() {
        let text = &texts[index];
        let named: Vec<Model> = strongest[index].split(',').filter_map(Model::named).collect();
        let mut level_count = 0;
        for (level, answers) in LEVELS.into_iter().zip(&by_level) {
            let expected = expected_answer(txns, level);
            assert_eq!(answers[index], expected.to_string(), "{level}:\n{text}");
            let is_implied = named.iter().any(|strongest| strongest.implies(level));
            assert_eq!(is_implied, expected, "{level} and --weakest, which prints {named:?}:\n{text}");
            level_count += usize::from(expected);
        }

        if txns.iter().any(|txn| txn.status == Status::Unknown) {
            *counts.entry(level_count).or_default() += 1;
        }
    }

    // Without predicates, repeatable read is the same as serializability. So five levels never hold alone.
    let reached: Vec<usize> = counts.keys().copied().collect();
    assert!(!depth::requires_coverage() || reached == [0, 1, 2, 3, 4, 6, 7], "{counts:?}");
}

#[test]
fn a_violated_level_of_lists_is_explained() {
    for (txns, level, reason) in [
        (FRACTURED_READ, "read-atomic", "T1 sees T0, but T1 misses the 1 that T0 wrote to :y"),
        (EFFECT_WITHOUT_CAUSE, "causal", "T2 depends on T1, which sees T0, but T2 misses the 1"),
        (LONG_FORK, "prefix", "the snapshots are not prefixes of one commit order\n    T"),
    ] {
        let explanation = answer(&concurrent(txns), &["--level", level, "--explain"]);
        assert_contains(&explanation, &format!("not {level}"));
        assert_contains(&explanation, reason);
    }
}

#[test]
fn a_level_of_lists_that_the_step_limit_leaves_open_is_not_named() {
    let history = concurrent(EFFECT_WITHOUT_CAUSE);
    assert_eq!(answer(&history, &["--level", "causal", "--steps", "0"]), "unknown");

    let report = json(&history, &["--weakest", "--steps", "0"]);
    assert_eq!(report["holds"], Value::Null);
    assert_eq!(
        report["strongest"],
        serde_json::json!(["cursor-stability", "read-atomic", "strong-read-committed"])
    );

    // A cycle refutes prefix consistency even if no example of it was found.
    assert_eq!(answer(&concurrent(LONG_FORK), &["--level", "prefix", "--steps", "0"]), "false");
}

#[test]
fn lists_without_real_time_get_no_level_that_needs_it() {
    let history = entry(0, "ok", "[:append :x 1]") + &entry(1, "ok", "[:r :x []]");
    assert_eq!(answer(&history, &["--weakest"]), "strong-session-serializable");

    for (options, level) in [
        (&[][..], "strong-session-serializable"),
        (&["--level", "strict-serializable"], "strong-session-serializable"),
        (&["--level", "strong-read-committed"], "strong-session-read-committed"),
        (&["--level", "serializable"], "serializable"),
    ] {
        let report = json(&history, options);
        assert_eq!(report["level"], level, "{options:?}");
        assert_eq!(report["holds"], true, "{options:?}");
    }

    let files = Files::new();
    let file = files.write("timeless.edn", history);
    let strict = output(&["check", "--model", "list-append", "--level", "strict-serializable", &file]);
    assert_contains(&stdout(&strict), "\ttrue");
    assert_contains(&stderr(&strict), "only strong-session-serializable is checked");
}
