//! Two healthy nodes serve, whatever the third one does.

use core::{mem, time::Duration};

use bytes::Bytes;
use quorate_machine::{Chance, NodeId};
use quorate_replication::store::{Command, Copies};
use quorate_sim::{
    depth,
    overload::{Call, Cluster, IDS, Scenario, Transport},
};

use crate::{
    lab::{nobody, put},
    links::{LATE, Quorums, after_outage, catch_up, wan},
};

const MILLI: Duration = Duration::from_millis(1);
const SECOND: Duration = Duration::from_secs(1);
const HEALTHY: [NodeId; 2] = [IDS[0], IDS[1]];
const BAD: NodeId = IDS[2];

#[derive(Clone, Copy, Debug)]
enum Fault {
    /// The reference.
    SwitchedOff,
    /// On all links of the bad node.
    Everywhere(Defect),
    /// Only on the way from it to the second node, so that the first one knows more. It also receives nothing,
    /// so it completes no quorum.
    Towards(Defect),
    SlowDisk,
    SendsNothing,
    ReachesOneNode,
    LosesLargeMessages,
}

#[derive(Clone, Copy, Debug)]
enum Defect {
    Narrow,
    Distant,
    Lossy,
    DistantAndLossy,
}

impl Defect {
    const fn of(self, healthy: Scenario) -> Scenario {
        match self {
            Self::Narrow => Scenario { mbit: 2.0, ..healthy },
            Self::Distant => Scenario { round_trip: Duration::from_secs(4), ..healthy },
            Self::Lossy => Scenario { transport: Transport::Lossy, loss: Chance::ppm(300_000), ..healthy },
            Self::DistantAndLossy => Self::Distant.of(Self::Lossy.of(healthy)),
        }
    }
}

fn inject(cluster: &mut Cluster<Quorums>, healthy: Scenario, fault: Fault) {
    match fault {
        Fault::SwitchedOff => cluster.lab.crash(BAD),
        Fault::Everywhere(defect) => cluster.reconfigure(BAD, defect.of(healthy)),
        Fault::Towards(defect) => {
            cluster.reconfigure_link(BAD, HEALTHY[1], defect.of(healthy));
            cluster.loses = |_, to, _| to == BAD;
        }
        Fault::SlowDisk => cluster.lab.delay_disk(BAD, 2 * SECOND),
        Fault::SendsNothing => cluster.loses = |from, _, _| from == BAD,
        Fault::ReachesOneNode => cluster.loses = |from, to, _| to == BAD || (from, to) == (BAD, HEALTHY[1]),
        Fault::LosesLargeMessages => {
            cluster.loses = |from, to, bytes| to == BAD || ((from, to) == (BAD, HEALTHY[1]) && bytes > 1_400);
        }
    }
}

/// The longest of the healthy nodes' quorum reads and writes, while the third node writes 4 Mbit/s.
fn latency(round_trip_ms: u64, fault: Fault) -> Duration {
    let scenario = Scenario { payload: 10_000, ..wan(1_000.0, round_trip_ms) };
    let value = Some(Bytes::from(vec![7; scenario.payload]));
    let mut cluster = Cluster::<Quorums>::start(scenario);
    cluster.clients = HEALTHY.into();
    inject(&mut cluster, scenario, fault);

    for nth in 0..if depth::is_full() { 400 } else { 25 } {
        if cluster.lab.node(BAD).is_some() {
            let key = format!("bad {nth}").into();
            cluster
                .lab
                .submit(BAD, Command::Put { key, value: value.clone(), copies: Copies::One, seen: nobody() });
        }
        cluster.offer(100.0, 20 * MILLI);
    }
    cluster.run(SECOND);
    assert_eq!(cluster.failures(), 0, "{fault:?}");

    cluster.calls.iter().filter_map(Call::latency).max().expect("there are calls")
}

#[test]
pub(crate) fn one_bad_node_at_most_doubles_the_latency_of_the_others_plus_a_round_trip() {
    let mut faults =
        vec![Fault::SlowDisk, Fault::SendsNothing, Fault::ReachesOneNode, Fault::LosesLargeMessages];
    for defect in [Defect::Narrow, Defect::Distant, Defect::Lossy, Defect::DistantAndLossy] {
        faults.extend([Fault::Everywhere(defect), Fault::Towards(defect)]);
    }

    let round_trips_ms: &[u64] = if depth::is_full() { &[2, 20, 80] } else { &[20] };
    for round_trip_ms in round_trips_ms {
        let limit = 2 * latency(*round_trip_ms, Fault::SwitchedOff) + Duration::from_millis(*round_trip_ms);
        for fault in &faults {
            let latency = latency(*round_trip_ms, *fault);
            println!("{round_trip_ms} ms, {fault:?}: {latency:.1?} of {limit:.1?}");
            assert!(latency <= limit, "{fault:?}");
        }
    }
}

/// The slow peer responds first, and would need 32 s. The other one needs 0.2 s, or 0.7 s from afar.
#[test]
pub(crate) fn a_returning_node_catches_up_at_the_rate_of_its_best_peer() {
    for (slow, fast) in [(IDS[0], IDS[1]), (IDS[1], IDS[0])] {
        for round_trip_ms in [2, 80] {
            let mut cluster = after_outage(wan(1_000.0, 2), 20);
            cluster.reconfigure_link(slow, LATE, wan(5.0, 1));
            cluster.reconfigure_link(LATE, slow, wan(5.0, 1));
            cluster.reconfigure_link(fast, LATE, wan(1_000.0, round_trip_ms));
            cluster.reconfigure_link(LATE, fast, wan(1_000.0, round_trip_ms));

            let time = catch_up(&mut cluster, false, 3 * SECOND / 2).expect("it uses the fast peer");
            println!("caught up after {time:.2?} and {} kB", cluster.bytes_sent / 1_000);
            assert!(cluster.bytes_sent < 23_000_000, "{} bytes were sent", cluster.bytes_sent);
        }
    }
}

#[test]
pub(crate) fn a_transfer_leaves_a_sender_that_becomes_slow() {
    let mut cluster = after_outage(wan(50.0, 20), 20);
    cluster.run(SECOND);
    cluster.reconfigure_link(IDS[0], LATE, wan(1.0, 20));
    assert!(catch_up(&mut cluster, false, 12 * SECOND).is_some());
}

/// The writes need 8 Mbit/s, so only the returning node can complete their quorum.
#[test]
pub(crate) fn a_returning_node_serves_quorum_writes_although_the_third_is_slow() {
    let scenario = Scenario { payload: 10_000, ..wan(1_000.0, 2) };
    let mut cluster = after_outage(scenario, 4);
    cluster.lab.crash(LATE);
    cluster.lab.submit(IDS[1], put("small", Some("value"), Copies::One, &nobody()));
    cluster.run(SECOND);

    cluster.reconfigure(IDS[1], wan(5.0, 1));
    cluster.start_node(LATE);
    cluster.offer(100.0, 8 * SECOND);
    cluster.run(SECOND / 10);
    assert_eq!(cluster.failures(), 0);
}

#[test]
pub(crate) fn a_transfer_leaves_a_sender_whose_large_messages_are_lost() {
    let mut cluster = after_outage(wan(1_000.0, 2), 5);
    cluster.loses = |from, to, bytes| (from, to) == (IDS[0], LATE) && bytes > 1_400;
    assert!(catch_up(&mut cluster, false, SECOND).is_some());
}

/// The second node is fetching 20 MB that only the slow node has. The first one loses a push and restarts, so it
/// cannot send that push again.
#[test]
pub(crate) fn a_long_transfer_from_the_bad_node_does_not_hold_up_the_others() {
    let mut cluster = Cluster::<Quorums>::start(Scenario { payload: 100, ..wan(1_000.0, 2) });
    cluster.loses = |from, to, _| from == BAD || to == BAD;
    let value = Some(Bytes::from(vec![7; 50_000]));
    for nth in 0..400 {
        let key = format!("bad {nth}").into();
        cluster
            .lab
            .submit(BAD, Command::Put { key, value: value.clone(), copies: Copies::One, seen: nobody() });
    }
    cluster.run(SECOND);
    cluster.reconfigure(BAD, wan(5.0, 2));
    cluster.loses = |from, to, _| [from, to].contains(&BAD) && [from, to].contains(&HEALTHY[0]);
    cluster.run(2 * SECOND);

    let loses = mem::replace(&mut cluster.loses, |from, _, _| from == HEALTHY[0]);
    cluster.submit();
    cluster.run(2 * MILLI);
    cluster.loses = loses;
    cluster.start_node(HEALTHY[0]);
    cluster.forget_calls();
    cluster.offer(10.0, 2 * SECOND);
    cluster.run(SECOND / 10);
    assert_eq!(cluster.failures(), 0);
}

/// Loss delays each link, so a node must be able to repair many gaps per round trip.
#[test]
pub(crate) fn steady_quorum_writes_succeed_on_lossy_distant_links() {
    for percent in [5, 10, 20] {
        let mut cluster = Cluster::<Quorums>::start(Scenario { payload: 20_000, ..wan(1_000.0, 80) });
        cluster.loss = Chance::ppm(percent * 10_000);
        cluster.offer(200.0, if depth::is_full() { 20 * SECOND } else { 2 * SECOND });
        cluster.run(3 * SECOND);
        assert_eq!(cluster.failures(), 0, "{percent} % loss");
        assert!(cluster.cost() < 1.5, "each write was sent {:.2} times", cluster.cost());
    }
}
