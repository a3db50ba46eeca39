//! Snapshot streams at their limits: rate, temporary space, and bad links.

use std::time::Duration;

use quorate_machine::{NodeId, Rng};
use quorate_replica::{
    Change, Command, Event,
    persistent::{Message, Settings},
};

use crate::{
    databases::{Cluster, STREAM_TIMEOUT},
    persistent::{ALL, SECOND, with_absent_follower},
};

/// A cluster with these settings, and a follower that has just returned and needs a snapshot of 150 kB.
fn with_stream(settings: fn(&mut Settings)) -> (Cluster, NodeId) {
    let (mut cluster, _, absent) = with_absent_follower(1);
    cluster.settings = settings;
    for id in cluster.running() {
        cluster.kill(id);
        cluster.start(id).unwrap();
    }

    cluster.run(2 * SECOND);
    cluster.start(absent).unwrap();
    (cluster, absent)
}

fn streams_opened(cluster: &Cluster) -> u64 {
    ALL.into_iter().map(|id| cluster.counters(id).opened).sum()
}

fn is_chunk(message: &Message) -> bool {
    message.bytes_bound() > 512
}

#[test]
pub(crate) fn a_stream_keeps_to_its_rate_limit() {
    let (mut cluster, follower) = with_stream(|settings| settings.stream_bytes_per_second = 20_000);
    cluster.run(4 * SECOND);
    let bytes = cluster.counters(follower).bytes_received;
    assert!((70_000..=82_000).contains(&bytes), "{bytes}");
    cluster.settle_and_check(&ALL);
}

#[test]
pub(crate) fn the_largest_settings_are_no_limits() {
    let (mut cluster, _) = with_stream(|settings| {
        settings.sync_interval = Duration::MAX;
        settings.stream_timeout = Duration::MAX;
        settings.stream_bytes_per_second = u64::MAX;
        settings.backlog_bytes_max = u64::MAX;
        settings.trailing_log_bytes = u64::MAX;
        settings.sessions_max = u32::MAX;
    });
    cluster.run_with_writes(2 * SECOND, 1000);
    cluster.settle_and_check(&ALL);
    assert_eq!(streams_opened(&cluster), 1);
}

#[test]
pub(crate) fn a_stream_fails_if_its_backlog_outgrows_the_limit() {
    let (mut cluster, follower) = with_stream(|settings| settings.backlog_bytes_max = 10_000);
    cluster.run_with_writes(2 * SECOND, 1000);
    let [(_, Event::StreamFailed { to, why })] = &cluster.incidents[..] else {
        panic!("{:?}", cluster.incidents);
    };
    assert_eq!(*to, follower, "{why}");
    assert!(why.to_string().contains("backlog_bytes_max"), "{why}");
    cluster.settle_and_check(&ALL);
}

#[test]
pub(crate) fn the_stream_of_a_lost_follower_is_closed() {
    let (mut cluster, follower) = with_stream(|settings| settings.backlog_bytes_max = 10_000);
    cluster.run(SECOND / 2);
    assert_eq!(streams_opened(&cluster), 1);

    cluster.kill(follower);
    cluster.run(STREAM_TIMEOUT + SECOND);
    cluster.run_with_writes(SECOND, 1000);

    let [(sender, Event::StreamFailed { to, why })] = &cluster.incidents[..] else {
        panic!("{:?}", cluster.incidents);
    };
    assert_eq!(*to, follower, "{why}");
    assert!(why.to_string().contains("stream timeout"), "{why}");
    assert_eq!(cluster.counters(*sender).failed, 1);
}

#[test]
pub(crate) fn the_stream_of_a_follower_that_has_caught_up_is_closed() {
    let (mut cluster, follower) = with_stream(|settings| settings.backlog_bytes_max = 10_000);
    cluster.run(2 * SECOND);
    assert_eq!(cluster.counters(follower).installed, 1);
    cluster.run_with_writes(SECOND, 1000);
    assert_eq!(cluster.incidents, [], "a backlog has grown");
}

#[test]
pub(crate) fn lost_chunks_are_retransmitted() {
    let (mut cluster, _) = with_stream(|_| {});
    let mut rng = Rng::new(1);
    cluster.lab.lose(move |_, _, message| is_chunk(message) && rng.below(10) == 0);
    cluster.settle_and_check(&ALL);
    assert_eq!(streams_opened(&cluster), 1);
}

#[test]
pub(crate) fn late_chunks_of_an_earlier_stream_are_ignored() {
    let (mut cluster, follower) = with_stream(|_| {});
    cluster.lab.lose(move |_, to, message| to == follower && is_chunk(message));
    cluster.run(SECOND / 2);
    let late = cluster.lab.lost();
    assert!(!late.is_empty());

    cluster.kill(follower);
    cluster.run_with_writes(SECOND / 2, 1000);
    cluster.start(follower).unwrap();
    cluster.run(SECOND / 2);
    cluster.lab.lose(|_, _, _| false);
    for (from, to, chunk) in late {
        cluster.lab.send(from, to, chunk);
    }
    cluster.settle_and_check(&ALL);
}

/// The counters behind these ids are not stored, so a restart resets them as a wipe or a restore does.
#[test]
fn requests_and_streams_get_new_ids_after_a_restart() {
    let (mut cluster, _) = with_stream(|_| {});
    cluster.lab.lose(|_, _, message| format!("{message:?}").contains("Opened"));
    let [before, after] = [(); 2].map(|()| {
        for id in ALL {
            cluster.kill(id);
            cluster.start(id).unwrap();
        }
        cluster.run(3 * SECOND);
        format!("{:?}", cluster.lab.lost().last().unwrap().2)
    });

    for field in ["request: ", "stream: "] {
        let id = |text: &str| text.split(field).nth(1)?.split([',', ' ']).next()?.parse::<u64>().ok();
        assert_ne!(id(&before).unwrap(), id(&after).unwrap(), "{field}");
    }
}

#[test]
pub(crate) fn a_stream_survives_a_link_on_which_a_chunk_outlasts_an_election_timeout() {
    let (mut cluster, follower) = with_stream(|_| {});
    cluster.slow_link_to.set(Some(follower));
    cluster.run(240 * SECOND);
    assert_eq!(streams_opened(&cluster), 1);
    assert_eq!(cluster.counters(follower).installed, 1);
}

#[test]
pub(crate) fn leaders_whose_databases_hang_transfer_their_leadership() {
    for healthy in ALL {
        let mut cluster = Cluster::new(1);
        cluster.run(SECOND);
        for id in ALL.into_iter().filter(|id| *id != healthy) {
            cluster.busy_until.insert(id, cluster.lab.now() + 60 * SECOND);
        }
        cluster.write(cluster.leader().unwrap(), 10);
        cluster.run(7 * SECOND);
        assert_eq!(cluster.leader(), Some(healthy));
    }
}

#[test]
pub(crate) fn the_snapshot_of_a_follower_whose_database_hangs_is_released() {
    let (mut cluster, follower) = with_stream(|_| {});
    cluster.busy_until.insert(follower, cluster.lab.now() + 10 * STREAM_TIMEOUT + 2 * SECOND);
    cluster.run(10 * STREAM_TIMEOUT + 2 * SECOND);
    let [(_, Event::StreamFailed { to, why })] = &cluster.incidents[..] else {
        panic!("{:?}", cluster.incidents);
    };
    assert_eq!(*to, follower, "{why}");
    assert!(why.to_string().contains("accepted nothing"), "{why}");

    cluster.settle_and_check(&ALL);
}

#[test]
pub(crate) fn a_node_that_is_removed_during_its_stream_receives_no_more() {
    let (mut cluster, follower) = with_stream(|_| {});
    cluster.run(SECOND / 4);
    assert_eq!(streams_opened(&cluster), 1);

    cluster
        .ask(cluster.leader().unwrap(), Command::Change(Change { add: Vec::new(), remove: vec![follower] }));
    cluster.run_with_writes(SECOND, 100);
    let received = cluster.counters(follower).bytes_received;
    cluster.run_with_writes(SECOND, 100);
    assert_eq!(cluster.counters(follower).bytes_received, received);
}

/// A message is a prefix, a variant, the sender's cluster and WAL, and then the message of the stream.
#[test]
pub(crate) fn only_a_named_wal_of_the_cluster_gets_a_stream() {
    const STREAM_FROM: u8 = 2;
    const OPEN: u8 = 0;

    let mut cluster = Cluster::new(1);
    cluster.run(SECOND);
    let own = cluster.lab.node(ALL[1]).unwrap().raft().identity().clone();

    for (cluster_id, wal, opened) in
        [(1, own.own.wal.0, 0), (own.cluster.0, 1, 0), (own.cluster.0, own.own.wal.0, 1)]
    {
        let bytes = postcard::to_vec(&([0xff_u8; 10], STREAM_FROM, cluster_id, wal, OPEN, 7_u64)).unwrap();
        cluster.lab.send(ALL[1], ALL[0], postcard::from_bytes::<Message>(&bytes).unwrap());
        cluster.run(SECOND / 10);
        assert_eq!(streams_opened(&cluster), opened);
    }
}
