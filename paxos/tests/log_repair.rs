//! The log sends again soon what is lost, and not what is only late.

use std::time::Duration;

use quorate_machine::Chance;
use quorate_paxos::{
    identity::Envelope,
    log::{Body, Command, Index, Message},
};
use quorate_sim::overload::{Call, Clients, Cluster, IDS, Scenario, Transport, repair};

use crate::log_overload::Proposals;

const MILLI: Duration = Duration::from_millis(1);

/// A heartbeat shows the gap, and the follower does not wait for a second one.
#[test]
pub(crate) fn a_lost_write_is_repaired_after_one_heartbeat() {
    let latency = repair::latency_with_one_loss::<Proposals>();
    assert!(latency < 50 * MILLI, "{latency:?}");
}

#[test]
pub(crate) fn a_lost_window_is_repaired_in_two_steps() {
    for outage in [200, 1_000] {
        let latency = repair::catch_up_after_outage::<Proposals>(outage * MILLI);
        assert!(latency < 600 * MILLI, "{latency:?} after {outage} ms");
    }
}

/// The only follower's log gets five gaps per round trip, which are further apart than one small copy.
#[test]
pub(crate) fn no_write_fails_on_a_long_link_with_loss() {
    let lan = Scenario::lan(1_000.0, 4_000);
    let mut cluster =
        Cluster::<Proposals>::start(Scenario { round_trip: 120 * MILLI, clients: Clients::OnLeader, ..lan });
    cluster.lab.crash(IDS[(cluster.leader() + 1) % IDS.len()]);
    cluster.loss = Chance::ppm(20_000);
    cluster.offer(2_000.0, 3_000 * MILLI);
    cluster.run(3_000 * MILLI);

    assert_eq!(cluster.failures(), 0);
    let writes = cluster.calls.iter().filter(|call| call.is_write);
    let slowest = writes.filter_map(Call::latency).max();
    assert!(slowest < Some(500 * MILLI), "{slowest:?}");
    assert!(cluster.cost() < 0.75, "{}, of at least 0.5", cluster.cost());
}

/// Many appends are late for so long that they count as lost.
#[test]
pub(crate) fn heavy_jitter_does_not_fill_a_slow_link_with_copies() {
    for (jitter, burst) in [(30, 0), (20, 250)] {
        let mut cluster = Cluster::<Proposals>::start(Scenario {
            round_trip: 80 * MILLI,
            transport: Transport::Jitter,
            jitter: jitter * MILLI,
            clients: Clients::OnLeader,
            ..Scenario::lan(10.0, 5_000)
        });
        for _ in 0..burst {
            cluster.submit();
        }
        cluster.offer(125.0, 12_000 * MILLI);
        cluster.run(1_000 * MILLI);

        assert_eq!(cluster.failures(), 0, "{jitter} ms");
        assert!(cluster.cost() < if burst == 0 { 2.0 } else { 1.5 }, "{jitter} ms: {}", cluster.cost());
    }
}

#[test]
pub(crate) fn a_slow_link_with_streams_and_loss_recovers_from_a_burst() {
    let mut cluster = Cluster::<Proposals>::start(Scenario {
        round_trip: 80 * MILLI,
        transport: Transport::Streams,
        clients: Clients::OnLeader,
        ..Scenario::lan(10.0, 5_000)
    });
    cluster.loss = Chance::ppm(20_000);
    cluster.offer(25_000.0, 10 * MILLI);
    cluster.offer(125.0, 20_000 * MILLI);

    let goodput = cluster.goodput(5_000 * MILLI);
    assert!(goodput > 100.0, "{goodput} of 125 writes per second");
}

/// An accept with three entries is lost. The follower reports the last two as missing, and then all three.
#[test]
pub(crate) fn a_partial_copy_does_not_stand_for_its_whole_append() {
    let cluster = Cluster::<Proposals>::start(Scenario::lan(1_000.0, 100));
    let leader = IDS[cluster.leader()];
    let mut lab = cluster.lab;
    lab.lose(|_, _, _| true);
    let end = lab.node(leader).expect("it runs").status().last.index.0;
    lab.submit(leader, Command::ProposeAll(vec!["a".into(); 3]));
    lab.run(MILLI);

    let count =
        |message: &Message| if let Body::Accept { entries, .. } = &message.body { entries.len() } else { 0 };
    let (_, follower, accept) =
        lab.lost().into_iter().find(|(.., sent)| count(sent) == 3).expect("an accept");

    let envelope = Envelope { from: accept.envelope.to, to: accept.envelope.from, ..accept.envelope };
    for (after, expected) in [(end + 1, 2), (end, 3), (end + 1, 0)] {
        let body = Body::MissingRange { after: Index(after), upto: Index(end + 3) };
        lab.send(follower, leader, Message { envelope, body, ..accept });
        lab.run(MILLI);

        let resent: usize = lab.lost().iter().map(|(.., sent)| count(sent)).sum();
        assert_eq!(resent, expected, "after {after}");
    }
}
