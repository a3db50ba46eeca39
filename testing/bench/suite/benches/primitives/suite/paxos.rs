//! Proposals and linearizable reads at the leader of a Multi-Paxos log on three nodes.

use quorate_paxos::{
    Lab, NodeId, Voters,
    log::{Command, Config, Event, Log, Role},
};

use super::{Group, NODES, OPERATIONS, PAYLOAD, cluster, drive};

pub(super) fn measure(group: &mut Group<'_>) {
    for clients in [1, 64] {
        group.bench(&format!("propose, {clients} in flight"), OPERATIONS, elected, |(lab, leader)| {
            let mut applied = 0;
            drive(
                lab,
                *leader,
                clients,
                |_| Command::Propose(PAYLOAD.into()),
                |_, at, event| {
                    if at == *leader
                        && let Event::Committed { entries, .. } = &event
                    {
                        applied += entries.iter().filter_map(|entry| entry.payload.data()).count();
                    }
                    matches!(event, Event::Proposed { .. })
                },
            );
            assert_eq!(applied, OPERATIONS);
        });
        group.bench(&format!("read, {clients} in flight"), OPERATIONS, elected, |(lab, leader)| {
            drive(lab, *leader, clients, |_| Command::Read, |_, _, it| matches!(it, Event::Readable { .. }));
        });
    }
}

fn elected() -> (Lab<Log>, NodeId) {
    let mut lab = cluster(|id| Config::new(id, Voters::majority(NODES).expect("three voters")));
    let leads = |(_, event): &(_, Event)| matches!(event, Event::Role { role: Role::Leader, .. });
    let (leader, _) = lab.take_events().into_iter().rfind(leads).expect("a leader was elected");
    (lab, leader)
}
