//! What the guide says about detecting divergence.

use std::collections::HashMap;

use quorate_service::{SnapshotError, SnapshotReader, SnapshotWriter, StateMachine, block_on};
use quorate_sim::harness::eventually;
use serde::{Deserialize, Serialize};

use super::checksum::checksum;
use crate::{
    common::{Site, stop_all},
    kinds::{quick, start_node},
};

#[derive(Serialize, Deserialize)]
enum Command {
    Open { accounts: u64 },
    Checksum { round: u64 },
}

#[derive(Default)]
struct Ledger {
    balances: HashMap<u64, u64>,
    /// A bug: this is a setting of the node, and yet `apply` uses it.
    bonus: u64,
    /// The latest round and its checksum.
    checked: Option<(u64, u64)>,
}

impl StateMachine for Ledger {
    type Command = Command;
    type Reply = ();

    fn apply(&mut self, command: Command) {
        match command {
            Command::Open { accounts } => self.balances.extend((0..accounts).map(|id| (id, self.bonus))),
            Command::Checksum { round } => self.checked = Some((round, checksum(&self.balances))),
        }
    }

    fn snapshot(&mut self, to: &mut SnapshotWriter) {
        to.write(&self.balances);
    }

    fn restore(&mut self, from: &mut SnapshotReader<'_>) -> Result<(), SnapshotError> {
        self.checked = None;
        from.read_into(&mut self.balances)
    }
}

#[test]
fn a_checksum_command_reveals_the_node_that_differs() {
    let site = Site::new();
    let nodes = [(1, 100), (2, 100), (3, 99)].map(|(id, bonus)| {
        start_node(quick(site.config(id, &[1, 2, 3])), Ledger { bonus, ..Ledger::default() }).unwrap()
    });
    eventually("a write", || block_on(nodes[0].write(Command::Open { accounts: 50 })).ok());
    eventually("a write", || block_on(nodes[0].write(Command::Checksum { round: 1 })).ok());

    let [first, second, third] = nodes
        .each_ref()
        .map(|node| eventually("a read", || block_on(node.read(|ledger| ledger.checked.unwrap())).ok()));
    assert_eq!(first, second);
    assert_ne!(first, third);
    stop_all(&nodes);
}
