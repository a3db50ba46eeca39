//! Runs the examples `raft_udp` and `raft_files` as processes, which are this program again.
#![allow(
    clippy::unwrap_used,
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "a test with processes"
)]
#![allow(clippy::duplicate_mod, reason = "both examples include the driver")]

#[path = "../examples/raft_files/main.rs"]
mod raft_files;
#[path = "../examples/raft_udp.rs"]
mod raft_udp;

use std::{
    array, fs,
    io::{Read, Write},
    net::{SocketAddr, TcpListener, TcpStream, UdpSocket},
    path::Path,
    process::{Command, ExitCode, Output, Stdio},
    sync::{Arc, Mutex, mpsc},
    thread,
};

use quorate_raft::{
    Body, ClusterId, Entry, Envelope, Hello, Index, LogId, Message, NodeId, Payload, Refusal, Stage,
    Standing, Term, Waiting, WalId,
};
use quorate_sim::{
    harness::{Process, TIMEOUT, child, eventually, run_if_child, run_tests, test},
    ports::{free_addresses, free_udp_addresses},
};

use self::raft_udp::{
    driver::inputs::{BATCH_MAX, Input, next_batch},
    udp::names::{Names, THREADS_MAX},
};

const BURST: i64 = 1_000;

fn main() -> ExitCode {
    run_if_child("example", |_| raft_udp::main());
    run_if_child("files", |_| raft_files::main());
    run_tests!([
        test("the_sum_survives_kills_snapshots_and_a_replaced_member", the_sum_survives),
        test("a_cluster_recovers_from_bursts_on_all_nodes", bursts),
        test("a_burst_that_exceeds_the_log_succeeds", burst_beyond_the_log),
        test("a_batch_is_limited_in_inputs_and_in_bytes", batches),
        test("a_lookup_delays_only_its_own_datagrams", slow_lookups),
        test("members_may_have_host_names", host_names),
        test("a_node_listens_only_on_loopback", only_loopback),
        test("a_second_process_does_not_take_the_wal", locked_wal),
        test("a_corrupt_file_is_reported_and_fetched_again", corrupt_file),
        test("a_torn_wal_is_repaired_and_a_corrupt_one_is_rejected", corrupt_wals),
        #[cfg(unix)]
        test("a_start_on_a_full_disk_leaves_no_copy_of_the_wal", full_disk),
        #[cfg(unix)]
        test("only_their_owner_can_access_the_wal_and_the_files", private_files),
        test("a_file_that_cannot_be_stored_is_removed", unstored_file),
        test("a_message_for_another_id_or_cluster_is_dropped", reused_address),
        test("a_peer_with_the_same_id_is_reported", same_id),
        test("only_the_argument_new_creates_a_cluster_and_only_once", first_start),
        test("a_node_without_its_wal_does_not_vote_until_its_path_is_corrected", wrong_path),
        test("a_lost_wal_is_replaced_at_a_new_address", new_address),
        test("a_node_that_has_lost_its_files_and_its_wal_is_replaced", lost_files),
        test("a_reply_goes_to_the_source_and_not_to_the_stored_address", moved_peer),
        test("input_may_have_a_byte_order_mark_and_lines_that_are_not_utf8", encodings),
        test("a_follower_that_is_killed_while_it_fetches_files_resumes_from_another_node", interrupted_fetch),
    ])
}

fn example(directory: &Path, args: &[&str]) -> Command {
    let mut command = child("example");
    command.args(args).current_dir(directory);
    command
}

struct Node {
    process: Process,
    /// The latest line about the membership.
    voters: String,
}

impl Node {
    fn start(directory: &Path, args: &[&str]) -> Self {
        let process = Process::interactive(example(directory, args).stderr(Stdio::piped()));
        Self { process, voters: String::new() }
    }

    /// Creates a cluster of these initial members, and waits until each belongs to it.
    fn create<const N: usize>(directory: &Path, addresses: &[String; N]) -> [Self; N] {
        let initial = addresses.join(",");
        let mut nodes = array::from_fn(|place| {
            let new: &[&str] = if place == 0 { &["new"] } else { &[] };
            Self::start(directory, &[&[&*(place + 1).to_string(), &addresses[place], &initial], new].concat())
        });
        for node in &mut nodes {
            node.read();
        }
        nodes
    }

    /// Types a command and returns its outcome.
    fn ask(&mut self, command: &str) -> String {
        self.process.send(command);
        self.outcome()
    }

    fn send_burst(&self) {
        let lines: Vec<_> = (0..BURST).map(|_| "1").collect();
        self.process.send(lines.join("\n"));
    }

    fn outcome(&mut self) -> String {
        loop {
            let line = self.process.line();
            if !line.starts_with("voters") {
                return line;
            }
            self.voters = line;
        }
    }

    fn read(&mut self) -> i64 {
        (0..40).find_map(|_| self.ask("read").strip_prefix("sum ")?.parse().ok()).unwrap()
    }

    /// Adds 1 until the sum is at least `sum`. A retry after an unknown outcome can overshoot.
    fn count_to(&mut self, sum: i64) -> i64 {
        let mut sums = (0..5 * sum).filter_map(|_| self.ask("1").strip_prefix("sum ")?.parse().ok());
        sums.find(|reached| *reached >= sum).unwrap()
    }

    fn change(&mut self, command: &str, voters: &str) {
        for _ in 0..100_000 {
            if self.ask(command).starts_with("sum") || self.voters == voters {
                break;
            }
        }
        let is_done = (0..100_000).any(|_| !self.ask("read").is_empty() && self.voters == voters);
        assert!(is_done, "after `{command}`: {}", self.voters);
    }
}

fn the_sum_survives() {
    let directory = tempfile::tempdir().unwrap();
    let addresses = free_udp_addresses::<4>();
    let initial = addresses[..3].join(",");
    let start = |id: usize| Node::start(directory.path(), &[&id.to_string(), &addresses[id - 1], &initial]);
    let [mut one, two, three] = Node::create(directory.path(), addresses.first_chunk().unwrap());
    one.count_to(10);
    // By now the initial members are in the log, and the next 500 entries cannot fit into it.
    drop(three);
    one.count_to(510);
    let wal_bytes = fs::metadata(directory.path().join("raft-1.wal")).unwrap().len();
    assert!(wal_bytes < 500 * 20, "{wal_bytes} bytes: the WAL was not compacted");
    let mut three = start(3);
    assert!(three.read() >= 510);

    let mut four = start(4);
    one.change(&format!("add 4 {}", addresses[3]), "voters [n1, n2, n3, n4]");
    four.change("remove 1", "voters [n2, n3, n4]");
    let sum = four.count_to(520);
    drop((one, two, three, four));

    // Of the initial members, only node 3 is left.
    let mut three = start(3);
    let mut four = start(4);
    assert!((sum..sum + 10).contains(&three.read()));
    assert!(four.ask("add x").starts_with("rejected"));
    assert!(four.count_to(sum + 20) >= sum + 20);
}

/// No caller waits for an outcome, so windows and logs fill up.
fn bursts() {
    let directory = tempfile::tempdir().unwrap();
    let addresses = free_udp_addresses::<3>();
    let mut nodes = Node::create(directory.path(), &addresses);
    let before = nodes[0].count_to(10);

    // On an overloaded host, the short election timeout can expire. That is the only excuse for a failure.
    let mut acknowledged = 0;
    eventually("a burst without an election", || {
        let changes = count_leader_changes(&nodes);
        for node in &nodes {
            node.send_burst();
        }

        let mut failure = None;
        for node in &mut nodes {
            for _ in 0..BURST {
                let outcome = node.outcome();
                if outcome.starts_with("sum") {
                    acknowledged += 1;
                } else if !outcome.contains(&Refusal::Busy.to_string()) {
                    failure = Some(outcome);
                }
            }
        }

        let Some(failure) = failure else { return Some(()) };
        let what = format!("an election that explains {failure:?}");
        eventually(&what, || (count_leader_changes(&nodes) > changes).then_some(()));
        None
    });

    let after = nodes[0].read();
    assert!(acknowledged > 0 && after >= before + acknowledged, "{before} + {acknowledged} > {after}");
    for (node, more) in nodes.iter_mut().zip([10, 20, 30]) {
        assert!(node.count_to(after + more) >= after + more);
    }
}

fn count_leader_changes(nodes: &[Node]) -> usize {
    nodes.iter().map(|node| node.process.output().matches("the leader is").count()).sum()
}

/// The writes take twice the limit of the log. A single node keeps its leadership however slow the host is.
fn burst_beyond_the_log() {
    let directory = tempfile::tempdir().unwrap();
    let [address] = free_udp_addresses();
    let mut node = Node::start(directory.path(), &["1", &address, &address, "new"]);
    let before = node.count_to(1);

    node.send_burst();
    for nth in 0..BURST {
        let outcome = node.outcome();
        assert!(outcome.starts_with("sum"), "write {nth}: {outcome}");
    }
    assert_eq!(node.read(), before + BURST);
}

fn batches() {
    for (bytes, ready, expected) in
        [(1, 3, 3), (1, 2 * BATCH_MAX, BATCH_MAX), (400_000, 10, 3), (2 << 20, 2, 1)]
    {
        let (sender, inputs) = mpsc::channel();
        for _ in 0..ready {
            let source = SocketAddr::from(([127, 0, 0, 1], 1));
            sender.send(Input::Peer { source, from: NodeId(2), message: append(bytes) }).unwrap();
        }

        assert_eq!(next_batch(&inputs, TIMEOUT).len(), expected, "{ready} messages of {bytes} bytes");
        assert_eq!(inputs.try_iter().count(), ready - expected);
    }
}

fn append(bytes: usize) -> Message {
    let entries = vec![Entry { term: Term(1), payload: Payload::Data(vec![0; bytes].into()) }].into();
    Message {
        envelope: Envelope::ZERO,
        term: Term(1),
        body: Body::Append { prev: LogId::ZERO, entries, committed: Index::ZERO, round: 0 },
    }
}

/// A name here is a word and an address. The lookups of all words but `fast` wait for the test.
fn slow_lookups() {
    static GATE: Mutex<()> = Mutex::new(());
    fn resolve(name: &str) -> Option<SocketAddr> {
        let (word, address) = name.split_once(' ')?;
        if word != "fast" {
            drop(GATE.lock());
        }
        address.parse().ok()
    }

    let socket = Arc::new(UdpSocket::bind("127.0.0.1:0").unwrap());
    socket.set_read_timeout(Some(TIMEOUT)).unwrap();
    let address = socket.local_addr().unwrap();
    let next_byte = || {
        let mut buffer = [0];
        socket.recv(&mut buffer).unwrap();
        buffer[0]
    };

    let closed = GATE.lock().unwrap();
    let mut names = Names::new(Arc::clone(&socket), resolve);
    for byte in 0..100 {
        assert!(names.send(&format!("slow {address}"), vec![byte]));
    }
    names.send(&format!("fast {address}"), vec![255]);
    assert_eq!(next_byte(), 255);

    let threads = (0..2 * THREADS_MAX).filter(|nth| names.send(&format!("dead {nth}"), vec![0])).count();
    assert!(threads < THREADS_MAX, "{threads} further threads");

    drop(closed);
    let mut burst: Vec<u8> = (0..100).map(|_| next_byte()).collect();
    burst.sort_unstable();
    assert!(burst.into_iter().eq(0..100));
}

fn host_names() {
    let directory = tempfile::tempdir().unwrap();
    let addresses = free_udp_addresses::<2>().map(|address| address.replace("127.0.0.1", "localhost"));
    assert!(addresses[0].starts_with("localhost:"));

    let [mut one, mut two] = Node::create(directory.path(), &addresses);
    let sum = one.count_to(3);
    assert!(two.read() >= sum);
}

fn only_loopback() {
    let directory = tempfile::tempdir().unwrap();
    let loopback = "127.0.0.1:0";
    let public = "203.0.113.1:0";
    for (role, first, second) in
        [("example", public, loopback), ("files", public, loopback), ("files", loopback, public)]
    {
        let mut command = child(role);
        command.args(["1", first, second]).current_dir(&directory);
        let mut node = Process::start(command);

        assert!(!node.wait().success());
        assert!(node.output().contains("not a loopback address"), "{}", node.output());
        assert_eq!(fs::read_dir(&directory).unwrap().count(), 0);
    }
}

/// The operator changes the port, but forgets to change the id.
fn locked_wal() {
    let directory = tempfile::tempdir().unwrap();
    let [address, other] = free_udp_addresses();
    let args = ["1", &address, &address];
    let mut node = Node::start(directory.path(), &["1", &address, &address, "new"]);
    assert_eq!(node.ask("40"), "sum 40");

    let second = Process::start(example(directory.path(), &["1", &other, &address]));
    second.wait_until("its first line", |output| output.contains('\n'));
    assert!(second.output().contains("another process may be using raft-1.wal"), "{}", second.output());

    assert_eq!(node.ask("2"), "sum 42");
    drop(node);
    assert_eq!(Node::start(directory.path(), &args).read(), 42);
}

/// Asks a node for the identity of its WAL.
fn hello(list: &str, from: u64, to: u64) -> Vec<u8> {
    let hello = Hello {
        wal: WalId(from),
        stage: Stage::Empty,
        cluster: ClusterId::ZERO,
        list: 0,
        is_request: true,
        standing: Standing::Unknown,
        is_upgraded: false,
    };
    let message = Message { envelope: Envelope::ZERO, term: Term(0), body: Body::Hello(hello) };
    postcard::to_vec(&(crc32fast::hash(list.as_bytes()), NodeId(from), NodeId(to), message)).unwrap()
}

/// The receiver of the next response. The node's own requests are skipped.
fn next_response(socket: &UdpSocket) -> NodeId {
    let mut buffer = [0; 100];
    socket.set_read_timeout(Some(TIMEOUT)).unwrap();
    loop {
        let length = socket.recv(&mut buffer).unwrap();
        let (_, _, to, message): (u32, NodeId, NodeId, Message) =
            postcard::from_bytes(&buffer[..length]).unwrap();
        if matches!(message.body, Body::Hello(Hello { is_request: false, .. })) {
            return to;
        }
    }
}

/// Node 3 has the address of node 2, and of node 3 of another cluster. The test plays the nodes 5 to 7.
fn reused_address() {
    let directory = tempfile::tempdir().unwrap();
    let [address] = free_udp_addresses();
    let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
    let list = socket.local_addr().unwrap().to_string();
    let node = Node::start(directory.path(), &["3", &address, &list]);
    node.process.wait_for(&Waiting::Addition.to_string());
    for datagram in [hello(&list, 7, 2), hello("other", 6, 3), hello(&list, 5, 3)] {
        socket.send_to(&datagram, &address).unwrap();
    }

    assert_eq!(next_response(&socket), NodeId(5));
}

/// The test plays node 1, which has moved, and node 2, of which node 3 knows nothing.
fn moved_peer() {
    let directory = tempfile::tempdir().unwrap();
    let [address, stored] = free_udp_addresses();
    let node = Node::start(directory.path(), &["3", &address, &stored]);
    node.process.wait_for(&Waiting::Addition.to_string());

    for from in [1, 2] {
        let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
        socket.send_to(&hello(&stored, from, 3), &address).unwrap();
        assert_eq!(next_response(&socket), NodeId(from));
    }
}

fn same_id() {
    let directory = tempfile::tempdir().unwrap();
    let [address] = free_udp_addresses();
    let node = Node::start(directory.path(), &["1", &address, &address, "new"]).process;
    node.wait_for("the leader is n1");

    let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
    socket.send_to(&hello(&address, 1, 1), &address).unwrap();
    node.wait_for("node 1 has the id of this node");
}

fn first_start() {
    let directory = tempfile::tempdir().unwrap();
    let [address] = free_udp_addresses();
    let start = |last: &[&str]| Node::start(directory.path(), &[&["1", &address, &address], last].concat());
    start(&[]).process.wait_for("The argument `new` submits NewCluster");
    assert_eq!(start(&["new"]).ask("42"), "sum 42");

    let mut again = start(&["new"]).process;
    assert!(!again.wait().success());
    assert!(again.output().contains("start this node without `new`"), "{}", again.output());
    assert_eq!(start(&[]).read(), 42);
}

/// Only the nodes 1 and 2 have the writes.
fn wrong_path() {
    let directory = tempfile::tempdir().unwrap();
    let wrong = tempfile::tempdir().unwrap();
    let addresses = free_udp_addresses::<3>();
    let initial = addresses.join(",");
    let start = |path: &Path, id: usize| Node::start(path, &[&id.to_string(), &addresses[id - 1], &initial]);
    let [mut one, two, three] = Node::create(directory.path(), &addresses);
    drop(three);
    let sum = one.count_to(3);
    drop((one, two));

    let two = start(wrong.path(), 2);
    let mut three = start(directory.path(), 3);
    two.process.wait_for(&Waiting::Replacement.to_string());
    three.process.wait_for("node 2 runs without the write-ahead log");
    let outcome = three.ask("read");
    assert!(outcome.starts_with("rejected"), "{outcome}");

    drop(two);
    let _two = start(directory.path(), 2);
    assert!(three.read() >= sum);
}

/// The leader has received messages from the old address.
fn new_address() {
    let directory = tempfile::tempdir().unwrap();
    let addresses = free_udp_addresses::<4>();
    let [mut one, two, mut three] = Node::create(directory.path(), addresses.first_chunk().unwrap());
    let sum = three.count_to(3);
    drop(three);

    fs::remove_file(directory.path().join("raft-3.wal")).unwrap();
    let mut three = Node::start(directory.path(), &["3", &addresses[3], &addresses[..3].join(",")]);
    three.process.wait_for(&Waiting::Replacement.to_string());
    one.change("remove 3", "voters [n1, n2]");
    one.change(&format!("add 3 {}", addresses[3]), "voters [n1, n2, n3]");

    drop(two);
    assert!(three.read() >= sum);
}

fn encodings() {
    let directory = tempfile::tempdir().unwrap();
    let [address] = free_udp_addresses();
    let mut node = Node::start(directory.path(), &["1", &address, &address, "new"]);
    assert_eq!(node.ask("\u{feff}40\r"), "sum 40");

    node.process.send(b"\xfc");
    assert_eq!(node.outcome(), "rejected: this line is not UTF-8");
    assert_eq!(node.ask("2"), "sum 42");
}

fn corrupt_wals() {
    let directory = tempfile::tempdir().unwrap();
    let [address] = free_udp_addresses();
    let args = ["1", &address, &address];
    let path = directory.path().join("raft-1.wal");
    let mut node = Node::start(directory.path(), &["1", &address, &address, "new"]);
    assert_eq!([node.ask("40"), node.ask("2")], ["sum 40", "sum 42"]);
    drop(node);

    let whole = fs::read(&path).unwrap();
    let header = [1_000_u32, !1_000, 7].map(u32::to_le_bytes);
    let long_record = [header.as_flattened(), &[1; 1_000]].concat();
    let rest_of_sector = 512 - whole.len() % 512;
    for (written, zeros) in [(5, 0), (13, 0), (0, 12), (0, 4096), (rest_of_sector, 4096)] {
        fs::write(&path, [&whole, &long_record[..written], &vec![0; zeros]].concat()).unwrap();
        let node = Process::interactive(example(directory.path(), &args).stderr(Stdio::piped()));
        node.wait_for("torn tail");
        node.send("read");
        node.wait_for("sum 42");
    }

    let mut corrupt_wals = vec![[&whole, &[0; 100][..], &whole].concat()];
    for intact in [0, 5, whole.len() - 1] {
        let mut corrupt = whole.clone();
        corrupt[intact..].fill(0);
        corrupt_wals.push(corrupt);
    }
    for at in [0, 12, whole.len() - 1] {
        let mut corrupt = whole.clone();
        corrupt[at] ^= 0x40;
        corrupt_wals.push([&corrupt, &[0; 100][..]].concat());
        corrupt_wals.push(corrupt);
    }
    for corrupt in corrupt_wals {
        fs::write(&path, &corrupt).unwrap();
        let Output { status, stderr, .. } = example(directory.path(), &args).output().unwrap();
        assert!(!status.success() && String::from_utf8_lossy(&stderr).contains("is corrupt"));
        assert_eq!(fs::read(&path).unwrap(), corrupt, "the file stays as it is");
    }
}

/// The example with a limit of zero on the size of files, so that it fails to write as on a full disk.
#[cfg(unix)]
fn on_a_full_disk() -> Command {
    let example = child("example");
    let mut shell = Command::new("sh");
    shell.args(["-c", r#"trap '' XFSZ; ulimit -f 0; exec "$0" "$@""#]).arg(example.get_program());
    shell.envs(example.get_envs().filter_map(|(name, value)| Some((name, value?))));
    shell
}

#[cfg(unix)]
fn full_disk() {
    let directory = tempfile::tempdir().unwrap();
    let [address] = free_udp_addresses();
    let args = ["1", &address, &address];
    assert_eq!(Node::start(directory.path(), &["1", &address, &address, "new"]).ask("42"), "sum 42");

    let output = on_a_full_disk().args(args).current_dir(&directory).output().unwrap();
    assert!(String::from_utf8_lossy(&output.stderr).contains("FileTooLarge"), "{output:?}");
    assert!(!directory.path().join("raft-1.wal.new").exists(), "the copy remains");

    assert_eq!(Node::start(directory.path(), &args).read(), 42);
}

/// Types a command until its outcome begins with `expected`, and returns that outcome.
fn retry(node: &Process, command: &str, expected: &str) -> String {
    eventually(expected, || Some(node.ask(command)).filter(|outcome| outcome.starts_with(expected)))
}

/// Waits until a node of `raft_files` requests a file. Returns the file's number, and the connection.
fn next_request(listener: &TcpListener) -> (u64, TcpStream) {
    listener.set_nonblocking(true).unwrap();
    let (mut stream, _) = eventually("a request for a file", || listener.accept().ok());
    stream.set_nonblocking(false).unwrap();

    let mut number = [0; 8];
    stream.read_exact(&mut number).unwrap();
    (u64::from_be_bytes(number), stream)
}

/// Closes each connection, and reports it.
fn broken_file_server() -> (String, mpsc::Receiver<()>) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let (sender, requests) = mpsc::channel();
    thread::spawn(move || {
        for _connection in listener.incoming() {
            let _ = sender.send(());
        }
    });
    (address, requests)
}

fn start_files(directory: &Path, args: &[&str]) -> Process {
    Process::interactive(child("files").args(args).current_dir(directory).stderr(Stdio::piped()))
}

fn lost_files() {
    let directory = tempfile::tempdir().unwrap();
    let raft_addresses = free_udp_addresses::<3>().join(",");
    let file_addresses = free_addresses::<3>().join(",");
    let start = |id: &str| start_files(directory.path(), &[id, &raft_addresses, &file_addresses]);
    let one = start_files(directory.path(), &["1", &raft_addresses, &file_addresses, "new"]);
    let [_two, three] = ["2", "3"].map(start);
    for nth in 0..40 {
        retry(&three, &format!("{nth:0>500}"), "appended");
    }
    let checksum = retry(&one, "read", "checksum");

    drop(three);
    fs::remove_file(directory.path().join("files-3.wal")).unwrap();
    fs::remove_dir_all(directory.path().join("files-3")).unwrap();
    let three = start("3");
    three.wait_for(&Waiting::Replacement.to_string());

    eventually("the removal", || {
        one.ask("remove 3");
        one.output().contains("the voters are [n1, n2]").then_some(())
    });
    retry(&one, "add 3", "appended");
    assert_eq!(retry(&three, "read", "checksum"), checksum);
}

fn corrupt_file() {
    let directory = tempfile::tempdir().unwrap();
    let raft_addresses = free_udp_addresses::<2>().join(",");
    let file_addresses = free_addresses::<2>().join(",");
    let start = |id: &str| start_files(directory.path(), &[id, &raft_addresses, &file_addresses]);
    let mut one = start_files(directory.path(), &["1", &raft_addresses, &file_addresses, "new"]);
    let _two = start("2");
    for nth in 0..40 {
        retry(&one, &format!("{nth:0>500}"), "appended");
    }
    let checksum = retry(&one, "read", "checksum");

    let path = directory.path().join("files-1/0");
    let mut content = fs::read(&path).unwrap();
    content[0] ^= 1;
    fs::write(&path, content).unwrap();
    eventually("the node exits", || {
        one.send("read");
        let Some(outcome) = one.lines().next() else { return Some(()) };
        assert!(outcome.starts_with("rejected"), "{outcome}");
        None
    });
    assert!(!one.wait().success() && one.output().contains("is corrupt"), "{}", one.output());

    fs::remove_file(path).unwrap();
    assert_eq!(retry(&start("1"), "read", "checksum"), checksum);
}

/// A directory has the name of the first file, so storing that fails at its last step.
fn unstored_file() {
    let directory = tempfile::tempdir().unwrap();
    fs::create_dir_all(directory.path().join("files-1/0")).unwrap();
    let [raft_address] = free_udp_addresses();
    let [file_address] = free_addresses();
    let args = ["1", &raft_address, &file_address, "new"];
    let mut node = Process::interactive(child("files").args(args).current_dir(&directory));
    retry(&node, "first", "appended");

    let lines: Vec<_> = (0..8).map(|nth| format!("{nth:0>500}")).collect();
    node.send(lines.join("\n"));
    assert!(!node.wait().success());
    assert!(!directory.path().join("files-1/partial").exists(), "the partial file remains");
}

/// At first, the test is the only file server that node 3 knows.
fn interrupted_fetch() {
    let directory = tempfile::tempdir().unwrap();
    let path = |name: &str| directory.path().join(name);
    let raft_addresses = free_udp_addresses::<3>().join(",");
    let file_addresses = free_addresses::<3>();
    let start = |id: &str, file_addresses: &[String]| {
        start_files(directory.path(), &[id, &raft_addresses, &file_addresses.join(",")])
    };

    let mut one = start_files(directory.path(), &["1", &raft_addresses, &file_addresses.join(","), "new"]);
    let two = start("2", &file_addresses);
    retry(&start("3", &file_addresses), "read", "checksum");
    for nth in 0..100 {
        retry(&one, &format!("{nth:0>500}"), "appended");
    }
    let checksum = retry(&two, "read", "checksum");

    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let proxy = listener.local_addr().unwrap().to_string();
    let mut three = start("3", &[proxy.clone(), proxy, file_addresses[2].clone()]);

    let first = fs::read(path("files-1/0")).unwrap();
    let corrupt = vec![b'x'; first.len()];
    for content in [corrupt, first] {
        let (number, mut stream) = next_request(&listener);
        assert_eq!(number, 0, "a corrupt file is fetched again");
        stream.write_all(&content).unwrap();
    }

    let (number, mut stream) = next_request(&listener);
    assert_eq!(number, 1);
    stream.write_all(&fs::read(path("files-1/1")).unwrap()[..1_000]).unwrap();
    eventually("a partial file", || {
        fs::read(path("files-3/partial")).ok().filter(|bytes| bytes.len() == 1_000)
    });
    three.kill();

    // Node 3 must fetch the rest from node 2, and keep the file that it has.
    one.kill();
    fs::remove_file(path("files-2/0")).unwrap();
    let (broken, requests) = broken_file_server();
    let three = start("3", &[broken, file_addresses[1].clone(), file_addresses[2].clone()]);
    assert_eq!(retry(&three, "read", "checksum"), checksum);
    assert_eq!(requests.try_iter().count(), 1, "a peer that has failed is not asked first again");
    retry(&three, "one more", "appended");
}

#[cfg(unix)]
fn private_files() {
    use std::os::unix::fs::MetadataExt as _;

    let directory = tempfile::tempdir().unwrap();
    let [raft_address] = free_udp_addresses();
    let [file_address] = free_addresses();
    let node = start_files(directory.path(), &["1", &raft_address, &file_address, "new"]);
    for nth in 0..40 {
        retry(&node, &format!("{nth:0>500}"), "appended");
    }
    drop(node);

    let file = fs::read_dir(directory.path().join("files-1")).unwrap().next().unwrap().unwrap();
    for path in [directory.path().join("files-1.wal"), file.path()] {
        assert_eq!(fs::metadata(&path).unwrap().mode() & 0o777, 0o600, "{}", path.display());
    }
}
