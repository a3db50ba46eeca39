//! The design page describes the code as it is.

#[path = "../../testing/subjects/tests/pages/functions.rs"]
mod functions;

#[test]
fn the_design_page_names_existing_functions() {
    let count = functions::count_existing("docs/design/log.md", "src/log");
    assert!(count >= 20, "only {count} functions were found");
}
