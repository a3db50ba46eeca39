//! Nodes that are removed, and leaders that step down.
#![allow(clippy::panic, clippy::unwrap_used, reason = "a test fails by panicking")]

use quorate_raft::{Body, Builder, Change, Command, Event, Index, Lab, NodeId, RaftNode, Refusal, Role};

use crate::node::{A, B, C, D, MILLI, SECOND, add, builder, cluster, node, outcome, rejection};

fn write() -> Command {
    Command::Propose("x".into())
}

fn add_learner(lab: &mut Lab<RaftNode>, id: NodeId) {
    lab.submit(A, Command::ChangeMembership(vec![Change::AddLearner { id, address: "new".into() }]));
    lab.run(SECOND);
}

/// The leader still responds when its followers' latest membership no longer has it.
#[test]
pub(crate) fn removing_the_leader_leaves_no_write_unknown() {
    for changes in [vec![Change::Remove { id: A }], vec![Change::Remove { id: A }, add(D)]] {
        let mut lab = cluster(|builder| builder);
        for id in [A, B, C, D] {
            lab.delay_disk(id, 5 * MILLI);
        }

        lab.submit(A, Command::ChangeMembership(changes));
        for nth in 0..200 {
            lab.submit_after(nth * MILLI, B, write());
        }
        lab.run(200 * MILLI);
        assert_eq!(node(&lab, A).role(), Role::Follower);
        lab.run(SECOND);

        let events = lab.take_events();
        let successes = events.iter().filter(|event| matches!(event, (B, Event::Proposed { .. })));
        assert_eq!(successes.count(), 200);
    }
}

/// `A` does not know `D`, so it asks only followers. Its uncommitted entries may reach beyond the change.
#[test]
pub(crate) fn a_replaced_node_learns_of_its_removal_while_its_replacement_leads() {
    for uncommitted in [0, 50] {
        let mut lab = cluster(|builder| builder);
        lab.lose(|from, to, _| from == A || to == A);
        for _ in 0..uncommitted {
            lab.submit(A, write());
        }
        lab.run(2 * SECOND);
        lab.crash(A);

        let leader = node(&lab, B).status().leader.unwrap();
        lab.submit(leader, Command::ChangeMembership(vec![Change::Remove { id: A }, add(D)]));
        lab.submit_after(SECOND, leader, Command::TransferLeadership(Some(D)));
        lab.run(2 * SECOND);
        assert_eq!(node(&lab, D).role(), Role::Leader);

        lab.lose(|_, _, _| false);
        lab.start(A, builder(A)).unwrap();
        lab.run(2 * SECOND);
        assert_eq!(rejection(&mut lab, A, &write()), Refusal::NotAMember { node: A });
    }
}

/// `C` has missed the addition of `D`, which has the log but no commit index.
#[test]
pub(crate) fn a_follower_that_is_behind_reports_no_removal_to_a_new_member() {
    let mut lab = cluster(|builder| builder);
    lab.lose(|_, to, _| to == C);
    add_learner(&mut lab, D);

    lab.crash(A);
    lab.crash(B);
    lab.lose(|_, _, _| false);
    lab.start_with(D, |mut image, seed, now| {
        image.committed = Index::ZERO;
        builder(D).start(image, seed, now)
    })
    .unwrap();
    lab.run(2 * SECOND);
    assert_eq!(rejection(&mut lab, D, &write()), Refusal::NoLeader);
}

/// The removal of `D` reaches no follower's disk, and is lost with the leader.
#[test]
pub(crate) fn an_uncommitted_removal_is_not_reported() {
    let mut lab = cluster(|builder| builder);
    add_learner(&mut lab, D);
    for id in [B, C] {
        lab.delay_disk(id, 10 * SECOND);
    }
    lab.submit(A, Command::ProposeAll(vec!["x".into(); 10]));
    lab.submit(A, Command::ChangeMembership(vec![Change::Remove { id: D }]));
    lab.run(900 * MILLI);

    lab.crash(A);
    for id in [B, C] {
        lab.start(id, builder(id)).unwrap();
        lab.delay_disk(id, MILLI);
    }
    lab.run(10 * SECOND);

    assert!(node(&lab, B).members().learners().contains(&D));
    let read = outcome(&mut lab, D, Command::Read);
    assert!(matches!(read, Event::Readable { .. }), "{read:?}");
}

/// `A` receives nothing from later leaders, so it repeats its `TimeoutNow` while `C` has a lease.
#[test]
pub(crate) fn a_retransmitted_timeout_now_does_not_end_a_later_lease() {
    let mut lab = cluster(|builder| builder.lease_reads(true));
    lab.lose(|_, to, message| to == A && matches!(message.body, Body::Append { .. }));
    for (leader, successor) in [(A, B), (B, C)] {
        lab.submit(leader, Command::TransferLeadership(Some(successor)));
        lab.submit(successor, Command::Read);
        lab.run(20 * MILLI);
    }
    outcome(&mut lab, C, Command::Read);

    lab.lose(|from, to, _| from == C || to == C);
    lab.run(40 * MILLI);
    lab.submit(B, write());
    lab.run(20 * MILLI);

    let Event::Readable { index, .. } = outcome(&mut lab, C, Command::Read) else { panic!("no lease") };
    assert!(node(&lab, B).status().committed <= index, "the read is stale");
}

fn without_trailing_log(builder: Builder) -> Builder {
    builder.configure(|config| config.log_keep_entries = 0)
}

/// The nodes that have reported their removal since the events were last taken.
fn removals(lab: &mut Lab<RaftNode>) -> Vec<NodeId> {
    lab.take_events().into_iter().filter(|(_, event)| *event == Event::Removed).map(|(id, _)| id).collect()
}

#[test]
pub(crate) fn a_node_that_removes_itself_reports_that_once_even_if_the_others_have_compacted() {
    for leaving in [A, C, D] {
        for others_compact in [true, false] {
            let mut lab = cluster(without_trailing_log);
            add_learner(&mut lab, D);
            lab.submit(leaving, Command::ChangeMembership(vec![Change::Remove { id: leaving }]));
            lab.run(100 * MILLI);

            if others_compact {
                for id in [A, B, C].into_iter().filter(|id| *id != leaving) {
                    let upto = node(&lab, id).status().delivered;
                    lab.submit(id, Command::Compact { upto, state: "state".into() });
                }
            }
            lab.run(5 * SECOND);
            assert_eq!(removals(&mut lab), [leaving], "compaction: {others_compact}");

            lab.crash(leaving);
            lab.start(leaving, without_trailing_log(builder(leaving))).unwrap();
            lab.run(5 * SECOND);
            assert_eq!(removals(&mut lab), [leaving], "after a restart; compaction: {others_compact}");
        }
    }
}

#[test]
fn a_compaction_forgets_the_address_of_a_removed_node() {
    let mut lab = cluster(|builder| builder);
    add_learner(&mut lab, D);
    outcome(&mut lab, A, Command::ChangeMembership(vec![Change::Remove { id: D }]));
    assert!(node(&lab, A).address(D).is_some());

    let upto = node(&lab, A).status().delivered;
    outcome(&mut lab, A, Command::Compact { upto, state: "state".into() });
    assert_eq!(node(&lab, A).address(D), None);
}

/// If its process exited earlier, the others would wait for an election timeout.
#[test]
pub(crate) fn a_leader_reports_its_removal_only_after_it_has_stepped_down() {
    let mut lab = cluster(|builder| builder);
    lab.submit(A, Command::ChangeMembership(vec![Change::Remove { id: A }]));

    let end = lab.now() + SECOND;
    while removals(&mut lab).is_empty() {
        assert!(lab.next_step(end).is_some(), "no removal is reported");
    }
    assert_eq!(node(&lab, A).role(), Role::Follower);
}

/// The entry that names the WAL of `D` is lost with the leader, and the addition is then cancelled. So the others
/// respond to `D` as to a removed node.
#[test]
pub(crate) fn a_node_whose_addition_is_lost_reports_no_removal() {
    let mut lab = cluster(|builder| builder);
    let added_at = node(&lab, A).status().last.index.next();
    lab.lose(move |from, to, message| {
        let is_later = matches!(message.body, Body::Append { prev, .. } if prev.index >= added_at);
        from == A && to != D && is_later
    });
    lab.submit(A, Command::ChangeMembership(vec![Change::AddLearner { id: D, address: "new".into() }]));
    lab.run(200 * MILLI);
    assert!(node(&lab, D).members().wal(D).is_some());

    lab.crash(A);
    lab.lose(|from, to, _| from == D || to == D);
    lab.run(SECOND);
    lab.submit(B, Command::ChangeMembership(vec![Change::Remove { id: A }, Change::Remove { id: D }]));
    lab.run(SECOND);

    lab.lose(|_, _, _| false);
    lab.run(5 * SECOND);
    assert_eq!(node(&lab, B).members().target(), [B, C]);
    assert_eq!(removals(&mut lab), []);
}
