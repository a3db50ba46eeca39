//! How each engine is started.

use core::fmt;
use std::{
    env, fs, io,
    net::{Ipv4Addr, SocketAddr},
    path::{Path, PathBuf},
    process::Command,
    time::{Duration, Instant},
};

use clap::ValueEnum;
use serde::Serialize;

use crate::{
    Problem,
    client::Client,
    load::Workload,
    process::{CpuTime, Process},
};

/// How long a cluster may take until it has a leader.
const ELECTION_LIMIT: Duration = Duration::from_secs(30);

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ValueEnum)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Engine {
    Quorate,
    /// Another build of quorate, given by `--before`.
    #[value(skip)]
    Before,
    Etcd,
    Redis,
}

/// The running servers of one engine.
#[derive(Debug)]
pub(crate) struct Cluster {
    pub(crate) engine: Engine,
    pub(crate) version: String,
    /// Where the servers listen for clients.
    addresses: Vec<SocketAddr>,
    processes: Vec<Process>,
}

impl Engine {
    /// The first line of the program's version, or the command that installs it.
    pub(crate) fn version(self, program: &Path) -> Result<String, String> {
        let output = Command::new(program).arg("--version").output();
        let output = output.map_err(|error| format!("{error}; {}", self.remedy()))?;
        let text = String::from_utf8_lossy(&output.stdout);
        Ok(text.lines().next().unwrap_or_default().to_owned())
    }

    /// Whether the engine can run this workload. etcd does not order the concurrent calls of a connection,
    /// so it runs no pipelines.
    pub(crate) fn supports(self, work: Workload) -> bool {
        self != Self::Etcd || matches!(work, Workload::Put | Workload::Get)
    }

    /// The program in the `PATH`, or quorate in the directory of this program, where cargo puts both.
    pub(crate) fn program(self) -> PathBuf {
        match self {
            Self::Quorate | Self::Before => env::current_exe().unwrap_or_default().with_file_name("quorate"),
            Self::Etcd => "etcd".into(),
            Self::Redis => "redis-server".into(),
        }
    }

    /// What to do if the program is missing.
    const fn remedy(self) -> &'static str {
        match self {
            Self::Quorate => "build it with `cargo build --release -p quorate`",
            Self::Before => "check the path after --before",
            Self::Etcd => "install version 3.5 or later, such as `etcd-server` of Debian 13",
            Self::Redis => "install it with `apt-get install redis-server`",
        }
    }

    /// The command-line arguments of one of the servers.
    fn arguments(self, server: &Server, all: &[Server]) -> Vec<String> {
        match self {
            Self::Quorate | Self::Before => quorate_arguments(server, all),
            Self::Etcd => etcd_arguments(server, all),
            Self::Redis => redis_arguments(server),
        }
    }
}

/// The settings of one server.
struct Server {
    id: usize,
    client_port: u16,
    peer_port: u16,
    data_directory: String,
}

fn quorate_arguments(server: &Server, all: &[Server]) -> Vec<String> {
    let mut arguments = words(&format!("serve --id {} --client {} --data", server.id, server.client_port));
    arguments.push(server.data_directory.clone());
    for peer in all {
        arguments.extend(words(&format!("--peer {}={}", peer.id, peer.peer_port)));
    }
    arguments
}

fn etcd_arguments(server: &Server, all: &[Server]) -> Vec<String> {
    let Server { id, client_port, peer_port, data_directory } = server;
    let members: Vec<String> =
        all.iter().map(|peer| format!("n{}=http://127.0.0.1:{}", peer.id, peer.peer_port)).collect();
    vec![
        format!("--name=n{id}"),
        format!("--data-dir={data_directory}"),
        format!("--listen-client-urls=http://127.0.0.1:{client_port}"),
        format!("--advertise-client-urls=http://127.0.0.1:{client_port}"),
        format!("--listen-peer-urls=http://127.0.0.1:{peer_port}"),
        format!("--initial-advertise-peer-urls=http://127.0.0.1:{peer_port}"),
        format!("--initial-cluster={}", members.join(",")),
        "--logger=zap".to_owned(),
        "--log-level=error".to_owned(),
    ]
}

fn redis_arguments(server: &Server) -> Vec<String> {
    let mut arguments = words("--bind 127.0.0.1 --appendonly yes --appendfsync always");
    arguments.extend(["--port".to_owned(), server.client_port.to_string()]);
    // An empty argument turns snapshots off.
    arguments.extend(["--save".to_owned(), String::new()]);
    arguments.extend(["--dir".to_owned(), server.data_directory.clone()]);
    arguments
}

fn words(line: &str) -> Vec<String> {
    line.split(' ').map(str::to_owned).collect()
}

impl Cluster {
    /// Starts the servers, and waits until one of them leads.
    pub(crate) async fn start(
        engine: Engine,
        program: &Path,
        version: String,
        folder: &Path,
    ) -> Result<Self, Problem> {
        let servers = plan_servers(if engine == Engine::Redis { 1 } else { 3 }, folder)?;

        let mut processes = Vec::new();
        for server in &servers {
            // Redis does not create its directory. The others accept an empty one.
            fs::create_dir_all(&server.data_directory)?;
            let log = folder.join(format!("log-{}", server.id));
            processes
                .push(Process::start(Command::new(program).args(engine.arguments(server, &servers)), log)?);
        }

        if matches!(engine, Engine::Quorate | Engine::Before) {
            create_cluster(program, servers[0].client_port)?;
        }

        let addresses = servers.iter().map(|server| loopback(server.client_port)).collect();
        let mut cluster = Self { engine, version, addresses, processes };
        cluster.leader().await?;
        Ok(cluster)
    }

    /// The leader's address. Waits until there is a leader.
    pub(crate) async fn leader(&mut self) -> Result<SocketAddr, Problem> {
        let start = Instant::now();
        loop {
            for address in &self.addresses {
                // An error means that the server is not ready yet.
                if matches!(is_leader(self.engine, *address).await, Ok(true)) {
                    return Ok(*address);
                }
            }
            for process in &mut self.processes {
                process.check()?;
            }
            if start.elapsed() > ELECTION_LIMIT {
                return Err(format!("no leader after {ELECTION_LIMIT:?}").into());
            }
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    }

    /// Where clients connect: to the leader, or to all servers, of which the leader is the last.
    pub(crate) async fn servers(&mut self, spread: bool) -> Result<Vec<SocketAddr>, Problem> {
        let leader = self.leader().await?;
        if !spread {
            return Ok(vec![leader]);
        }

        let mut servers = self.addresses.clone();
        servers.sort_by_key(|address| *address == leader);
        Ok(servers)
    }

    /// The CPU time that all servers have used.
    pub(crate) fn cpu_time(&self) -> io::Result<CpuTime> {
        self.processes.iter().map(Process::cpu_time).sum()
    }
}

/// Runs `quorate init`, unless this is a build without that command, which creates its cluster by itself.
fn create_cluster(program: &Path, client_port: u16) -> Result<(), Problem> {
    if !Command::new(program).args(["help", "init"]).output()?.status.success() {
        return Ok(());
    }

    let created = Command::new(program).args(["init", "--client", &client_port.to_string()]).output()?;
    if !created.status.success() {
        return Err(format!("quorate init: {}", String::from_utf8_lossy(&created.stderr)).into());
    }
    Ok(())
}

async fn is_leader(engine: Engine, address: SocketAddr) -> Result<bool, Problem> {
    Client::connect(engine, address).await?.is_leader().await
}

/// Gives each of `count` servers two free ports, and a directory in `parent`.
fn plan_servers(count: usize, parent: &Path) -> io::Result<Vec<Server>> {
    let ports = quorate_bench_store::free_ports(2 * count)?;
    let server = |index: usize| Server {
        id: index + 1,
        client_port: ports[index],
        peer_port: ports[count + index],
        data_directory: parent.join(format!("data-{}", index + 1)).display().to_string(),
    };
    Ok((0..count).map(server).collect())
}

const fn loopback(port: u16) -> SocketAddr {
    SocketAddr::new(core::net::IpAddr::V4(Ipv4Addr::LOCALHOST), port)
}

impl fmt::Display for Engine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Quorate => "quorate",
            Self::Before => "quorate before",
            Self::Etcd => "etcd",
            Self::Redis => "redis",
        })
    }
}
