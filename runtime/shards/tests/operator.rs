//! What an operator sees of a cluster, and how data gets out of real nodes and into new ones.

use std::{
    collections::BTreeMap,
    fs,
    future::poll_fn,
    net::TcpListener,
    path::Path,
    sync::{
        Arc, LazyLock,
        atomic::{AtomicBool, Ordering},
        mpsc,
    },
    task::Poll,
    time::Duration,
};

use quorate_shards::{
    Backup, BackupError, Config, Error, Layout, Operation, Part, Rescue, Shards, SnapshotReader,
    SnapshotWriter, StartError, StateMachine, Unreadable, block_on,
    machine::{Command, NodeId},
};
use quorate_sim::ports::free_addresses;

use crate::{bank::Bank, lab::Cluster};

/// The configurations of nodes 1 to `N`, with free ports and their data in this directory.
fn configs<const N: usize>(data: &Path) -> [Config; N] {
    let addresses = free_addresses::<N>();
    std::array::from_fn(|slot| config(data, slot as u64 + 1, &addresses))
}

fn config(data: &Path, id: u64, addresses: &[String]) -> Config {
    let nodes = (1..).zip(addresses.iter().map(String::as_str));
    let mut config = Config::new("bank", id, data.join(id.to_string()), nodes).unwrap();
    config.settings.layout = Layout::Ranges;
    config.settings.call_timeout = Duration::from_secs(120);
    config.settings.piece_bytes = 64;
    config
}

fn start(config: Config) -> Shards<Bank> {
    Shards::start(config).unwrap()
}

fn create<const N: usize>(configs: [Config; N]) -> [Shards<Bank>; N] {
    let nodes = configs.map(start);
    block_on(nodes[0].new_cluster()).unwrap();
    nodes
}

fn start_from(file: &[u8], config: Config) -> Result<Shards<Bank>, StartError> {
    Shards::start_from(Backup::read_from(file)?, config)
}

fn stop<'a>(nodes: impl IntoIterator<Item = &'a Shards<Bank>>) {
    for node in nodes {
        block_on(node.stop()).unwrap();
    }
}

fn backup(node: &Shards<Bank>) -> Vec<u8> {
    /// Compiles only for futures that `tokio::spawn` can move.
    fn sendable<F: Send>(future: F) -> F {
        future
    }
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("backup");
    block_on(sendable(node.save_backup(&path))).unwrap();
    fs::read(path).unwrap()
}

/// Reads all accounts, shard by shard. The accounts are consecutive, so each range ends after its last one.
fn scan(node: &Shards<Bank>) -> Vec<(u64, i64)> {
    let mut all = Vec::new();
    let mut next = Some(1);
    while let Some(part) = next {
        let copy = block_on(node.read_part(part)).unwrap();
        let after_last = copy.state.0.keys().last().map(|last| (last + 1).to_be_bytes().to_vec());
        let expected_end = if copy.next.is_some() { after_last } else { None };
        assert_eq!(copy.end, expected_end);
        all.extend(copy.state.0);
        next = copy.next;
    }
    all
}

#[track_caller]
fn assert_consistent(accounts: &[(u64, i64)]) {
    assert!(accounts.iter().map(|(account, _)| *account).eq(0..40), "{accounts:?}");
    assert_eq!(accounts.iter().map(|(_, balance)| balance).sum::<i64>(), 40_000);
}

#[test]
fn a_busy_cluster_is_scanned_backed_up_and_rescued() {
    let data = tempfile::tempdir().unwrap();
    let old = create(configs::<3>(&data.path().join("old")));
    block_on(old[0].transact((0..40).map(|account| (account, 1_000)))).unwrap();
    block_on(old[0].split(20)).unwrap();

    // Back up and scan during two splits and steady transfers.
    let is_done = AtomicBool::new(false);
    let backups = std::thread::scope(|scope| {
        let splits = scope.spawn(|| [10, 30].map(|at| block_on(old[2].split(at))));
        scope.spawn(|| {
            for from in (0..40).cycle().take(10_000).take_while(|_| !is_done.load(Ordering::Relaxed)) {
                block_on(old[1].transact([(from, -1), ((from + 17) % 40, 1)])).unwrap();
            }
        });
        let mut files = vec![backup(&old[0])];
        while !splits.is_finished() {
            assert!(scan(&old[0]).iter().map(|(account, _)| *account).eq(0..40));
        }
        files.push(backup(&old[0]));
        is_done.store(true, Ordering::Relaxed);
        files
    });
    let last = scan(&old[1]);
    assert_consistent(&last);

    let directory = |id: u64| data.path().join("old").join(id.to_string());
    assert!(matches!(Rescue::from_directories::<Bank>([directory(1)]), Err(BackupError::Folder(_))));
    stop(&old);

    for (nth, file) in backups.iter().enumerate() {
        let new =
            configs::<2>(&data.path().join(nth.to_string())).map(|config| start_from(file, config).unwrap());
        assert_consistent(&scan(&new[1]));
        block_on(new[0].transact([(0, -1), (39, 1)])).unwrap();
        stop(&new);
    }

    let mixed = Rescue::from_directories::<Bank>([directory(1), data.path().join("0/2")]);
    assert!(matches!(mixed, Err(BackupError::OtherCluster { .. })), "{mixed:?}");
    let missing = Rescue::from_directories::<Bank>([directory(1), directory(4)]);
    assert!(matches!(missing, Err(BackupError::NoNode { .. })), "{missing:?}");
    assert_eq!(Rescue::from_directories::<Bank>([directory(2)]).unwrap().losses().len(), 4);

    let rescue = Rescue::from_directories::<Bank>([1, 3].map(directory)).unwrap();
    assert_eq!(rescue.losses(), []);
    let path = data.path().join("rescued.backup");
    rescue.save(&path).unwrap();
    let file = fs::read(path).unwrap();
    let [config] = configs(&data.path().join("rescued"));
    stop([&start_from(&file, config.clone()).unwrap()]);
    let rescued = start(config);
    assert_eq!(scan(&rescued), last);
    stop([&rescued]);
}

/// Node 2 was restarted after it lost its disk. The new directory has the same node id and cluster id.
#[test]
fn a_rescue_rejects_a_directory_that_has_replaced_a_lost_one() {
    let data = tempfile::tempdir().unwrap();
    let addresses = free_addresses::<3>();
    let config = |disk: &str, id| config(&data.path().join(disk), id, &addresses);
    let old = create([1, 2, 3].map(|id| config("old", id)));
    block_on(old[0].write(0, 1)).unwrap();
    stop(&old);
    stop([&start(config("new", 2))]);
    let rescue =
        |names: [&str; 2]| Rescue::from_directories::<Bank>(names.map(|name| data.path().join(name)));
    assert_eq!(rescue(["old/1", "old/2"]).unwrap().losses(), []);

    for names in [["old/1", "new/2"], ["new/2", "old/1"]] {
        let error = rescue(names).unwrap_err().to_string();
        assert!(error.starts_with(data.path().join("new/2").to_str().unwrap()), "{error}");
    }
}

/// Each clone of a [`Counted`] holds a reference.
static CLONES: LazyLock<Arc<()>> = LazyLock::new(Arc::default);

#[derive(Default)]
struct Counted {
    _clone: Option<Arc<()>>,
}

impl Clone for Counted {
    fn clone(&self) -> Self {
        Self { _clone: Some(Arc::clone(&CLONES)) }
    }
}

impl StateMachine for Counted {
    type Command = (u64, ());
    type Reply = ();

    fn apply(&mut self, _: (u64, ())) {}
    fn snapshot(&mut self, _: &mut SnapshotWriter) {}
    fn restore(&mut self, _: &mut SnapshotReader<'_>) -> Result<(), Unreadable> {
        Ok(())
    }
}

impl Part for Counted {
    type Key = u64;
    type Change = ();
    type Query = ();
    type Answer = ();

    fn read(&self, _: &u64, (): ()) {}
}

/// A backup keeps clones of the shards. The request that frees them also ends the pause of writes.
#[test]
fn a_backup_ends_when_its_future_is_dropped() {
    let data = tempfile::tempdir().unwrap();
    let [config] = configs(data.path());
    let node = Shards::<Counted>::start(config).unwrap();
    block_on(node.new_cluster()).unwrap();
    let has_clones = || Arc::strong_count(&CLONES) > 1;

    // Drops a backup once it has cloned the state. Returns `false` if the backup has completed first.
    let drop_midway = || {
        let mut backup = Box::pin(node.backup(std::io::sink()));
        block_on(poll_fn(|cx| {
            if has_clones() {
                return Poll::Ready(true);
            }
            backup.as_mut().poll(cx).map(|_| false)
        }))
    };
    assert!((0..100).any(|_| drop_midway()), "every backup completed");
    assert!((0..1_000).any(|_| block_on(node.read(0, ())).is_ok() && !has_clones()), "the clone was kept");

    block_on(node.write(0, ())).unwrap();
    block_on(node.backup(std::io::sink())).unwrap();
    block_on(node.stop()).unwrap();
}

#[derive(Clone, Default)]
struct Names(BTreeMap<String, String>);

impl StateMachine for Names {
    type Command = (String, ());
    type Reply = ();

    fn apply(&mut self, _: (String, ())) {}
    fn snapshot(&mut self, to: &mut SnapshotWriter) {
        to.write(&self.0);
    }
    fn restore(&mut self, from: &mut SnapshotReader<'_>) -> Result<(), Unreadable> {
        from.read_into(&mut self.0)
    }
}

impl Part for Names {
    type Key = String;
    type Change = ();
    type Query = ();
    type Answer = ();

    fn read(&self, _: &String, (): ()) {}
}

fn files_in(directory: &Path) -> BTreeMap<std::ffi::OsString, Vec<u8>> {
    let entries = fs::read_dir(directory).unwrap().map(Result::unwrap);
    entries.map(|entry| (entry.file_name(), fs::read(entry.path()).unwrap())).collect()
}

#[test]
fn a_restore_overwrites_nothing_and_a_failed_one_starts_no_node() {
    let data = tempfile::tempdir().unwrap();
    let [old] = configs(&data.path().join("old"));
    let [new] = configs(&data.path().join("new"));
    let [node] = create([old.clone()]);
    block_on(node.write(100, 7)).unwrap();
    let file = backup(&node);
    stop([&node]);
    let error = |result: Result<Shards<Bank>, StartError>| result.unwrap_err().to_string();

    let before = files_in(&data.path().join("old/1"));
    assert!(error(start_from(&file, old)).starts_with("only an initial member with an empty data directory"));
    assert_eq!(files_in(&data.path().join("old/1")), before);

    let member = TcpListener::bind("127.0.0.1:0").unwrap();
    let member = member.local_addr().unwrap().to_string();
    let nodes = [(1, member.as_str()), (2, "127.0.0.1:0")];
    let joining = Config::joining("bank", 2, data.path().join("joining"), nodes).unwrap();
    assert!(error(start_from(&file, joining)).starts_with("only an initial member"));

    let mut partly_read = Backup::read_from(&file[..]).unwrap();
    partly_read.next_part::<Bank>().unwrap();
    assert!(error(Shards::start_from(partly_read, new.clone())).contains("read already"));
    assert!(!data.path().join("joining").exists() && !data.path().join("new").exists());

    assert_eq!(error(start_from(&file[..file.len() - 1], new.clone())), "the backup is corrupt or truncated");
    assert!(error(Shards::start(new.clone())).ends_with("did not finish: start from the backup again"));
    let foreign =
        Shards::<Names>::start_from(Backup::read_from(&file[..]).unwrap(), new.clone()).unwrap_err();
    assert!(foreign.to_string().starts_with("shard 1 cannot be read as "), "{foreign}");
    let node = start_from(&file, new).unwrap();
    assert_eq!(block_on(node.read(100, ())), Ok(7));
    stop([&node]);
}

/// All clusters have the same name, ids and addresses, and no data that could differ.
#[test]
fn nodes_of_the_old_cluster_or_of_another_backup_are_rejected() {
    let data = tempfile::tempdir().unwrap();
    let addresses = free_addresses::<3>();
    let config = |cluster: &str, id| config(&data.path().join(cluster), id, &addresses);
    let old = create([1, 2, 3].map(|id| config("old", id)));
    let files = [backup(&old[0]), backup(&old[0])];
    stop(&old);
    let mut impatient = config("new", 1);
    impatient.settings.call_timeout = Duration::from_millis(200);
    let new = start_from(&files[0], impatient).unwrap();

    for stranger in [start(config("old", 2)), start_from(&files[1], config("other", 3)).unwrap()] {
        let mut results = (0..300).map(|_| block_on(new.read(0, ())));
        let result = results.find(|result| !matches!(result, Err(Error::Unavailable | Error::Waiting(_))));
        assert!(matches!(result, Some(Err(Error::OtherCluster(2 | 3)))), "{result:?}");
        stop([&stranger]);
    }
    stop([&new]);
}

#[test]
fn the_status_names_the_node_that_a_change_waits_for() {
    let mut cluster = Cluster::new(4, Layout::Hash(8));
    let pending = |cluster: &Cluster, operation: Operation| {
        cluster
            .status(1)
            .pending
            .into_iter()
            .find(|change| change.operation == operation)
            .unwrap()
            .to_string()
    };
    assert_eq!(cluster.status(1).pending, []);

    cluster.lab.crash(NodeId(4));
    cluster.call(1, Command::remove(NodeId(3))).unwrap();
    cluster.call(1, Command::add(NodeId(9), "")).unwrap();
    cluster.run_millis(10_000);
    assert_eq!(
        pending(&cluster, Operation::Remove(3)),
        "the removal of node 3 waits for the unreachable nodes [4]"
    );
    assert_eq!(
        pending(&cluster, Operation::Add(9)),
        "the addition of node 9 waits for the unreachable nodes [9]"
    );

    cluster.start(4);
    cluster.start(9);
    let mut was_receiving = false;
    cluster.settle_with(1, |cluster| {
        let pending = cluster.status(1).pending;
        assert_ne!(pending, [], "it is not settled");
        was_receiving |= pending.iter().any(|change| !change.is_blocked && change.waits_for == [9]);
    });
    assert!(was_receiving);
    assert_eq!(cluster.status(1).pending, []);
}

#[test]
fn the_status_names_the_nodes_that_a_split_or_the_bootstrap_waits_for() {
    let mut cluster = Cluster::unstarted(5, |settings| settings.layout = Layout::Ranges);
    for id in 1..=4 {
        cluster.start(id);
    }

    cluster.create();
    cluster.run_millis(2_000);
    let expected = "the bootstrap of the cluster waits for the unreachable nodes [5]";
    assert_eq!(cluster.status(1).pending[0].to_string(), expected);

    cluster.start(5);
    cluster.settle(1);
    let mut lost = cluster.status(1).parts[0].nodes[..2].to_vec();
    lost.sort_unstable();
    for id in &lost {
        cluster.lab.crash(NodeId(*id));
    }

    let on = (1..=5).find(|id| !lost.contains(id)).unwrap();
    cluster.call(on, Command::split::<Bank>(&7)).unwrap();
    cluster.run_millis(3_000);
    let split = &cluster.status(on).pending[0];
    assert_eq!(split.operation, Operation::Split(7_u64.to_be_bytes().to_vec()));
    assert!(split.is_blocked);
    assert_eq!(split.waits_for, lost);
}

/// Sends each line that is logged to a channel.
struct Lines(mpsc::Sender<String>);

impl std::io::Write for Lines {
    fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
        let _ = self.0.send(String::from_utf8_lossy(bytes).into_owned()); // fails once the test is over
        Ok(bytes.len())
    }
    fn flush(&mut self) -> std::io::Result<()> {
        Ok(())
    }
}

#[test]
fn every_node_reports_sizes_leaders_metrics_and_blocked_changes() {
    let (log, lines) = mpsc::channel();
    tracing_subscriber::fmt().with_ansi(false).with_writer(move || Lines(log.clone())).init();
    let data = tempfile::tempdir().unwrap();
    let nodes = create(configs::<2>(data.path()).map(|mut config| {
        config.settings.copies = 1;
        config
    }));
    block_on(nodes[0].transact((0..500).map(|account| (account, 1)))).unwrap();
    let [one, two] = [0, 1].map(|slot| block_on(nodes[slot].part_status(1)).unwrap());
    assert_eq!(one.leader, Some(one.nodes[0]));
    assert_eq!(two.leader, one.leader);
    assert!(one.bytes > Some(1_000) && two.bytes > Some(1_000), "{one:?} {two:?}");
    assert_eq!(block_on(nodes[0].part_status(2)), Err(Error::Invalid("there is no shard 2".into())));

    let leader = &nodes[usize::from(one.leader == Some(2))];
    let unresponsive = TcpListener::bind("127.0.0.1:0").unwrap();
    block_on(leader.add(4_711, unresponsive.local_addr().unwrap().to_string().parse().unwrap())).unwrap();
    let mut lines = std::iter::from_fn(|| lines.recv_timeout(Duration::from_secs(120)).ok());
    assert!(
        lines.any(|line| line.contains("the addition of node 4711 waits for the unreachable nodes [4711]"))
    );

    let page = block_on(leader.metrics()).unwrap();
    let leads = format!("quorate_shard_leader{{shard=\"1\"}} {}", one.nodes[0]);
    for line in ["quorate_replicas_leading 1", "quorate_changes_blocked 1", "quorate_nodes 3", &leads] {
        assert!(page.lines().any(|sample| sample == line), "{line} is not in {page}");
    }

    let (own, host) = page.split_once("# HELP quorate_messages_total").unwrap();
    assert!(host.contains("quorate_journal_syncs_total"));
    for family in own.lines().filter_map(|line| line.strip_prefix("# TYPE ")?.split(' ').next()) {
        assert!(include_str!("../docs/operations.md").contains(&format!("`{family}`")), "{family}");
    }
    stop(&nodes);
}
