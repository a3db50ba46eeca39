//! The code of "A preferred leader" in the guide.

use std::time::Duration;

use quorate_raft::{Command, NodeId, RaftNode, Time};

fn prefer(node: &RaftNode, now: Time, preferred: NodeId) -> Option<Command> {
    let progress = node.progress().find(|peer| peer.id == preferred)?; // only a leader has it

    // A transfer to a lagging node would delay writes.
    let is_responsive = now.since(progress.last_contact?) < Duration::from_millis(200);
    let lag = node.status().last.index.distance_from(progress.matched);
    if is_responsive && lag < 100 {
        return Some(Command::TransferLeadership(Some(preferred)));
    }
    None
}

#[test]
fn the_leadership_moves_to_the_preferred_node() {
    use quorate_subjects::raft::started_lab;

    use crate::node::{A, B, C, builder, node};

    let mut lab = started_lab(0, &[A, B, C], builder);
    lab.submit(A, Command::Campaign);

    for _ in 0..3 {
        lab.run(Duration::from_secs(2));
        for id in [A, B, C] {
            if let Some(command) = prefer(node(&lab, id), lab.now(), C) {
                lab.submit(id, command);
            }
        }
    }
    assert_eq!(node(&lab, A).leader(), Some(C));
}
