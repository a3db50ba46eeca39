//! Nodes that run as "A node without a WAL" in the advanced topics describes.
#![allow(clippy::cast_possible_truncation, reason = "the ids are below 3")]

use std::time::Duration;

use quorate_raft::node::{Builder, Command, Effect, Event, Image, NodeId, RaftNode, Seed, Stepper, Time};

type Result<T> = std::result::Result<T, Box<dyn std::error::Error>>;

struct Node {
    raft: Stepper<RaftNode>,
    /// All proposals, concatenated.
    state: Vec<u8>,
}

/// `stamp` is `None` only when the cluster is created.
fn start(id: u64, stamp: Option<u64>, now: Time) -> Result<Node> {
    let members = [(NodeId(0), "a:7000"), (NodeId(1), "b:7000"), (NodeId(2), "c:7000")];
    let mut builder = Builder::new(NodeId(id), members)?;
    if let Some(stamp) = stamp {
        builder = builder.rejoin(stamp);
    }

    let raft = Stepper::new(builder.start(Image::default(), Seed::from_parts(7, 0), now)?);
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
    let mut nodes = [start(0, None, now)?, start(1, None, now)?, start(2, None, now)?];
    nodes[0].raft.submit(now, Command::Propose("x".into()));
    run(&mut nodes, &mut now);

    // The state survives a rolling restart. A real stamp is the Unix time in nanoseconds, or random.
    for id in 0..3 {
        nodes[id as usize] = start(id, Some(1), now)?;
        run(&mut nodes, &mut now);
    }
    assert!(nodes.iter().all(|node| node.state == b"x" && !node.raft.machine().is_rejoining()));

    // After two concurrent restarts, the cluster stays down.
    nodes[0] = start(0, Some(2), now)?;
    nodes[1] = start(1, Some(2), now)?;
    run(&mut nodes, &mut now);
    assert!(nodes.iter().all(|node| node.raft.machine().leader().is_none()));
    Ok(())
}
