//! A node says why it has ignored a message or denied a vote.

use quorate_raft::{Body, Entry, IgnoreReason, Index, Payload, Term};

use crate::{
    lab::{Lab, at, id},
    restored::{append, receive},
};

/// Delivers a message to node 1, and checks what the node then says about it.
#[track_caller]
fn assert_ignored(lab: &mut Lab, from: u64, term: u64, body: Body, text: &str, needs_operator: bool) {
    receive(lab, from, term, body);
    let ignored = lab.raft(id(1)).last_ignored().expect("a reason");
    assert_eq!(ignored.peer, id(from));
    assert!(ignored.to_string().contains(text), "{ignored}");
    assert_eq!(ignored.reason.needs_operator(), needs_operator, "{ignored}");
}

#[test]
fn a_denied_vote_has_its_reason() {
    let lab = &mut Lab::of_logs(&[&[1, 1], &[], &[]]);
    assert_eq!(lab.raft(id(1)).last_ignored(), None);

    assert_ignored(
        lab,
        2,
        1,
        Body::PreVote { last: at(0, 0) },
        "ends at t0i0, and this node's at t1i2",
        false,
    );
    assert_ignored(lab, 2, 2, Body::Vote { last: at(1, 1) }, "ends at t1i1, and this node's at t1i2", false);

    receive(lab, 3, 2, Body::Vote { last: at(1, 2) });
    assert_ignored(lab, 2, 2, Body::Vote { last: at(1, 2) }, "has voted for node 3", false);

    receive(lab, 3, 3, append(at(1, 2), &[], 0));
    assert_ignored(lab, 2, 3, Body::Vote { last: at(1, 2) }, "a leader may be alive", false);
    for (term, body) in [(3, Body::PreVote { last: at(1, 2) }), (4, Body::Vote { last: at(1, 2) })] {
        assert_ignored(lab, 9, 3, Body::Nudge, "node 9 is not a member", false);
        assert_ignored(lab, 2, term, body, "a leader may be alive", false);
    }
}

#[test]
fn messages_of_past_leaders_and_for_another_wal_need_no_operator() {
    let lab = &mut Lab::of_logs(&[&[2], &[], &[]]);
    assert_ignored(lab, 2, 1, Body::Nudge, "of term 1, but the current term is 2", false);
    assert_ignored(lab, 9, 2, Body::Nudge, "node 9 is not a member", false);
    let counters = lab.status(id(1)).counters;
    assert_eq!((counters.stale, counters.strangers), (1, 1));

    receive(lab, 2, 2, Body::SteppedDown);
    assert_ignored(lab, 2, 2, append(at(2, 1), &[], 0), "is no longer the leader", false);

    let request = lab.packet(id(3), id(1), Term(3), Body::Vote { last: at(2, 1) });
    lab.wipe(id(1));
    lab.deliver(request);
    let ignored = lab.raft(id(1)).last_ignored().expect("a reason");
    assert!(ignored.to_string().contains("for another write-ahead log of this node"), "{ignored}");
    assert!(!ignored.reason.needs_operator());
}

#[test]
fn each_kind_of_invalid_message_has_its_own_reason() {
    let lab = &mut Lab::with(&[&[1], &[], &[]], |config| {
        config.batch_bytes_max = 1_000;
        config.proposal_bytes_max = 100;
        config.snapshot_part_bytes_max = 100;
        config.snapshot_parts_max = 1;
    });
    let chunk = |part, parts, bytes| Body::Snapshot {
        last: at(1, 9),
        part,
        parts,
        bytes: vec![0; bytes].into(),
        round: 0,
    };
    let large = Entry { term: Term(1), payload: Payload::Data(vec![0; 2_000].into()) };
    let large = Body::Append {
        prev: at(1, 1),
        entries: [large].into_iter().collect(),
        committed: Index(0),
        round: 0,
    };

    assert_ignored(lab, 2, 1, append(at(1, 1), &[2], 0), "an invalid message", true);
    assert_ignored(lab, 2, 1, large, "the same batch_bytes_max", true);
    assert_ignored(lab, 2, 1, chunk(1, 1, 0), "an invalid message", true);
    assert_ignored(lab, 2, 1, chunk(0, 1, 2_000), "has sent 2000 bytes", true);
    assert_ignored(lab, 3, 1, append(at(1, 1), &[], 0), "leader of term 1, which node 2 leads", true);
    assert_eq!(lab.status(id(1)).counters.nonsense, 5);

    assert_ignored(lab, 1, 1, Body::Nudge, "has the id of this node", true);
    assert_ignored(lab, 2, 1, chunk(0, 3, 500), "raise snapshot_parts_max", true);
}

#[test]
fn a_leader_reports_an_acknowledgement_beyond_its_log() {
    let mut lab = Lab::with_leader(3);
    receive(&mut lab, 2, 1, Body::Appended { matched: Index(7), round: 0 });

    let reason = lab.raft(id(1)).last_ignored().expect("a reason").reason;
    assert!(matches!(
        reason,
        IgnoreReason::AcknowledgedBeyondLog { acknowledged: Index(7), last: Index(1), .. }
    ));
}
