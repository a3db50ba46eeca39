//! The claims of the Raft paper as tests, named after the section that makes them. "Raft" is the extended
//! version of the 2014 paper, "thesis" is Ongaro's.
#![expect(clippy::wildcard_enum_match_arm, reason = "tests ignore irrelevant variants")]

mod admission;
mod catch_up;
mod changes;
mod clients;
mod commitment;
mod digests;
mod early;
mod elections;
mod joining;
mod lab;
mod leases;
mod long_replay;
mod ranges;
mod reads;
mod reasons;
mod replication;
mod restored;
mod scenarios;
mod snapshots;
mod stored;
mod transfer;
mod wals;
mod windows;

/// `docs/design/paper.md` says which function implements a rule. Each must exist in the file that it names.
#[test]
fn the_map_of_the_paper_names_existing_functions() {
    let folder = env!("CARGO_MANIFEST_DIR");
    let read = |path: &str| std::fs::read_to_string(format!("{folder}/{path}")).expect(path);
    let map = read("docs/design/paper.md");
    let mut checked = 0;
    for cell in map.lines().filter_map(|line| line.strip_suffix(" |")?.rsplit("| ").next()) {
        for part in cell.split("; ").filter(|part| !part.contains("the fields")) {
            let mut names = part.split('`').skip(1).step_by(2);
            let Some(file) = names.next() else { continue };
            let source = read(&format!("src/{file}"));
            for name in names {
                assert!(source.contains(&format!("fn {name}(")), "{file} has no function `{name}`");
                checked += 1;
            }
        }
    }
    assert!(checked > 40, "{checked} functions found");
}
