//! Runs the example in three processes and kills them with SIGKILL, one after another, while lines are being
//! added. No line that a node has printed is lost, and all nodes print the same.
//!
//! The processes run this same program, so it has its own `main`.
#![allow(
    clippy::disallowed_methods,
    clippy::panic,
    clippy::print_stdout,
    clippy::unwrap_used,
    reason = "a test with processes and threads, which fails by panicking"
)]

mod node;
#[path = "../../examples/udp.rs"]
#[allow(dead_code, reason = "its main has fixed addresses")]
mod udp;

use std::process::ExitCode;

use libtest_mimic::{Arguments, Trial};
use node::Node;
use quorate_sim::ports::free_udp_addresses;

fn main() -> ExitCode {
    if node::run_if_asked() {
        return ExitCode::SUCCESS;
    }
    let mut tests = vec![Trial::test("no_printed_line_is_lost", || {
        no_printed_line_is_lost();
        Ok(())
    })];
    let arguments = Arguments::from_iter(quorate_sim::filters::apply(&mut tests, Trial::name));
    libtest_mimic::run(&arguments, tests).exit_code()
}

fn no_printed_line_is_lost() {
    let folder = tempfile::tempdir().unwrap();
    let addresses = free_udp_addresses::<3>();
    let mut nodes = [1, 2, 3].map(|id| Node::start(id, folder.path(), &addresses));
    let mut lines = (1..).map(|number| format!("line {number}"));
    for victim in [0, 1, 2, 0, 1, 2] {
        let witness = (victim + 1) % nodes.len();
        for line in lines.by_ref().take(20) {
            nodes[witness].type_line(&line);
        }
        nodes[victim].insist(&lines.next().unwrap());
        let printed = nodes[victim].kill();

        let last = lines.next().unwrap();
        nodes[witness].insist(&last);
        nodes[victim] = Node::start(victim + 1, folder.path(), &addresses);
        nodes[victim].wait_for(&last);
        assert!(nodes[victim].printed.starts_with(&printed), "node {} has lost a line", victim + 1);
        let both = nodes[victim].printed.iter().zip(&nodes[witness].printed);
        both.for_each(|(one, other)| assert_eq!(one, other, "the nodes disagree"));
    }
}
