//! Processes of `raft_sqlite` behind proxies, and a client that writes whenever a test waits.

use std::{collections::BTreeMap, fs, path::PathBuf, time::Duration};

use quorate_sim::{
    harness::{Cluster, eventually},
    ports::free_addresses,
};
use rusqlite::{Connection, OpenFlags};

use super::{
    Settings, command,
    proxy::{self, Faults},
};

/// A node compacts its log when that has about half of this size.
const LOG_BYTES_MAX: usize = 256 << 10;
const LARGE_VALUE_BYTES: usize = 16 << 10;

/// The version and the value of each key.
type Rows = BTreeMap<String, (u64, String)>;

/// The nodes 1 to 3 are the initial members, and node 4 can join.
pub(super) struct Load {
    /// Its addresses are those of the proxies.
    pub(super) cluster: Cluster<Settings>,
    pub(super) faults: Faults,
    /// The node to which the client writes.
    pub(super) contact: usize,
    writes: u64,
    acknowledged: BTreeMap<String, String>,
}

impl Load {
    /// Starts the initial members.
    pub(super) fn start() -> Self {
        let faults = Faults::default();
        let listen = Vec::from(free_addresses::<4>());
        let proxies: Vec<_> = listen.iter().map(|target| proxy::start(target, &faults)).collect();
        let members = proxies[..3].join(",");
        let settings = Settings { role: "fetches", listen, members, log_bytes_max: Some(LOG_BYTES_MAX) };
        let mut cluster = Cluster::new(proxies, settings, command);
        cluster.create();

        let mut load = Self { cluster, faults, contact: 1, writes: 0, acknowledged: BTreeMap::new() };
        load.await_write();
        load
    }

    /// The latest leader that this node has reported.
    pub(super) fn leader_of(&self, id: usize) -> usize {
        let output = self.cluster[id].output();
        let mut leaders = output.lines().rev().filter_map(|line| line.strip_prefix("the leader is n"));
        leaders.find_map(|leader| leader.parse().ok()).unwrap() // the last line may be incomplete
    }

    /// The files of this node's unfinished downloads.
    pub(super) fn downloads(&self, id: usize) -> Vec<PathBuf> {
        let entries = fs::read_dir(self.cluster.path(id)).unwrap().map(Result::unwrap);
        let downloads = entries.filter(|entry| entry.file_name().to_string_lossy().starts_with("fetch-"));
        downloads.map(|entry| entry.path()).collect()
    }

    /// Sets a new key. Returns whether that was acknowledged.
    fn write(&mut self, value_bytes: usize) -> bool {
        self.writes += 1;
        let key = format!("key-{:06}", self.writes);
        let value = format!("{:0>value_bytes$}", self.writes);

        let outcome = self.cluster[self.contact].ask(&format!("put {key} {value}"));
        let is_acknowledged = outcome == format!("{key}: ok");
        if is_acknowledged {
            self.acknowledged.insert(key, value);
        }
        is_acknowledged
    }

    pub(super) fn await_write(&mut self) {
        eventually("an acknowledged write", || self.write(10).then_some(()));
    }

    /// Writes three times the limit of the log. So every running node compacts it several times.
    pub(super) fn overflow_log(&mut self) {
        for _ in 0..3 * LOG_BYTES_MAX / LARGE_VALUE_BYTES {
            eventually("an acknowledged write", || self.write(LARGE_VALUE_BYTES).then_some(()));
        }
    }

    #[track_caller]
    pub(super) fn write_until(&mut self, what: &str, is_done: impl Fn(&Self) -> bool) {
        eventually(what, || {
            self.write(10);
            is_done(self).then_some(())
        });
    }

    #[track_caller]
    pub(super) fn write_until_logged(&mut self, id: usize, words: &str) {
        self.write_until(words, |load| load.cluster[id].output().contains(words));
    }

    /// Writes until this node serves a linearizable read, which must return the latest earlier write.
    pub(super) fn write_until_caught_up(&mut self, id: usize) {
        assert_ne!(id, self.contact, "the outcomes of the read and of the writes would mix");
        self.await_write();
        let (key, value) = self.acknowledged.last_key_value().unwrap();
        let read = format!("get {key}");
        let expected = format!("{key} = {value}");

        self.cluster[id].send(&read);
        self.write_until("the node catches up", |load| {
            let node = &load.cluster[id];
            let Some(outcome) = node.line_within(Duration::ZERO) else { return false };
            if outcome.contains(": rejected") {
                node.send(&read);
                return false;
            }
            assert_eq!(outcome, expected);
            true
        });
    }

    /// Checks that the databases of all running nodes become equal, that they have each acknowledged write exactly
    /// once, and that no download remains.
    pub(super) fn finish(mut self) {
        let ids: Vec<usize> = self.cluster.nodes.keys().copied().collect();
        for id in &ids {
            if *id != self.contact {
                self.write_until_caught_up(*id);
            }
        }
        self.write_until("no download remains", |it| ids.iter().all(|id| it.downloads(*id).is_empty()));
        self.await_write();

        let rows = eventually("equal databases", || {
            let rows = self.rows(self.contact);
            ids.iter().all(|id| self.rows(*id) == rows).then_some(rows)
        });
        for (key, value) in &self.acknowledged {
            assert!(rows.get(key) == Some(&(1, value.clone())), "{key} is lost, or was applied twice");
        }
    }

    fn rows(&self, id: usize) -> Rows {
        let path = self.cluster.path(id).join("state.sqlite");
        let sql = Connection::open_with_flags(path, OpenFlags::SQLITE_OPEN_READ_ONLY).unwrap();
        let integrity: String = sql.query_row("PRAGMA integrity_check", [], |row| row.get(0)).unwrap();
        assert_eq!(integrity, "ok");

        let mut query = sql.prepare("SELECT key, version, value FROM pairs").unwrap();
        let rows = query.query_map([], |row| Ok((row.get(0)?, (row.get(1)?, row.get(2)?)))).unwrap();
        rows.map(Result::unwrap).collect()
    }
}
