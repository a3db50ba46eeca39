//! Compares commands and their error lines with those of a running Redis 7.0.

use bytes::Bytes;
use quorate_kv::{
    End, Expiry, Operation, Query, Reply, SetAnswer,
    command::{self, Arity, CommandError, Local, Request, TABLE},
};

fn parse(line: &str) -> Result<Request, CommandError> {
    let words: Vec<Bytes> = line.split(' ').map(|word| Bytes::from(word.to_owned())).collect();
    command::parse(&words)
}

#[test]
fn error_lines_are_those_of_redis() {
    let cases = include_str!("errors.txt");
    let mut tried = 0;
    for case in cases.lines().filter(|line| !line.is_empty()) {
        let (line, expected) = case.split_once(" => ").unwrap();
        let error = parse(line).expect_err(line);
        assert_eq!(error.to_string(), expected, "{line}");
        tried += 1;
    }

    assert!(tried > 50, "only {tried} cases");
}

/// Redis has no such error. There, a long pattern on a long key stops the server.
#[test]
fn a_pattern_over_the_length_limit_is_rejected() {
    for command in ["KEYS", "SCAN 0 MATCH"] {
        assert!(parse(&format!("{command} {}", "*".repeat(1_000))).is_ok());
        let rejected = parse(&format!("{command} {}", "*".repeat(1_001)));
        assert_eq!(rejected, Err(CommandError::PatternTooLong { max: 1_000 }), "{command}");
    }
}

#[test]
fn every_command_rejects_a_wrong_number_of_arguments() {
    for spec in TABLE {
        let (fewest, exact) = match spec.arity {
            Arity::Exactly(words) => (usize::from(words), true),
            Arity::AtLeast(words) => (usize::from(words), false),
        };

        let arity = Err(CommandError::Arity { command: spec.name });
        let with_words = |count: usize| spec.name.to_owned() + &" 1".repeat(count - 1);
        if fewest > 1 {
            assert_eq!(parse(&with_words(fewest - 1)), arity, "{} with too few words", spec.name);
        }
        if exact {
            assert_eq!(parse(&with_words(fewest + 1)), arity, "{} with too many words", spec.name);
        }
    }
}

#[test]
fn names_are_unique_and_known_in_any_case() {
    for spec in TABLE {
        assert_eq!(TABLE.iter().filter(|other| other.name == spec.name).count(), 1, "{}", spec.name);
        let found = command::find(spec.name.to_uppercase().as_bytes()).unwrap();
        assert_eq!(found.name, spec.name);
    }
}

#[test]
fn set_options_select_the_expiry_and_the_reply() {
    let set = |line: &str| match parse(line) {
        Ok(Request::Write(Operation::Set(set))) => set,
        other => panic!("{line}: {other:?}"),
    };
    assert_eq!(set("set k v").expiry, Expiry::Never);
    assert_eq!(set("SET k v ex 2").expiry, Expiry::Ends(End::AfterMs(2_000)));
    assert_eq!(set("SET k v PX 2").expiry, Expiry::Ends(End::AfterMs(2)));
    assert_eq!(set("SET k v EXAT 2").expiry, Expiry::Ends(End::AtMs(2_000)));
    assert_eq!(set("SET k v PXAT 2").expiry, Expiry::Ends(End::AtMs(2)));
    assert_eq!(set("SET k v KEEPTTL XX GET").expiry, Expiry::Keep);
    assert_eq!(set("SET k v GET NX").answer, SetAnswer::Previous);
    assert_eq!(set("SETNX k v").answer, SetAnswer::Flag);
}

#[test]
fn commands_are_parsed_as_reads_writes_or_local_replies() {
    assert_eq!(parse("GET k"), Ok(Request::Read(Query::Get { key: "k".into() })));
    assert_eq!(parse("decrby k 3"), Ok(Request::Write(Operation::Increment { key: "k".into(), by: -3 })));
    assert_eq!(parse("PING"), Ok(Request::Local(Local::Answer(Reply::Simple("PONG".into())))));
    assert_eq!(parse("COMMAND COUNT"), Ok(Request::Local(Local::Answer(Reply::count(TABLE.len())))));
}

/// One transaction can have tens of thousands of them, and each reply takes tens of kilobytes.
#[test]
fn descriptions_of_commands_are_created_only_for_the_reply() {
    let description = |line: &str| match parse(line) {
        Ok(Request::Local(Local::Describe(description))) => description,
        other => panic!("{line}: {other:?}"),
    };
    for line in ["COMMAND", "COMMAND DOCS", "COMMAND LIST"] {
        description(line);
    }

    let Reply::Array(described) = description("COMMAND INFO get nope").reply() else { panic!("no array") };
    let [Reply::Array(get), Reply::Nil] = &described[..] else { panic!("{described:?}") };
    assert_eq!(get[..2], [Reply::bulk("get"), Reply::Integer(2)]);
}
