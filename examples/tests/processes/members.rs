//! The example `discovery`: nodes that find each other, move, lose their directories and leave.

pub(crate) mod churn;

use std::io::{self, Write as _};
use std::net::{TcpListener, TcpStream, UdpSocket};
use std::{fs, path::Path, process::Command, process::Stdio, time::Instant};

use quorate_machine::NodeId;
use quorate_raft::{Body, Envelope, LogId, Message, Term, Waiting};
use quorate_sim::harness::{Cluster, Process, TIMEOUT, child, eventually};
use quorate_sim::ports::free_addresses;

use crate::discovery::cluster::{ClusterName, PROTOCOL};
use crate::discovery::status::ELECTION_WAIT;
use crate::raft_sqlite::tcp::{read_frame, write_frame};
use crate::stored::copy_stored;

const FOREIGN: &str = "belongs to another cluster";
const NO_LEADER: &str = "waiting for a leader";
const REMOVED: &str = "is removed from the cluster";

pub(crate) struct Settings {
    /// The ids of the seeds.
    seeds: Vec<usize>,
}

/// The mode `new` bootstraps it.
pub(crate) fn cluster() -> Cluster<Settings> {
    Cluster::new([(); 4].map(|()| free_address()), Settings { seeds: vec![1, 2, 3] }, |cluster, mode, id| {
        let mut command = command_in(cluster, id, &cluster.path(id));
        command.args((mode == "new").then_some("--bootstrap"));
        command
    })
}

fn command_in(cluster: &Cluster<Settings>, id: usize, path: &Path) -> Command {
    let seeds = &cluster.settings.seeds;
    let mut command = child("discovery");
    command.args([&id.to_string(), cluster.address(id)]).arg(path);
    if !seeds.is_empty() {
        command.arg("--seeds").args(seeds.iter().map(|seed| cluster.address(*seed)));
    }
    command
}

/// Its map has the key `name`.
fn with_voters(ids: &[usize]) -> Cluster<Settings> {
    let mut cluster = cluster();
    cluster.start("new", ids[0]);
    cluster.start_each("start", ids[1..].iter().copied());
    wait_for_voters(&cluster, ids);
    expect(&cluster[ids[0]], "put name Ada", "ok");
    cluster
}

/// Retries the command after an error, which an election can cause.
#[track_caller]
fn expect(node: &Process, command: &str, expected: &str) {
    let ask = || Some(node.ask(command)).filter(|response| !response.starts_with("error: "));
    assert_eq!(eventually(command, ask), expected);
}

/// Returns the leader.
#[track_caller]
fn wait_for_voters(cluster: &Cluster<Settings>, ids: &[usize]) -> usize {
    let voters: Vec<_> = ids.iter().map(|id| NodeId(*id as u64)).collect();
    let prefix = format!("voters {voters:?}, leader n");
    let leader_of = |id: &usize| cluster[*id].ask("members").strip_prefix(&prefix)?.parse().ok();
    eventually(&prefix, || ids.iter().map(leader_of).collect::<Option<Vec<_>>>())[0]
}

#[track_caller]
fn wait_for_members(node: &Process, ending: &str) {
    eventually(ending, || node.ask("members").ends_with(ending).then_some(()));
}

#[track_caller]
fn wait_for_removal(mut node: Process) {
    assert!(node.wait().success() && node.output().contains(REMOVED), "{}", node.output());
}

/// Opens a connection, and returns it with the node's cluster.
fn connect(address: &str) -> (TcpStream, ClusterName) {
    let mut stream = TcpStream::connect(address).unwrap();
    stream.set_read_timeout(Some(TIMEOUT)).unwrap();
    let (_, cluster, _): ([u8; 11], ClusterName, NodeId) = read_frame(&mut stream).unwrap();
    (stream, cluster)
}

/// A port that is free for both TCP and UDP.
fn free_address() -> String {
    eventually("a free port", || free_addresses::<1>().into_iter().find(|it| UdpSocket::bind(it).is_ok()))
}

#[track_caller]
fn assert_fails(command: &mut Command, message: &str) {
    let process = Process::interactive(command.stderr(Stdio::piped()));
    assert_eq!(process.lines().next(), None, "{command:?} has started");
    process.assert_fails(message);
}

/// Node 2 is down, and has the log of an earlier bootstrap than node 1, which runs.
fn bootstrap_twice() -> Cluster<Settings> {
    let mut cluster = with_voters(&[1, 2]);
    cluster.kill(2);
    cluster.wipe(1);
    cluster.settings.seeds.clear();
    cluster.start("new", 1);
    expect(&cluster[1], "put name Grace", "ok");
    cluster
}

/// Node 1 has moved, so only gossip reaches it.
pub(crate) fn gossip_rejects_a_node_of_an_earlier_bootstrap() {
    let mut cluster = bootstrap_twice();
    cluster.kill(1);
    cluster.addresses.insert(1, free_address());
    cluster.start("start", 1);

    cluster.settings.seeds = vec![1];
    cluster.start("start", 2);
    cluster[1].wait_for(&format!("{} {FOREIGN}", cluster.address(2)));
    cluster[2].wait_for(&format!("{} {FOREIGN}", cluster.address(1)));

    // A new node does not guess which cluster is the right one.
    cluster.settings.seeds = vec![1, 2];
    let undecided = Process::start(cluster.command("start", 3));
    undecided.wait_for("the seeds belong to different clusters");
    drop(undecided);
    assert!(!cluster.path(3).exists());

    cluster.settings.seeds = vec![1];
    cluster.start("start", 3);
    wait_for_voters(&cluster, &[1, 3]);
    assert_eq!(cluster[2].ask("members"), "voters [n1, n2], no leader, unreachable [n1]");

    cluster.wipe(2);
    cluster.start("start", 2);
    wait_for_voters(&cluster, &[1, 2, 3]);
    expect(&cluster[2], "get name", r#""Grace""#);
}

/// Node 2 has no seeds, so only Raft reaches node 1.
pub(crate) fn a_connection_rejects_a_node_of_an_earlier_bootstrap() {
    let mut cluster = bootstrap_twice();
    cluster.start("start", 2);
    cluster[1].wait_for(&format!("n2 {FOREIGN}"));
    cluster[2].wait_for(&format!("n1 {FOREIGN}"));
    assert_eq!(cluster[2].ask("members"), "voters [n1, n2], no leader, unreachable [n1]");

    // The node does not rely on its peer's check.
    let (mut stream, own) = connect(cluster.address(1));
    write_frame(&mut stream, &(PROTOCOL, ClusterName { random: !own.random, ..own }, NodeId(2))).unwrap();
    let vote = Message { envelope: Envelope::ZERO, term: Term(1), body: Body::PreVote { last: LogId::ZERO } };
    eventually("the node closes the connection", || write_frame(&mut stream, &vote).err());
}

pub(crate) fn all_nodes_move_and_then_lose_their_seeds() {
    let mut cluster = with_voters(&[1, 2, 3]);
    cluster.kill_all();
    cluster.addresses = (1..=4).map(|id| (id, free_address())).collect();
    cluster.start_each("start", 1..=3);
    wait_for_voters(&cluster, &[1, 2, 3]);

    // The leader stores the new addresses before it adds a higher id. After a read, a node has them on disk.
    cluster.start("start", 4);
    wait_for_voters(&cluster, &[1, 2, 3, 4]);
    for id in 1..=4 {
        expect(&cluster[id], "get name", r#""Ada""#);
    }

    cluster.kill_all();
    cluster.settings.seeds.clear();
    cluster.start_each("start", 1..=4);
    expect(&cluster[3], "get name", r#""Ada""#);
}

/// The snapshot has `name` and the removal of node 4. The log after it has the removal of node 1 and `count`.
pub(crate) fn a_stored_cluster_keeps_its_keys_voters_and_removals() {
    let mut cluster = cluster();
    cluster.settings.seeds = vec![2, 3];
    for id in [2, 3] {
        copy_stored(&format!("117ec2b6/discovery/{id}"), &cluster.path(id));
    }

    for count in [42, 43] {
        cluster.kill_all();
        cluster.start_each("start", [2, 3]);
        wait_for_voters(&cluster, &[2, 3]);
        for id in [2, 3] {
            expect(&cluster[id], "get name", r#""Ada""#);
            expect(&cluster[id], "get filler", &format!("{:?}", "x".repeat(4_000)));
            expect(&cluster[id], "get count", &format!(r#""{count}""#));
        }
        expect(&cluster[3], &format!("put count {}", count + 1), "ok");
    }

    for removed in [1, 4] {
        cluster.start("start", removed);
        wait_for_removal(cluster.take(removed));
    }

    // A WAL with an id joins those without one, and then helps to replace one of them.
    cluster.addresses.insert(0, free_address());
    cluster.start("start", 0);
    wait_for_voters(&cluster, &[0, 2, 3]);
    cluster.wipe(3);
    cluster.start("start", 3);
    cluster[3].wait_for(&Waiting::Replacement.to_string());
    expect(&cluster[2], "replace 3", "ok");
    wait_for_voters(&cluster, &[0, 2, 3]);
    cluster.kill(2);
    expect(&cluster[3], "get count", r#""44""#);
}

pub(crate) fn a_stored_cluster_with_wal_ids_continues() {
    let mut cluster = cluster();
    for id in [1, 2] {
        copy_stored(&format!("8503e21a/discovery/{id}"), &cluster.path(id));
        cluster.start("start", id);
    }
    expect(&cluster[2], "get name", r#""Ada""#);

    cluster.start("start", 3);
    wait_for_voters(&cluster, &[1, 2, 3]);
}

pub(crate) fn a_node_that_leaves_stays_while_it_is_a_voter() {
    let mut cluster = with_voters(&[1, 2, 3]);
    cluster.kill(3);
    expect(&cluster[2], "leave", "ok");
    cluster[2].wait_for("is still a voter");
    expect(&cluster[1], "put name Grace", "ok");

    // Now its input ends immediately.
    cluster.kill(2);
    let mut command = cluster.command("start", 2);
    command.stdin(Stdio::null());
    cluster.nodes.insert(2, Process::start(command));
    cluster[2].wait_for("is still a voter");
    expect(&cluster[1], "get name", r#""Grace""#);

    cluster.start("start", 3);
    wait_for_removal(cluster.take(2));
    wait_for_voters(&cluster, &[1, 3]);
    expect(&cluster[3], "get name", r#""Grace""#);
}

pub(crate) fn a_leader_leaves_and_is_not_added_again() {
    let mut cluster = with_voters(&[1, 2, 3]);
    let leader = wait_for_voters(&cluster, &[1, 2, 3]);
    let others: Vec<_> = (1..=3).filter(|id| *id != leader).collect();
    eventually("the leave is accepted", || {
        cluster[leader].send("leave");
        let response = cluster[leader].lines().next();
        response.is_none_or(|response| response == "ok" || response.contains("not a member")).then_some(())
    });
    wait_for_removal(cluster.take(leader));
    wait_for_voters(&cluster, &others);

    cluster.wipe(leader);
    cluster.start("start", leader);
    wait_for_removal(cluster.take(leader));
    wait_for_voters(&cluster, &others);
    expect(&cluster[others[0]], "get name", r#""Ada""#);
}

pub(crate) fn an_operator_removes_a_node_whose_address_is_reused() {
    let mut cluster = with_voters(&[1, 2, 3]);
    cluster.kill(3);
    let [third, fourth] = [3, 4].map(|id| cluster.address(id).to_owned());
    cluster.addresses.extend([(3, fourth), (4, third)]);
    cluster.start("start", 4);
    eventually("the leader does not send node 3's messages to node 4", || {
        cluster.nodes.values().find(|node| node.output().contains("n4 has that address"))
    });

    assert_eq!(cluster[1].ask("remove 9"), "error: n9 is not a member");
    eventually("the removal is accepted", || {
        Some(cluster[1].ask("remove 3")).filter(|it| it == "ok" || it.contains("n3 is not a member"))
    });
    wait_for_voters(&cluster, &[1, 2, 4]);

    // The leader has connected to that address for both ids, which is no sign of two processes with its own.
    cluster[4].wait_for("n4 has joined the cluster");
    let log = cluster[4].output();
    assert!(!log.contains("two processes") && !log.contains("same id"), "{log}");

    cluster.start("start", 3);
    wait_for_removal(cluster.take(3));
}

pub(crate) fn a_wiped_first_node_waits_until_it_is_replaced() {
    let mut cluster = with_voters(&[1, 2, 3]);
    cluster.kill(3);
    cluster.wipe(1);
    assert_fails(&mut cluster.command("new", 1), "a seed already runs the cluster");

    cluster.start_each("start", [1, 3]);
    cluster[1].wait_for(&Waiting::Replacement.to_string());
    expect(&cluster[2], "put city London", "ok");
    assert!(cluster[1].ask("members").ends_with("`replace ID` on a member does both"));

    assert_eq!(cluster[2].ask("replace 9"), "error: rejected: n9 is not a member");
    expect(&cluster[2], "replace 1", "ok");
    wait_for_voters(&cluster, &[1, 2, 3]);
    expect(&cluster[1], "get name", r#""Ada""#);
}

pub(crate) fn members_names_a_dead_and_a_wiped_voter() {
    let mut cluster = with_voters(&[1, 2, 3]);
    cluster.wipe(3);
    for id in [1, 2] {
        wait_for_members(&cluster[id], ", unreachable [n3]");
    }

    cluster.start("start", 3);
    for id in [1, 2] {
        wait_for_members(&cluster[id], ", waiting [n3]");
    }
    assert!(!cluster[3].output().contains("has joined"));

    expect(&cluster[2], "replace 3", "ok");
    cluster[3].wait_for("n3 has joined the cluster: voters [n1, n2, n3], leader");
    wait_for_voters(&cluster, &[1, 2, 3]);
}

pub(crate) fn a_lost_majority_is_logged() {
    let mut cluster = with_voters(&[1, 2, 3]);
    cluster[3].wait_for("n3 has joined the cluster");
    cluster.wipe(1);
    cluster.wipe(2);
    let survivor = &cluster[3];
    survivor.wait_for("finds no majority of the voters");
    survivor.wait_for("no leader, unreachable [n1, n2]");

    cluster.start_each("start", [1, 2]);
    for node in cluster.nodes.values() {
        node.wait_for(&Waiting::LostMajority.to_string());
    }
}

/// Their only seed is down, so only Raft connects the two nodes.
pub(crate) fn a_restart_is_no_lost_majority() {
    let mut cluster = with_voters(&[1, 2, 3]);
    cluster.kill(1);
    expect(&cluster[2], "put name Ben", "ok"); // both nodes have then stored the membership
    cluster.kill_all();

    cluster.settings.seeds = vec![1];
    let started = Instant::now();
    cluster.start_each("start", [2, 3]);

    for node in cluster.nodes.values() {
        node.wait_for("has joined the cluster");
        let log = node.output();
        // On a busy host, an election can take so long that the warning is due.
        assert!(!log.contains("no majority") || started.elapsed() >= ELECTION_WAIT, "{log}");

        let mut joins = log.lines().filter(|line| line.contains("has joined"));
        assert!(joins.all(|line| !line.contains("unreachable") && !line.contains("waiting")), "{log}");
    }
    eventually("the follower counts its leader as reachable", || {
        cluster.nodes.values().find(|node| node.ask("members").ends_with(", unreachable [n1]"))
    });
}

pub(crate) fn the_last_voter_cannot_leave() {
    let mut cluster = with_voters(&[1]);
    let is_rejected = |cluster: &Cluster<Settings>, id: usize, command: &str| {
        let response = cluster[id].ask(command);
        assert_ne!(response, "ok");
        response.contains("n1 is the last voter").then_some(())
    };
    eventually("a rejection", || is_rejected(&cluster, 1, "leave"));
    eventually("a rejection", || is_rejected(&cluster, 1, "remove 1"));

    // Node 2 may still be a voter, but it does not count once its removal is stored.
    cluster.start("start", 2);
    wait_for_voters(&cluster, &[1, 2]);
    eventually("the removal is accepted", || {
        Some(cluster[1].ask("remove 2")).filter(|it| it == "ok" || it.contains("n2 is not a member"))
    });
    eventually("a rejection", || is_rejected(&cluster, 1, "leave"));
    wait_for_removal(cluster.take(2));
    wait_for_voters(&cluster, &[1]);
}

/// An IPv4 socket cannot send to an IPv6 address.
pub(crate) fn a_failed_send_is_logged() {
    let mut cluster = with_voters(&[1]);
    cluster.kill(1);
    cluster.addresses.insert(2, cluster.address(2).replace("127.0.0.1", "[::1]"));
    cluster.start("start", 1);
    cluster[1].wait_for(&format!("cannot send a datagram to {}", cluster.address(2)));
}

pub(crate) fn a_bootstrap_works_after_a_start_without_the_flag() {
    let mut cluster = cluster();
    let waiting = Process::start(cluster.command("start", 1));
    waiting.wait_for("start one node with --bootstrap");
    drop(waiting);

    cluster.start("new", 1);
    expect(&cluster[1], "put name Ada", "ok");
}

pub(crate) fn a_bootstrap_names_the_remedy_for_a_used_directory() {
    let remedy = "start it without --bootstrap";
    let mut cluster = with_voters(&[1]);
    cluster.settings.seeds.clear();
    assert_fails(&mut cluster.command("new", 1), remedy);
    cluster.kill(1);
    assert_fails(&mut cluster.command("new", 1), "already belongs to the cluster");

    // This is what an interrupted bootstrap leaves, or a lost WAL.
    let format = fs::read(cluster.path(1).join("FORMAT")).unwrap();
    let saved = cluster.path(0);
    fs::rename(cluster.path(1), &saved).unwrap();
    fs::create_dir(cluster.path(1)).unwrap();
    fs::write(cluster.path(1).join("FORMAT"), &format).unwrap();
    assert_fails(&mut cluster.command("new", 1), remedy);
    cluster.start("start", 1);
    assert!(cluster[1].ask("members").starts_with(&Waiting::NewCluster.to_string()));
    cluster[1].wait_for("repeat a bootstrap that was interrupted");
    cluster.kill(1);
    assert_fails(&mut cluster.command("new", 1), remedy);

    // A WAL whose cluster name is corrupt or lost gets no other one.
    cluster.wipe(1);
    fs::rename(&saved, cluster.path(1)).unwrap();
    fs::write(cluster.path(1).join("FORMAT"), "").unwrap();
    assert_fails(&mut cluster.command("new", 1), remedy);
    fs::remove_file(cluster.path(1).join("FORMAT")).unwrap();
    assert_fails(&mut cluster.command("new", 1), remedy);

    fs::write(cluster.path(1).join("FORMAT"), &format).unwrap();
    cluster.start("start", 1);
    expect(&cluster[1], "get name", r#""Ada""#);
}

pub(crate) fn a_second_process_with_the_same_id_exits() {
    let mut cluster = with_voters(&[1, 2]);
    let original = cluster.take(2);
    let mut command = child("discovery");
    command.args(["2", cluster.address(4)]).arg(cluster.path(4)).args(["--seeds", cluster.address(1)]);
    let (twin, _) = Process::server(&mut command);
    eventually("one of the two exits", || {
        [&twin, &original].into_iter().find(|node| node.output().contains("has the same id"))
    });
}

/// As after a full disk, or once the program that reads the log has exited.
pub(crate) fn a_node_reconnects_although_it_cannot_write_its_log() {
    let (reader, writer) = io::pipe().unwrap();
    drop(reader);

    let mut cluster = cluster();
    let node = Process::interactive(cluster.command("new", 1).stderr(writer));
    node.line();
    cluster.nodes.insert(1, node);
    cluster.start("start", 2);
    wait_for_voters(&cluster, &[1, 2]);

    // While the read waits, node 1 fails to reach node 2, and tries to log that.
    cluster.kill(2);
    assert!(cluster[1].ask("get name").starts_with("error: "));

    cluster.start("start", 2);
    expect(&cluster[2], "put name Ada", "ok");
}

/// Without seeds, only Raft connects the nodes, so the leader's broadcast does not arrive.
pub(crate) fn a_removed_node_says_that_it_waits_for_gossip() {
    let mut cluster = with_voters(&[1, 2]);
    cluster.kill_all();
    cluster.settings.seeds.clear();
    cluster.start_each("start", [1, 2]);
    eventually("the leave is accepted", || {
        Some(cluster[2].ask("leave")).filter(|it| it == "ok" || it.contains("not a member"))
    });
    cluster[2].wait_for(NO_LEADER);

    cluster.kill(2);
    cluster.settings.seeds = vec![1];
    cluster.start("start", 2);
    wait_for_removal(cluster.take(2));
}

pub(crate) fn bad_arguments_get_a_message_and_leave_no_directory() {
    let cluster = cluster();
    let free = cluster.address(1);
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let taken = listener.local_addr().unwrap().to_string();

    let cases: [(&str, &str, &[&str], &str); 10] = [
        ("one", free, &["--bootstrap"], "invalid node id"),
        ("18446744073709551615", free, &["--bootstrap"], "reserved"),
        ("1", "7000", &["--bootstrap"], "that other nodes can reach"),
        ("1", "0.0.0.0:7000", &["--bootstrap"], "that other nodes can reach"),
        ("1", "127.0.0.1:0", &["--bootstrap"], "that other nodes can reach"),
        ("1", "203.0.113.1:7000", &["--bootstrap"], "not a loopback address"),
        ("1", &taken, &["--bootstrap"], "cannot listen on"),
        ("1", free, &["--seeds", "localhost"], "that other nodes can reach"),
        ("1", free, &[], "needs --seeds"),
        ("1", free, &["--seeds", free], "needs --seeds"),
    ];
    for (id, address, flags, message) in cases {
        assert_fails(child("discovery").args([id, address]).arg(cluster.path(1)).args(flags), message);
        assert!(!cluster.path(1).exists(), "{id} {address} {flags:?}");
    }

    let help = child("discovery").arg("--help").output().unwrap();
    assert!(String::from_utf8_lossy(&help.stdout).contains("does not authenticate"));
}

pub(crate) fn bad_lines_get_a_message() {
    let cluster = with_voters(&[1]);
    let long = format!("put name {}", "x".repeat(100_000));
    for (line, message) in [
        (&b""[..], "the commands are"),
        (b"put name", "the commands are"),
        (b"put  name", "the commands are"),
        (b"get two keys", "the commands are"),
        (b"leave now", "the commands are"),
        (b"remove \x1b[2J", "invalid node id"),
        (b"get \xff", "utf-8"),
        (long.as_bytes(), "at most 4096 bytes"),
    ] {
        cluster[1].send(line);
        let response = cluster[1].line();
        assert!(response.starts_with("error: ") && response.contains(message), "{response}");
    }

    expect(&cluster[1], "get name", r#""Ada""#);
    expect(&cluster[1], "get other", "not set");
    expect(&cluster[1], "put name \x1b[2J  tea\r", "ok");
    expect(&cluster[1], "get name", r#""\u{1b}[2J  tea""#);
}

pub(crate) fn bad_datagrams_and_connections_are_dropped() {
    let mut cluster = with_voters(&[1]);
    let (_, id) = connect(cluster.address(1));
    let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
    let empty = postcard::to_vec(&(PROTOCOL, id, true)).unwrap();
    for length in 0..=empty.len() {
        socket.send_to(&empty[..length], cluster.address(1)).unwrap();
    }
    socket.send_to(&[0xff; 4_000], cluster.address(1)).unwrap();

    // The node does not wait for the rest of a frame that is too long.
    for bytes in [&b"GET / HTTP/1.1\r\n\r\n"[..], &[0xff; 4], &[0, 0, 0, 1, 0xff]] {
        let (mut stream, _) = connect(cluster.address(1));
        stream.write_all(bytes).unwrap();
        eventually("the node closes the connection", || stream.write_all(&[0]).err());
    }

    let mut open = Vec::new();
    eventually("the node limits its connections", || {
        open.extend((0..20).map(|_| TcpStream::connect(cluster.address(1)).unwrap()));
        open.drain(..open.len().saturating_sub(300));
        cluster[1].output().contains("too many are open").then_some(())
    });
    drop(open);

    cluster.start("start", 2);
    wait_for_voters(&cluster, &[1, 2]);
    expect(&cluster[2], "get name", r#""Ada""#);
}
