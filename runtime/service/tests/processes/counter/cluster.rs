//! Starts and kills the processes of the nodes.

use std::{
    env, fs,
    io::{BufRead, BufReader},
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
};

use quorate_sim::ports::free_addresses;

use super::{client::Client, node::NODE};

pub(crate) const NODES: u64 = 3;

/// Three running nodes.
pub(crate) struct Cluster {
    processes: Vec<Process>,
    addresses: Vec<String>,
    folder: tempfile::TempDir,
}

impl Cluster {
    pub(crate) fn start() -> Self {
        let addresses = free_addresses::<3>().into();
        let mut cluster = Self { processes: Vec::new(), addresses, folder: tempfile::tempdir().unwrap() };
        cluster.processes = (1..=NODES).map(|id| cluster.start_process(id)).collect();
        cluster
    }

    pub(crate) fn folder(&self) -> PathBuf {
        self.folder.path().to_owned()
    }

    /// Kills the process of the leader, and returns its id.
    pub(crate) fn kill_leader(&mut self) -> u64 {
        let leader = Client::new(self.folder(), 1).insist("leader");
        let id = leader.try_into().unwrap();
        // Another program may get the port.
        fs::remove_file(address_file(self.folder.path(), id)).unwrap();
        self.processes[index(id)].kill();
        id
    }

    pub(crate) fn restart(&mut self, id: u64) {
        self.processes[index(id)] = self.start_process(id);
    }

    /// Starts a node and waits until it accepts clients.
    fn start_process(&self, id: u64) -> Process {
        // While a node is down, its port is free, and another program may use it for a moment.
        let started = (0..20).find_map(|_| Process::start(id, self.folder.path(), &self.addresses));
        started.expect("a node that starts")
    }
}

fn index(id: impl TryInto<usize, Error: std::fmt::Debug>) -> usize {
    id.try_into().unwrap() - 1
}

/// The file with the address at which a running node accepts clients.
pub(crate) fn address_file(folder: &Path, id: u64) -> PathBuf {
    folder.join(format!("{id}.address"))
}

/// A process that is killed when this value is dropped.
struct Process(Child);

impl Process {
    fn start(id: u64, folder: &Path, addresses: &[String]) -> Option<Self> {
        let mut command = Command::new(env::current_exe().unwrap());
        command.arg(NODE).arg(id.to_string()).arg(folder).args(addresses);
        let child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let mut process = Self(child);
        let mut line = String::new();
        BufReader::new(process.0.stdout.take().unwrap()).read_line(&mut line).unwrap();
        (line == "ready\n").then_some(process)
    }

    /// Kills the process with SIGKILL, and waits until it is gone.
    fn kill(&mut self) {
        self.0.kill().unwrap();
        self.0.wait().unwrap();
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // Fails if the process has exited.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}
