//! Tests `quorate check` on the histories that the simulator exports.

use std::{fs, path::Path};

use quorate_consistency::spec::{CasOp, CasRet};
use quorate_machine::{Tag, Time};
use quorate_sim::{Call, History, Kind, depth::is_full, export::Exported};
use quorate_subjects::replicas::{FOLLOWER_READS, PRIMARY_READS, Replicas, Trouble, history, plan};
use tempfile::TempDir;

use crate::{
    common::{assert_contains, output, stderr, stdout},
    exit_code::{BAD_INPUT, SUCCESS, VIOLATION},
};

/// Checks a file. Returns the verdict with its explanation, and the exit code.
fn check(model: &[&str], file: &Path) -> (String, Option<i32>) {
    let result = output(&[&["check", "--model"], model, &["--explain", file.to_str().unwrap()]].concat());
    let text = stdout(&result);
    let (name, verdict) = text.split_once('\t').unwrap_or_else(|| panic!("{text}{}", stderr(&result)));
    assert_eq!(name, file.to_str().unwrap());
    (verdict.to_owned(), result.status.code())
}

#[test]
fn exported_histories_of_raft_and_the_store_are_linearizable() {
    let folder = TempDir::new().unwrap();
    let (seeds, files_min) = if is_full() { (8, 10) } else { (2, 2) };
    let mut files = 0;
    for (machine, models) in [
        ("raft", [&["register", "--init", "0"][..], &["cas-register", "--init", "0"]]),
        ("kv", [&["kv"], &["kv", "--failed-cas", "not-done"]]),
    ] {
        for (seed, extension) in (0..seeds).zip(["edn", "json"].into_iter().cycle()) {
            let file = folder.path().join(format!("{machine}-{seed}.{extension}"));
            let seed = seed.to_string();
            let arguments = ["--seeds", "1", "--first", &seed, "--export", file.to_str().unwrap()];
            let sim = output(&[&["sim", machine][..], &arguments].concat());
            assert!(sim.status.success(), "{}", stderr(&sim));

            // A history in which nothing succeeded would have the verdict `unknown`.
            let success_marker = if extension == "edn" { ":ok" } else { "\"Output\":{" };
            if !fs::read_to_string(&file).unwrap().contains(success_marker) {
                continue;
            }

            for model in models {
                assert_eq!(
                    check(model, &file),
                    ("true\n".to_owned(), Some(SUCCESS)),
                    "{machine} {seed} {extension}"
                );
            }

            files += 1;
        }
    }

    println!("{files} of {} files had answers", 2 * seeds);
    assert!(files >= files_min);
}

/// Reads from followers can be stale, and the exported file is enough to show that. Reads from the primary
/// are linearizable.
#[test]
fn a_stale_read_is_found_in_the_file() {
    let folder = TempDir::new().unwrap();
    let mut stale = 0;
    let mut fresh = 0;
    for (scheme, is_linearizable) in [(FOLLOWER_READS, false), (PRIMARY_READS, true)] {
        for seed in 0..4 {
            let replicas = Replicas { scheme, roams: false, steps: None };
            let recorded = history(&replicas, &plan(seed, Trouble::None));
            for (extension, text) in [("edn", recorded.jepsen()), ("json", recorded.porcupine())] {
                let file = folder.path().join(format!("{seed}.{extension}"));
                fs::write(&file, text).unwrap();
                let (verdict, code) = check(&["kv"], &file);

                if is_linearizable {
                    assert_eq!(verdict, "true\n");
                    assert_eq!(code, Some(SUCCESS));
                    fresh += 1;
                } else {
                    assert!(verdict.starts_with("false\n"), "{verdict}");
                    assert_eq!(code, Some(VIOLATION), "{verdict}");
                    assert_contains(&verdict, "`get` cannot return");
                    stale += 1;
                }
            }
        }
    }

    assert_eq!(stale, 8);
    assert_eq!(fresh, 8);
}

/// Writes a history in Jepsen's and in Porcupine's format, and returns both files.
fn export<Op: Exported>(folder: &TempDir, name: &str, history: &History<Op>) -> [std::path::PathBuf; 2] {
    [("edn", history.jepsen()), ("json", history.porcupine())].map(|(extension, text)| {
        let file = folder.path().join(format!("{name}.{extension}"));
        fs::write(&file, text).unwrap();
        file
    })
}

/// A failed compare-and-set has found another value. One with an unknown outcome may have been executed.
#[test]
fn an_exported_cas_register_history_keeps_its_verdict() {
    let folder = TempDir::new().unwrap();
    let mut history = History::new();
    let mut push = |client, kind, op, ret: Option<CasRet<u64>>| {
        history.push(Tag(client), kind, Call { op, ret }, Time::ZERO);
    };
    let swap = |from, to| CasOp::Cas { from, to };

    for (client, op, ret) in [
        (1, CasOp::Read, CasRet::Value(0)),
        (2, swap(0, 5), CasRet::Swapped(true)),
        (3, swap(0, 6), CasRet::Swapped(false)),
    ] {
        push(client, Kind::Invoke, op.clone(), None);
        push(client, Kind::Ok, op, Some(ret));
    }

    push(4, Kind::Invoke, swap(5, 7), None);
    push(4, Kind::Info, swap(5, 7), None);
    push(5, Kind::Invoke, CasOp::Read, None);
    push(5, Kind::Ok, CasOp::Read, Some(CasRet::Value(7)));
    for file in export(&folder, "good", &history) {
        assert_eq!(check(&["cas-register", "--init", "0"], &file), ("true\n".to_owned(), Some(SUCCESS)));
    }

    history.push(Tag(6), Kind::Invoke, Call::asked(CasOp::Read), Time::ZERO);
    history.push(Tag(6), Kind::Ok, Call::answered(CasOp::Read, CasRet::Value(5)), Time::ZERO);
    for file in export(&folder, "bad", &history) {
        let (verdict, _) = check(&["cas-register", "--init", "0"], &file);
        assert!(verdict.starts_with("false\n"));
    }
}

#[test]
fn malformed_porcupine_events_are_rejected() {
    let folder = TempDir::new().unwrap();
    for (text, expected_error) in [
        (r#"{"events": [{"Kind": false, "Value": {"f": "get"}}]}"#, "a ClientId that is a number"),
        (r#"{"events": [{"ClientId": 0, "Kind": 1, "Value": {"f": "get"}}]}"#, "a Kind: false for a call"),
        (r#"{"events": [{"ClientId": 0, "Kind": false, "Value": {"value": 3}}]}"#, "a Value with an f"),
        (r#"{"events": []}"#, "there are no operations"),
    ] {
        let file = folder.path().join("no.json");
        fs::write(&file, text).unwrap();
        let result = output(&["check", "--model", "kv", file.to_str().unwrap()]);
        assert_eq!(result.status.code(), Some(BAD_INPUT), "{text}");
        assert_eq!(stdout(&result), "", "{text}");
        assert_contains(&stderr(&result), "line 1: ");
        assert_contains(&stderr(&result), expected_error);
    }
}
