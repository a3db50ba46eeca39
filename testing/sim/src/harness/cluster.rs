//! A cluster of child processes, with their addresses and directories.

use std::{
    collections::BTreeMap,
    env, fs,
    io::ErrorKind,
    ops::Index,
    path::{Path, PathBuf},
    process::{self, Command},
    sync::atomic::{AtomicU64, Ordering},
};

use super::Process;

/// Returns the command for a mode, such as `new` or `start`, and the id of a node.
type Program<S> = fn(&Cluster<S>, &str, usize) -> Command;

/// Nodes that run in one temporary directory. Dropping the cluster kills them, and deletes the directory.
///
/// `cluster[id]` is the process of a running node.
#[derive(Debug)]
pub struct Cluster<S = ()> {
    /// Whatever else the program needs for its commands. A change affects later starts.
    pub settings: S,
    pub addresses: BTreeMap<usize, String>,
    /// The running nodes.
    pub nodes: BTreeMap<usize, Process>,
    program: Program<S>,
    directory: PathBuf,
}

impl<S> Cluster<S> {
    /// Assigns the addresses to the ids from 1 on, and starts no node.
    pub fn new(addresses: impl IntoIterator<Item = String>, settings: S, program: Program<S>) -> Self {
        let addresses = (1..).zip(addresses).collect();
        Self { settings, addresses, nodes: BTreeMap::new(), program, directory: new_directory() }
    }

    pub fn directory(&self) -> &Path {
        &self.directory
    }

    /// The data directory of a node.
    pub fn path(&self, id: usize) -> PathBuf {
        self.directory.join(id.to_string())
    }

    pub fn address(&self, id: usize) -> &str {
        &self.addresses[&id]
    }

    /// `ID=ADDRESS` for each node up to `last`.
    pub fn members(&self, last: usize) -> Vec<String> {
        self.addresses.range(..=last).map(|(id, address)| format!("{id}={address}")).collect()
    }

    pub fn command(&self, mode: &str, id: usize) -> Command {
        let mut command = (self.program)(self, mode, id);
        command.current_dir(&self.directory);
        command
    }

    /// Starts a process that the caller owns, and waits for its first line.
    pub fn spawn(&self, mode: &str, id: usize) -> Process {
        Process::server(&mut self.command(mode, id)).0
    }

    /// Starts or restarts a node, and returns its first line.
    pub fn start(&mut self, mode: &str, id: usize) -> String {
        self.kill(id);
        let (node, first_line) = Process::server(&mut self.command(mode, id));
        self.nodes.insert(id, node);
        first_line
    }

    pub fn start_each(&mut self, mode: &str, ids: impl IntoIterator<Item = usize>) {
        for id in ids {
            self.start(mode, id);
        }
    }

    /// Starts node 1 with the mode `new`, and the nodes 2 and 3 with `start`.
    pub fn create(&mut self) {
        self.start("new", 1);
        self.start_each("start", [2, 3]);
    }

    /// Takes a running node out of the cluster, for example to wait for its exit.
    #[track_caller]
    pub fn take(&mut self, id: usize) -> Process {
        self.nodes.remove(&id).expect("the node runs")
    }

    /// Kills a node as `kill -9` does, if it runs.
    pub fn kill(&mut self, id: usize) {
        self.nodes.remove(&id);
    }

    pub fn kill_all(&mut self) {
        self.nodes.clear();
    }

    /// Kills a node, and deletes its data directory.
    pub fn wipe(&mut self, id: usize) {
        self.kill(id);
        fs::remove_dir_all(self.path(id)).unwrap();
    }
}

impl<S> Index<usize> for Cluster<S> {
    type Output = Process;

    fn index(&self, id: usize) -> &Process {
        &self.nodes[&id]
    }
}

impl<S> Drop for Cluster<S> {
    fn drop(&mut self) {
        self.kill_all();
        // A panic here would hide the failure of a test.
        let _ = fs::remove_dir_all(&self.directory);
    }
}

fn new_directory() -> PathBuf {
    static NEXT: AtomicU64 = AtomicU64::new(0);

    loop {
        let name = format!("quorate-{}-{}", process::id(), NEXT.fetch_add(1, Ordering::Relaxed));
        let path = std::path::absolute(env::temp_dir().join(name)).unwrap();
        match fs::create_dir(&path) {
            Ok(()) => return path,
            // A killed test with the same process id has left it.
            Err(error) if error.kind() == ErrorKind::AlreadyExists => {}
            Err(error) => panic!("cannot create {}: {error}", path.display()),
        }
    }
}
