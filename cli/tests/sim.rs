//! Tests `quorate sim`.

use quorate_sim::depth::{is_full, scaled};

use crate::{
    common::{assert_contains, output, quorate, stderr, stdout},
    exit_code::{FAILURE, USAGE, VIOLATION},
};

#[test]
fn sim_reports_the_number_of_plans_that_passed() {
    let seeds = scaled(60).to_string();
    for machine in ["raft", "kv"] {
        let sim = output(&["sim", machine, "--seeds", &seeds, "--nodes", "3"]);
        assert!(sim.status.success(), "{}{}", stdout(&sim), stderr(&sim));
        assert!(stdout(&sim).starts_with(&format!("{seeds} plans")), "{}", stdout(&sim));
        assert!(stdout(&sim).ends_with("no invariant was violated\n"), "{}", stdout(&sim));
    }
}

/// The plans depend on the mix. Their results depend neither on the number of threads nor on the format of
/// the output.
#[test]
fn the_fingerprint_depends_on_the_mix_and_not_on_the_threads() {
    let seeds: u64 = if is_full() { 20 } else { 2 };
    let fingerprint = |arguments: &[&str]| {
        let sim = output(&[&["sim", "raft", "--seeds", &seeds.to_string(), "--json"], arguments].concat());
        assert!(sim.status.success(), "{}", stderr(&sim));
        let summary: serde_json::Value = serde_json::from_str(&stdout(&sim)).unwrap();
        assert_eq!(summary["outcome"].as_str(), Some("passed"));
        assert_eq!(summary["plans"].as_u64(), Some(seeds));
        assert!(summary["counters"]["delivered"].as_u64().unwrap() > 100);
        summary["fingerprint"].as_str().unwrap().to_owned()
    };

    let usual = fingerprint(&["--threads", "1"]);
    assert_eq!(usual, fingerprint(&["--threads", "8"]));

    let mixes = ["all", "calm", "uniform", "swarm", "targeted", "swizzle", "ladder", "priority"];
    let mixes = if is_full() { &mixes[..] } else { &mixes[..2] };
    let mut all: Vec<_> = mixes.iter().map(|mix| fingerprint(&["--mix", mix])).collect();
    all.push(usual);
    all.sort();
    all.dedup();
    assert_eq!(all.len(), mixes.len() + 1);
}

#[test]
fn a_failing_plan_is_shrunk_drawn_and_saved() {
    let folder = tempfile::tempdir().unwrap();
    let plan = folder.path().join("too-much.plan");
    let text = "quorate plan 2
seed 5
loss 1000ppm
fault at 500ms: wipe n1 down 1s
fault at 600ms: cut n1 -> n2 for 1s
fault at 700ms: wipe n2 down 1s
command 100ms n1 0
command 200ms n2 1
";
    std::fs::write(&plan, text).unwrap();

    let sim =
        quorate(&["sim", "raft", "--plan", plan.to_str().unwrap(), "--html", "run.html", "--shrink", "400"])
            .current_dir(&folder)
            .output()
            .unwrap();
    assert_eq!(sim.status.code(), Some(VIOLATION));
    assert_contains(&stderr(&sim), "--plan raft-5.plan");
    assert_contains(&stdout(&sim), "3 faults, 2 commands");
    assert_contains(&stdout(&sim), "2 faults, 0 commands");

    let page = std::fs::read_to_string(folder.path().join("run.html")).unwrap();
    assert!(page.starts_with("<!doctype html>"));
    assert!(page.contains("unrecoverable: n1,n2 lost their disks"));

    let saved = std::fs::read_to_string(folder.path().join("raft-5.plan")).unwrap();
    assert!(saved.starts_with("quorate plan 2\n"), "{saved}");
    assert_eq!(saved.matches("wipe").count(), 2, "{saved}");
}

#[test]
fn the_file_extension_selects_the_export_format() {
    let folder = tempfile::tempdir().unwrap();
    let exported = |machine: &str, name: &str| {
        let file = folder.path().join(name);
        let sim =
            output(&["sim", machine, "--seeds", "1", "--first", "3", "--export", file.to_str().unwrap()]);
        assert!(sim.status.success(), "{}", stderr(&sim));
        std::fs::read_to_string(file).unwrap()
    };
    assert!(exported("raft", "a.edn").starts_with("{:type :invoke, :f :"));
    assert!(exported("kv", "a.json").contains("\"ClientId\""));
    assert!(exported("raft", "a.log").contains("\nn1 {\"n1\": 1}"));

    let unknown = output(&["sim", "raft", "--seeds", "1", "--export", "a.txt"]);
    assert_eq!(unknown.status.code(), Some(FAILURE), "{}", stderr(&unknown));
    assert!(stderr(&unknown).contains("hint: "), "{}", stderr(&unknown));
}

#[test]
fn explore_exhausts_a_small_scope() {
    let sim = output(&["sim", "raft", "--explore", "nodes 2, wakes 1, crashes 0", "--json"]);
    assert!(sim.status.success(), "{}", stderr(&sim));
    let summary: serde_json::Value = serde_json::from_str(&stdout(&sim)).unwrap();
    assert!(summary["closed"].as_bool().unwrap(), "{summary}");
    assert!(summary["states"].as_u64().unwrap() > 10, "{summary}");
    let wrong = output(&["sim", "raft", "--explore", "nodes 2, wishes 1"]);
    assert_eq!(wrong.status.code(), Some(USAGE));
    assert_contains(&stderr(&wrong), "wishes");
}

#[test]
fn a_malformed_plan_is_rejected() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("no.plan");
    std::fs::write(&file, "to be or not to be").unwrap();
    let sim = output(&["sim", "raft", "--plan", file.to_str().unwrap()]);
    assert_eq!(sim.status.code(), Some(FAILURE));
    assert_contains(&stderr(&sim), "no.plan");
    assert_contains(&stderr(&sim), "hint: ");
}
