//! A member that reaches its memory limit for a publisher's keys catches up, at a bounded cost.

use quorate_gossip::{
    Builder, Command, Event, Gossip, Lab, Message, NodeId,
    message::{Body, Entry},
};
use quorate_subjects::gossip::{start_member, started_lab};

use super::{
    driver::{count_messages, ms, start},
    expiry::Peer,
};

const PUBLISHER: NodeId = NodeId(1);

fn set(lab: &mut Lab<Gossip>, job: usize, value: String) {
    lab.submit(PUBLISHER, Command::Set { key: format!("job{job}").into(), value: Some(value.into()) });
}

/// Node 2 is 50 ms away from the publisher, which queues a job with a description of 1 kB every 80 ms. That is
/// a little more than the member can fetch. After 40 more steps the job starts, and its value is a short
/// progress report, which is updated once a second. There are 250 jobs.
fn lab_after_busy_steps(steps: usize) -> Lab<Gossip> {
    let mut lab = started_lab(2, Builder::lan);
    lab.delay(|_, _, _| ms(50));
    lab.run(ms(5_000));

    for step in 0..steps {
        for job in 0..step.saturating_sub(39) {
            let age = step - 40 - job;
            if age % 12 == 0 {
                set(&mut lab, job, format!("{}%", age / 12));
            }
        }
        if step < 250 {
            set(&mut lab, step, "x".repeat(1_000));
        }
        lab.run(ms(80));
    }
    lab
}

fn has_all_keys(lab: &Lab<Gossip>, member: u64) -> bool {
    let keys_at = |id| lab.node(id).expect("a running node").published(PUBLISHER);
    keys_at(NodeId(member)).eq(keys_at(PUBLISHER))
}

fn assert_no_refusal_or_deletion(lab: &mut Lab<Gossip>) {
    for (id, event) in lab.take_events() {
        assert!(!matches!(event, Event::Refused { .. } | Event::Set { value: None, .. }), "{id}: {event:?}");
    }
}

#[test]
pub(crate) fn a_member_catches_up_after_large_values_were_replaced_by_small_ones() {
    // After 290 steps, no large value is left.
    for steps in [250, 290] {
        let mut lab = lab_after_busy_steps(steps);
        lab.run(ms(15_000));
        assert!(has_all_keys(&lab, 2), "after {steps} steps");
        assert_no_refusal_or_deletion(&mut lab);
    }
}

/// It first fetches the outdated values of node 2.
#[test]
fn a_node_that_joins_through_a_lagging_member_gets_the_keys() {
    let mut lab = lab_after_busy_steps(250);
    lab.delay(|from, to, _| if from == PUBLISHER || to == PUBLISHER { ms(50) } else { ms(1) });

    start_member(&mut lab, NodeId(3), Builder::lan, &[NodeId(2)]);
    lab.run(ms(60_000));
    assert!(has_all_keys(&lab, 3));
}

/// The limits differ, as during a rolling change, and the publisher has more than the member can hold.
fn lab_with_an_oversized_publisher() -> Lab<Gossip> {
    let mut lab = started_lab(1, |id, address| {
        Builder::lan(id, address).configure(|config| config.state_bytes_max = 1 << 20)
    });
    start(&mut lab, 2);
    lab.run(ms(5_000));
    for job in 0..200 {
        set(&mut lab, job, "x".repeat(1_000));
    }
    lab
}

#[test]
pub(crate) fn a_quiet_publisher_with_a_higher_limit_causes_no_loop() {
    let mut lab = lab_with_an_oversized_publisher();
    lab.run(ms(5_000));

    let pages = count_messages(&mut lab, |_, message| usize::from(matches!(message.body, Body::Keys { .. })));
    lab.run(ms(30_000));
    // The member retries once per `probe_timeout`, which is 300 ms.
    assert!(pages.get() <= 30_000 / 300 + 1, "{} pages", pages.get());
}

/// The publisher writes 700 kB in all.
#[test]
pub(crate) fn a_busy_publisher_with_a_higher_limit_causes_no_loop() {
    let mut lab = lab_with_an_oversized_publisher();
    let bytes = count_messages(&mut lab, |_, message| {
        if matches!(message.body, Body::Keys { .. }) { message.bytes_bound() } else { 0 }
    });

    for step in 0..600 {
        set(&mut lab, step * 7 % 200, "y".repeat(500 + step * 37 % 700));
        lab.run(ms(100));
    }
    assert_no_refusal_or_deletion(&mut lab);
    assert!(bytes.get() < 3_000_000, "{} bytes", bytes.get());
}

/// The member holds two large values, `a` at version 1 and `b` at version 2, and has no space for a third.
fn group_with_a_full_member() -> [Peer; 3] {
    let mut publisher = Peer::new(1, 10_000);
    let mut member = Peer::new(2, 1_000);
    publisher.set(&["a", "b"], Some(900));
    member.fetch_all(&mut publisher);
    assert_eq!(member.take_changes(), ["+a", "+b"]);
    [publisher, member, Peer::new(3, 10_000)]
}

/// The member has found the deletion of `a` by a search. The third member still has a value of that key, whose
/// version the member has not reached yet. The writes, in the order of their versions, and who holds each in the end:
///
/// ```text
/// write          publisher   member              stale
/// a = 900 bytes
/// b = 900 bytes              (fetched to here)   yes
/// c = 900 bytes  yes         had no space        yes
/// a = 10 bytes                                   yes
/// a deleted      yes         found by search
/// b = 1 byte     yes         found by search
/// ```
fn group_after_a_search() -> [Peer; 3] {
    let [mut publisher, mut member, mut stale] = group_with_a_full_member();
    publisher.set(&["c"], Some(900));
    publisher.set(&["a"], Some(10));
    stale.fetch_all(&mut publisher);

    publisher.set(&["a"], None);
    publisher.set(&["b"], Some(1));
    member.receive(publisher.ping());
    member.fetch_page(&mut publisher);
    assert_eq!(member.take_changes(), ["-a", "+b"]);
    [publisher, member, stale]
}

#[test]
pub(crate) fn a_stale_member_undoes_no_change_that_a_search_has_found() {
    let [mut publisher, mut member, mut stale] = group_after_a_search();

    // The stale member sends `c`, and the value of `a` from before the deletion.
    member.fetch_all(&mut stale);
    member.fetch_all(&mut publisher);
    assert_eq!(member.take_changes(), ["+c"]);
}

#[test]
pub(crate) fn a_deletion_that_a_search_has_found_outlasts_the_absence_of_the_publisher() {
    let [mut publisher, mut member, mut stale] = group_after_a_search();

    // The publisher is gone and returns. Its keys stay hidden until the member has fetched `d`.
    member.lose(publisher.ping().sender, &mut stale);
    publisher.set(&["d"], Some(500));
    member.receive(publisher.ping());
    member.fetch_all(&mut stale);

    // The keys become visible one page before the latest change of `a`.
    publisher.set(&["a"], Some(900));
    member.fetch_page(&mut publisher);
    assert_eq!(member.keys(), ["b", "c", "d"]);
}

/// If such a page were truncated, it would update to cover the changes that the search has skipped.
#[test]
pub(crate) fn a_member_does_not_pass_on_what_a_search_has_found() {
    let [_, mut member, mut third] = group_after_a_search();
    let want = Message { body: Body::Want { node: PUBLISHER, after: 0 }, ..third.ping() };
    let response = member.receive(want).remove(0);
    let Body::Keys { upto, entries, .. } = response.body else { panic!("{response:?}") };
    assert_eq!(upto, 2, "the member has fetched only the first two writes");
    assert_eq!(entries, [], "the search has replaced both");
}

#[test]
pub(crate) fn a_member_searches_again_after_it_has_fetched_more_outdated_values() {
    let [mut publisher, mut member, mut stale] = group_with_a_full_member();
    publisher.set(&["c", "d", "e"], Some(900));
    stale.fetch_all(&mut publisher);
    publisher.set(&["f"], Some(900));
    publisher.set(&["a", "b", "c", "d", "e"], Some(1));

    // The first search passes the replacements of keys that the member does not have yet.
    member.receive(publisher.ping());
    member.fetch_page(&mut publisher);

    // The stale member fills it with the large values of those keys, so only a second search makes space for `f`.
    member.fetch_all(&mut stale);
    member.fetch_all(&mut publisher);
    assert_eq!(member.keys(), ["a", "b", "c", "d", "e", "f"]);
}

/// A member with a limit of 100 bytes holds twice as many of a publisher.
const CAPACITY: usize = 200;
/// The lengths of the values whose entries take half and all of that, with a version and a key of one byte each.
const HALF: usize = CAPACITY / 2 - 5;
const FULL: usize = CAPACITY - 6;

/// A publisher whose key `a` has a value of this length, and a member that has tried to fetch it.
fn pair_with_value(bytes: usize) -> [Peer; 2] {
    let mut publisher = Peer::new(1, 1_000);
    let mut member = Peer::new(2, CAPACITY / 2);
    publisher.set(&["a"], Some(bytes));
    member.fetch_all(&mut publisher);
    [publisher, member]
}

#[test]
fn a_member_holds_exactly_twice_its_own_limit_and_counts_the_pages_beyond_it() {
    for (bytes, fits) in [(FULL, true), (FULL + 1, false)] {
        let [_, member] = pair_with_value(bytes);
        assert_eq!(member.keys().len(), usize::from(fits), "{bytes} bytes");
        assert_eq!(member.gossip.summary().counters.nonsense == 0, fits, "{bytes} bytes");
    }
}

/// The page with `b` has a watermark above `a`, and is not the last one.
#[test]
fn outdated_values_are_deleted_only_for_a_page_that_would_exceed_the_limit() {
    let keys_after_page = |bytes| {
        let [mut publisher, mut member] = pair_with_value(HALF);
        publisher.set(&["b"; 9], Some(1));

        let ping = publisher.ping();
        let watermark = Entry { at: 5, key: "".into(), value: None };
        let entries = vec![watermark, Entry { at: 6, key: "b".into(), value: Some(vec![0; bytes].into()) }];
        let body = Body::Keys { node: PUBLISHER, life: ping.sender.version.life, after: 5, upto: 6, entries };
        member.receive(Message { body, ..ping });
        member.keys()
    };

    assert_eq!(keys_after_page(HALF), ["a", "b"], "both values just fit");
    assert_eq!(keys_after_page(HALF + 1), ["b"], "together they exceed the limit");
    assert_eq!(keys_after_page(FULL), ["b"], "the new value just fits");
    assert!(keys_after_page(FULL + 1).is_empty(), "the new value exceeds the limit");
}

/// The search frees enough for `b`, but leaves the member above its own `state_bytes_max`.
#[test]
fn a_search_ends_at_the_latest_change() {
    let [mut publisher, mut member] = pair_with_value(150);
    publisher.set(&["b"], Some(60));
    publisher.set(&["a"], Some(110));
    member.fetch_all(&mut publisher);
    assert_eq!(member.keys(), ["a", "b"]);
}
