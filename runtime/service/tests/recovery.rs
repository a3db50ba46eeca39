//! Random schedules of writes, power failures, backups, rescues and restores, over real sockets and files.
//! Each cluster is lost, and the next one is restored from a rescue or an earlier backup while the clients
//! keep their sessions. No write is applied twice, and one that a disk has is lost only if that is reported.
//!
//! The seed fixes the schedule, but not the timing of the threads. The simulations of `quorate-replica`
//! rescue many more states of a disk.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    future::ready,
    path::{Path, PathBuf},
};

use quorate_machine::Rng;
use quorate_service::{BackupError, Config, Error, Node, Persistent, Sessions, StartError, block_on};
use quorate_sim::{depth::is_full, ports::free_addresses};
use quorate_wire::journal::HEADER_BYTES;
use tempfile::TempDir;

use crate::{
    common::name,
    kinds::{InMemory, Kind, Rescued, quick, retry},
    tally::{Counts, Tally},
};

const RESTORES: u64 = 3;
const STEPS: u64 = 25;
/// The byte with which the WAL pads its files beyond the last record.
const WAL_PADDING: u8 = 0xA5;

type Writes = BTreeSet<String>;
/// Coverage marks: situations that some run of the full tier must reach.
type Marks = BTreeSet<&'static str>;

const MARKS: [&str; 8] = [
    "a backup was restored twice",
    "a leftover node ran under the same cluster name",
    "a majority was rescued",
    "a rescue reported a corrupt tail",
    "a restore was retried",
    "a retry was deduplicated after a restore",
    "a session expired in a restore",
    "an online backup was restored",
];

#[test]
fn a_state_in_memory_survives_its_clusters() {
    run::<Sessions<InMemory>>();
}

#[test]
fn a_persistent_state_survives_its_clusters() {
    run::<Persistent<Tally>>();
}

#[expect(clippy::print_stdout, reason = "a failure shows its seed")]
fn run<K: Kind>() {
    let mut marks = Marks::new();
    for seed in 0..if is_full() { 8 } else { 1 } {
        println!("seed {seed}");
        marks.append(&mut Run::<K>::new(seed).run());
    }
    assert!(!is_full() || marks == MARKS.into(), "the runs have reached only {marks:?}");
}

struct Run<K: Kind> {
    rng: Rng,
    directory: TempDir,
    addresses: [String; 3],
    name: String,
    members: BTreeMap<u64, Member<K>>,
    /// The backup that this cluster starts from.
    origin: Option<SavedBackup>,
    leftover: Option<Leftover<K>>,
    /// The writes that this cluster may have.
    sent: Writes,
    /// The writes that this cluster must have.
    acknowledged: Writes,
    clients: Vec<Client>,
    backups: Vec<SavedBackup>,
    marks: Marks,
}

/// A node of the previous cluster that is still running.
struct Leftover<K: Kind> {
    id: u64,
    node: Node<K>,
    /// The writes that were sent to its cluster.
    sent: Writes,
    has_same_name: bool,
}

/// Whether a client waits for the outcome of its write.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Outcome {
    Awaited,
    Abandoned,
}

struct Member<K: Kind> {
    config: Config,
    data: PathBuf,
    database: Tally,
    node: Option<Node<K>>,
    has_run: bool,
    /// Whether the test has corrupted the tail of its WAL.
    is_corrupt: bool,
    /// Writes that its disks are known to have.
    stored: Writes,
}

#[derive(Clone)]
struct SavedBackup {
    file: Vec<u8>,
    writes: Writes,
    is_online: bool,
    was_restored: bool,
}

struct Client {
    session: u64,
    /// The number before that of its first write.
    number: u64,
    /// How many writes it has begun.
    writes: u64,
    /// Whether this cluster must have its session.
    is_known: bool,
}

impl<K: Kind> Run<K> {
    fn new(seed: u64) -> Self {
        let directory = tempfile::tempdir().unwrap();
        Self {
            rng: Rng::new(seed),
            name: name(directory.path()),
            directory,
            addresses: free_addresses(),
            members: BTreeMap::new(),
            origin: None,
            leftover: None,
            sent: Writes::new(),
            acknowledged: Writes::new(),
            clients: Vec::new(),
            backups: Vec::new(),
            marks: Marks::new(),
        }
    }

    fn run(mut self) -> Marks {
        self.begin_cluster(0);
        for cluster in 1..=RESTORES {
            for _ in 0..STEPS {
                self.step();
            }
            self.lose_cluster();
            self.begin_cluster(cluster);
        }

        self.stop_cluster();
        self.marks
    }

    /// Between two writes of a new client, all earlier clients retry their latest write.
    fn begin_cluster(&mut self, cluster: u64) {
        let size = if self.one_in(4) { 1 } else { 3 };
        let mut ids: Vec<u64> = (1..=size).collect();
        if size > 1 {
            // The leftover node keeps its address while the others start.
            ids.sort_by_key(|id| self.is_leftover(*id));
        } else if self.leftover.as_ref().is_some_and(|leftover| leftover.has_same_name) {
            self.stop_leftover(); // a sole node would create no cluster
        }

        self.members = (1..=size).map(|id| (id, self.new_member(cluster, id, size))).collect();
        for id in &ids {
            self.start(*id);
        }

        self.open_session(ids[0]);
        let new = self.clients.len() - 1;
        for client in (0..new).rev() {
            self.send(client, ids[0], Outcome::Awaited);
        }

        self.clients[new].writes += 1;
        self.send(new, ids[0], Outcome::Awaited);
        assert_eq!(self.read(ids[ids.len() - 1]), self.acknowledged);
    }

    fn new_member(&mut self, cluster: u64, id: u64, size: u64) -> Member<K> {
        let data = self.directory.path().join(format!("{cluster}-{id}"));
        let nodes = (1..=size).zip(self.addresses.iter().map(String::as_str));
        let mut config = quick(Config::new(&self.name, id, &data, nodes).unwrap());
        config.replica.snapshot_log_bytes_min = if self.one_in(2) { 500 } else { 1 << 20 };
        Member {
            config,
            data,
            database: Tally::default(),
            node: None,
            has_run: false,
            is_corrupt: false,
            stored: Writes::new(),
        }
    }

    fn step(&mut self) {
        let id = 1 + self.rng.below(self.members.len() as u64);
        let action = self.rng.below(12);
        let client_age = usize::try_from(self.rng.below(3)).unwrap();
        let is_running = self.members[&id].node.is_some();

        if !is_running {
            // A stopped node returns in a third of its steps.
            if action >= 4 {
                return;
            }
            self.start(id);
        }

        let running = self.members.values().filter(|member| member.node.is_some()).count();
        let has_quorum = 2 * running > self.members.len();
        match action {
            // The backup is often taken on a node that has just returned, and lags.
            0 if has_quorum => self.back_up(id),
            1 if has_quorum => self.open_session(id),
            11 => self.stop(id),
            _ => {
                // One of the three newest clients sends a write.
                let client = self.clients.len().saturating_sub(1 + client_age);
                let is_retry = action == 2;
                if !is_retry {
                    self.clients[client].writes += 1;
                }

                let gives_up = action == 10 || !has_quorum;
                self.send(client, id, if gives_up { Outcome::Abandoned } else { Outcome::Awaited });
            }
        }
    }

    fn open_session(&mut self, id: u64) {
        let (session, number) = retry(|| K::open_session(self.node(id)));
        self.clients.push(Client { session, number, writes: 1, is_known: true });
        self.send(self.clients.len() - 1, id, Outcome::Awaited);
    }

    /// Sends a client's latest write, which may be a retry.
    fn send(&mut self, nth: usize, id: u64, outcome: Outcome) {
        let Client { session, number, writes, is_known } = self.clients[nth];
        let name = format!("{nth}/{writes}");
        self.sent.insert(name.clone());
        let write = || K::write(self.node(id), session, number + writes, name.clone());

        if outcome == Outcome::Abandoned {
            // Polls the write once, and abandons it.
            block_on(async {
                tokio::select! { biased; _ = write() => {}, () = ready(()) => {} }
            });
            return;
        }

        let result = retry(|| match block_on(write()) {
            result @ (Ok(()) | Err(Error::Expired)) => Some(result),
            Err(_) => None,
        });

        if result.is_err() {
            // Two restores of one backup in memory issue the same ids, and the later client keeps the
            // session.
            let is_reissued = self.clients[nth + 1..].iter().any(|later| later.session == session);
            assert!(!is_known || is_reissued, "the session of {name} has expired");
            self.marks.insert("a session expired in a restore");
            return;
        }

        if self.origin.as_ref().is_some_and(|origin| origin.writes.contains(&name)) {
            self.marks.insert("a retry was deduplicated after a restore");
        }
        self.acknowledged.insert(name);
    }

    fn back_up(&mut self, id: u64) {
        let file = retry(|| K::backup(self.node(id)));
        let writes = self.inspect(&file);
        assert_has(&writes, &self.acknowledged, "an online backup");
        self.backups.push(SavedBackup { file, writes, is_online: true, was_restored: false });
    }

    fn start(&mut self, id: u64) {
        if self.is_leftover(id) {
            self.stop_leftover();
        }

        let member = self.members.get_mut(&id).unwrap();
        let node = match &self.origin {
            Some(origin) if !member.has_run => member.restore(&origin.file, &mut self.rng, &mut self.marks),
            _ => K::start(member.config.clone(), &member.database).unwrap(),
        };

        member.node = Some(node);
        member.has_run = true;
    }

    fn stop(&mut self, id: u64) {
        let is_graceful = self.one_in(3);
        let member = self.members.get_mut(&id).unwrap();
        let Some(node) = member.node.take() else { return };
        let applied =
            assert_applied_once(block_on(node.read_stale(K::counts)).unwrap_or_default(), &self.sent);

        // The entries of a snapshot stream's backlog are in no WAL, so a power failure can lose them.
        let has_streamed =
            |line: &str| line.starts_with("quorate_stream_bytes_received") && !line.ends_with(" 0");
        if is_graceful || !block_on(node.metrics()).unwrap().lines().any(has_streamed) {
            member.stored.extend(applied);
        }
        if is_graceful {
            block_on(node.stop()).unwrap();
        }
        member.database.lose_power(|| drop(block_on(node.stop())));
    }

    fn is_leftover(&self, id: u64) -> bool {
        self.leftover.as_ref().is_some_and(|leftover| leftover.id == id)
    }

    fn stop_leftover(&mut self) {
        let Some(Leftover { node, sent, .. }) = self.leftover.take() else { return };
        assert_applied_once(block_on(node.read_stale(K::counts)).unwrap_or_default(), &sent);
        block_on(node.stop()).unwrap();
    }

    /// Returns the ids of the nodes that have run.
    fn stop_cluster(&mut self) -> Vec<u64> {
        self.stop_leftover();
        let ids: Vec<u64> =
            self.members.iter().filter(|(_, member)| member.has_run).map(|(id, _)| *id).collect();
        for id in &ids {
            self.stop(*id);
        }
        ids
    }

    /// Stops all nodes, and chooses the backup that the next cluster starts from.
    fn lose_cluster(&mut self) {
        let ids = self.stop_cluster();
        let kept = self.pick(ids.len());
        let survivors: Vec<u64> =
            ids.iter().copied().filter(|id| *id == ids[kept] || self.one_in(2)).collect();
        let best = self.rescue(&survivors);
        self.backups.push(best);

        let is_rescue = self.one_in(2);
        let restored = self.backups.iter().rposition(|backup| backup.was_restored);
        let chosen = match restored {
            _ if is_rescue => self.backups.len() - 1,
            Some(restored) if self.one_in(2) => restored,
            _ => self.pick(self.backups.len()),
        };

        let origin = self.backups[chosen].clone();
        self.backups[chosen].was_restored = true;

        let keeps_name = !self.one_in(3);
        if !keeps_name {
            self.name.push('n');
        }

        // A node with a corrupt WAL does not start.
        let has_leftover = !self.one_in(3) && !self.members[&ids[kept]].is_corrupt;
        if has_leftover {
            let Member { config, database, .. } = &self.members[&ids[kept]];
            let node = K::start(config.clone(), database).unwrap();
            self.leftover =
                Some(Leftover { id: ids[kept], node, sent: self.sent.clone(), has_same_name: keeps_name });
        }

        self.mark(has_leftover && keeps_name, "a leftover node ran under the same cluster name");
        self.mark(origin.was_restored, "a backup was restored twice");
        self.mark(origin.is_online, "an online backup was restored");
        for (nth, client) in self.clients.iter_mut().enumerate() {
            client.is_known = origin.writes.iter().any(|name| name.starts_with(&format!("{nth}/")));
        }

        self.sent.clone_from(&origin.writes);
        self.acknowledged.clone_from(&origin.writes);
        self.origin = Some(origin);
    }

    /// Rescues each survivor, and returns the backup with the highest last entry.
    fn rescue(&mut self, survivors: &[u64]) -> SavedBackup {
        let mut results = Vec::new();
        for id in survivors {
            let is_corrupt = self.one_in(6) && corrupt_tail(&self.members[id].data);
            self.members.get_mut(id).unwrap().is_corrupt = is_corrupt;
            let Member { config, database, stored, .. } = &self.members[id];
            let rescued = K::rescue(config, database);
            let writes = self.inspect(&rescued.file);
            assert_eq!(rescued.has_dropped_tail, is_corrupt, "a dropped tail must be reported");

            if !is_corrupt {
                assert_has(&writes, stored, "a rescue");
            }

            self.mark(is_corrupt, "a rescue reported a corrupt tail");
            results.push((rescued, writes));
        }

        results.sort_by_key(|(rescued, _)| (rescued.last_term, rescued.last_index));
        let intact = results.iter().filter(|(rescued, _)| !rescued.has_dropped_tail).count();
        let (Rescued { last_term, file, .. }, writes) = results.pop().unwrap();
        for (_, others) in results.iter().filter(|(other, _)| other.last_term == last_term) {
            assert_has(&writes, others, "the longest rescue of a term");
        }

        if 2 * intact > self.members.len() {
            assert_has(&writes, &self.acknowledged, "the best rescue of a majority");
            self.marks.insert("a majority was rescued");
        }
        SavedBackup { file, writes, is_online: false, was_restored: false }
    }

    /// The writes of a backup, as a node that is restored from it has them.
    fn inspect(&self, file: &[u8]) -> Writes {
        let directory = tempfile::tempdir().unwrap();
        let config = Config::new("inspect", 1, directory.path().join("1"), [(1, "127.0.0.1:0")]).unwrap();
        let node = K::restore(file, quick(config), &Tally::default()).unwrap();
        let counts = retry(|| block_on(node.read_stale(K::counts)).ok());
        block_on(node.stop()).unwrap();
        assert_applied_once(counts, &self.sent)
    }

    fn read(&self, id: u64) -> Writes {
        assert_applied_once(retry(|| block_on(self.node(id).read(K::counts)).ok()), &self.sent)
    }

    fn node(&self, id: u64) -> &Node<K> {
        self.members[&id].node.as_ref().unwrap()
    }

    fn mark(&mut self, is_reached: bool, mark: &'static str) {
        if is_reached {
            self.marks.insert(mark);
        }
    }

    fn one_in(&mut self, cases: u64) -> bool {
        self.rng.below(cases) == 0
    }

    fn pick(&mut self, len: usize) -> usize {
        usize::try_from(self.rng.below(len as u64)).unwrap()
    }
}

impl<K: Kind> Member<K> {
    /// Some attempts get an incomplete file, or end with a power failure at a write of the database.
    fn restore(&self, file: &[u8], rng: &mut Rng, marks: &mut Marks) -> Node<K> {
        let start = || K::start(self.config.clone(), &self.database);
        for _ in 0..rng.below(3) {
            let bytes = if rng.below(3) == 0 { rng.below(file.len() as u64) } else { file.len() as u64 };
            self.database.tables().writes_left = Some(rng.below(4));
            let node =
                K::restore(&file[..usize::try_from(bytes).unwrap()], self.config.clone(), &self.database);
            self.database.lose_power(|| drop(node.map(|node| block_on(node.stop()))));

            // An operator restarts the node without the backup.
            match self.data.exists().then(start) {
                Some(Ok(node)) => return node,
                None | Some(Err(StartError::Backup(BackupError::Interrupted { .. }))) => {}
                Some(Err(error)) => panic!("{error}"),
            }
            marks.insert("a restore was retried");
        }

        K::restore(file, self.config.clone(), &self.database).unwrap()
    }
}

fn assert_applied_once(counts: Counts, sent: &Writes) -> Writes {
    for (name, count) in &counts {
        assert!(sent.contains(name), "{name} was sent to another cluster");
        assert_eq!(*count, 1, "{name} was applied more than once");
    }
    counts.into_keys().collect()
}

fn assert_has(writes: &Writes, expected: &Writes, what: &str) {
    assert!(
        writes.is_superset(expected),
        "{what} lacks {:?}",
        expected.difference(writes).collect::<Vec<_>>()
    );
}

/// Changes the last byte of the WAL's latest record. Returns `false` if a checkpoint has replaced all
/// records.
fn corrupt_tail(data: &Path) -> bool {
    let number =
        |file: fs::DirEntry| file.file_name().to_str()?.strip_prefix("journal-")?.parse::<u64>().ok();
    let latest = fs::read_dir(data).unwrap().filter_map(|file| number(file.unwrap())).max().unwrap();
    let path = data.join(format!("journal-{latest}"));
    let mut bytes = fs::read(&path).unwrap();
    let Some(last) = bytes[HEADER_BYTES..].iter_mut().rfind(|byte| **byte != WAL_PADDING) else {
        return false;
    };
    *last ^= 0x80;
    fs::write(path, bytes).unwrap();
    true
}
