//! The examples `counter` and `machines` keep running after a mistyped line.

use quorate_sim::harness::{Process, child};

use crate::certificates;

/// No other node connects, so any port will do.
const ADDRESS: &str = "127.0.0.1:0";

pub(crate) fn counter_skips_bad_lines() {
    let directory = tempfile::tempdir().unwrap();
    let mut command = child("counter example");
    command.current_dir(&directory).arg(ADDRESS);

    let (node, _) = Process::server(&mut command);
    assert!(node.line().contains("`new`"));
    skips_bad_lines(node);
}

pub(crate) fn machines_skips_bad_lines() {
    let directory = tempfile::tempdir().unwrap();
    certificates::issue(directory.path(), "quorate", 1);
    let mut command = child("machines example");
    command.current_dir(&directory).args(["1", "certificates-1", ADDRESS]);

    skips_bad_lines(Process::interactive(&mut command));
}

fn skips_bad_lines(node: Process) {
    node.send(b"1\xfc");
    assert!(node.line().starts_with("not an integer"));
    assert!(node.ask("one").starts_with("not an integer"));

    assert_eq!(node.ask("new"), "0");
    assert_eq!(node.ask("2\r"), "2");
    node.finish();
}
