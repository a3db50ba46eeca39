//! Runs real processes on free ports, with data in temporary directories.
#![allow(unreachable_pub, reason = "a module of a test program")]
#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    clippy::unwrap_used,
    clippy::panic,
    reason = "these tests wait for real processes, and fail loudly"
)]

use core::{cell::Cell, fmt::Write as _, ops::RangeInclusive};
use std::{
    ffi::OsStr,
    fs,
    io::{BufRead as _, BufReader, Read as _, Write as _},
    net::{TcpListener, TcpStream, UdpSocket},
    path::{Path, PathBuf},
    process::{Command, Output, Stdio},
    sync::atomic::{AtomicU32, Ordering},
    time::Duration,
};

use quorate_sim::harness::{self, Cluster};
pub use quorate_sim::harness::{Process, TIMEOUT, eventually};
use tempfile::TempDir;

/// A node's port for peers is this much above its port for clients.
pub const PEER_PORT_OFFSET: u16 = 100;
/// A node's port for metrics is this much above its port for clients.
pub const METRICS_PORT_OFFSET: u16 = 200;

/// How the message about a missing file or directory begins.
pub const NOT_FOUND: &str = if cfg!(windows) { "The system cannot find the" } else { "No such file" };

/// A call of `quorate`.
pub fn quorate(arguments: &[impl AsRef<OsStr>]) -> Command {
    let mut command = harness::command(env!("CARGO_BIN_EXE_quorate"));
    command.args(arguments).stdin(Stdio::null());
    command
}

/// A call of `quorate` that is going to get SIGHUP or SIGINT, which the test itself may ignore.
#[cfg(unix)]
pub fn interruptible(arguments: &[impl AsRef<OsStr>]) -> Command {
    let mut command = harness::command_with_default_signals(env!("CARGO_BIN_EXE_quorate"));
    command.args(arguments).stdin(Stdio::null());
    command
}

/// The output of a call of `quorate` that ends by itself. If it does not, it is stopped and its test fails.
pub fn output(arguments: &[impl AsRef<OsStr>]) -> Output {
    output_of(quorate(arguments))
}

/// The output of a command that ends by itself.
pub fn output_of(command: Command) -> Output {
    Process::start(command).wait_with_output()
}

/// The output of a call of `quorate` that reads these lines from a pipe.
pub fn output_for(arguments: &[&str], lines: &str) -> Output {
    let process = Process::interactive(quorate(arguments).stderr(Stdio::piped()));
    process.send(lines);
    process.wait_with_output()
}

pub fn stdout(output: &Output) -> String {
    String::from_utf8_lossy(&output.stdout).into_owned()
}

pub fn stderr(output: &Output) -> String {
    String::from_utf8_lossy(&output.stderr).into_owned()
}

/// The standard output of a call of this subcommand, which must succeed.
#[track_caller]
pub fn success(subcommand: &str, arguments: &[&str]) -> String {
    let output = output(&[&[subcommand], arguments].concat());
    assert!(output.status.success(), "{arguments:?}: {}", stderr(&output));
    stdout(&output)
}

/// The standard output and the exit code of `quorate check`.
#[derive(Debug, PartialEq, Eq)]
pub struct Checked {
    pub stdout: String,
    pub exit_code: Option<i32>,
}

impl Checked {
    pub fn new(stdout: impl Into<String>, exit_code: i32) -> Self {
        Self { stdout: stdout.into(), exit_code: Some(exit_code) }
    }

    /// Runs `quorate check` with these arguments.
    pub fn run(arguments: &[&str]) -> Self {
        let output = output(&[&["check"], arguments].concat());
        Self { stdout: stdout(&output), exit_code: output.status.code() }
    }
}

#[track_caller]
pub fn assert_contains(text: &str, part: &str) {
    assert!(text.contains(part), "{part:?} is not in: {text}");
}

/// `quorate serve` for a cluster of one node, whose clients connect to this port.
pub fn serve_single(data: impl AsRef<Path>, port: u16, more: &[&str]) -> Command {
    let client = port.to_string();
    let peer = format!("1={}", port + PEER_PORT_OFFSET);
    let mut command = quorate(&["serve", "--id", "1", "--client", &client, "--peer", &peer, "--data"]);
    command.arg(data.as_ref()).args(more);
    command
}

/// Starts that node with an empty directory, and creates no cluster.
pub fn start_waiting(data: impl AsRef<Path>, port: u16, more: &[&str]) -> Process {
    let node = Process::start(serve_single(data, port, more));
    node.wait_for("ready node=");
    node
}

/// Starts that node with an empty directory, creates its cluster, and waits until it leads.
pub fn start_single(data: impl AsRef<Path>, port: u16, more: &[&str]) -> Process {
    let node = start_waiting(data, port, more);
    init(port);
    node.wait_for("role=leader");
    node
}

/// Runs `quorate init` for the node with this port for clients.
#[track_caller]
pub fn init(port: u16) {
    success("init", &["--client", &port.to_string(), "--timeout=60s"]);
}

/// A temporary directory with files for the command.
pub struct Files(TempDir);

impl Files {
    pub fn new() -> Self {
        Self(TempDir::new().unwrap())
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    /// The path as an argument of the command.
    pub fn name(&self, name: &str) -> String {
        self.path(name).to_str().unwrap().to_owned()
    }

    /// Writes a file, and returns its path.
    pub fn write(&self, name: &str, content: impl AsRef<[u8]>) -> String {
        fs::write(self.path(name), content).unwrap();
        self.name(name)
    }

    pub fn read(&self, name: &str) -> String {
        fs::read_to_string(self.path(name)).unwrap()
    }
}

/// Waits until the latest role line of a node names one of these nodes as the leader.
pub fn wait_for_a_leader_among(node: &Process, nodes: &[u16]) {
    node.wait_until("a leader", |output| {
        let leader =
            output.lines().rfind(|line| line.starts_with("role ")).and_then(|line| line.rsplit('=').next());
        leader.and_then(|leader| leader.parse().ok()).is_some_and(|leader| nodes.contains(&leader))
    });
}

/// The first of `count` free ports, at most ten. The ports 100 and 200 above are free, too.
///
/// Tests run in several threads or processes. Until its thread exits, a test reserves a block of TCP ports by
/// binding the first as a UDP port. All blocks are below the ports that the system assigns to connections.
pub fn free_ports(count: u16) -> u16 {
    static NEXT: AtomicU32 = AtomicU32::new(0);
    thread_local!(static RESERVED: Cell<Vec<UdpSocket>> = const { Cell::new(Vec::new()) });
    assert!(count <= BLOCK_PORTS);

    let is_free = |port| TcpListener::bind(("127.0.0.1", port)).is_ok();
    let is_free_for_node =
        |port| is_free(port) && is_free(port + PEER_PORT_OFFSET) && is_free(port + METRICS_PORT_OFFSET);
    let (port, reservation) = eventually("free ports", || {
        let attempt = NEXT.fetch_add(1, Ordering::Relaxed);
        let port = first_port_of_block(std::process::id().wrapping_add(attempt));
        let reservation = UdpSocket::bind(("127.0.0.1", port)).ok()?;
        (port..port + count).all(is_free_for_node).then_some((port, reservation))
    });

    let mut reserved = RESERVED.take();
    reserved.push(reservation);
    RESERVED.set(reserved);
    port
}

/// The number of client ports in a block.
const BLOCK_PORTS: u16 = 10;

/// The first port of the block with this number, modulo the number of blocks.
///
/// Ten blocks form a group. Its 100 client ports are followed by 100 peer ports and 100 metrics ports.
fn first_port_of_block(number: u32) -> u16 {
    const LOWEST_PORT: u16 = 12_000;
    const BLOCKS: u32 = 600;
    const BLOCKS_PER_GROUP: u16 = 10;
    const GROUP_PORTS: u16 = 300;

    let block = u16::try_from(number % BLOCKS).unwrap();
    let group = block / BLOCKS_PER_GROUP;
    let block_in_group = block % BLOCKS_PER_GROUP;
    LOWEST_PORT + group * GROUP_PORTS + block_in_group * BLOCK_PORTS
}

/// A cluster of `quorate serve`, with ports for ten nodes.
pub struct Nodes {
    pub cluster: Cluster,
    /// The client port of node 1.
    pub port: u16,
    /// The ids that the nodes and the clients are given.
    pub members: RangeInclusive<u16>,
    /// More options of `quorate serve`.
    options: &'static [&'static str],
}

impl Nodes {
    pub fn start(count: u16) -> Self {
        Self::start_with(count, &[])
    }

    pub fn start_with(count: u16, options: &'static [&'static str]) -> Self {
        let mut nodes = Self::new(count, options);
        for id in nodes.ids() {
            nodes.restart(id);
        }
        init(nodes.port);
        nodes.leader();
        nodes
    }

    /// Nodes that have never run.
    pub fn new(count: u16, options: &'static [&'static str]) -> Self {
        let port = free_ports(BLOCK_PORTS);
        let addresses = (port..port + BLOCK_PORTS).map(|port| format!("127.0.0.1:{port}"));
        let cluster = Cluster::new(addresses, (), |cluster, subcommand, id| {
            let mut command =
                quorate(&[subcommand, "--id", &id.to_string(), "--client", cluster.address(id)]);
            command.arg("--data").arg(cluster.path(id));
            command
        });
        Self { cluster, port, members: 1..=count, options }
    }

    pub fn ids(&self) -> RangeInclusive<u16> {
        self.members.clone()
    }

    pub fn data(&self, id: u16) -> PathBuf {
        self.cluster.path(id.into())
    }

    pub fn client_port(&self, id: u16) -> u16 {
        self.port + id - 1
    }

    /// The address of a node, for `--client`.
    pub fn address(&self, id: u16) -> String {
        self.cluster.address(id.into()).to_owned()
    }

    /// `--client` for each node.
    pub fn client_options(&self) -> Vec<String> {
        self.ids().flat_map(|id| ["--client".to_owned(), self.address(id)]).collect()
    }

    pub fn peer_address(&self, id: u16) -> String {
        format!("127.0.0.1:{}", self.client_port(id) + PEER_PORT_OFFSET)
    }

    /// A call of `quorate member` that names all nodes.
    pub fn member(&self, words: &str) -> Command {
        let mut command = quorate(&["member"]);
        command.args(words.split(' ')).args(self.client_options());
        command
    }

    /// The arguments of `quorate member` that replace a node's lost directory.
    pub fn replace_disk_words(&self, id: u16) -> String {
        format!("replace-disk {id} {}", self.peer_address(id))
    }

    /// Runs that command until it succeeds. On a busy computer, an election can interrupt it.
    #[expect(clippy::print_stderr, reason = "a failed test shows why each attempt has failed")]
    pub fn replace_disk(&self, id: u16) -> Output {
        eventually("a replacement", || {
            let replaced = output_of(self.member(&self.replace_disk_words(id)));
            if !replaced.status.success() {
                eprintln!("{}", stderr(&replaced));
            }
            replaced.status.success().then_some(replaced)
        })
    }

    pub fn restart(&mut self, id: u16) {
        self.run(id, self.serve(id, self.ids(), &[]));
    }

    /// Starts a node with `--restore`.
    pub fn start_from(&mut self, id: u16, dump: &str) {
        self.run(id, self.serve(id, self.ids(), &["--restore", dump]));
    }

    /// Starts a node with the command that `make_command` builds from the node's arguments.
    pub fn restart_with(&mut self, id: u16, make_command: impl FnOnce(&[&str]) -> Command) {
        let arguments = self.arguments(id);
        let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
        self.run(id, make_command(&arguments));
    }

    /// Starts a node with this command, and waits until it accepts clients.
    pub fn run(&mut self, id: u16, command: Command) {
        let node = Process::start(command);
        node.wait_for("ready node=");
        self.cluster.nodes.insert(id.into(), node);
    }

    /// The command that runs a node with these values of `--peer`.
    pub fn serve(&self, id: u16, peers: impl IntoIterator<Item = u16>, flags: &[&str]) -> Command {
        let mut command = self.cluster.command("serve", id.into());
        command.args(self.options).args(flags);
        for peer in peers {
            command.args(["--peer", &format!("{peer}={}", self.peer_address(peer))]);
        }
        command
    }

    /// The arguments of `quorate` that run a node.
    pub fn arguments(&self, id: u16) -> Vec<String> {
        self.serve(id, self.ids(), &[]).get_args().map(|word| word.to_str().unwrap().to_owned()).collect()
    }

    pub fn running(&mut self, id: u16) -> &mut Process {
        self.cluster.nodes.get_mut(&usize::from(id)).unwrap()
    }

    pub fn kill(&mut self, id: u16) {
        self.cluster.kill(id.into());
    }

    pub fn wipe(&mut self, id: u16) {
        self.cluster.wipe(id.into());
    }

    /// Waits for a leader that a majority follows.
    pub fn leader(&mut self) -> u16 {
        let alive: Vec<u16> =
            self.ids().filter(|id| self.cluster.nodes.contains_key(&usize::from(*id))).collect();
        for id in &alive {
            wait_for_a_leader_among(self.running(*id), &alive);
        }

        eventually("a leader", || {
            let reported_leaders: Vec<u16> =
                alive.iter().filter_map(|id| self.info(*id, "raft_leader")?.parse().ok()).collect();
            alive.iter().copied().find(|id| {
                reported_leaders.iter().filter(|leader| *leader == id).count() > self.ids().len() / 2
            })
        })
    }

    /// The value of a field in a node's reply to INFO.
    pub fn info(&self, id: u16, field: &str) -> Option<String> {
        let text = Client::open(self.client_port(id))?.call(&["INFO"])?;
        let line = text.lines().find_map(|line| line.strip_prefix(field)?.strip_prefix(':'))?;
        Some(line.trim().to_owned())
    }

    pub fn client(&self, id: u16) -> Client {
        eventually("a connection", || Client::open(self.client_port(id)))
    }
}

/// A connection that supports only strings, numbers and errors.
pub struct Client {
    stream: BufReader<TcpStream>,
}

impl Client {
    pub fn open(port: u16) -> Option<Self> {
        let stream = TcpStream::connect(("127.0.0.1", port)).ok()?;
        stream.set_read_timeout(Some(TIMEOUT)).ok()?;
        stream.set_nodelay(true).ok()?;
        Some(Self { stream: BufReader::new(stream) })
    }

    /// Treats the connection as broken if a reply takes this long.
    pub fn set_timeout(&self, timeout: Duration) {
        self.stream.get_ref().set_read_timeout(Some(timeout)).unwrap();
    }

    /// Sends a command, and returns the reply as text: a string or number as it is, nil as `(nil)`, and an
    /// error with its leading `-`. Returns `None` if the connection broke.
    pub fn call(&mut self, words: &[&str]) -> Option<String> {
        let mut request = format!("*{}\r\n", words.len());
        for word in words {
            // Writing to a string cannot fail.
            let _ = write!(request, "${}\r\n{word}\r\n", word.len());
        }

        self.stream.get_mut().write_all(request.as_bytes()).ok()?;
        let mut line = String::new();
        self.stream.read_line(&mut line).ok()?;
        let line = line.strip_suffix("\r\n")?;

        match line.split_at_checked(1)? {
            ("$", "-1") => Some("(nil)".to_owned()),
            ("$", length) => {
                let mut bytes = vec![0; length.parse::<usize>().ok()? + "\r\n".len()];
                self.stream.read_exact(&mut bytes).ok()?;
                String::from_utf8(bytes).ok()?.strip_suffix("\r\n").map(str::to_owned)
            }
            ("+" | ":", text) => Some(text.to_owned()),
            _ => Some(line.to_owned()),
        }
    }
}

/// All files in a directory with their contents, to check that nothing has changed.
pub fn content(folder: &Path) -> Vec<(PathBuf, Vec<u8>)> {
    let entries = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    let mut files: Vec<_> = entries.map(|path| (path.clone(), fs::read(&path).unwrap())).collect();
    files.sort();
    files
}

/// The permission bits of a file.
#[cfg(unix)]
pub fn mode(file: &Path) -> u32 {
    std::os::unix::fs::MetadataExt::mode(&fs::metadata(file).unwrap()) & 0o777
}

/// The response to a request for a page on loopback.
pub fn http_get(port: u16, path: &str) -> String {
    let mut stream = TcpStream::connect(("127.0.0.1", port)).unwrap();
    stream.write_all(format!("GET {path} HTTP/1.1\r\n\r\n").as_bytes()).unwrap();
    std::io::read_to_string(stream).unwrap()
}
