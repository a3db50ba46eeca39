//! Commands and snapshot chunks that Raft's limits allow, but the host's do not.

use bytes::Bytes;
use quorate_service::{
    Config, Error, Node, Persistent, Sessions, SnapshotError, SnapshotReader, SnapshotWriter, StateMachine,
    block_on,
};
use quorate_sim::harness::eventually;

use crate::{
    common::{cluster, stop_all},
    kinds::{InMemory, Kind, quick, retry, start_node},
    logged::logged,
    tally::Tally,
};

const LIMIT: u32 = 20_000;
const LIMIT_BYTES: usize = LIMIT as usize;

/// Short timeouts, and Raft's default sizes. Each entry travels alone, as it does near the host's default limits.
fn with_large_chunks(config: Config) -> Config {
    let chunk_bytes = config.replica.raft.snapshot_part_bytes_max;
    let mut config = quick(config);
    config.replica.raft.snapshot_part_bytes_max = chunk_bytes;
    config.replica.raft.batch_entries_max = 1;
    config
}

fn start<S: Kind>(config: &Config) -> Node<S> {
    S::start(config.clone(), &Tally::default()).unwrap()
}

/// Writes a name of this length, until it is applied or rejected as too large.
fn write<S: Kind>(node: &Node<S>, length: usize) -> Result<(), Error> {
    let (session, last) = retry(|| S::open_session(node));
    eventually("the outcome of a write", || {
        match block_on(S::write(node, session, last + 1, "x".repeat(length))) {
            Err(Error::Unknown | Error::NoLeader | Error::Busy) => None,
            outcome => Some(outcome),
        }
    })
}

fn count_names<S: Kind>(node: &Node<S>) -> usize {
    eventually("a read", || block_on(node.read(|state| S::counts(state).len())).ok())
}

fn rejects_only_what_exceeds<S: Kind>(limit: fn(&mut Config)) {
    let directory = tempfile::tempdir().unwrap();
    let mut nodes = Vec::new();
    for config in cluster(directory.path(), 2) {
        let mut config = with_large_chunks(config);
        limit(&mut config);
        nodes.push(start::<S>(&config));
    }

    for node in &nodes {
        let outcome = write(node, LIMIT_BYTES);
        let Err(Error::TooLarge { bytes, max }) = outcome else { panic!("{outcome:?}") };
        assert!((LIMIT_BYTES - 110..LIMIT_BYTES).contains(&max), "the limit is {max}");

        // The ids of the next session and command can be a few bytes longer.
        let longest = max - (bytes - LIMIT_BYTES) - 8;
        assert_eq!(write(node, longest), Ok(()));
    }
    stop_all(&nodes);
}

#[test]
fn a_command_that_fits_into_no_record_is_rejected() {
    let limit = |config: &mut Config| config.host.record_bytes_max = LIMIT;
    rejects_only_what_exceeds::<Sessions<InMemory>>(limit);
    rejects_only_what_exceeds::<Persistent<Tally>>(limit);
}

#[test]
fn a_command_that_fits_into_no_message_is_rejected() {
    let limit = |config: &mut Config| config.host.message_bytes_max = LIMIT;
    rejects_only_what_exceeds::<Sessions<InMemory>>(limit);
    rejects_only_what_exceeds::<Persistent<Tally>>(limit);
}

#[test]
fn a_single_node_is_warned_of_its_limit_for_messages_but_accepts_larger_commands() {
    logged();
    let directory = tempfile::tempdir().unwrap();
    // The nodes of other tests log here too, under other ids.
    let mut config = Config::new("limits", 4131, directory.path(), [(4131, "127.0.0.1:0")]).unwrap();
    let warnings = || {
        let is_warning = |line: &&str| line.contains("node=4131") && line.contains("_bytes_max`");
        logged().lines().filter(is_warning).collect::<Vec<_>>().join("\n")
    };

    stop_all([&start::<Sessions<InMemory>>(&config)]);
    assert_eq!(warnings(), "");

    config.host.message_bytes_max = LIMIT;
    let node = start::<Sessions<InMemory>>(&config);
    assert_eq!(write(&node, 2 * LIMIT_BYTES), Ok(()));
    stop_all([&node]);

    let warnings = warnings();
    for name in ["host.message_bytes_max", "proposal_bytes_max", "snapshot_part_bytes_max"] {
        assert!(warnings.contains(name), "{name} is missing from: {warnings}");
    }
}

fn a_late_node_gets_a_snapshot<S: Kind>() {
    let directory = tempfile::tempdir().unwrap();
    let mut configs: Vec<_> = cluster(directory.path(), 3).into_iter().map(with_large_chunks).collect();
    for config in &mut configs {
        config.host.message_bytes_max = 900; // less than the first chunk of a stream
        config.replica.snapshot_log_bytes_min = 1_000;
        config.replica.raft.log_keep_entries = 0;
    }

    let mut nodes = vec![start::<S>(&configs[0]), start::<S>(&configs[1])];
    let database = Tally::default();
    let late = S::start(configs[2].clone(), &database).unwrap();
    assert_eq!(count_names(&late), 0);
    stop_all([&late]);

    for length in 300..320 {
        write(&nodes[0], length).unwrap();
    }

    nodes.push(S::start(configs[2].clone(), &database).unwrap());
    assert_eq!(count_names(&nodes[2]), 20);
    stop_all(&nodes);
}

#[test]
fn a_snapshot_is_sent_in_chunks_that_fit_into_messages() {
    a_late_node_gets_a_snapshot::<Sessions<InMemory>>();
}

#[test]
fn a_database_is_sent_in_chunks_that_fit_into_messages() {
    a_late_node_gets_a_snapshot::<Persistent<Tally>>();
}

#[test]
fn a_single_database_compacts_its_log_with_any_limit_for_messages() {
    let directory = tempfile::tempdir().unwrap();
    let mut config = with_large_chunks(cluster(directory.path(), 1).remove(0));
    config.host.message_bytes_max = 1;
    config.replica.raft.log_bytes_max = 8_000;
    config.replica.snapshot_log_bytes_min = 1_000;

    let node = start::<Persistent<Tally>>(&config);
    for length in 1_000..1_020 {
        assert_eq!(write(&node, length), Ok(()));
    }
    stop_all([&node]);
}

/// A state that relies on being restored from one chunk.
struct OneChunk {
    bytes: Bytes,
    put: fn(&mut SnapshotWriter, Bytes),
}

impl StateMachine for OneChunk {
    type Command = usize;
    type Reply = ();

    fn apply(&mut self, length: usize) {
        self.bytes = vec![7; length].into();
    }

    fn snapshot(&mut self, to: &mut SnapshotWriter) {
        (self.put)(to, self.bytes.clone());
    }

    fn restore(&mut self, from: &mut SnapshotReader<'_>) -> Result<(), SnapshotError> {
        self.bytes = from.parts()[0].clone();
        Ok(())
    }
}

fn keeps_one_chunk(limit: fn(&mut Config), put: fn(&mut SnapshotWriter, Bytes)) {
    let directory = tempfile::tempdir().unwrap();
    let mut config = cluster(directory.path(), 1).remove(0);
    limit(&mut config);
    let node = start_node(config, OneChunk { bytes: Bytes::new(), put }).unwrap();
    block_on(node.write(2 * LIMIT_BYTES)).unwrap();

    let mut restored = OneChunk { bytes: Bytes::new(), put };
    block_on(node.backup()).unwrap().read(&mut restored).unwrap();
    assert_eq!(restored.bytes.len(), 2 * LIMIT_BYTES);
    stop_all([&node]);
}

#[test]
fn the_limits_of_the_host_do_not_split_a_chunk_of_the_state_machine() {
    keeps_one_chunk(|config| config.host.record_bytes_max = LIMIT, SnapshotWriter::put_part);
}

#[test]
fn the_limit_for_messages_splits_no_chunk_of_a_single_node() {
    keeps_one_chunk(|config| config.host.message_bytes_max = LIMIT, |to, bytes| to.put(&bytes));
}
