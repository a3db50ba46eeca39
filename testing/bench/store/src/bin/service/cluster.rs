//! Three nodes on loopback, each with a directory of its own.

use core::time::Duration;
use std::{
    env, fs,
    path::{Path, PathBuf},
    process::Command,
    thread::sleep,
    time::Instant,
};

use quorate_bench_store::{free_ports, new_folder};
use serde::de::DeserializeOwned;
use tempfile::TempDir;

use crate::{
    Callers, Engine, Problem,
    check::{self, Entrant},
    process::Process,
    protocol::{Load, Request, Timing},
};

const PATIENCE: Duration = Duration::from_secs(60);
/// For `outcome_timeout` (3 s) after an election, a leader notifies its followers of each commit immediately.
const AFTER_ELECTION: Duration = Duration::from_secs(4);

pub(crate) struct Cluster {
    pub(crate) engine: Engine,
    pub(crate) callers_on: Callers,
    commands: Vec<Command>,
    /// They are dropped before their directory.
    nodes: Vec<Process>,
    folder: TempDir,
    leader: usize,
    /// The number of acknowledged writes.
    writes: u64,
}

/// Starts and checks a cluster of each engine, and writes each key of the load once. `wrapper` is a program with
/// its arguments that runs each node in the node's directory, or empty.
pub(crate) fn start_all(
    engines: &[Engine],
    parent: &Path,
    wrapper: &[&str],
    load: Load,
) -> Result<Vec<Cluster>, Problem> {
    let clusters = engines.iter().map(|engine| Cluster::start(*engine, parent, wrapper));
    let mut clusters = clusters.collect::<Result<Vec<_>, _>>()?;
    for cluster in &mut clusters {
        cluster.wait_for_leader()?;
    }

    let elected = Instant::now();
    for cluster in &mut clusters {
        let name = cluster.engine.name();
        check::read_back(cluster).map_err(|problem| format!("{name}: {problem}"))?;
        cluster.write(Load { callers: 100, writes: load.keys.next_multiple_of(100), ..load })?;
    }
    sleep(AFTER_ELECTION.saturating_sub(elected.elapsed()));
    Ok(clusters)
}

impl Cluster {
    fn start(engine: Engine, parent: &Path, wrapper: &[&str]) -> Result<Self, Problem> {
        let mut cluster = Self {
            engine,
            callers_on: Callers::Leader,
            commands: Vec::new(),
            nodes: Vec::new(),
            folder: new_folder(parent)?,
            leader: 0,
            writes: 0,
        };
        let (program, mode, ports): (_, &[&str], _) = match engine {
            Engine::Memory | Engine::Redb => (env::current_exe()?, &["node", engine.name()], free_ports(3)?),
            Engine::Hiqlite => (env::current_exe()?.with_file_name("hiqlite-node"), &[], free_ports(6)?),
        };
        for (id, folder) in (1..).zip(cluster.folders()) {
            fs::create_dir(&folder)?;
            let mut command = Command::new(wrapper.first().map_or(&*program, Path::new));
            if let [_, arguments @ ..] = wrapper {
                command.args(arguments).arg(&program);
            }
            command.args(mode).arg(id.to_string()).args(ports.iter().map(u16::to_string));
            cluster.nodes.push(Process::start(command.current_dir(folder))?);
            cluster.commands.push(command);
        }
        // Once the nodes respond, their ports are bound, so the next cluster gets other ones.
        cluster.call_all::<bool>(Request::IsLeader)?;
        Ok(cluster)
    }

    fn wait_for_leader(&mut self) -> Result<(), Problem> {
        let begun = Instant::now();
        while begun.elapsed() < PATIENCE {
            if let Some(leader) = self.find_leader()? {
                self.leader = leader;
                return Ok(());
            }
            sleep(Duration::from_millis(50));
        }
        Err(format!("{}: no leader after {PATIENCE:?}", self.engine.name()).into())
    }

    fn find_leader(&mut self) -> Result<Option<usize>, Problem> {
        Ok(self.call_all(Request::IsLeader)?.into_iter().position(|is_leader: bool| is_leader))
    }

    pub(crate) const fn follower(&self) -> usize {
        (self.leader + 1) % 3
    }

    /// Kills a node, starts it again, and waits until it has applied all writes.
    pub(crate) fn restart(&mut self, node: usize) -> Result<(), Problem> {
        drop(self.nodes.remove(node));
        let process = Process::start(&mut self.commands[node])?;
        self.nodes.insert(node, process);
        self.wait_for_followers()
    }

    /// Runs the callers. Fails unless the leader stays the same, and each node applies each write once.
    pub(crate) fn write(&mut self, load: Load) -> Result<Timing, Problem> {
        let node = match self.callers_on {
            Callers::Leader => self.leader,
            Callers::Follower => self.follower(),
        };
        let timing = self.nodes[node].call(Request::Write(load));
        let name = self.engine.name();
        let timing = timing.map_err(|problem| format!("{name}: {problem}"))?;
        if self.find_leader()? != Some(self.leader) {
            return Err(format!("{name}: the leader has changed; is the machine overloaded?").into());
        }
        self.writes += u64::from(load.writes);
        self.wait_for_followers()?;
        Ok(timing)
    }

    pub(crate) fn call_all<T: DeserializeOwned>(&mut self, request: Request) -> Result<Vec<T>, Problem> {
        let responses: Result<_, _> = self.nodes.iter_mut().map(|node| node.call(request)).collect();
        Ok(responses.map_err(|problem| format!("{}: {problem}", self.engine.name()))?)
    }

    /// Waits until each node has applied all writes, so that the work of a follower that is behind is counted.
    /// The followers learn the last commit index from a heartbeat.
    fn wait_for_followers(&mut self) -> Result<(), Problem> {
        let begun = Instant::now();
        let writes = self.writes;
        loop {
            let applied: Vec<u64> = self.call_all(Request::Writes)?;
            if applied == [writes; 3] {
                return Ok(());
            }
            if begun.elapsed() > PATIENCE {
                let name = self.engine.name();
                return Err(format!("{name}: the nodes have applied {applied:?} of {writes} writes").into());
            }
            sleep(Duration::from_millis(50));
        }
    }

    /// The CPU time that the three processes have used.
    pub(crate) fn cpu_time(&mut self) -> Result<Duration, Problem> {
        Ok(self.call_all::<Duration>(Request::CpuTime)?.into_iter().sum())
    }

    pub(crate) fn process_ids(&self) -> impl Iterator<Item = u32> {
        self.nodes.iter().map(Process::id)
    }

    pub(crate) fn folders(&self) -> [PathBuf; 3] {
        ["1", "2", "3"].map(|id| self.folder.path().join(id))
    }
}

impl Entrant for Cluster {
    fn run(&mut self, load: Load) -> Result<(), Problem> {
        self.write(load)?;
        Ok(())
    }

    fn values(&mut self, key: u64) -> Result<Vec<Option<String>>, Problem> {
        self.call_all(Request::Value { key })
    }
}
