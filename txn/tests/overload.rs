//! Two-phase commit under bursts and overload on links of finite rate, with the default settings.

use std::time::Duration;

use bytes::Bytes;
use quorate_machine::{Chance, Lab, NodeId, Tag};
use quorate_sim::overload::{
    Cluster, Ended, IDS, Limits, Scenario, Transport, Workload, assert_recovers, mean_latency_with_loss,
    scenarios,
};
use quorate_subjects::txn::commit::{new_disk, started_lab};
use quorate_txn::commit::{Body, Command, Commit, Config, Event, Image, Outcome, Vote};

const SECOND: Duration = Duration::from_secs(1);
/// The bytes of a payload that needs no lock.
const UNLOCKED: u8 = 0;

/// The two other nodes participate, and vote yes immediately.
#[derive(Default)]
pub(crate) struct Transactions {
    /// A transaction that arrives now never gets a vote, as if it waited for a lock.
    is_locked: bool,
    /// The write that needs no lock.
    unlocked: Option<usize>,
}

impl Workload for Transactions {
    type Node = Commit;

    fn start(&mut self, lab: &mut Lab<Commit>, id: NodeId) {
        if lab.disk(id).is_none_or(|disk| *disk == Image::default()) {
            lab.replace_disk(id, new_disk(id));
        }
        lab.start(id, Config::new(id)).expect("the defaults are valid");
    }

    fn write(&mut self, lab: &mut Lab<Commit>, id: NodeId, nth: usize, payload: Bytes) -> Option<Tag> {
        let payload = if self.unlocked == Some(nth) { vec![UNLOCKED; payload.len()].into() } else { payload };
        let participants = IDS.into_iter().filter(|other| *other != id);
        let shares = participants.map(|other| (other, payload.clone())).collect();
        Some(lab.submit(id, Command::Begin { shares }))
    }

    fn on_event(&mut self, lab: &mut Lab<Commit>, id: NodeId, event: Event, ended: &mut Ended) {
        match event {
            Event::Prepare { txn, share } if !self.is_locked || share[0] == UNLOCKED => {
                lab.submit(id, Command::Vote { txn, vote: Vote::Yes });
            }
            Event::Finish { txn, .. } => {
                lab.submit(id, Command::Done { txn });
            }
            Event::Decided { tag, outcome, .. } => ended.push((tag, outcome == Outcome::Commit)),
            Event::Refused { tag, .. } => ended.push((tag, false)),
            Event::Recovered { .. }
            | Event::EmptyWal
            | Event::WalRejected { .. }
            | Event::Prepare { .. }
            | Event::Noted { .. } => {}
        }
    }
}

#[test]
fn a_cluster_recovers_from_a_disturbance() {
    let limits = Limits { recovery: 5, goodput: 0.8, ..Limits::BASIC };
    assert_recovers::<Transactions>(scenarios::<Transactions>(120), limits);
}

#[test]
pub(crate) fn the_payloads_of_a_burst_are_sent_once() {
    let mut cluster = Cluster::<Transactions>::start(Scenario::lan(40.0, 50_000));
    for _ in 0..100 {
        cluster.submit();
    }
    cluster.offer(50.0, 5 * SECOND);
    cluster.run(SECOND);

    assert_eq!(cluster.failures(), 0);
    assert!(cluster.cost() < 1.05, "{}", cluster.cost());
}

#[test]
fn transactions_that_wait_for_a_lock_do_not_delay_a_small_lost_one() {
    let mut cluster = Cluster::<Transactions>::start(Scenario::lan(40.0, 10_000));
    cluster.workload.is_locked = true;
    cluster.offer(10.0, 2 * SECOND);
    cluster.run(SECOND / 10);

    cluster.workload.is_locked = false;
    cluster.loss = Chance::ppm(1_000_000);
    cluster.submit();
    cluster.run(SECOND / 10);

    cluster.loss = Chance::ppm(0);
    cluster.run(SECOND / 5);
    assert_eq!(cluster.successes().count(), 1);
}

#[test]
fn lost_messages_are_retransmitted_soon() {
    let mean = mean_latency_with_loss::<Transactions>(0..3, 100.0);
    assert!(mean < Duration::from_millis(63), "{mean:?}");
}

#[test]
pub(crate) fn large_payloads_that_are_lost_are_sent_again() {
    let mut cluster = Cluster::<Transactions>::start(Scenario::lan(100.0, 100_000));
    cluster.loss = Chance::ppm(1_000_000);
    cluster.offer(100.0, SECOND / 4);

    cluster.loss = Chance::ppm(0);
    cluster.run(2 * SECOND);
    assert_eq!(cluster.failures(), 0);
}

/// Before and after the lost transaction, others begin to wait for a lock.
#[test]
pub(crate) fn a_lost_request_is_sent_again_while_others_wait_for_locks() {
    for payload in [2_000, 100_000] {
        let mut cluster = Cluster::<Transactions>::start(Scenario::lan(1_000.0, payload));
        cluster.workload.is_locked = true;
        cluster.offer(20.0, 3 * SECOND);
        cluster.run(SECOND / 100);

        cluster.workload.unlocked = Some(cluster.calls.len());
        cluster.loses_next_payload = true;
        cluster.offer(20.0, SECOND / 2);
        assert_eq!(cluster.successes().count(), 1, "{payload} bytes");
    }
}

/// Each inquiry overtakes the request that it is about.
#[test]
pub(crate) fn inquiries_cause_few_copies_with_one_stream_per_message() {
    let scenario = Scenario { transport: Transport::Streams, ..Scenario::lan(40.0, 50_000) };
    let mut cluster = Cluster::<Transactions>::start(scenario);
    cluster.offer(10_000.0, SECOND / 100);
    cluster.run(3 * SECOND);

    assert_eq!(cluster.failures(), 0);
    assert!(cluster.cost() < 1.1, "{}", cluster.cost());
}

/// The participant would pass it back. A coordinator that has restarted meanwhile would respond with a presumed
/// abort, although the participant decides.
#[test]
pub(crate) fn the_only_participant_gets_no_inquiry() {
    let [coordinator, participant, _] = IDS;
    let mut lab = started_lab([Config::new(coordinator)]);
    lab.lose(|_, _, _| true);
    for _ in 0..2 {
        lab.submit(coordinator, Command::Begin { shares: vec![(participant, vec![7; 100_000].into())] });
    }
    lab.run(3 * SECOND);

    let sent = lab.lost();
    assert!(sent.len() > 2, "nothing was retransmitted");
    assert!(sent.iter().all(|(_, _, message)| message.body != Body::Ask));
}
