//! Checks the command lines of the programs.

use quorate_sim::harness::command;

#[test]
fn a_mistyped_table_name_is_an_error_that_lists_the_tables() {
    for (program, table) in [
        (env!("CARGO_BIN_EXE_hashring"), "rendezvous"),
        (env!("CARGO_BIN_EXE_vclock"), "merge"),
        (env!("CARGO_BIN_EXE_phi"), "one peer"),
        (env!("CARGO_BIN_EXE_instructions"), "gossip"),
    ] {
        let output = command(program).args(["1", "rnig"]).output().expect("it starts");
        let error = String::from_utf8_lossy(&output.stderr);

        assert!(!output.status.success(), "{program}");
        assert!(error.contains("there is no table `rnig`") && error.contains(table), "{program}: {error}");
    }
}

#[test]
fn a_word_after_the_table_name_is_an_error() {
    let output =
        command(env!("CARGO_BIN_EXE_hashring")).args(["1", "ketama", "ring"]).output().expect("it starts");

    assert!(!output.status.success());
    assert!(String::from_utf8_lossy(&output.stderr).contains("unexpected argument `ring`"));
}
