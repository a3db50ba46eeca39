//! Two pages show an example, from its first `use` to its end.

fn assert_shows(page: &str, example: &str) {
    let code = &example[example.find("use ").unwrap()..];
    assert!(page.contains(&format!("```rust,no_run\n{code}```\n")));
}

#[test]
fn the_readme_shows_the_example_as_it_is() {
    assert_shows(include_str!("../README.md"), include_str!("../examples/counter.rs"));
}

#[test]
fn the_page_about_sagas_shows_the_example_as_it_is() {
    assert_shows(include_str!("../docs/sagas.md"), include_str!("../examples/order.rs"));
}
