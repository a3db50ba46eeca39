//! Starts and kills the processes of the nodes.

use std::{
    fs,
    path::{Path, PathBuf},
};

use quorate_sim::{
    harness::{Process, child},
    ports::free_addresses,
};

use super::client::Client;

pub(crate) const NODES: u64 = 3;

/// Three running nodes.
pub(crate) struct Cluster {
    processes: Vec<Process>,
    addresses: Vec<String>,
    setting: &'static str,
    folder: tempfile::TempDir,
}

impl Cluster {
    /// Starts the nodes with a setting that [`run_node`](super::run_node) knows.
    pub(crate) fn start(setting: &'static str) -> Self {
        let addresses = free_addresses::<3>().into();
        let folder = tempfile::tempdir().unwrap();
        let mut cluster = Self { processes: Vec::new(), addresses, setting, folder };
        cluster.processes = (1..=NODES).map(|id| cluster.start_process(id)).collect();
        Client::new(cluster.folder(), 1).ask_until_known("new");
        cluster
    }

    pub(crate) fn folder(&self) -> PathBuf {
        self.folder.path().to_owned()
    }

    /// Kills the process of the leader, and returns its id.
    pub(crate) fn kill_leader(&mut self) -> u64 {
        let id = self.leader();
        self.kill(id);
        id
    }

    pub(crate) fn leader(&self) -> u64 {
        Client::new(self.folder(), 1).ask_until_known("leader").try_into().unwrap()
    }

    /// Freezes a node during a call.
    #[cfg(unix)]
    pub(crate) fn pause(&self, id: u64, meanwhile: impl FnOnce()) {
        self.processes[index(id)].signal("STOP");
        meanwhile();
        self.processes[index(id)].signal("CONT");
    }

    pub(crate) fn kill(&mut self, id: u64) {
        // Clients must forget the address, because another program may get the port.
        fs::remove_file(address_file(self.folder.path(), id)).unwrap();
        self.processes[index(id)].kill();
    }

    /// Kills a node and deletes its data directory.
    pub(crate) fn wipe(&mut self, id: u64) {
        self.kill(id);
        fs::remove_dir_all(self.folder.path().join(id.to_string())).unwrap();
    }

    /// Tells the leader that the directory of this node is lost. `asked` is any other node.
    pub(crate) fn replace_disk(&self, id: u64, asked: u64) {
        let request = format!("replace {id} {}", self.addresses[index(id)]);
        Client::new(self.folder(), asked).ask_until_known(&request);
    }

    pub(crate) fn restart(&mut self, id: u64) {
        self.processes[index(id)] = self.start_process(id);
    }

    /// Kills a node, and restarts it with another setting, which later restarts use too.
    pub(crate) fn deploy(&mut self, id: u64, setting: &'static str) {
        self.setting = setting;
        self.kill(id);
        self.restart(id);
    }

    /// Waits until a node stops by itself, and returns its error.
    pub(crate) fn why_ended(&self, id: u64) -> String {
        self.processes[index(id)].line()
    }

    /// Starts a node and waits until it accepts clients.
    fn start_process(&self, id: u64) -> Process {
        let mut command = child("counter");
        command.arg(self.setting).arg(id.to_string()).arg(self.folder()).args(&self.addresses);
        let (process, line) = Process::server(&mut command);
        assert_eq!(line, "ready");
        process
    }
}

fn index(id: impl TryInto<usize, Error: std::fmt::Debug>) -> usize {
    id.try_into().unwrap() - 1
}

/// The file with the address at which a running node accepts clients.
pub(crate) fn address_file(folder: &Path, id: u64) -> PathBuf {
    folder.join(format!("{id}.address"))
}
