//! Anti-entropy: when two members compare their tables, and what the response contains.

use std::collections::BTreeSet;

use quorate_gossip::{
    Builder, Gossip, Message, NodeId, Seed, Stepper, Time,
    message::{Body, Status},
};

use super::with_status;
use crate::driver::{at, lan, member_among, node_among, receive_at, receive_from, sent_at, sent_to, up};

#[test]
pub(crate) fn a_joining_node_gets_all_members_in_one_response_after_many_departures() {
    for status in [Status::Left, Status::Down] {
        let mut node = member_among(20);
        receive_at(&mut node, 0, Body::News, (100..3_000).map(|id| with_status(id, status)).collect());
        sent_at(&mut node, 0);

        receive_at(&mut node, 0, Body::Sync(vec![1; 64]), Vec::new());
        let first = sent_at(&mut node, 0).remove(0);
        assert_eq!(first.updates.iter().filter(|update| update.status.is_live()).count(), 21);
    }
}

/// A member that has missed them would have to detect each one by a probe.
#[test]
pub(crate) fn comparisons_report_every_departure_however_large_the_table_is() {
    for (live, departed) in [(20, 2_000), (1_500, 100)] {
        let mut node = member_among(live);
        let departures = (10_000..10_000 + departed).map(|id| with_status(id, Status::Left));
        for (now, update) in (0..).zip(departures) {
            receive_at(&mut node, now / 100, Body::News, vec![update]);
        }
        sent_at(&mut node, 20);

        let mut reported = BTreeSet::new();
        for _ in 0..40 {
            receive_at(&mut node, 20, Body::Sync(vec![1; 64]), Vec::new());
            let updates = sent_at(&mut node, 20).into_iter().flat_map(|message| message.updates);
            reported.extend(updates.filter(|update| update.status == Status::Left).map(|update| update.node));
        }
        assert_eq!(reported.len() as u64, departed);
    }
}

#[test]
fn a_node_keeps_joining_while_its_comparisons_get_no_response() {
    let mut node = node_among(lan(), 1);
    for second in 1..10 {
        receive_at(&mut node, 1_000 * second, Body::News, Vec::new());
    }
    assert_eq!(node.machine().summary().counters.comparisons, 10, "one in each second");
    assert_eq!(node.machine().summary().version.number, 0, "the end of joining raises the version");
}

#[test]
fn a_member_compares_tables_immediately_only_if_no_update_is_spreading() {
    let compares_after = |updates| {
        let mut node = member_among(1);
        for now in [200, 400, 600, 800] {
            sent_at(&mut node, now); // its own updates end
        }
        receive_at(&mut node, 1_000, Body::News, updates);
        sent_at(&mut node, 1_000).iter().any(|message| matches!(message.body, Body::Sync(_)))
    };

    assert!(compares_after(Vec::new()), "a message without updates");
    assert!(!compares_after(vec![up(2)]), "a message with an update");
}

/// The node's response to a comparison with these checksums.
fn compare(node: &mut Stepper<Gossip>, sums: Vec<u64>) -> Vec<Message> {
    receive_from(node, 100, 2, Body::Sync(sums));
    let sent = sent_at(node, 100).into_iter();
    sent.filter(|message| matches!(message.body, Body::Synced { .. })).collect()
}

#[test]
fn a_comparison_returns_only_the_bucket_that_differs() {
    let mut node = node_among(lan(), 640);
    let Body::Sync(mut sums) = sent_at(&mut node, 0).remove(0).body else { panic!("it compares first") };
    sums[7] ^= 1;

    let rows: usize = compare(&mut node, sums).iter().map(|message| message.updates.len()).sum();
    assert!((1..30).contains(&rows), "{rows} rows, but a bucket has about ten");
}

#[test]
fn a_large_table_is_truncated_and_only_the_last_message_says_so() {
    let mut node = member_among(2_000);
    receive_at(&mut node, 0, Body::News, (3_000..3_500).map(|id| with_status(id, Status::Left)).collect());

    let response = compare(&mut node, vec![1; 64]);
    let truncated_at = response.iter().position(|message| message.body == Body::Synced { more: true });
    assert_eq!(truncated_at, Some(response.len() - 1));

    let for_empty_table = compare(&mut node, vec![0; 64]);
    assert!(for_empty_table.len() < response.len(), "a node without members need not learn who has left");
}

/// A bucket differs until the joining node has all of its rows, and may be sent again until then.
#[test]
fn a_node_that_joins_a_large_group_receives_few_rows_twice() {
    let mut member = member_among(4_000);
    let builder = Builder::lan(NodeId(5_000), "5000");
    let mut joining =
        Stepper::new(builder.start(Seed::from_parts(2, 0), Time::ZERO).expect("valid settings"));
    joining.receive(at(0), NodeId(1), compare(&mut member, vec![0; 64]).remove(0));

    let mut rows = 0;
    while let Some(request) = sent_at(&mut joining, 0).into_iter().find(|it| matches!(it.body, Body::Sync(_)))
    {
        member.receive(at(100), NodeId(5_000), request);
        for (_, response) in sent_to(&mut member, 100).into_iter().filter(|(to, _)| *to == 5_000) {
            rows += response.updates.len();
            joining.receive(at(0), NodeId(1), response);
        }
    }

    assert_eq!(joining.machine().peers().count(), 4_001);
    assert!(rows < 4_400, "{rows} rows");
}

#[test]
fn about_half_of_the_comparisons_report_the_latest_departure_first() {
    let latest = with_status(99, Status::Left);
    let mut node = member_among(1);
    receive_at(&mut node, 0, Body::News, (100..150).map(|id| with_status(id, Status::Left)).collect());
    receive_at(&mut node, 1, Body::News, vec![latest.clone()]);

    // The two live members precede all departed ones.
    let firsts = (0..60).map(|_| compare(&mut node, vec![1; 64])[0].updates[2].node);
    let count = firsts.filter(|id| *id == latest.node).count();
    assert!((15..45).contains(&count), "{count} of 60 comparisons");
}
