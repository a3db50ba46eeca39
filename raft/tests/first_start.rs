//! How a cluster is created, and that nothing else creates one. `paper/admission.rs` tests each rule.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::sync::mpsc;

use quorate_raft::{
    Body, Builder, Change, Command, Config, ConfigError, Durable as _, Effect, Event, Image, Lab, Message,
    NodeId, RaftNode, Record, RecordError, RecoverError, Refusal, Seed, Stepper, Time, Voters,
};
use quorate_subjects::raft::create_cluster;

use crate::node::{
    A, B, C, D, MILLI, add, builder, cluster, listing, message, node, outcome, proposals, rejection,
    upgraded_cluster, wipe, writes,
};

const E: NodeId = NodeId(5);

fn started(ids: &[NodeId]) -> Lab<RaftNode> {
    let mut lab = Lab::new();
    for id in ids {
        lab.start(*id, listing(*id, ids)).unwrap();
    }
    lab
}

#[test]
pub(crate) fn empty_nodes_form_a_cluster_only_on_request() {
    for ids in [&[A][..], &[A, B], &[A, B, C], &[A, B, C, D, E]] {
        let mut lab = started(ids);
        assert!(!writes(&mut lab, A, "x"), "{ids:?}");

        create_cluster(&mut lab, A);
        assert!(writes(&mut lab, A, "x"), "{ids:?}");
        assert_eq!(rejection(&mut lab, A, &Command::NewCluster), Refusal::ClusterExists);
    }
}

#[test]
fn requests_on_all_nodes_create_one_cluster() {
    let mut lab = started(&[A, B, C]);
    for id in [A, B, C] {
        lab.submit(id, Command::NewCluster);
    }
    assert!(writes(&mut lab, A, "x"));
    assert!([B, C].iter().all(|id| node(&lab, *id).identity().cluster == node(&lab, A).identity().cluster));
}

#[test]
fn a_request_survives_a_restart_before_the_others_run() {
    let mut lab = Lab::new();
    lab.start(A, builder(A)).unwrap();
    assert!(matches!(outcome(&mut lab, A, Command::NewCluster), Event::Done { .. }));

    for id in [A, B, C] {
        lab.start(id, builder(id)).unwrap();
    }
    assert!(writes(&mut lab, A, "x"));
}

#[test]
fn a_crash_at_any_step_of_the_first_start_only_delays_it() {
    for crashing in [A, B] {
        for steps in 0..60 {
            let mut lab = started(&[A, B, C]);
            outcome(&mut lab, A, Command::NewCluster);
            for _ in 0..steps {
                lab.next_step(Time::MAX);
            }

            lab.start(crashing, builder(crashing)).unwrap();
            assert!(writes(&mut lab, A, "x"), "{crashing} crashes after {steps} steps");
        }
    }
}

/// `C` is cut off at some moment of the first start, and returns when `B` has failed.
#[test]
pub(crate) fn a_cluster_that_has_acknowledged_a_write_survives_one_failure() {
    let mut acknowledged = 0;
    for messages in 0..16 {
        let mut lab = started(&[A, B, C]);
        let mut received = 0;
        lab.lose(move |_, to, _| {
            received += u32::from(to == C);
            to == C && received > messages
        });
        lab.submit(A, Command::NewCluster);
        if !writes(&mut lab, A, "x") {
            continue;
        }

        acknowledged += 1;
        lab.crash(B);
        lab.lose(|_, _, _| false);
        assert!(writes(&mut lab, A, "y"), "after {messages} messages");
    }
    assert!(acknowledged > 0);
}

#[test]
fn nodes_with_different_lists_form_no_cluster() {
    let mut lab = started(&[A, B, C, D, E]);
    for id in [A, B] {
        lab.start(id, builder(id)).unwrap();
    }
    for id in [A, C] {
        lab.submit(id, Command::NewCluster);
    }
    lab.run(100 * MILLI);

    lab.lose(|from, to, _| (from <= B) != (to <= B));
    assert_eq!([A, C].map(|id| writes(&mut lab, id, "x")), [false; 2]);
}

/// They list all future members, and do not reach the only current one.
#[test]
fn joining_nodes_form_no_cluster_of_their_own() {
    let mut lab = started(&[A]);
    create_cluster(&mut lab, A);

    lab.lose(|from, to, _| from == A || to == A);
    for id in [B, C] {
        lab.start(id, builder(id)).unwrap();
    }
    lab.submit(B, Command::NewCluster);
    assert!(!writes(&mut lab, B, "x"));
}

/// Two initial members have been replaced, and are started again. Then the third one loses its disk.
#[test]
fn empty_initial_members_start_no_second_cluster() {
    let mut lab = cluster(|builder| builder);
    lab.start(E, builder(E)).unwrap();
    let changes = vec![add(D), add(E), Change::Remove { id: A }, Change::Remove { id: B }];
    lab.submit(C, Command::ChangeMembership(changes));
    assert!(writes(&mut lab, D, "x"));

    lab.lose(|from, to, _| (from <= C) != (to <= C));
    for id in [A, B, C] {
        wipe(&mut lab, id);
    }
    assert!(writes(&mut lab, D, "y"));
    assert!(!writes(&mut lab, C, "elsewhere"));
}

#[test]
pub(crate) fn late_messages_of_the_first_start_do_not_admit_a_later_wal() {
    let mut lab = started(&[A, B, C]);
    let (copies, hellos) = mpsc::channel();
    lab.lose(move |from, to, message| {
        if to == B && matches!(message.body, Body::Hello(_)) {
            copies.send((from, message.clone())).unwrap();
        }
        false
    });
    create_cluster(&mut lab, A);
    lab.crash(C);
    assert!(writes(&mut lab, A, "x"));

    lab.crash(A);
    wipe(&mut lab, B);
    for (from, message) in hellos.try_iter().collect::<Vec<_>>() {
        lab.send(from, B, message);
        lab.run(10 * MILLI);
    }
    assert!(node(&lab, B).waiting().is_some());

    lab.start(C, builder(C)).unwrap();
    assert!(!writes(&mut lab, C, "y"));

    lab.start(A, builder(A)).unwrap();
    assert!(writes(&mut lab, C, "z"));
    assert_eq!(proposals(&lab, C), ["x", "z"]);
}

#[test]
pub(crate) fn a_later_start_draws_another_wal_id_from_the_same_number() {
    let wal = |unix_nanos| {
        let node = builder(A).start(Image::default(), Seed::from_parts(7, unix_nanos), Time::ZERO);
        node.unwrap().identity().own.wal
    };
    assert_ne!(wal(1), wal(2));
}

#[test]
pub(crate) fn a_node_does_not_start_from_the_wal_of_another_one() {
    let mut lab = cluster(|builder| builder);
    for owner in [B, D] {
        lab.replace_disk(C, lab.disk(owner).unwrap().clone());
        let error = lab.start(C, builder(C)).unwrap_err();
        assert!(matches!(error, RecoverError::OtherNode { id: C, found, .. } if found == owner), "{error:?}");
        assert!(error.to_string().contains("check the node's id and the path"), "{error}");
    }
}

#[test]
pub(crate) fn a_wal_with_the_id_zero_records_its_owner_at_its_next_start() {
    let mut lab = upgraded_cluster(|builder| builder);
    lab.replace_disk(B, lab.disk(C).unwrap().clone());
    let error = lab.start(B, builder(B)).unwrap_err();
    assert!(matches!(error, RecoverError::OtherNode { id: B, found: C, .. }), "{error:?}");
}

/// The leader's message arrives before the first wake-up, and has a membership that names the WAL of `D`.
#[test]
pub(crate) fn a_wal_with_the_id_zero_survives_a_crash_after_each_record_of_its_next_start() {
    for by_snapshot in [false, true] {
        let mut lab = upgraded_cluster(|builder| builder.configure(|config| config.log_keep_entries = 0));
        lab.start(D, builder(D)).unwrap();
        let mut disk = Image { identity: None, ..lab.disk(C).unwrap().clone() };
        lab.lose(|_, to, _| to == C);
        lab.submit(A, Command::ChangeMembership(vec![add(D)]));
        lab.run(100 * MILLI);

        let leader = node(&lab, A).status();
        let mut messages: Vec<_> =
            lab.lost().into_iter().filter(|(from, ..)| *from == A).map(|lost| lost.2).collect();
        if by_snapshot {
            lab.submit(A, Command::Compact { upto: leader.delivered, state: "state".into() });
            lab.run(MILLI);
            messages = chunks_of(&lab, A, C);
        }

        let start = |disk: &Image| builder(C).start(disk.clone(), Seed::from_parts(9, 0), Time::ZERO);
        let mut restarted = Stepper::new(start(&disk).unwrap());
        for message in messages {
            restarted.receive(Time::ZERO, A, message);
        }
        while let Some(effect) = restarted.poll(Time::ZERO) {
            let Effect::Persist { record, .. } = effect else { continue };
            RaftNode::absorb(&mut disk, record).unwrap();
            assert_eq!(start(&disk).err(), None);
        }
        assert!(start(&disk).unwrap().members().wal(D).is_some(), "by snapshot: {by_snapshot}");
    }
}

/// The messages that carry the leader's snapshot.
fn chunks_of(lab: &Lab<RaftNode>, leader: NodeId, to: NodeId) -> Vec<Message> {
    let mut chunks = Vec::new();
    node(lab, leader).checkpoint(&mut |record| {
        if let Record::Part { last, part, bytes } = record {
            chunks.push((last, part, bytes.into_stored()));
        }
    });

    let parts = u32::try_from(chunks.len()).unwrap();
    let term = node(lab, leader).status().term;
    let bodies =
        chunks.into_iter().map(|(last, part, bytes)| Body::Snapshot { last, part, parts, bytes, round: 0 });
    bodies.map(|body| message(lab, leader, to, term, body)).collect()
}

#[test]
pub(crate) fn the_records_of_two_wals_are_not_mixed() {
    let mut lab = cluster(|builder| builder);
    let mut image = wipe(&mut lab, C);
    let other = Record::Identity(node(&lab, C).identity().clone());
    assert_eq!(RaftNode::absorb(&mut image, other), Err(RecordError::OtherIdentity.into()));
}

#[test]
fn an_empty_node_rejects_a_joint_list() {
    let config = Config::new(A, Voters::joint([A, B], [A, C]).unwrap());
    let started = Builder::from(config).start(Image::default(), Seed::from_parts(1, 0), Time::ZERO);
    assert_eq!(started.err(), Some(ConfigError::JointVoters.into()));
}

#[test]
fn a_sole_member_survives_a_crash_at_each_step_of_its_first_start() {
    for steps in 0..14 {
        let mut lab = started(&[A]);
        lab.submit(A, Command::NewCluster);
        for _ in 0..steps {
            lab.next_step(Time::MAX);
        }

        lab.start(A, listing(A, &[A])).unwrap();
        lab.submit(A, Command::NewCluster);
        assert!(writes(&mut lab, A, "x"), "after {steps} steps");
    }
}
