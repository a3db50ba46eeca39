//! Jepsen's independent keys: values that are pairs of a key and a value.

use std::collections::BTreeMap;

use quorate_consistency::{
    Options,
    format::{
        Case, Entry, FailedCas, Format, Kind, Object, ObjectKind, Value, independent, is_independent, read,
    },
};
use quorate_sim::depth;

use crate::common::{
    Domain, Rng, Shape,
    domains::{CasRegisters, JepsenFields, jepsen_fields},
    is_linearizable_by_oracle, linearizable_history, with_changed_result,
};

fn line(process: usize, kind: &str, f: &str, value: &str) -> String {
    format!("{{:process {process}, :type :{kind}, :f :{f}, :value {value}}}\n")
}

#[test]
fn each_key_is_an_object_of_its_own() {
    let mut linearizable = 0;
    let mut violations = 0;
    for seed in 0..depth::scaled(400) {
        let mut rng = Rng(seed);
        let shape = Shape { operations: 6, processes: 2, pending_percent: 10, failed_percent: 0 };
        let mut histories = Vec::new();
        for _ in 0..3 {
            let history = linearizable_history(&CasRegisters, &mut rng, shape);
            histories.push(if rng.chance(30) {
                with_changed_result(&CasRegisters, &mut rng, &history)
            } else {
                history
            });
        }

        let expected =
            histories.iter().all(|history| is_linearizable_by_oracle(&CasRegisters.spec(), history));
        linearizable += u32::from(expected);
        violations += u32::from(!expected);

        let mut text = String::new();
        for (key, history) in histories.iter().enumerate() {
            for event in history.events() {
                let JepsenFields { process, kind, f, value } = jepsen_fields(history, *event);
                // A pair may be printed with or without a tag.
                let tag = ["", "#jepsen.independent/tuple ", "#clojure.lang.MapEntry "][process % 3];
                let unique_process = key * 100 + process;
                text += &line(unique_process, kind, f, &format!("{tag}[:k{key} {value}]"));
            }
        }

        let entries = read(&text, Format::guess(&text)).unwrap();
        assert!(is_independent(&entries));
        let entries = independent(&entries);
        let object = Object::new(ObjectKind::CasRegister, Some(&Value::Int(0))).unwrap();
        let case = Case::new(&object, &entries, FailedCas::Mismatch).unwrap();
        let verdict = case.trial(Options::default()).run(u64::MAX);
        assert_eq!(verdict.is_linearizable(), Some(expected), "{text}");

        let mut invocations_by_key: BTreeMap<_, usize> = BTreeMap::new();
        for entry in entries.iter().filter(|entry| entry.kind == Kind::Invoke) {
            *invocations_by_key.entry(entry.key.clone().unwrap()).or_default() += 1;
        }
        assert_eq!(invocations_by_key.into_values().collect::<Vec<_>>(), [shape.operations; 3]);
    }

    println!("{linearizable} linearizable, {violations} not");
    if depth::is_full() {
        assert!(linearizable > 50);
        assert!(violations > 50);
    }
}

#[test]
fn is_independent_is_false_for_histories_of_a_single_object() {
    let has_independent_keys = |lines: &[(&str, &str)]| {
        let text: String =
            lines.iter().enumerate().map(|(process, (f, value))| line(process, "invoke", f, value)).collect();
        is_independent(&read(&text, Format::Edn).unwrap())
    };

    assert!(has_independent_keys(&[("read", "[1 nil]"), ("cas", "[1 [2 3]]"), ("write", "[1 2]")]));
    assert!(
        !has_independent_keys(&[("cas", "[2 3]"), ("write", "[1 2]")]),
        "a compare-and-set is a pair itself"
    );
    assert!(!has_independent_keys(&[("read", "nil"), ("write", "[1 2]")]), "a value may be a pair");
    assert!(!has_independent_keys(&[("txn", "[[:r 1 nil] [:w 1 2]]")]));
    assert!(!has_independent_keys(&[("read", "[1 2 3]")]));
    assert!(!is_independent(&[]));
    let keyed = "{:process 0, :type :invoke, :f :put, :key 1, :value [1 2]}";
    assert!(!is_independent(&read(keyed, Format::Edn).unwrap()), "the entry already has a key");
}

#[test]
fn independent_moves_the_first_element_of_a_pair_into_the_key() {
    let entries =
        read(&(line(0, "invoke", "read", "[7 nil]") + &line(0, "info", "read", ":timeout")), Format::Edn);
    let keyed_entries = independent(&entries.unwrap());
    let parts = |entry: &Entry| (entry.key.clone(), entry.value.clone());
    assert_eq!(parts(&keyed_entries[0]), (Some(Value::Int(7)), Value::Nil));
    assert_eq!(parts(&keyed_entries[1]), (None, Value::Word("timeout".to_owned())), "an error is no pair");
}
