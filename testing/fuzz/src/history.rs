//! Fuzzes the parsers and checkers of recorded histories.

use quorate_consistency::{
    Options, Verdict,
    format::{
        Case, Entry, FailedCas, Format, FormatError, Object, ObjectKind, Recording, Value, assemble_versions,
        independent, is_independent, read_sessions, text,
    },
    txn::{self, Level, ListOp, RegisterOp, WeakOptions, check_list_append, check_weak},
};

/// Parses arbitrary bytes in every format. They are either rejected with an existing line number, or give a
/// recording that the native format can represent. Every other format either rejects that recording or
/// round-trips it.
pub fn bytes(data: &[u8]) {
    let text = match text(data) {
        Ok(text) => text,
        Err(error) => {
            check_error_line(data, &error);
            return;
        }
    };

    for format in Format::ALL {
        let recording = match Recording::read(text, format) {
            Ok(recording) => recording,
            Err(error) => {
                check_error_line(data, &error);
                continue;
            }
        };
        assert!(!recording.entries.is_empty());

        let lines = lines(data);
        assert!(recording.entries.iter().all(|entry| (1..=lines).contains(&entry.line)));

        for to in Format::ALL {
            match recording.write(to) {
                Ok(written) => {
                    let again = Recording::read(&written, to).expect("what is written can be read");
                    assert_eq!(again.write(to).as_ref(), Ok(&written), "{format:?} to {to:?}");
                }
                // The JSON reader limits nesting to less than what values allow.
                Err(_) if to != Format::Native || depth(&recording) > 40 => {}
                Err(error) => panic!("{format:?}: {error}"),
            }
        }

        if format.is_of_sessions() {
            let sessions = read_sessions(text, format).expect("the same text");
            assert_eq!(sessions.history.transactions().len() * 2, recording.entries.len());
        }
    }

    assert_eq!(Recording::read(text, Format::guess(text)), Recording::read(text, Format::guess(text)));
}

fn lines(data: &[u8]) -> usize {
    data.split(|byte| *byte == b'\n').count()
}

fn check_error_line(data: &[u8], error: &FormatError) {
    assert!((1..=lines(data)).contains(&error.line), "{error}");
    assert!(!error.to_string().is_empty());
}

fn depth(recording: &Recording) -> usize {
    fn value_depth(value: &Value) -> usize {
        match value {
            Value::List(list) => 1 + list.iter().map(value_depth).max().unwrap_or(0),
            Value::Set(set) => 1 + set.iter().map(value_depth).max().unwrap_or(0),
            Value::Map(map) => {
                1 + map.iter().map(|(key, value)| value_depth(key).max(value_depth(value))).max().unwrap_or(0)
            }
            Value::Nil | Value::Bool(_) | Value::Int(_) | Value::Text(_) | Value::Word(_) => 0,
        }
    }

    let entries = recording.entries.iter().flat_map(|entry| [Some(&entry.value), entry.key.as_ref()]);
    entries.chain([recording.header.init.as_ref()]).flatten().map(value_depth).max().unwrap_or(0)
}

/// The largest number of operations to check, because the search can take long.
const OPERATIONS_MAX: usize = 64;
/// The largest number of search steps.
const STEPS: u64 = 3_000;

/// Each model either rejects a parsed history with an existing line number, or checks it. If the verdict
/// contains an order, that order is valid.
pub fn judged(data: &[u8]) {
    let Some((model, rest)) = data.split_first() else { return };
    let Ok(text) = text(rest) else { return };
    let Ok(recording) = Recording::read(text, Format::guess(text)) else { return };

    let mut entries = recording.entries.clone();
    if entries.len() > 2 * OPERATIONS_MAX {
        return;
    }
    if is_independent(&entries) {
        entries = independent(&entries);
    }

    let initial = || recording.header.init.clone().unwrap_or_default();
    let check_kind = |kind, init: Option<Value>| {
        check_object(&Object::new(kind, init.as_ref()).expect("a first value that fits"), &entries);
    };

    match model % 17 {
        0 => check_kind(ObjectKind::Register, Some(initial())),
        1 => check_kind(ObjectKind::CasRegister, Some(initial())),
        2 => check_object(&Object::registers(initial()), &entries),
        3 => check_kind(ObjectKind::MultiRegister, None),
        4 => check_kind(ObjectKind::Mutex, None),
        5 => check_kind(ObjectKind::Set, None),
        6 => check_kind(ObjectKind::Counter, None),
        7 => check_kind(ObjectKind::Queue, None),
        8 => check_kind(ObjectKind::UnorderedQueue, None),
        9 => check_kind(ObjectKind::Stack, None),
        10 => check_kind(ObjectKind::Kv, Some(Value::Text(String::new()))),
        11 => check_kind(ObjectKind::List, None),
        12 => check_kind(ObjectKind::Bag, None),
        13 => check_kind(ObjectKind::Log, None),
        14 => drop(assemble_versions(&entries).map_err(|error| check_error_line(rest, &error))),
        15 => match recording.transactions::<ListOp<Value, Value>>() {
            Ok(found) => drop(check_list_append(&found.history, txn::Options::default())),
            Err(error) => check_error_line(rest, &error),
        },
        _ => match recording.transactions::<RegisterOp<Value, Value>>() {
            Ok(found) => {
                for level in Level::ALL {
                    let _ = check_weak(&found.history, level, WeakOptions::default());
                }
            }
            Err(error) => check_error_line(rest, &error),
        },
    }
}

fn check_object(object: &Object, entries: &[Entry]) {
    for failed in [FailedCas::NotDone, FailedCas::Mismatch] {
        let Ok(case) = Case::new(object, entries, failed) else { continue };
        if let Verdict::Ok(witness) = case.trial(Options::default()).run(STEPS) {
            assert_eq!(case.verify(&witness), Ok(()));
        }
    }
}
