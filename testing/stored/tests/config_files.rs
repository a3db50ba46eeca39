//! The settings of all primitives and of the runtime in configuration files.

mod every_type;
mod forms;
mod loaders;
mod runtime;

/// `quorate-hashring` depends on none of our crates, and a package cannot include a file of another one.
#[test]
fn hashring_has_exact_copies_of_the_shared_code() {
    assert_eq!(
        include_str!("../../../hashring/src/serial/variant.rs"),
        include_str!("../../../phi-detector/src/serial/variant.rs")
    );
}
