//! Tests of the recipes in the saga guide.
#![allow(clippy::wildcard_enum_match_arm, reason = "the recipes need no other events")]
#![allow(
    clippy::disallowed_types,
    clippy::unwrap_used,
    reason = "steps read the clock, and a test fails by panicking"
)]

mod approval;

/// The file has the guide's code between its header and its test.
#[test]
fn the_guide_has_the_tested_code_of_an_approval() {
    let (_, rest) = include_str!("pages/approval.rs").split_once("\n\n").unwrap();
    let (code, _) = rest.split_once("\n#[test]").unwrap();
    assert!(include_str!("../docs/sagas.md").contains(&format!("```rust\n{code}```\n")));
}
