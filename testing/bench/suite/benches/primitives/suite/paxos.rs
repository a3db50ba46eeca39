//! Proposals and linearizable reads at the leader of a Multi-Paxos log on three nodes.

use quorate_paxos::{
    Lab, NodeId, Voters,
    log::{Command, Config, Event, Log, Role},
};

use super::{Group, NODES, OPERATIONS, PAYLOAD, drive, new_log};

pub(super) fn measure(group: &mut Group<'_>) {
    for clients in [1, 64] {
        group.bench(&format!("propose, {clients} in flight"), OPERATIONS, elected, |(lab, leader)| {
            propose(lab, *leader, clients);
        });
        group.bench(&format!("read, {clients} in flight"), OPERATIONS, elected, |(lab, leader)| {
            drive(
                lab,
                *leader,
                clients,
                |_| Command::Read,
                |_, _, event| matches!(event, Event::Readable { .. }),
            );
        });
    }
}

fn propose(lab: &mut Lab<Log>, leader: NodeId, clients: usize) {
    let mut applied = 0;
    let command = |_| Command::Propose(PAYLOAD.into());
    drive(lab, leader, clients, command, |_, node, event| {
        if node == leader
            && let Event::Committed { entries, .. } = &event
        {
            applied += entries.iter().filter_map(|entry| entry.payload.data()).count();
        }
        matches!(event, Event::Proposed { .. })
    });

    assert_eq!(applied, OPERATIONS);
}

/// A cluster after its election, and its leader.
fn elected() -> (Lab<Log>, NodeId) {
    let config = |id| Config::new(id, Voters::majority(NODES).expect("three voters"));
    let mut lab = new_log(config, Command::NewCluster);
    let is_leader = |(_, event): &(_, Event)| matches!(event, Event::Role { role: Role::Leader, .. });
    let (leader, _) = lab.take_events().into_iter().rfind(is_leader).expect("a leader was elected");
    (lab, leader)
}
