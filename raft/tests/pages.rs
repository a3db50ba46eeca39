//! Tests of the recipes in the guides.

mod preferred_leader;
mod results;
mod tables;
mod without_wal;

/// Each of these files has a page's code between its header and its test.
#[test]
fn the_pages_have_the_tested_code() {
    let guide = include_str!("../docs/guide.md");
    let topics = include_str!("../docs/advanced-topics.md");

    for (page, file) in [
        (guide, include_str!("pages/preferred_leader.rs")),
        (guide, include_str!("pages/results.rs")),
        (topics, include_str!("pages/tables.rs")),
    ] {
        let (header, rest) = file.split_once("\n\n").unwrap();
        let (code, _) = rest.split_once("\n#[test]").unwrap();
        assert!(page.contains(&format!("```rust\n{code}```\n")), "the page differs from:\n{header}");
    }
}
