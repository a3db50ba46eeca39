//! Nodes that run as "A node without a WAL" in the advanced topics describes.
#![allow(clippy::cast_possible_truncation, reason = "the ids are below 3")]

use std::time::Duration;

use quorate_raft::{
    Builder, Change, Command, Effect, Event, Image, NodeId, RaftNode, Seed, Stepper, Time, Waiting,
};

type Result<T> = std::result::Result<T, Box<dyn std::error::Error>>;

struct Node {
    raft: Stepper<RaftNode>,
    /// All proposals, concatenated.
    state: Vec<u8>,
}

fn start(id: u64, now: Time) -> Result<Node> {
    let members = [(NodeId(0), "a:7000"), (NodeId(1), "b:7000"), (NodeId(2), "c:7000")];
    let seed = Seed::from_parts(7, now.as_nanos());
    let raft = Stepper::new(Builder::new(NodeId(id), members)?.start(Image::default(), seed, now)?);
    Ok(Node { raft, state: Vec::new() })
}

/// Runs the nodes for three seconds.
fn run(nodes: &mut [Node], now: &mut Time) {
    for _ in 0..300 {
        *now += Duration::from_millis(10);
        for at in 0..nodes.len() {
            while let Some(effect) = nodes[at].raft.poll(*now) {
                let Node { raft, state } = &mut nodes[at];
                match effect {
                    Effect::Send { to, message } => {
                        nodes[to.0 as usize].raft.receive(*now, NodeId(at as u64), message);
                    }
                    Effect::Persist { ticket: Some(ticket), .. } => raft.persisted(*now, ticket),
                    Effect::Emit(Event::Committed { entries, .. }) => state.extend(entries.data().flatten()),
                    Effect::Emit(Event::Restore { snapshot }) => *state = snapshot.parts().concat(),
                    Effect::Emit(Event::SnapshotNeeded { upto }) => {
                        raft.submit(*now, Command::Compact { upto, state: state.clone().into() });
                    }
                    Effect::Emit(_) | Effect::Persist { .. } => {}
                }
            }
        }
    }
}

#[test]
fn a_cluster_survives_a_rolling_restart_but_not_two_concurrent_ones() -> Result<()> {
    let mut now = Time::ZERO;
    let mut nodes = [start(0, now)?, start(1, now)?, start(2, now)?];
    nodes[0].raft.submit(now, Command::NewCluster);
    nodes[0].raft.submit(now, Command::Propose("x".into()));
    run(&mut nodes, &mut now);

    // The state survives a rolling restart, if each node is removed and added again.
    for id in [0, 1, 2].map(NodeId) {
        nodes[id.0 as usize] = start(id.0, now)?;
        run(&mut nodes, &mut now);
        assert_eq!(nodes[id.0 as usize].raft.machine().waiting(), Some(Waiting::Replacement));

        for change in [Change::Remove { id }, Change::AddVoter { id, address: "new:7000".into() }] {
            nodes[(id.0 as usize + 1) % 3].raft.submit(now, Command::ChangeMembership(vec![change]));
            run(&mut nodes, &mut now);
        }
    }
    assert!(nodes.iter().all(|node| node.state == b"x" && node.raft.machine().waiting().is_none()));

    // After two concurrent restarts, the cluster stays down.
    nodes[0] = start(0, now)?;
    nodes[1] = start(1, now)?;
    run(&mut nodes, &mut now);
    assert!(nodes.iter().all(|node| node.raft.machine().waiting() == Some(Waiting::LostMajority)));
    Ok(())
}
