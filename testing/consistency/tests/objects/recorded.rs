//! Recorded histories of other projects, compared with their published verdicts, and our own histories in the
//! same formats. The former are not part of this repository.

use std::{
    collections::BTreeMap,
    fmt::{Debug, Write as _},
    fs,
};

use crate::common::{
    Domain, HistoryOf, Rng, Shape,
    domains::{CasRegisters, JepsenFields, jepsen_fields},
    erased::{Erasable, ErasedSpec, erased},
    is_linearizable_by_oracle, linearizable_history, with_changed_result,
};
use quorate_consistency::{
    Malformed, Outcome, check,
    format::{
        Assembled, Entry, FailedCas, Format, FormatError, Kind, Mistake, Recorded, Value, assemble, read,
    },
    spec::{CasRegister, Counter, Kv, List, MultiRegister, Mutex, Set},
};
use quorate_sim::depth;

/// How often each kind of entry occurs in the text, counted without the parsers.
fn count_kinds(text: &str) -> BTreeMap<&'static str, usize> {
    let without_comments: String =
        text.lines().map(|line| line.split(';').next().unwrap_or("").to_owned() + "\n").collect();
    let words: Vec<_> = without_comments.split(|c: char| c.is_whitespace() || c == ',').collect();
    [":invoke", ":ok", ":fail", ":info"]
        .into_iter()
        .map(|kind| (kind, words.iter().filter(|word| **word == kind).count()))
        .collect()
}

/// Parses a text, and checks that no entry is lost.
fn read_all(text: &str, format: Format) -> Vec<Entry> {
    let entries = read(text, format).unwrap();
    let mut found = BTreeMap::from([(":invoke", 0), (":ok", 0), (":fail", 0), (":info", 0)]);
    for entry in &entries {
        let kind = match entry.kind {
            Kind::Invoke => ":invoke",
            Kind::Ok => ":ok",
            Kind::Fail => ":fail",
            Kind::Info => ":info",
        };
        *found.get_mut(kind).unwrap() += 1;
    }

    assert_eq!(found, count_kinds(text));
    entries
}

#[derive(Debug, PartialEq)]
struct Checked {
    is_linearizable: bool,
    operations: usize,
}

fn check_entries<M>(model: &M, entries: &[Entry], failed: FailedCas) -> Checked
where
    M: Recorded<Op: Debug, Ret: Debug> + Erasable + Clone,
{
    let Assembled { history, places } = assemble(model, entries, failed).unwrap();
    let operations = history.operations().len();
    assert_eq!(operations, places.len());
    let spec = ErasedSpec::new(model.clone());
    let history = erased(&history);
    let verdict = check(&spec, &history);
    if let quorate_consistency::Verdict::Ok(witness) = &verdict {
        assert_eq!(witness.verify(&spec, &history), Ok(()));
    }
    Checked { is_linearizable: verdict.is_linearizable().unwrap(), operations }
}

#[test]
#[ignore = "needs QUORATE_TEST_DATA"]
fn recorded_histories_get_their_published_verdicts() {
    let directory = quorate_subjects::test_data("histories");
    let table = fs::read_to_string(directory.join("VERDICTS.tsv")).unwrap();
    let mut files = 0;
    let mut operations = 0;
    for line in table.lines().filter(|line| !line.starts_with('#')) {
        let columns: Vec<_> = line.split('\t').collect();
        let [file, model, verdict] = columns[..] else { panic!("{line}") };
        let text = fs::read_to_string(directory.join(file)).unwrap();
        let expected = verdict == "true";
        let format = Format::guess(&text);
        let checked = match model {
            "cas-register init nil" => {
                let model = CasRegister { initial: Value::Nil };
                let entries = read_all(&text, format);
                let checked = check_entries(&model, &entries, FailedCas::NotDone);
                assert_eq!(checked, check_entries(&model, &entries, FailedCas::Mismatch), "{file}");
                checked
            }
            "cas-register init 0" => {
                let model = CasRegister { initial: Value::Int(0) };
                check_entries(&model, &read_all(&text, format), FailedCas::NotDone)
            }
            "kv get/put/append per key, missing \"\"" => {
                check_entries(&Kv::new(Some(String::new())), &read_all(&text, format), FailedCas::NotDone)
            }
            "set" => check_entries(&Set::new(), &read_all(&text, format), FailedCas::NotDone),
            "counter" => check_entries(&Counter::default(), &read_all(&text, format), FailedCas::NotDone),
            // Transactions have their own tests.
            "list-append" | "weak isolation, strongest level that holds" => continue,
            other => panic!("{file} is of a model without a test: {other}"),
        };

        assert_eq!(checked.is_linearizable, expected, "{file}");
        files += 1;
        operations += checked.operations;
    }

    println!("{files} files, {operations} operations");
    assert_eq!(files, 46);
}

#[test]
#[ignore = "needs QUORATE_TEST_DATA"]
fn etcd_logs_have_one_operation_per_invocation_line() {
    let directory = quorate_subjects::test_data("histories");
    let mut logs = 0;
    let mut invoked = 0;
    let mut unknown = 0;
    for file in fs::read_dir(directory.join("etcd")).unwrap() {
        let text = fs::read_to_string(file.unwrap().path()).unwrap();
        let counts = count_kinds(&text);
        let model = CasRegister { initial: Value::Nil };
        let history = assemble(&model, &read_all(&text, Format::Etcd), FailedCas::Mismatch).unwrap().history;
        logs += 1;
        assert_eq!(history.operations().len(), counts[":invoke"]);
        let pending = history.operations().iter().filter(|op| matches!(op.outcome, Outcome::Unknown)).count();
        assert_eq!(pending, counts[":invoke"] - counts[":ok"] - counts[":fail"]);
        invoked += counts[":invoke"];
        unknown += pending;
    }

    println!("{logs} logs, {invoked} operations, {unknown} of them pending");
    assert_eq!((logs, invoked), (37, 3_089));
}

/// Writes a history in the format of the etcd logs.
fn as_etcd_log(history: &HistoryOf<CasRegisters>, separator: &str) -> String {
    let mut text = String::new();
    for event in history.events() {
        let JepsenFields { process, kind, f, value } = jepsen_fields(history, *event);
        writeln!(text, "INFO  jepsen.util - {process}{separator}:{kind}{separator}:{f}{separator}{value}")
            .unwrap();
    }
    text
}

/// The process, the type, the operation and the value of a log line whose fields are separated by tabs.
fn log_fields(line: &str) -> [&str; 4] {
    let (_, entry) = line.split_once(" - ").unwrap();
    entry.split('\t').collect::<Vec<_>>().try_into().unwrap()
}

fn as_edn(log: &str) -> String {
    let line = |line: &str| {
        let [process, kind, f, value] = log_fields(line);
        format!("{{:process {process}, :type {kind}, :f {f}, :value {value}}}")
    };
    log.lines().map(line).collect::<Vec<_>>().join("\n")
}

fn as_json(log: &str) -> String {
    let line = |line: &str| {
        let [process, kind, f, value] = log_fields(line);
        let kind = kind.trim_start_matches(':');
        let f = f.trim_start_matches(':');
        let value = value.replace("nil", "null").replace(' ', ", ");
        format!(r#"{{"process": {process}, "type": "{kind}", "f": "{f}", "value": {value}}}"#)
    };
    log.lines().map(line).collect::<Vec<_>>().join("\n")
}

#[test]
fn generated_histories_keep_their_verdict_in_every_format() {
    let model = CasRegister { initial: Value::Int(0) };
    let mut linearizable = 0;
    let mut violations = 0;
    for seed in 0..depth::scaled(400) {
        let mut rng = Rng(seed);
        let shape = Shape { operations: 6, processes: 3, pending_percent: 10, failed_percent: 0 };
        let history = linearizable_history(&CasRegisters, &mut rng, shape);
        let history = with_changed_result(&CasRegisters, &mut rng, &history);
        let expected = is_linearizable_by_oracle(&CasRegisters.spec(), &history);
        linearizable += u32::from(expected);
        violations += u32::from(!expected);

        let tabs = as_etcd_log(&history, "\t");
        let spaces = as_etcd_log(&history, " ");
        let edn = as_edn(&tabs);
        let json = as_json(&tabs);
        let texts = [
            tabs,
            spaces,
            format!("; a comment\n[{}]\n", edn.replace('\n', ",\n ; another\n ")),
            format!("({edn}\n)"),
            format!("[\n{}\n]\n", json.replace('\n', ",\n")),
            edn,
            json,
        ];

        for text in texts {
            let entries = read(&text, Format::guess(&text)).unwrap();
            assert_eq!(entries.len(), history.events().len(), "{text}");
            let found = check_entries(&model, &entries, FailedCas::Mismatch);
            assert_eq!(found.is_linearizable, expected, "{text}");
            assert_eq!(found.operations, history.operations().len(), "{text}");
        }
    }

    if depth::is_full() {
        assert!(linearizable > 50, "{linearizable} {violations}");
        assert!(violations > 50, "{linearizable} {violations}");
    }
}

fn rejection(text: &str, format: Format) -> FormatError {
    read(text, format).expect_err(text)
}

#[test]
fn a_malformed_file_fails_with_its_line_number() {
    let good = "INFO  jepsen.util - 0\t:invoke\t:read\tnil\n";
    for bad in [
        "WARN  jepsen.util - 0 :invoke :read nil",
        "INFO  jepsen.core - 0 :invoke :read nil",
        "INFO  jepsen.util - x :invoke :read nil",
        "INFO  jepsen.util - 0 :began :read nil",
        "INFO  jepsen.util - 0 :invoke read nil",
        "INFO  jepsen.util - 0 :invoke :read",
        "INFO  jepsen.util - 0 :invoke :cas [1 2",
        "INFO  jepsen.util - 0 :invoke :cas [1 2] 3",
        "INFO  jepsen.util - 0 :invoke :write 1/2",
        "jepsen",
    ] {
        assert_eq!(rejection(&format!("{good}{bad}\n{good}"), Format::Etcd).line, 2, "{bad}");
    }

    let good = "{:process 0, :type :invoke, :f :read, :value nil}\n";
    for bad in [
        "{:process 0, :type :began, :f :read}",
        "{:process 0, :type :invoke}",
        "{:type :invoke, :f :read}",
        "{:process -1, :type :invoke, :f :read}",
        "{:process 0, :type :invoke, :f :read",
        "{:process 0, :type :invoke, :f :write :value 1/2}",
        "7",
        "]",
        "}",
    ] {
        let error = rejection(&format!("{good}{bad}"), Format::Edn);
        assert!(error.line >= 2, "{bad}: {error}");
    }

    for (text, line) in [
        ("[{:process 0, :type :invoke, :f :read}\n", 2),
        ("[{:process 0, :type :invoke, :f :read}]\n\n7", 3),
        ("(\n\n{:process 0 :type 1})", 3),
    ] {
        assert_eq!(rejection(text, Format::Edn).line, line, "{text}");
    }

    let good = "{\"process\": 0, \"type\": \"invoke\", \"f\": \"read\"}";
    for (text, line) in [
        (format!("[{good}\n{good}]"), 2),
        (format!("[{good},\n"), 2),
        (format!("[{good}\n] 1"), 2),
        (format!("{good}\n{{\"process\": 0"), 2),
        (format!("{good}\n{{\"process\": 1.5}}"), 2),
        (format!("{good}\n\n[1]"), 3),
    ] {
        assert_eq!(rejection(&text, Format::Json).line, line, "{text}");
    }
}

#[test]
fn a_file_without_entries_is_rejected() {
    for format in [Format::Edn, Format::Json, Format::Etcd] {
        assert_eq!(rejection("", format).mistake, Mistake::Empty);
        assert_eq!(rejection("\n \n", format).mistake, Mistake::Empty);
    }

    assert_eq!(rejection("[]", Format::Edn).mistake, Mistake::Empty);
    assert_eq!(rejection("[]", Format::Json).mistake, Mistake::Empty);
    assert_eq!(rejection("{:process :nemesis, :type :info, :f :start}", Format::Edn).mistake, Mistake::Empty);
}

#[test]
fn deep_nesting_is_rejected_and_long_lines_are_accepted() {
    let deep = |open: &str, close: &str| {
        format!(
            "{{:process 0, :type :invoke, :f :write, :value {}{}}}",
            open.repeat(100_000),
            close.repeat(100_000)
        )
    };

    assert_eq!(rejection(&deep("[", "]"), Format::Edn).mistake, Mistake::Deep);
    let json = deep("[", "]").replace(":process 0, :type :invoke, :f :write, :value", "\"value\":");
    assert!(matches!(rejection(&json, Format::Json).mistake, Mistake::Syntax(_)));
    let long = format!(
        "{{:process 0, :type :invoke, :f :write, :value \"{}\"}}",
        "x".repeat(depth::scaled(10 << 20))
    );
    assert_eq!(read(&long, Format::Edn).unwrap().len(), 1);
}

#[test]
fn an_entry_that_contradicts_the_model_or_the_history_fails_with_its_line_number() {
    let line = |process: u64, kind: &str, f: &str, value: &str| {
        format!("{{:process {process}, :type :{kind}, :f :{f}, :value {value}}}\n")
    };
    let invoke = line(0, "invoke", "write", "1");
    let mistake = |text: &str| {
        let entries = read(text, Format::Edn).unwrap();
        let error = assemble(&CasRegister { initial: Value::Nil }, &entries, FailedCas::NotDone).unwrap_err();
        assert_eq!(error.line, 2, "{error}");
        error.mistake
    };

    let unknown = mistake(&(invoke.clone() + &line(1, "invoke", "acquire", "nil")));
    assert_eq!(unknown, Mistake::UnknownOperation("acquire".to_owned()));
    let wrong = mistake(&(invoke.clone() + &line(1, "invoke", "cas", "[1]")));
    assert!(matches!(wrong, Mistake::WrongValue { .. }));
    assert_eq!(mistake(&(invoke.clone() + &line(0, "ok", "read", "1"))), Mistake::OtherOperation);
    let twice = mistake(&(invoke.clone() + &invoke));
    assert!(matches!(twice, Mistake::Malformed(Malformed::DoubleInvoke { process: 0, .. })));
    let not_invoked = mistake(&(invoke + &line(1, "ok", "read", "1")));
    assert_eq!(not_invoked, Mistake::Malformed(Malformed::NotInvoked { process: 1 }));
}

#[test]
fn nemesis_entries_are_skipped_and_clojure_records_are_parsed() {
    let text = "#jepsen.history.Op{:index 0, :time 5, :type :invoke, :process 0, :f :read, :value nil}
        {:process :nemesis, :type :info, :f :start, :value [:isolated #{1 2}]}
        {:process 0, :type :ok, :f :read, :value nil, :error [:a \"b\"]}";
    let entries = read(text, Format::Edn).unwrap();
    assert_eq!(entries.iter().map(|entry| entry.line).collect::<Vec<_>>(), [1, 3]);
    assert!(
        check_entries(&CasRegister { initial: Value::Nil }, &entries, FailedCas::NotDone).is_linearizable
    );
}

#[test]
fn other_models_parse_their_operations() {
    let entries = |text: &str| {
        assert_eq!(Format::guess(text), Format::Edn);
        read(text, Format::Edn).unwrap()
    };

    let op = |process: u64, f: &str, argument: &str, returned: &str| {
        format!(
            "{{:process {process} :type :invoke :f :{f} :value {argument}}} {{:process {process} :type :ok :f :{f} :value {returned}}}\n"
        )
    };

    let multi = MultiRegister::new([(Value::Word("x".to_owned()), Value::Int(0))].into());
    let txn = |seen: &str| {
        op(0, "txn", "[[:r :x nil] [:w :x 1] [:r :x nil]]", &format!("[[:r :x {seen}] [:w :x 1] [:r :x 1]]"))
    };
    assert!(check_entries(&multi, &entries(&txn("0")), FailedCas::NotDone).is_linearizable);
    assert!(!check_entries(&multi, &entries(&txn("1")), FailedCas::NotDone).is_linearizable);

    let locks = op(0, "acquire", "nil", "nil") + &op(1, "acquire", "nil", "nil");
    assert!(!check_entries(&Mutex, &entries(&locks), FailedCas::NotDone).is_linearizable);

    let list =
        |seen: &str| op(0, "append", "1", "1") + &op(1, "append", "2", "2") + &op(0, "read", "nil", seen);
    assert!(check_entries(&List::new(), &entries(&list("[1 2]")), FailedCas::NotDone).is_linearizable);
    assert!(!check_entries(&List::new(), &entries(&list("[2 1]")), FailedCas::NotDone).is_linearizable);

    let set = |seen: &str| op(0, "add", "1", "1") + &op(0, "read", "nil", seen);
    assert!(check_entries(&Set::new(), &entries(&set("#{1}")), FailedCas::NotDone).is_linearizable);
    assert!(!check_entries(&Set::new(), &entries(&set("#{1 2}")), FailedCas::NotDone).is_linearizable);
}

#[test]
fn a_multi_register_reads_the_nil_that_was_written() {
    let entries = |txns: &[&str]| {
        let mut text = String::new();
        for ops in txns {
            for kind in ["invoke", "ok"] {
                writeln!(text, "{{:process 0 :type :{kind} :f :txn :value {ops}}}").unwrap();
            }
        }
        read(&text, Format::Edn).unwrap()
    };

    let multi = MultiRegister::new([(Value::Word("x".to_owned()), Value::Nil)].into());
    for (txns, expected) in [
        (&["[[:r :x nil] [:r :y nil]]"][..], true),
        (&["[[:w :x 1]]", "[[:w :x nil]]", "[[:r :x nil]]"], true),
        (&["[[:w :x 1]]", "[[:r :x nil]]"], false),
        // The register `:y` has no initial value.
        (&["[[:w :y nil]]", "[[:w :y 1]]", "[[:r :y 1]]"], true),
        (&["[[:w :y 1]]", "[[:w :y nil]]", "[[:r :y 1]]"], false),
        (&["[[:r :y nil] [:w :y nil] [:r :y nil]]"], true),
        (&["[[:w :y 1] [:r :y nil]]"], false),
        // This false violation is the documented limit.
        (&["[[:w :y nil]]", "[[:r :y nil]]"], false),
    ] {
        assert_eq!(
            check_entries(&multi, &entries(txns), FailedCas::NotDone).is_linearizable,
            expected,
            "{txns:?}"
        );
    }
}
