//! Flow control on links of finite rate: what a node downloads, and how long that takes.
#![allow(clippy::print_stdout, reason = "the benchmark page quotes these figures")]

use core::time::Duration;

use quorate_machine::Chance;
use quorate_replication::store::Copies;
use quorate_sim::overload::{Cluster, IDS, Scenario, Transport, Workload};

use crate::{
    lab::put_large,
    links::{LATE, Quorums, VALUE_BYTES, after_outage, catch_up, traffic_with_reads, wan},
};

const SECOND: Duration = Duration::from_secs(1);
const MB: usize = 1_000_000;

#[track_caller]
fn assert_catches_up(cluster: &mut Cluster<Quorums>, has_reads: bool, within: Duration, bytes_max: usize) {
    let time = catch_up(cluster, has_reads, within).expect("the node catches up in time");
    println!("caught up after {time:.2?} and {} kB", cluster.bytes_sent / 1_000);
    assert!(cluster.bytes_sent <= bytes_max, "{} bytes were sent", cluster.bytes_sent);
}

fn lag(cluster: &Cluster<Quorums>) -> u64 {
    cluster.progress().max().unwrap_or(0) - cluster.progress().min().unwrap_or(0)
}

#[track_caller]
fn assert_all_succeed(cluster: &mut Cluster<Quorums>) {
    cluster.run(3 * SECOND);
    assert_eq!(cluster.failures(), 0);
}

#[test]
pub(crate) fn a_node_downloads_missed_writes_once_at_half_of_the_link_rate_or_more() {
    let cases = [
        (wan(10.0, 80), 20, false),
        (wan(50.0, 1), 20, false),
        (wan(1_000.0, 1), 50, true),
        (wan(1_000.0, 80), 50, false),
    ];
    for (scenario, megabytes, has_reads) in cases {
        print!("{megabytes} MB, {} Mbit/s, {:?}: ", scenario.mbit, scenario.round_trip);
        let missed = megabytes * MB;
        let mut cluster = after_outage(scenario, megabytes);
        assert_catches_up(&mut cluster, has_reads, 2 * scenario.time_for(missed), missed + 2 * MB);
    }
}

#[test]
pub(crate) fn slow_syncs_cause_no_retransmission() {
    let mut cluster = after_outage(wan(1_000.0, 1), 50);
    cluster.lab.delay_disk(LATE, Duration::from_millis(1_200));
    cluster.workload.read(&mut cluster.lab, LATE, 0); // makes it probe the sender while chunks wait for the disk
    assert_catches_up(&mut cluster, false, 10 * SECOND, 53 * MB);
}

#[test]
pub(crate) fn a_stall_discards_no_progress() {
    for (id, seconds) in [(LATE, 20), (IDS[0], 3)] {
        let mut cluster = after_outage(wan(50.0, 20), 20);
        cluster.run(2 * SECOND);
        cluster.stall(id, seconds * SECOND);
        assert_catches_up(&mut cluster, false, (seconds + 2) * SECOND, 23 * MB);
    }
}

/// The sender is the node that a new transfer would not choose, because it has written nothing.
#[test]
pub(crate) fn a_transfer_resumes_after_a_restart_of_either_node() {
    for id in [LATE, IDS[1]] {
        let mut cluster = after_outage(wan(50.0, 20), 20);
        cluster.lab.crash(IDS[0]);
        cluster.run(2 * SECOND);
        cluster.start_node(IDS[0]);

        cluster.lab.crash(id);
        cluster.run(SECOND);
        cluster.start_node(id);
        assert_catches_up(&mut cluster, false, 3 * SECOND, 23 * MB);
    }
}

#[test]
pub(crate) fn another_peer_takes_over_from_a_lost_sender() {
    let mut cluster = after_outage(wan(50.0, 20), 10);
    cluster.run(SECOND);
    cluster.lab.crash(IDS[0]);
    assert_catches_up(&mut cluster, false, 8 * SECOND, 20 * MB);
}

#[test]
pub(crate) fn a_transfer_repeats_only_the_chunks_that_are_lost() {
    let mut cluster = after_outage(wan(50.0, 20), 10);
    cluster.loss = Chance::ppm(50_000);
    assert_catches_up(&mut cluster, false, 3 * SECOND, 12 * MB);
}

#[test]
pub(crate) fn a_distant_node_catches_up_under_steady_writes() {
    for (mbit, per_second) in [(1_000.0, 320.0), (50.0, 60.0)] {
        let mut cluster = Cluster::<Quorums>::start(wan(mbit, 80));
        cluster.lab.crash(LATE);
        cluster.offer(per_second, SECOND);
        cluster.start_node(LATE);
        cluster.offer(per_second, 2 * SECOND);

        assert!(lag(&cluster) < 20, "it lacks {} writes", lag(&cluster));
        assert!(cluster.cost() < 1.15, "each write was sent {} times", cluster.cost());
    }
}

#[test]
pub(crate) fn all_writes_of_a_burst_and_after_it_succeed() {
    let mut cluster = Cluster::<Quorums>::start(wan(50.0, 2));
    for _ in 0..12 * MB / VALUE_BYTES {
        cluster.submit();
    }
    cluster.offer(50.0, 5 * SECOND);
    assert_all_succeed(&mut cluster);
}

#[test]
pub(crate) fn an_overloaded_node_completes_writes_at_the_rate_of_its_links() {
    let scenario = wan(10.0, 20);
    let mut cluster = Cluster::<Quorums>::start(scenario);
    cluster.offer(3.0 * scenario.link_capacity(), 12 * SECOND);
    assert!(cluster.goodput(4 * SECOND) > 0.9 * scenario.link_capacity());
}

#[test]
pub(crate) fn slow_syncs_are_not_mistaken_for_congestion() {
    let mut cluster = Cluster::<Quorums>::start(wan(1_000.0, 2));
    cluster.offer(40.0, SECOND);
    for id in IDS {
        cluster.lab.delay_disk(id, Duration::from_millis(700));
    }
    cluster.offer(40.0, 15 * SECOND);
    assert_all_succeed(&mut cluster);
}

#[test]
pub(crate) fn writes_that_wait_for_a_stopped_node_do_not_hold_up_others() {
    let mut cluster = Cluster::<Quorums>::start(wan(1_000.0, 2));
    cluster.lab.crash(LATE);
    write_burst(&mut cluster, 10 * MB, Copies::All);
    cluster.offer(20.0, SECOND);
    assert_all_succeed(&mut cluster);
}

#[test]
pub(crate) fn a_burst_that_waits_for_no_peer_does_not_overflow_the_links() {
    let mut cluster = Cluster::<Quorums>::start(wan(1_000.0, 20));
    write_burst(&mut cluster, 60 * MB, Copies::One);
    cluster.run(SECOND / 100);
    assert_catches_up(&mut cluster, false, 2 * SECOND, 125 * MB);
}

fn write_burst(cluster: &mut Cluster<Quorums>, bytes: usize, copies: Copies) {
    for nth in 0..bytes / VALUE_BYTES {
        cluster.lab.submit(IDS[0], put_large(format!("burst {nth}"), VALUE_BYTES, copies));
    }
}

#[test]
pub(crate) fn a_node_with_a_hung_disk_gets_no_more_data() {
    let mut cluster = Cluster::<Quorums>::start(wan(50.0, 20));
    cluster.lab.delay_disk(LATE, Duration::MAX);
    cluster.offer(10.0, 12 * SECOND);
    let records = cluster.lab.unsynced(LATE).count();
    cluster.offer(10.0, 3 * SECOND);
    assert_eq!(cluster.lab.unsynced(LATE).count(), records);

    cluster.lab.delay_disk(LATE, Duration::ZERO);
    assert_all_succeed(&mut cluster);
    assert_eq!(lag(&cluster), 0);
}

#[test]
pub(crate) fn reads_do_not_download_the_writes_in_flight() {
    let traffic = traffic_with_reads(300);
    println!("{traffic:.1} bytes per byte written");
    assert!(traffic < 4.0, "{traffic} bytes per byte written");
}

/// A write takes more than half of its timeout, so one that has waited for the other half cannot succeed.
#[test]
pub(crate) fn writes_recover_from_a_stall_while_syncs_are_slow() {
    let mut cluster = Cluster::<Quorums>::start(wan(1_000.0, 20));
    for id in IDS {
        cluster.lab.delay_disk(id, Duration::from_millis(900));
    }
    cluster.offer(20.0, 5 * SECOND);
    assert!(cluster.goodput(2 * SECOND) > 15.0);

    cluster.stall(IDS[0], 8 * SECOND);
    cluster.offer(20.0, 35 * SECOND);
    let goodput = cluster.goodput(5 * SECOND);
    assert!(goodput > 18.0, "{goodput} of 20 writes per second succeed");
}

/// Each chunk silences its link for over a second.
#[test]
pub(crate) fn large_chunks_do_not_make_the_senders_alternate() {
    let mut cluster = after_outage(Scenario { payload: 2 * MB, ..wan(10.0, 20) }, 8);
    assert_catches_up(&mut cluster, false, 12 * SECOND, 12 * MB);
}

/// The chunks of the first window all arrive after 0.8 s, and so later than a sample of the other peer.
#[test]
pub(crate) fn senders_do_not_alternate_while_their_chunks_share_a_link() {
    let mut cluster = after_outage(Scenario { transport: Transport::Streams, ..wan(10.0, 20) }, 5);
    assert_catches_up(&mut cluster, false, 6 * SECOND, 7 * MB);
}

/// The first window takes longer than a receiver waits for its first sender.
#[test]
pub(crate) fn senders_stop_alternating_on_a_very_slow_link() {
    let scenario = Scenario { transport: Transport::Streams, payload: 20_000, ..wan(2.0, 20) };
    let mut cluster = after_outage(scenario, 4);
    assert_catches_up(&mut cluster, false, 200 * SECOND, 80 * MB);
}

#[test]
pub(crate) fn a_short_gap_is_downloaded_once() {
    let mut cluster = Cluster::<Quorums>::start(wan(10.0, 20));
    cluster.loses = |from, to, _| from == LATE || to == LATE;
    cluster.offer(6.0, 2 * SECOND);
    cluster.run(2 * SECOND);

    let missed = cluster.successes().count() * VALUE_BYTES;
    cluster.bytes_sent = 0;
    cluster.loses = |_, _, _| false;
    assert_catches_up(&mut cluster, false, SECOND, missed * 5 / 4);
}

#[test]
pub(crate) fn a_returning_node_prefers_the_author_of_steady_writes() {
    let mut cluster = Cluster::<Quorums>::start(wan(50.0, 20));
    cluster.reconfigure_link(IDS[1], LATE, wan(50.0, 2));
    cluster.lab.crash(LATE);
    cluster.offer(60.0, 2 * SECOND);
    cluster.run(SECOND / 10);

    cluster.start_node(LATE);
    cluster.run(SECOND / 20);
    cluster.offer(60.0, 3 * SECOND);
    assert!(cluster.cost() < 1.1, "each write was sent {} times", cluster.cost());
}
