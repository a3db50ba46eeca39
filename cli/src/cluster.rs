//! `quorate cluster`: a local cluster, with one process per node.

use std::{collections::BTreeMap, path::PathBuf, process::ExitCode, time::Duration};

use clap::Args;
use tokio::{
    sync::mpsc,
    time::{Instant, timeout},
};

use crate::{
    platform,
    problem::Problem,
    process::{self, Layout, News, NodeProcess},
    terminal,
};

const EXAMPLES: &str = "\
Examples:
  quorate cluster                                  three nodes, clients at 7001, 7002 and 7003
  quorate cluster --nodes 5 --port 8001            five nodes, clients at 8001 to 8005
  quorate cluster --data ../elsewhere              another data directory

Nodes listen on loopback. Client ports start at --port, peer ports 100 higher, and metrics ports 200 \
higher. Data is kept, so the same command resumes the cluster. A killed node is not restarted, so that you \
can watch the failover; the command that restarts it is printed.";

/// Run a local cluster until Ctrl-C
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Options {
    /// Number of nodes
    #[arg(long, value_name = "COUNT", default_value_t = 3, value_parser = clap::value_parser!(u16).range(1..=9))]
    nodes: u16,
    /// Directory for the nodes' data; created if missing
    #[arg(long, value_name = "DIR", default_value = "quorate-data")]
    data: PathBuf,
    /// Client port of the first node; the other nodes use the following ports
    #[arg(long, value_name = "PORT", default_value_t = 7001, value_parser = clap::value_parser!(u16).range(1..=65_000))]
    port: u16,
}

/// The longest time for all nodes to start, and to stop.
const START_MAX: Duration = Duration::from_secs(60);
const STOP_MAX: Duration = Duration::from_secs(15);

pub(crate) async fn run(options: Options) -> Result<ExitCode, Problem> {
    let layout = Layout { nodes: options.nodes, port: options.port, data: options.data };
    check_members(&layout)?;
    layout.check_ports()?;
    terminal::detach(); // Ctrl-C must work even if the output is blocked
    let failed = |error| Problem::new(format!("signals cannot be caught: {error}"));
    let mut interrupt = platform::ctrl_c().map_err(failed)?;
    let mut terminate = platform::terminate().map_err(failed)?;

    let mut cluster = Cluster::start(layout)?;
    let watched = async {
        cluster.wait_until_ready().await?;
        cluster.introduce();
        cluster.watch().await
    };
    let outcome = tokio::select! {
        outcome = watched => outcome,
        _ = interrupt.recv() => Ok(ExitCode::SUCCESS),
        _ = terminate.recv() => Ok(ExitCode::SUCCESS),
    };
    cluster.stop().await;
    outcome
}

/// The directory determines the members. Another number of nodes would be a different cluster with the same
/// data.
fn check_members(layout: &Layout) -> Result<(), Problem> {
    let found = process::nodes_in(&layout.data);
    if found.is_empty() || found == layout.ids().collect::<Vec<_>>() {
        return Ok(());
    }
    let (data, count) = (layout.data.display(), found.len());
    Err(Problem::new(format!(
        "{data} holds the data of {count} nodes, and {} are to be started",
        layout.nodes
    ))
    .hint(format!("use --nodes {count}, or another directory with --data")))
}

struct Cluster {
    layout: Layout,
    nodes: BTreeMap<u16, NodeProcess>,
    news: mpsc::UnboundedReceiver<(u16, News)>,
    started: Instant,
    /// The leader that was last printed, and its term.
    leader: (u64, Option<u16>),
}

impl Cluster {
    fn start(layout: Layout) -> Result<Self, Problem> {
        let (tell, news) = mpsc::unbounded_channel();
        let mut nodes = BTreeMap::new();
        for id in layout.ids() {
            nodes.insert(id, NodeProcess::start(&layout, id, tell.clone())?);
        }
        Ok(Self { layout, nodes, news, started: Instant::now(), leader: (0, None) })
    }

    async fn wait_until_ready(&mut self) -> Result<(), Problem> {
        let mut ready = 0;
        let mut last_words = String::new();
        while ready < self.nodes.len() {
            let Ok(Some((id, news))) = timeout(START_MAX, self.news.recv()).await else {
                return Err(Problem::new("the nodes did not become ready in time"));
            };
            match news {
                News::Ready => ready += 1,
                News::Role { .. } => {}
                News::Complaint(line) => {
                    terminal::remark(format_args!("node {id}: {line}"));
                    last_words = line;
                }
                News::Ended(status) => {
                    self.nodes.remove(&id);
                    let problem =
                        Problem::new(format!("node {id} {} during startup", process::ending(status)));
                    return Err(if last_words.is_empty() {
                        problem
                    } else {
                        problem.hint("see its message above")
                    });
                }
            }
        }
        Ok(())
    }

    fn introduce(&self) {
        let layout = &self.layout;
        for (id, node) in &self.nodes {
            let (pid, client, folder) = (node.pid(), layout.client(*id), layout.folder(*id));
            terminal::say(format_args!(
                "node {id}  pid {pid}  clients at {client}  data in {}",
                folder.display()
            ));
        }
        let clients: Vec<_> = layout.ids().map(|id| format!("--client {}", layout.client(id))).collect();
        let last = layout.client(layout.nodes);
        let second = layout.client(layout.nodes.min(2));
        let pid = self.nodes.values().next().map_or(0, NodeProcess::pid);
        let program = std::env::args().next().unwrap_or_else(|| "quorate".to_owned());
        terminal::say(format_args!(
            "\nTry it from another terminal, with any node:\n  \
             redis-cli -p {} SET greeting hello\n  \
             {program} client --client {last} GET greeting\n  \
             {program} status {}\n  \
             {} {pid}\n\n\
             Data stays in {}; run the same command to resume. Ctrl-C stops all nodes.\n",
            second.port(),
            clients.join(" "),
            platform::KILL,
            layout.data.display(),
        ));
    }

    /// Prints what happens until no node is left.
    async fn watch(&mut self) -> Result<ExitCode, Problem> {
        while let Some((id, news)) = self.news.recv().await {
            match news {
                News::Ready => {}
                News::Role { role, term, leader } => self.tell_role(id, &role, term, leader),
                News::Complaint(line) => self.tell(format_args!("node {id}: {line}")),
                News::Ended(status) => {
                    self.nodes.remove(&id);
                    self.tell(format_args!(
                        "node {id} {}. To start it again:\n           {}",
                        process::ending(status),
                        self.layout.command_line(id)
                    ));
                    if self.nodes.is_empty() {
                        break;
                    }
                }
            }
        }
        Err(Problem::new("no node is left").hint(format!(
            "all acknowledged writes are in {}; run the same command to resume",
            self.layout.data.display()
        )))
    }

    /// Followers also report each new leader, so print it only once.
    fn tell_role(&mut self, id: u16, role: &str, term: u64, leader: Option<u16>) {
        let known = (term, leader);
        if leader.is_some() && known > self.leader {
            self.leader = known;
            self.tell(format_args!("node {} is the leader in term {term}", leader.unwrap_or(id)));
            return;
        }
        match role {
            "pre-candidate" => self.tell(format_args!("node {id} has no leader")),
            "candidate" => self.tell(format_args!("node {id} starts an election in term {term}")),
            _ => {}
        }
    }

    fn tell(&self, line: impl std::fmt::Display) {
        terminal::say(format_args!("{:7.1} s  {line}", self.started.elapsed().as_secs_f64()));
    }

    /// Stops the nodes that still run, and waits for them.
    async fn stop(mut self) {
        for node in self.nodes.values_mut() {
            node.stop();
            // A paused node cannot stop.
            node.resume();
        }
        let all_ended = async {
            while !self.nodes.is_empty() {
                let Some((id, news)) = self.news.recv().await else { return };
                match news {
                    News::Ended(_) => drop(self.nodes.remove(&id)),
                    News::Complaint(line) => terminal::remark(format_args!("node {id}: {line}")),
                    News::Ready | News::Role { .. } => {}
                }
            }
        };
        if timeout(STOP_MAX, all_ended).await.is_err() {
            terminal::remark("some nodes did not stop in time and are killed");
        } else {
            terminal::say("all nodes have stopped");
        }
    }
}
