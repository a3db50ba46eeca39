//! Raft's WALs with identities, named memberships and promises, and those that 0.1.13 has left in the middle of a rejoin.
#![allow(clippy::wildcard_enum_match_arm, reason = "a test matches only the events that it needs")]

use std::time::Duration;

use quorate_raft::{
    Stage, WalId,
    node::{Builder, Change, Command, Event, Lab, NodeId, RaftNode, Waiting},
};

use crate::primitives::{from_checkpoints, stored};

const NODES: [NodeId; 5] = [NodeId(1), NodeId(2), NodeId(3), NodeId(4), NodeId(5)];
const WAIT: Duration = Duration::from_secs(5);

fn start(lab: &mut Lab<RaftNode>, ids: &[NodeId], initial: &[NodeId]) {
    for &id in ids {
        lab.start(id, Builder::new(id, initial.iter().map(|id| (*id, ""))).unwrap()).unwrap();
    }
    lab.run(WAIT);
}

/// Proposes a line, and returns all that the node has applied since its start.
fn state_after(lab: &mut Lab<RaftNode>, id: NodeId, line: &'static str) -> String {
    lab.submit(id, Command::Propose(line.into()));
    lab.run(WAIT);

    let mut state = Vec::new();
    for (_, event) in lab.take_events().into_iter().filter(|(node, _)| *node == id) {
        match event {
            Event::Restore { snapshot } => state = snapshot.parts().concat(),
            Event::Committed { entries, .. } => state.extend(entries.data().flatten()),
            _ => {}
        }
    }
    String::from_utf8(state).unwrap()
}

/// The pledge binds the others to the same cluster id, so its hash must never change.
#[test]
fn an_interrupted_first_start_completes() {
    let mut lab = from_checkpoints::<RaftNode>("a4c8645b/raft-first-start.records");
    let identities = [0, 1, 2].map(|nth| lab.disk(NODES[nth]).unwrap().identity.clone().unwrap());
    assert_eq!(identities.each_ref().map(|it| it.stage), [Stage::Pledged, Stage::Requested, Stage::Empty]);

    start(&mut lab, &NODES[..3], &NODES[..3]);
    assert_eq!(state_after(&mut lab, NODES[2], "today"), "today");
    assert_eq!(lab.node(NODES[2]).unwrap().identity().cluster, identities[0].cluster);
}

/// The quorum needs the replaced node 3. Node 1 has the membership in its snapshot, and node 2 in its log.
#[test]
fn a_cluster_continues_with_a_replaced_wal_and_names_its_learner() {
    for (file, is_upgraded) in [("a4c8645b/raft.records", false), ("a4c8645b/raft-upgraded.records", true)] {
        for other in [NODES[0], NODES[1]] {
            let mut lab = from_checkpoints(file);
            start(&mut lab, &[other, NODES[2]], &NODES[..3]);
            assert_eq!(state_after(&mut lab, other, "third"), "firstsecondthird", "{file}");

            let members = lab.node(other).unwrap().members();
            assert_eq!(members.wal(other) == Some(WalId::ZERO), is_upgraded, "{file}");
            assert_eq!(members.wal(NODES[2]), Some(lab.node(NODES[2]).unwrap().identity().own.wal));
            assert_eq!(members.wal(NODES[3]), None, "{file}");

            start(&mut lab, &NODES[3..4], &NODES[..3]);
            assert_eq!(state_after(&mut lab, NODES[3], "fourth"), "firstsecondthirdfourth", "{file}");
        }
    }
}

/// Node 4 has requested its barrier. Node 5 has received its barrier, but no entries.
#[test]
fn of_two_nodes_in_the_middle_of_a_rejoin_one_catches_up_and_one_is_replaced() {
    let [first, second, _, requesting, with_barrier] = NODES;
    for data in ["18ace622/raft", "117ec2b6/raft-rejoining"] {
        let mut lab = stored::<RaftNode>(data, &NODES);

        // These three would be a majority, but a node without a barrier does not vote.
        start(&mut lab, &[first, requesting, with_barrier], &NODES);
        assert_eq!(lab.node(first).unwrap().leader(), None, "{data}");
        assert_eq!(lab.node(requesting).unwrap().waiting(), Some(Waiting::Replacement), "{data}");

        // The node with a barrier votes, so one more node makes a majority.
        start(&mut lab, &[second], &NODES);
        for change in
            [Change::Remove { id: requesting }, Change::AddVoter { id: requesting, address: "".into() }]
        {
            lab.submit(with_barrier, Command::ChangeMembership(vec![change]));
            lab.run(WAIT);
        }

        lab.crash(first);
        lab.run(WAIT);
        assert_eq!(state_after(&mut lab, requesting, "today"), "firstsecondtoday", "{data}");
    }
}

/// The nodes have run with leases and an election timeout of two seconds, and now have the default settings.
#[test]
fn followers_keep_their_stored_promises() {
    let mut lab = from_checkpoints::<RaftNode>("8321e475/raft-leases.records");
    for &id in &NODES[..3] {
        lab.start(id, Builder::new(id, NODES[..3].iter().map(|id| (*id, ""))).unwrap()).unwrap();
    }
    lab.run(Duration::from_millis(1_900));
    assert_eq!(lab.node(NODES[0]).unwrap().leader(), None);

    lab.run(WAIT);
    assert_eq!(state_after(&mut lab, NODES[0], "second"), "firstsecond");
}

/// These nodes do not report their release, so only their disks can say that the cluster is upgraded.
#[test]
fn an_upgraded_cluster_stays_upgraded() {
    for (file, state) in [("pledged", "today"), ("recorded", "firsttoday")] {
        let mut lab = from_checkpoints::<RaftNode>(&format!("9feebb47/raft-version-{file}.records"));
        start(&mut lab, &NODES[..3], &NODES[..3]);
        assert_eq!(state_after(&mut lab, NODES[0], "today"), state);
        assert!(NODES[..3].iter().all(|id| lab.node(*id).unwrap().is_upgraded()), "{file}");
    }
}
