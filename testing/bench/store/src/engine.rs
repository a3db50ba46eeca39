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
    load::Work,
    process::{CpuTime, Process},
};

/// How long a cluster may take until it has a leader.
const PATIENCE: Duration = Duration::from_secs(30);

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

    /// etcd has no pipelines.
    pub(crate) fn can(self, work: Work) -> bool {
        self != Self::Etcd || matches!(work, Work::Put | Work::Get)
    }

    /// The program in the `PATH`, or quorate in the folder of this program, where cargo puts both.
    pub(crate) fn program(self) -> PathBuf {
        match self {
            Self::Quorate | Self::Before => env::current_exe().unwrap_or_default().with_file_name("quorate"),
            Self::Etcd => "etcd".into(),
            Self::Redis => "redis-server".into(),
        }
    }

    const fn remedy(self) -> &'static str {
        match self {
            Self::Quorate => "build it with `cargo build --release -p quorate`",
            Self::Before => "check the path after --before",
            Self::Etcd => "install version 3.5 or later, such as `etcd-server` of Debian 13",
            Self::Redis => "install it with `apt-get install redis-server`",
        }
    }

    /// The arguments of all servers. `ports` has two for each: for clients, and for the other servers.
    fn arguments(self, folder: &Path, ports: &[(u16, u16)]) -> Vec<Vec<String>> {
        let data = |id: usize| folder.join(format!("data-{id}")).display().to_string();
        let nodes = || ports.iter().enumerate().map(|(place, (client, peer))| (place + 1, client, peer));
        match self {
            Self::Quorate | Self::Before => {
                let peers: Vec<String> =
                    nodes().flat_map(|(id, _, peer)| ["--peer".to_owned(), format!("{id}={peer}")]).collect();
                let own = |(id, client, _)| {
                    format!("serve --id {id} --client {client} --data")
                        .split(' ')
                        .map(str::to_owned)
                        .chain([data(id)])
                        .chain(peers.clone())
                        .collect()
                };
                nodes().map(own).collect()
            }
            Self::Etcd => {
                let members: Vec<String> =
                    nodes().map(|(id, _, peer)| format!("n{id}=http://127.0.0.1:{peer}")).collect();
                let own = |(id, client, peer)| {
                    vec![
                        format!("--name=n{id}"),
                        format!("--data-dir={}", data(id)),
                        format!("--listen-client-urls=http://127.0.0.1:{client}"),
                        format!("--advertise-client-urls=http://127.0.0.1:{client}"),
                        format!("--listen-peer-urls=http://127.0.0.1:{peer}"),
                        format!("--initial-advertise-peer-urls=http://127.0.0.1:{peer}"),
                        format!("--initial-cluster={}", members.join(",")),
                        "--logger=zap".to_owned(),
                        "--log-level=error".to_owned(),
                    ]
                };
                nodes().map(own).collect()
            }
            Self::Redis => {
                let settings = "--bind 127.0.0.1 --appendonly yes --appendfsync always --port";
                let own = |(id, client, _): (usize, &u16, _)| {
                    settings
                        .split(' ')
                        .map(str::to_owned)
                        .chain([
                            client.to_string(),
                            "--save".to_owned(),
                            String::new(),
                            "--dir".to_owned(),
                            data(id),
                        ])
                        .collect()
                };
                nodes().map(own).collect()
            }
        }
    }
}

impl Cluster {
    /// Starts the servers, and waits until one of them leads.
    pub(crate) async fn start(
        engine: Engine,
        program: &Path,
        version: String,
        folder: &Path,
    ) -> Result<Self, Problem> {
        let ports = free_ports(if engine == Engine::Redis { 1 } else { 3 })?;
        let mut processes = Vec::new();
        for (place, arguments) in engine.arguments(folder, &ports).into_iter().enumerate() {
            // Redis does not create its folder. The others accept an empty one.
            fs::create_dir_all(folder.join(format!("data-{}", place + 1)))?;
            let log = folder.join(format!("log-{}", place + 1));
            processes.push(Process::start(Command::new(program).args(arguments), log)?);
        }
        let addresses = ports.iter().map(|(client, _)| local(*client)).collect();
        let mut cluster = Self { engine, version, addresses, processes };
        cluster.leader().await?;
        Ok(cluster)
    }

    /// The leader's address. Waits until there is a leader.
    pub(crate) async fn leader(&mut self) -> Result<SocketAddr, Problem> {
        let begun = Instant::now();
        loop {
            for address in &self.addresses {
                // An error means that the server is not ready yet.
                if matches!(leads(self.engine, *address).await, Ok(true)) {
                    return Ok(*address);
                }
            }
            for process in &mut self.processes {
                process.check()?;
            }
            if begun.elapsed() > PATIENCE {
                return Err(format!("no leader after {PATIENCE:?}").into());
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

async fn leads(engine: Engine, address: SocketAddr) -> Result<bool, Problem> {
    Client::connect(engine, address).await?.leads().await
}

/// Pairs of ports that no other program uses.
fn free_ports(servers: usize) -> io::Result<Vec<(u16, u16)>> {
    let ports = quorate_bench_store::free_ports(2 * servers)?;
    let (clients, peers) = ports.split_at(servers);
    Ok(clients.iter().copied().zip(peers.iter().copied()).collect())
}

const fn local(port: u16) -> SocketAddr {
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
