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
fn the_leadership_moves_to_the_preferred_node() -> Result<(), Box<dyn std::error::Error>> {
    use quorate_raft::{Builder, Lab};

    let members = [(NodeId(1), "a:7000"), (NodeId(2), "b:7000"), (NodeId(3), "c:7000")];
    let mut lab: Lab<RaftNode> = Lab::new();
    for (id, _) in members {
        lab.start(id, Builder::new(id, members)?)?;
    }
    lab.submit(NodeId(1), Command::NewCluster);
    lab.submit(NodeId(1), Command::Campaign);

    for _ in 0..3 {
        lab.run(Duration::from_secs(2));
        for (id, _) in members {
            if let Some(command) = prefer(lab.node(id).ok_or("it is down")?, lab.now(), NodeId(3)) {
                lab.submit(id, command);
            }
        }
    }
    assert_eq!(lab.node(NodeId(1)).and_then(RaftNode::leader), Some(NodeId(3)));
    Ok(())
}
