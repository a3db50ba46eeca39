//! `quorate cluster`: a local cluster, with one process per node.

mod restore;

use std::{collections::BTreeMap, fs, io, path::PathBuf, process::ExitCode, time::Duration};

use clap::Args;
use tokio::{
    sync::mpsc,
    time::{Instant, timeout},
};

use crate::{
    connection::Credentials,
    init, platform,
    problem::Problem,
    process::{self, Layout, NodeEvent, NodeProcess},
    terminal,
};

const EXAMPLES: &str = "\
Examples:
  quorate cluster                                  three nodes, clients at 7001, 7002 and 7003
  quorate cluster --nodes 5 --port 8001            five nodes, clients at 8001 to 8005
  quorate cluster --data ../elsewhere              another data directory
  quorate cluster --data new --restore FILE        a new cluster with the keys of a dump

Nodes listen on loopback. Client ports start at --port, peer ports 100 higher, and metrics ports 200 \
higher. If the data directory has no nodes yet, this creates a new cluster. Data is kept, so the same command \
resumes it. A killed node is not restarted, so that you \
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
    /// Create the cluster from this dump, or - for standard input; the data directory must have no nodes yet
    #[arg(long, value_name = "FILE")]
    restore: Option<PathBuf>,
}

/// The longest time for all nodes to start, and to stop.
const START_TIMEOUT: Duration = Duration::from_secs(60);
const STOP_TIMEOUT: Duration = Duration::from_secs(15);

/// This file is in the data directory from before the first node starts until the new cluster has been requested.
const FIRST_START: &str = "FIRST-START";

pub(crate) async fn run(options: Options) -> Result<ExitCode, Problem> {
    let layout = Layout { nodes: options.nodes, port: options.port, data: options.data };
    match &options.restore {
        Some(file) => restore::all(&layout, file)?,
        None => restore::check_complete(&layout)?,
    }

    let found = process::nodes_in(&layout.data);
    let is_first_start = is_first_start(&layout, &found);
    if !is_first_start {
        check_members(&layout, &found)?;
    }
    layout.check_ports()?;
    terminal::detach(); // Ctrl-C must work even if the output is blocked

    let failed = |error| Problem::new(format!("signals cannot be caught: {error}"));
    let mut interrupt = platform::ctrl_c().map_err(failed)?;
    let mut terminate = platform::terminate().map_err(failed)?;

    if is_first_start {
        begin_first_start(&layout).map_err(|error| Problem::new(error).in_file(&layout.data))?;
    }

    let mut cluster = Cluster::start(layout)?;
    let running = async {
        cluster.wait_until_ready().await?;
        if is_first_start {
            complete_first_start(&cluster.layout).await?;
        }

        cluster.print_instructions();
        cluster.watch().await
    };

    let outcome = tokio::select! {
        outcome = running => outcome,
        _ = interrupt.recv() => Ok(ExitCode::SUCCESS),
        _ = terminate.recv() => Ok(ExitCode::SUCCESS),
    };

    cluster.stop().await;
    outcome
}

/// Whether no node has run yet, or only in a first start that was interrupted. Any other directory of a node may be the
/// empty mount point of a disk that has the data.
fn is_first_start(layout: &Layout, found: &[u16]) -> bool {
    let is_interrupted = layout.data.join(FIRST_START).exists();
    found.is_empty() || (is_interrupted && found.iter().all(|id| *id <= layout.nodes))
}

fn begin_first_start(layout: &Layout) -> io::Result<()> {
    fs::create_dir_all(&layout.data)?;
    fs::write(layout.data.join(FIRST_START), "")
}

async fn complete_first_start(layout: &Layout) -> Result<(), Problem> {
    let requested =
        init::request(&layout.client(1).to_string(), &Credentials::default(), START_TIMEOUT).await;
    if let Err(problem) = requested {
        // An interrupted start may have made its request.
        if !problem.message().starts_with(init::EXISTS) {
            return Err(problem);
        }
    }

    let file = layout.data.join(FIRST_START);
    fs::remove_file(&file).map_err(|error| Problem::new(error).in_file(&file))
}

/// Rejects a number of nodes that differs from the one in the data directory, because that would start a
/// different cluster on the same data.
fn check_members(layout: &Layout, found: &[u16]) -> Result<(), Problem> {
    if found == layout.ids().collect::<Vec<_>>() {
        return Ok(());
    }

    let data = layout.data.display();
    let count = found.len();
    Err(Problem::new(format!(
        "{data} holds the data of {count} nodes, and {} are to be started",
        layout.nodes
    ))
    .hint(format!("use --nodes {count}, or another directory with --data; if a node's directory is lost, create an empty one in its place")))
}

/// The running nodes, by id.
struct Cluster {
    layout: Layout,
    nodes: BTreeMap<u16, NodeProcess>,
    events: mpsc::UnboundedReceiver<(u16, NodeEvent)>,
    started: Instant,
    /// The term and the id of the leader that was printed last.
    printed_leader: (u64, Option<u16>),
}

impl Cluster {
    fn start(layout: Layout) -> Result<Self, Problem> {
        let (sender, events) = mpsc::unbounded_channel();
        let mut nodes = BTreeMap::new();
        for id in layout.ids() {
            nodes.insert(id, NodeProcess::start(&layout, id, sender.clone())?);
        }
        Ok(Self { layout, nodes, events, started: Instant::now(), printed_leader: (0, None) })
    }

    async fn wait_until_ready(&mut self) -> Result<(), Problem> {
        let mut ready = 0;
        let mut last_error = String::new();
        while ready < self.nodes.len() {
            let Ok(Some((id, event))) = timeout(START_TIMEOUT, self.events.recv()).await else {
                return Err(Problem::new("the nodes did not become ready in time"));
            };

            match event {
                NodeEvent::Ready => ready += 1,
                NodeEvent::Role { .. } => {}
                NodeEvent::Stderr(line) => {
                    terminal::eprint(format_args!("node {id}: {line}"));
                    last_error = line;
                }
                NodeEvent::Exited(status) => {
                    self.nodes.remove(&id);
                    let problem =
                        Problem::new(format!("node {id} {} during startup", process::describe_exit(status)));
                    return Err(if last_error.is_empty() {
                        problem
                    } else {
                        problem.hint("see its message above")
                    });
                }
            }
        }

        Ok(())
    }

    fn print_instructions(&self) {
        let layout = &self.layout;
        for (id, node) in &self.nodes {
            let pid = node.pid();
            let client = layout.client(*id);
            let data_directory = layout.data_directory(*id);
            terminal::print(format_args!(
                "node {id}  pid {pid}  clients at {client}  data in {}",
                data_directory.display()
            ));
        }

        let clients: Vec<_> = layout.ids().map(|id| format!("--client {}", layout.client(id))).collect();
        let last_node = layout.client(layout.nodes);
        let second_node = layout.client(layout.nodes.min(2));
        let pid = self.nodes.values().next().map_or(0, NodeProcess::pid);
        let program = std::env::args().next().unwrap_or_else(|| "quorate".to_owned());
        terminal::print(format_args!(
            "\nTry it from another terminal, with any node:\n  \
             redis-cli -p {} SET greeting hello\n  \
             {program} client --client {last_node} GET greeting\n  \
             {program} status {}\n  \
             {} {pid}\n\n\
             Data stays in {}; run the same command to resume. Ctrl-C stops all nodes.\n",
            second_node.port(),
            clients.join(" "),
            platform::KILL,
            layout.data.display(),
        ));
    }

    /// Prints what happens until no node is left.
    async fn watch(&mut self) -> Result<ExitCode, Problem> {
        while let Some((id, event)) = self.events.recv().await {
            match event {
                NodeEvent::Ready => {}
                NodeEvent::Role { role, term, leader } => self.print_role(id, &role, term, leader),
                NodeEvent::Stderr(line) => self.print_with_time(format_args!("node {id}: {line}")),
                NodeEvent::Exited(status) => {
                    self.nodes.remove(&id);
                    self.print_with_time(format_args!(
                        "node {id} {}. To start it again:\n           {}",
                        process::describe_exit(status),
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

    /// Prints elections and their results. All nodes report a new leader, but it is printed only once.
    fn print_role(&mut self, id: u16, role: &str, term: u64, leader: Option<u16>) {
        let reported = (term, leader);
        if leader.is_some() && reported > self.printed_leader {
            self.printed_leader = reported;
            self.print_with_time(format_args!("node {} is the leader in term {term}", leader.unwrap_or(id)));
            return;
        }

        match role {
            "pre-candidate" => self.print_with_time(format_args!("node {id} has no leader")),
            "candidate" => self.print_with_time(format_args!("node {id} starts an election in term {term}")),
            _ => {}
        }
    }

    fn print_with_time(&self, line: impl std::fmt::Display) {
        terminal::print(format_args!("{:7.1} s  {line}", self.started.elapsed().as_secs_f64()));
    }

    /// Stops the nodes that still run, and waits for them.
    async fn stop(mut self) {
        for node in self.nodes.values_mut() {
            node.stop();
            // A paused node cannot stop.
            node.resume();
        }

        let all_exited = async {
            while !self.nodes.is_empty() {
                let Some((id, event)) = self.events.recv().await else { return };
                match event {
                    NodeEvent::Exited(_) => {
                        self.nodes.remove(&id);
                    }
                    NodeEvent::Stderr(line) => terminal::eprint(format_args!("node {id}: {line}")),
                    NodeEvent::Ready | NodeEvent::Role { .. } => {}
                }
            }
        };

        if timeout(STOP_TIMEOUT, all_exited).await.is_err() {
            terminal::eprint("some nodes did not stop in time and are killed");
        } else {
            terminal::print("all nodes have stopped");
        }
    }
}
