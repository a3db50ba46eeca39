//! Proposals and linearizable reads at the leader of three `RaftNode`s.

use quorate_raft::{
    Lab, NodeId, Role,
    node::{Builder, Command, Event, RaftNode},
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

fn propose(lab: &mut Lab<RaftNode>, leader: NodeId, clients: usize) {
    let mut applied = 0;
    let command = |_| Command::Propose(PAYLOAD.into());
    drive(lab, leader, clients, command, |_, node, event| {
        if node == leader
            && let Event::Committed { entries, .. } = &event
        {
            applied += entries.data().count();
        }
        matches!(event, Event::Proposed { .. })
    });

    assert_eq!(applied, OPERATIONS);
}

/// A cluster after its election, and its leader.
fn elected() -> (Lab<RaftNode>, NodeId) {
    let builder = |id| Builder::new(id, NODES.map(|id| (id, id.to_string()))).expect("three members");
    let mut lab = new_log(builder, Command::NewCluster);
    let is_leader = |(_, event): &(_, Event)| matches!(event, Event::Role { role: Role::Leader, .. });
    let (leader, _) = lab.take_events().into_iter().rfind(is_leader).expect("a leader was elected");
    (lab, leader)
}
