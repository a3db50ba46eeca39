//! Identities and voters with WAL ids, in the Paxos log and the registers. `19d07216/write_paxos.rs` wrote them.

use std::time::Duration;

use quorate_machine::NodeId;
use quorate_paxos::{
    Voters,
    identity::WalId,
    log::{Command, Config, Event, Log},
    registers::{self, Registers},
};

use crate::primitives::from_checkpoints;

const NODES: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];
const WAIT: Duration = Duration::from_secs(3);

/// The replaced node is needed for the quorum. Node 1 has the voters in its snapshot, and node 2 in its log.
#[test]
fn a_log_continues_with_a_replaced_wal() {
    for (file, is_upgraded) in [("19d07216/paxos.records", false), ("19d07216/paxos-upgraded.records", true)]
    {
        for other in [NODES[0], NODES[1]] {
            let mut lab = from_checkpoints::<Log>(file);
            for id in [other, NODES[2]] {
                lab.start(id, Config::new(id, Voters::majority(NODES).unwrap())).unwrap();
            }
            lab.submit(other, Command::Propose("third".into()));
            lab.run(WAIT);

            let mut state = Vec::new();
            for (_, event) in lab.take_events().into_iter().filter(|(id, _)| *id == other) {
                if let Event::Restore { snapshot } = event {
                    state = snapshot.parts().concat();
                } else if let Event::Committed { entries, .. } = event {
                    state.extend(entries.data().flatten());
                }
            }
            assert_eq!(state, b"firstsecondthird", "{file}");
            assert_eq!(lab.node(other).unwrap().identity().own.wal == WalId::ZERO, is_upgraded);
        }
    }
}

#[test]
fn registers_keep_their_cluster() {
    let mut lab = from_checkpoints::<Registers>("19d07216/registers.records");
    for id in [NODES[1], NODES[2]] {
        lab.start(id, registers::Config::new(id, Voters::majority(NODES).unwrap())).unwrap();
    }

    let tag = lab.submit(NODES[1], registers::Command::Read { key: "color".into() });
    let expected = registers::Event::Value { tag, version: 1, value: Some("green".into()) };
    assert_eq!(lab.next_event(WAIT), Some((NODES[1], expected)));
}
