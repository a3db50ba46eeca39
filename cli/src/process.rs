//! Runs nodes as processes: `quorate serve`, started by `quorate cluster` and `quorate demo`.

use std::{
    io,
    net::{Ipv4Addr, SocketAddr, TcpListener},
    path::{Path, PathBuf},
    process::{ExitStatus, Stdio},
    sync::Arc,
};

use tokio::{
    io::{AsyncBufReadExt as _, AsyncRead, BufReader},
    process::{Child, ChildStdin},
    sync::{Notify, mpsc},
};

use crate::{
    platform::{self, shell_word},
    problem::Problem,
};

/// The first word of the line that a node prints when clients can connect.
pub(crate) const READY: &str = "ready";
/// The first word of the line that a node prints when its role changes.
pub(crate) const ROLE: &str = "role";

/// The distance between a node's ports for clients, peers and metrics.
const PORT_OFFSET: u16 = 100;

/// The directories and ports of a cluster on this machine.
#[derive(Clone, Debug)]
pub(crate) struct Layout {
    pub(crate) nodes: u16,
    /// The port of the first node for clients. The other nodes use the following ports.
    pub(crate) port: u16,
    pub(crate) data: PathBuf,
}

impl Layout {
    pub(crate) fn ids(&self) -> impl Iterator<Item = u16> + use<> {
        1..=self.nodes
    }

    pub(crate) fn client(&self, id: u16) -> SocketAddr {
        self.address(id, 0)
    }

    pub(crate) fn peer(&self, id: u16) -> SocketAddr {
        self.address(id, PORT_OFFSET)
    }

    pub(crate) fn metrics(&self, id: u16) -> SocketAddr {
        self.address(id, 2 * PORT_OFFSET)
    }

    fn address(&self, id: u16, offset: u16) -> SocketAddr {
        let port = self.port.saturating_add(offset).saturating_add(id - 1);
        (Ipv4Addr::LOCALHOST, port).into()
    }

    pub(crate) fn data_directory(&self, id: u16) -> PathBuf {
        self.data.join(format!("n{id}"))
    }

    /// The arguments of `quorate` for this node.
    pub(crate) fn arguments(&self, id: u16) -> Vec<String> {
        let mut words: Vec<String> = ["serve", "--id"].map(str::to_owned).into();
        words.push(id.to_string());
        words.extend(["--data".to_owned(), self.data_directory(id).to_string_lossy().into_owned()]);
        words.extend(["--client".to_owned(), self.client(id).to_string()]);
        words.extend(["--metrics".to_owned(), self.metrics(id).to_string()]);
        for other in self.ids() {
            words.extend(["--peer".to_owned(), format!("{other}={}", self.peer(other))]);
        }
        words
    }

    /// The command that starts this node, for a shell.
    pub(crate) fn command_line(&self, id: u16) -> String {
        let program = std::env::args().next().unwrap_or_else(|| "quorate".to_owned());
        let words: Vec<_> =
            [program].into_iter().chain(self.arguments(id)).map(|word| shell_word(&word)).collect();
        words.join(" ")
    }

    /// Binds every port for a moment, to report a busy one before any node starts.
    pub(crate) fn check_ports(&self) -> Result<(), Problem> {
        for id in self.ids() {
            for (address, purpose) in [
                (self.client(id), "clients"),
                (self.peer(id), "the other nodes"),
                (self.metrics(id), "metrics"),
            ] {
                if let Err(error) = TcpListener::bind(address) {
                    return Err(bind_problem(id, address, purpose, &error));
                }
            }
        }

        Ok(())
    }

    /// A layout whose ports are all free now.
    pub(crate) fn on_free_ports(nodes: u16, data: &Path) -> Result<Self, Problem> {
        /// All ports that are tried lie between this one and the ephemeral range.
        const LOWEST_PORT: u16 = 10_000;
        /// The process id selects one of this many blocks, so that several demos can run concurrently.
        const BLOCKS: u32 = 1_500;
        const BLOCK_PORTS: u16 = 10;
        const ATTEMPTS: u16 = 100;
        const PORTS_BETWEEN_ATTEMPTS: u16 = 30;

        let block = u16::try_from(std::process::id() % BLOCKS).unwrap_or(0);
        let first_port = LOWEST_PORT + block * BLOCK_PORTS;
        let ports = (0..ATTEMPTS).map(|attempt| first_port + attempt * PORTS_BETWEEN_ATTEMPTS);
        let mut layouts = ports.map(|port| Self { nodes, port, data: data.to_owned() });
        layouts
            .find(|layout| layout.check_ports().is_ok())
            .ok_or_else(|| Problem::new("no free ports were found"))
    }
}

fn bind_problem(id: u16, address: SocketAddr, purpose: &str, error: &io::Error) -> Problem {
    if error.kind() != io::ErrorKind::AddrInUse {
        return Problem::new(format!("cannot listen on {address}: {error}"));
    }
    Problem::new(format!("{address} is in use by another program; node {id} needs it for {purpose}")).hint(
        "if that is a cluster, use it (`quorate status`) or stop it; otherwise choose other ports, for example with --port 8001",
    )
}

/// An event of a node's process.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum NodeEvent {
    /// Clients can connect.
    Ready,
    /// The node's role has changed.
    Role { role: String, term: u64, leader: Option<u16> },
    /// The node has printed a line on standard error.
    Stderr(String),
    /// The process has exited.
    Exited(ExitStatus),
}

/// A node running as a child of this process.
pub(crate) struct NodeProcess {
    pid: u32,
    /// Asks the task that owns the child to kill it.
    kill: Arc<Notify>,
    /// The node stops when this pipe closes, so it cannot outlive this process.
    stdin: Option<ChildStdin>,
}

impl NodeProcess {
    /// Starts a node, which sends its events to `events`.
    pub(crate) fn start(
        layout: &Layout,
        id: u16,
        events: mpsc::UnboundedSender<(u16, NodeEvent)>,
    ) -> Result<Self, Problem> {
        let failed = |error: io::Error| Problem::new(format!("node {id} cannot be started: {error}"));
        let mut command = tokio::process::Command::new(std::env::current_exe().map_err(failed)?);
        command.args(layout.arguments(id)).arg("--until-stdin-closes").kill_on_drop(true);
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());

        // A terminal sends Ctrl-C to a whole group. This process stops the nodes itself, and a second request
        // would make them exit immediately.
        platform::use_own_process_group(&mut command);
        let mut child = command.spawn().map_err(failed)?;
        let pid = child.id().unwrap_or(0);
        let stdin = child.stdin.take();
        let kill = Arc::new(Notify::new());
        tokio::spawn(supervise(child, id, events, Arc::clone(&kill)));
        Ok(Self { pid, kill, stdin })
    }

    pub(crate) fn pid(&self) -> u32 {
        self.pid
    }

    /// Asks the node to stop. It answers pending requests first.
    pub(crate) fn stop(&mut self) {
        self.stdin = None;
    }

    /// Kills the node, like `kill -9`.
    pub(crate) fn kill(&self) {
        self.kill.notify_one();
    }

    /// Sends SIGSTOP. Connections stay open, but unresponsive.
    pub(crate) fn pause(&self) {
        platform::set_paused(self.pid, true);
    }

    pub(crate) fn resume(&self) {
        platform::set_paused(self.pid, false);
    }
}

/// Reports events until the process has exited and all of its output is read.
async fn supervise(
    mut child: Child,
    id: u16,
    events: mpsc::UnboundedSender<(u16, NodeEvent)>,
    kill: Arc<Notify>,
) {
    let read_stdout = for_each_line(child.stdout.take(), |line| {
        if let Some(event) = parse(&line) {
            // Sending fails only when this process is about to exit.
            let _ = events.send((id, event));
        }
    });
    let read_stderr = for_each_line(child.stderr.take(), |line| {
        let _ = events.send((id, NodeEvent::Stderr(line)));
    });
    let exit = async {
        tokio::select! {
            status = child.wait() => return status,
            () = kill.notified() => {}
        }
        // The process may have exited already.
        let _ = child.start_kill();
        child.wait().await
    };

    if let ((), (), Ok(status)) = tokio::join!(read_stdout, read_stderr, exit) {
        let _ = events.send((id, NodeEvent::Exited(status)));
    }
}

async fn for_each_line(source: Option<impl AsyncRead + Unpin>, mut on_line: impl FnMut(String)) {
    let Some(source) = source else { return };
    let mut lines = BufReader::new(source).lines();
    while let Ok(Some(line)) = lines.next_line().await {
        on_line(line);
    }
}

/// Parses a line of a node's standard output.
fn parse(line: &str) -> Option<NodeEvent> {
    let mut words = line.split(' ');
    match words.next()? {
        READY => Some(NodeEvent::Ready),
        ROLE => {
            let field = |name: &str| {
                line.split(' ').find_map(|word| word.strip_prefix(name)?.strip_prefix('=')).map(str::to_owned)
            };
            let leader = field("leader").and_then(|leader| leader.parse().ok());
            Some(NodeEvent::Role { role: field("role")?, term: field("term")?.parse().ok()?, leader })
        }
        _ => None,
    }
}

/// Describes how a process ended.
pub(crate) fn describe_exit(status: ExitStatus) -> String {
    const SIGKILL: i32 = 9;

    match (status.code(), platform::fatal_signal(status)) {
        (Some(0), _) => "stopped".to_owned(),
        (Some(code), _) => format!("exited with code {code}"),
        (None, Some(SIGKILL)) => "was killed (signal 9)".to_owned(),
        (None, Some(signal)) => format!("was terminated by signal {signal}"),
        (None, None) => "ended".to_owned(),
    }
}

/// The numbers of the nodes that already have a directory.
pub(crate) fn nodes_in(data: &Path) -> Vec<u16> {
    let Ok(entries) = std::fs::read_dir(data) else { return Vec::new() };
    let number = |name: &str| name.strip_prefix('n')?.parse::<u16>().ok();
    let mut nodes: Vec<u16> = entries.filter_map(|entry| number(entry.ok()?.file_name().to_str()?)).collect();
    nodes.sort_unstable();
    nodes
}

#[cfg(test)]
mod tests {
    use super::{Layout, NodeEvent, parse};

    #[test]
    fn no_two_nodes_share_a_port() {
        let layout = Layout { nodes: 9, port: 7001, data: "d".into() };
        let mut ports: Vec<u16> = layout
            .ids()
            .flat_map(|id| [layout.client(id), layout.peer(id), layout.metrics(id)])
            .map(|address| address.port())
            .collect();
        ports.sort_unstable();
        ports.dedup();
        assert_eq!(ports.len(), 27);
        assert_eq!(layout.client(2).port(), 7002);
        assert_eq!(layout.peer(2).port(), 7102);
    }

    #[test]
    fn ready_and_role_lines_are_parsed() {
        let role = NodeEvent::Role { role: "leader".into(), term: 3, leader: Some(2) };
        assert_eq!(parse("role node=2 role=leader term=3 leader=2"), Some(role));
        let role = NodeEvent::Role { role: "candidate".into(), term: 4, leader: None };
        assert_eq!(parse("role node=2 role=candidate term=4 leader=none"), Some(role));
        assert_eq!(parse("ready node=1 pid=2"), Some(NodeEvent::Ready));
        assert_eq!(parse("role node=2"), None);
        assert_eq!(parse("anything else"), None);
    }
}
