//! Membership changes under client writes, with nodes killed meanwhile.

#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "clients of their own threads, against real processes"
)]

use std::{
    io::{self, Write as _},
    net::{Shutdown, TcpListener, TcpStream},
    ops::RangeInclusive,
    process::Output,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering},
    },
    thread::{self, JoinHandle},
};

use quorate_sim::depth::is_full;

use crate::{
    common::{
        Client, METRICS_PORT_OFFSET, Nodes, Process, assert_contains, eventually, free_ports, http_get, init,
        output, output_of, quorate, stderr, stdout, success, wait_for_a_leader_among,
    },
    exit_code::FAILURE,
};

const LOG: &[&str] = &["--log", "info"];

/// Starts a node that is not a member yet, with `--join`.
fn start_joining(nodes: &mut Nodes, id: u16, flags: &[&str]) {
    let mut command = nodes.serve(id, nodes.ids().chain([id]), flags);
    command.arg("--join");
    nodes.run(id, command);
}

/// Runs `quorate member`, which must succeed, and returns its standard output.
#[track_caller]
fn change(nodes: &Nodes, words: &str) -> String {
    let changed = output_of(nodes.member(words));
    assert!(changed.status.success(), "{words}: {}", stderr(&changed));
    stdout(&changed)
}

/// The output of `quorate member list --json`, or null.
fn view(nodes: &Nodes) -> serde_json::Value {
    serde_json::from_slice(&output_of(nodes.member("list --json")).stdout).unwrap_or_default()
}

/// Repeats a command until it gets this reply.
fn call(nodes: &Nodes, id: u16, words: &[&str], reply: &str) {
    eventually(reply, || (Client::open(nodes.client_port(id))?.call(words)? == reply).then_some(()));
}

/// A client that sets a new key and increments a counter in turns, at any member, until it is told to stop.
struct Writer {
    stop: Arc<AtomicBool>,
    thread: JoinHandle<WriteLog>,
}

/// In the quick tier, a writer pauses after this many turns, until it is resumed.
const BURST_TURNS: usize = 50;

/// What a writer has written.
#[derive(Debug, Default)]
struct WriteLog {
    /// The acknowledged keys.
    keys: Vec<String>,
    /// The acknowledged increments of the counter.
    increments: i64,
    /// The increments that may have happened, or may still happen.
    in_doubt: i64,
    /// The value that the latest acknowledged increment returned.
    last: i64,
}

impl Writer {
    /// `clients` has the ports of all members.
    fn start(clients: Arc<Mutex<Vec<u16>>>, name: &'static str) -> Self {
        let stop = Arc::new(AtomicBool::new(false));
        let stopped = Arc::clone(&stop);
        let thread = thread::spawn(move || {
            let mut written = WriteLog::default();
            let mut client = None;
            for turn in 0.. {
                if stopped.load(Ordering::Relaxed) {
                    break;
                }

                // In the quick tier, each replacement meets a burst of writes instead of a steady load.
                if !is_full() && turn % BURST_TURNS == BURST_TURNS - 1 {
                    thread::park();
                }

                let ports = clients.lock().unwrap().clone();
                client = client.or_else(|| Client::open(ports[turn % ports.len()]));
                let Some(open) = &mut client else { continue };
                if written.write(open, name, turn).is_none() {
                    client = None;
                }
            }
            written
        });
        Self { stop, thread }
    }

    fn resume(&self) {
        self.thread.thread().unpark();
    }

    fn finish(self) -> WriteLog {
        self.stop.store(true, Ordering::Relaxed);
        self.resume();
        self.thread.join().unwrap()
    }
}

impl WriteLog {
    /// Sets a new key and increments the counter. Returns `None` if the connection should be replaced.
    fn write(&mut self, client: &mut Client, name: &str, turn: usize) -> Option<()> {
        let key = format!("{name}:{turn}");
        if client.call(&["SET", &key, "kept"])? == "OK" {
            self.keys.push(key);
        }

        self.in_doubt += 1;
        let reply = client.call(&["INCR", name])?;
        if let Ok(value) = reply.parse::<i64>() {
            self.increments += 1;
            self.in_doubt -= 1;
            let is_possible = value > self.last && self.is_possible(value);
            assert!(
                is_possible,
                "{name} is {value} after {}, and {} + {}",
                self.last, self.increments, self.in_doubt
            );
            self.last = value;
            return Some(());
        }

        if !reply.starts_with("-UNKNOWN") {
            self.in_doubt -= 1;
        }
        None
    }

    /// Whether the counter can have this value.
    fn is_possible(&self, value: i64) -> bool {
        (self.increments..=self.increments + self.in_doubt).contains(&value)
    }
}

/// Five nodes are replaced, one by one. In the first replacement the old node is killed, in the second the
/// new node, and in the third the leader. The quick tier ends there.
#[test]
fn all_members_are_replaced_under_load() {
    let mut nodes = Nodes::start_with(5, LOG);
    let client_ports = |nodes: &Nodes| nodes.ids().map(|id| nodes.client_port(id)).collect();
    let clients = Arc::new(Mutex::new(client_ports(&nodes)));
    let names = ["a", "b", "c"].into_iter().take(if is_full() { 3 } else { 1 });
    let writers: Vec<_> = names.map(|name| (name, Writer::start(Arc::clone(&clients), name))).collect();

    let replaced = if is_full() { 5 } else { 3 };
    for old in 1..=replaced {
        let new = old + 5;
        let replace = format!("replace {old} {new} {}", nodes.peer_address(new));
        // The new node does not run yet.
        let begin_to_replace = |nodes: &Nodes| {
            let replacing = Process::start(nodes.member(&replace));
            replacing.wait_for(&format!("node {new} does not respond"));
            replacing
        };
        for (_, writer) in &writers {
            writer.resume();
        }

        match old {
            1 => {
                nodes.kill(old);
                start_joining(&mut nodes, new, &[]);
                change(&nodes, &replace);
            }
            2 => {
                let replacing = begin_to_replace(&nodes);
                start_joining(&mut nodes, new, &[]);
                nodes.kill(new);
                start_joining(&mut nodes, new, &[]);
                replacing.finish();
            }
            3 => {
                let replacing = begin_to_replace(&nodes);
                let leader = eventually("a leader", || view(&nodes)["leader"].as_u64()?.try_into().ok());
                nodes.kill(leader);
                start_joining(&mut nodes, new, &[]);
                replacing.finish();

                let is_initial_member = leader <= 5;
                if is_initial_member {
                    nodes.restart(leader);
                } else {
                    nodes.run(leader, nodes.serve(leader, nodes.ids(), &["--join"]));
                }
            }
            _ => {
                start_joining(&mut nodes, new, &[]);
                change(&nodes, &replace);
            }
        }

        nodes.members = old + 1..=new;
        *clients.lock().unwrap() = client_ports(&nodes);
        if let Some(mut node) = nodes.cluster.nodes.remove(&usize::from(old)) {
            node.stop();
        }
    }

    let view = view(&nodes);
    let members: Vec<_> = view["members"].as_array().unwrap().iter().map(|member| &member["id"]).collect();
    assert_eq!(members, (replaced + 1..=replaced + 5).collect::<Vec<_>>());

    let written: Vec<_> = writers.into_iter().map(|(name, writer)| (name, writer.finish())).collect();
    let mut client = Client::open(nodes.client_port(replaced + 5)).unwrap();
    for (name, written) in written {
        assert!(written.keys.len() > 10, "{name} has written {} keys", written.keys.len());
        for key in &written.keys {
            assert_eq!(client.call(&["GET", key]).as_deref(), Some("kept"), "{key} is lost");
        }

        let count: i64 = client.call(&["GET", name]).unwrap().parse().unwrap();
        assert!(
            written.is_possible(count),
            "{name}: {count}, not {} + {}",
            written.increments,
            written.in_doubt
        );
    }
}

#[test]
fn a_member_is_added_and_removed() {
    let mut nodes = Nodes::start_with(3, LOG);
    let listed = eventually("a leader in the list", || {
        let listed = stdout(&output_of(nodes.member("list")));
        listed.contains("member, leader").then_some(listed)
    });
    assert_eq!(listed.lines().count(), 4, "{listed}");

    let metrics = nodes.client_port(4) + METRICS_PORT_OFFSET;
    start_joining(&mut nodes, 4, &["--metrics", &metrics.to_string()]);
    let added = change(&nodes, &format!("add 4 {}", nodes.peer_address(4)));
    assert_contains(&added, &format!("4     {}  member", nodes.peer_address(4)));
    assert_eq!(change(&nodes, "remove 4").lines().count(), 4);

    // Both sides log why they are disconnected.
    nodes.running(4).wait_for("this node is being removed from the cluster: when that is complete, stop it");
    nodes.running(4).wait_for("refused: the connecting node is not a member");
    eventually("a member that has refused the removed one", || {
        nodes
            .cluster
            .nodes
            .values()
            .find(|node| node.output().contains("refused n4: the connecting node is not a member"))
    });

    // The node can briefly have a leader again, so only a response between two pages without one counts.
    let is_leaderless = || http_get(metrics, "/metrics").contains("\nquorate_has_leader 0\n");
    let names_removal = || http_get(metrics, "/ready").contains("this node is not a member of the cluster");
    eventually("the removal in /ready, without a leader", || {
        (is_leaderless() && names_removal() && is_leaderless()).then_some(())
    });
    nodes.running(4).stop();

    for (words, expected_error) in [
        ("remove 9", "node 9 is not a member; the members are 1, 2, 3"),
        ("add 5 192.0.2.1:7105", "192.0.2.1:7105 is not a loopback address"),
        ("replace 3 3 7105", "the new node needs another id"),
    ] {
        let rejected = output_of(nodes.member(words));
        assert_eq!(rejected.status.code(), Some(FAILURE));
        assert!(stderr(&rejected).contains(expected_error), "{words}: {}", stderr(&rejected));
    }
}

/// Grows a cluster from node 1 to two nodes. Node 1 knows the address of node 2 only from its log.
fn grow_to_two() -> Nodes {
    let mut nodes = Nodes::start_with(1, LOG);
    start_joining(&mut nodes, 2, &[]);
    change(&nodes, &format!("add 2 {}", nodes.peer_address(2)));
    nodes
}

/// Starts a joining node with this id, but with the directory and the ports of node `place`.
fn start_in_place_of(nodes: &Nodes, id: u16, place: u16) -> Process {
    let contact = 3 - id;
    let mut command =
        quorate(&["serve", "--join", "--id", &id.to_string(), "--client", &nodes.address(place)]);
    command.args(["--peer", &format!("{id}={}", nodes.peer_address(place))]);
    command.args(["--peer", &format!("{contact}={}", nodes.peer_address(contact))]);
    command.arg("--data").arg(nodes.data(place));

    let node = Process::start(command);
    node.wait_for("ready node=");
    node
}

#[test]
fn a_member_gets_no_address_at_which_it_does_not_respond() {
    let mut nodes = grow_to_two();
    start_joining(&mut nodes, 3, &[]);
    let _duplicates = [start_in_place_of(&nodes, 1, 5), start_in_place_of(&nodes, 2, 6)];

    for (words, place, expected_error) in [
        ("add 2", 3, "the address is that of another node"),
        ("add 1", 3, "the address is that of another node"),
        ("add 2", 4, "start it at its new address first"),
        ("replace 1 2", 4, "start it at its new address first"),
        ("add 1", 5, "has the same id"),
        ("add 2", 6, "has the same id"),
    ] {
        let rejected = output_of(nodes.member(&format!("{words} {}", nodes.peer_address(place))));
        assert_eq!(rejected.status.code(), Some(FAILURE), "{words} with the address of {place}");
        assert_contains(&stderr(&rejected), expected_error);
    }
    call(&nodes, 1, &["SET", "a", "1"], "OK");

    // Another name of the same process is no mistake. The command would resolve this one itself.
    for id in [1, 2] {
        let name = nodes.peer_address(id).replace("127.0.0.1", "localhost");
        call(&nodes, 1, &["QUORATE", "MEMBERS", "ADD", &id.to_string(), &name], "OK");
    }
    call(&nodes, 1, &["SET", "a", "2"], "OK");
}

/// The cluster has no leader until node 1 reaches node 2 again.
#[test]
fn a_member_of_a_cluster_of_two_can_move() {
    let mut nodes = grow_to_two();
    nodes.kill(2);
    std::fs::rename(nodes.data(2), nodes.data(3)).unwrap();
    let _moved = start_in_place_of(&nodes, 2, 3);

    let address = nodes.peer_address(3);
    assert_contains(&change(&nodes, &format!("add 2 {address}")), &address);
    call(&nodes, 1, &["SET", "a", "1"], "OK");
}

fn dump_of(nodes: &Nodes) -> String {
    let dump = nodes.cluster.directory().join("dump").to_str().unwrap().to_owned();
    success("dump", &[&dump, "--client", &nodes.address(1)]);
    dump
}

#[test]
fn the_addition_of_a_restored_node_fails_until_its_directory_is_emptied() {
    let mut nodes = Nodes::start_with(1, LOG);
    let dump = dump_of(&nodes);
    nodes.run(2, nodes.serve(2, [1, 2], &["--restore", &dump]));

    let addition = format!("add 2 {}", nodes.peer_address(2));
    for _ in 0..2 {
        let rejected = output_of(nodes.member(&addition));
        assert_eq!(rejected.status.code(), Some(FAILURE));
        assert_contains(&stderr(&rejected), "cannot join an existing cluster: empty its");
    }

    nodes.wipe(2);
    start_joining(&mut nodes, 2, &[]);
    eventually("the addition", || output_of(nodes.member(&addition)).status.success().then_some(()));
}

#[test]
fn a_restored_sole_initial_member_waits_while_the_cluster_that_has_grown_from_it_runs() {
    let mut nodes = grow_to_two();
    call(&nodes, 1, &["SET", "a", "1"], "OK");
    let dump = dump_of(&nodes);
    nodes.wipe(1);

    nodes.run(1, nodes.serve(1, [1], &["--restore", &dump]));
    nodes
        .running(1)
        .wait_for("no cluster is created, because a member of an existing one has contacted this node");
    nodes.kill(2);
    nodes.kill(1);
    nodes.run(1, nodes.serve(1, [1], &[]));
    call(&nodes, 1, &["GET", "a"], "1");
}

/// The operator corrects the options, but keeps the restored directory.
#[test]
fn a_restored_sole_initial_member_also_waits_after_a_restart_with_another_list() {
    let mut nodes = grow_to_two();
    let dump = dump_of(&nodes);
    nodes.wipe(1);

    for (peers, flags) in [(1..=1, &["--restore", &dump][..]), (1..=2, &[]), (1..=2, &["--join"])] {
        nodes.run(1, nodes.serve(1, peers, flags));
        nodes.running(1).wait_for("no cluster is created");
        nodes.kill(1);
    }
}

/// A change that waits for a node continues after Ctrl-C, and can be cancelled.
#[cfg(unix)]
#[test]
fn a_change_continues_after_ctrl_c() {
    let nodes = Nodes::start_with(1, LOG);
    let arguments = ["member", "add", "2", &nodes.peer_address(2), "--client", &nodes.address(1)];
    let mut adding = Process::start(crate::common::interruptible(&arguments));
    adding.wait_for("node 2 does not respond");
    adding.signal("INT");
    assert_eq!(adding.wait().code(), Some(crate::exit_code::INTERRUPTED));
    assert_contains(&adding.output(), "`quorate member remove 2` cancels it");
    assert!(stdout(&output_of(nodes.member("list"))).contains("joining"));

    assert!(!change(&nodes, "remove 2").contains("joining"));
}

/// A `StatefulSet` keeps the volumes of pods that were scaled away, so they outlive a new installation.
#[test]
fn an_added_node_with_a_directory_of_an_earlier_cluster_is_rejected_until_that_is_set_aside() {
    let mut nodes = Nodes::start_with(3, LOG);
    start_joining(&mut nodes, 4, &[]);
    let add = format!("add 4 {}", nodes.peer_address(4));
    change(&nodes, &add);

    nodes.cluster.kill_all();
    for id in 1..=3 {
        nodes.wipe(id);
        nodes.restart(id);
    }
    init(nodes.port);
    for id in 1..=3 {
        call(&nodes, id, &["SET", "a", "new"], "OK");
    }

    start_joining(&mut nodes, 4, &[]);
    let mut adding = Process::start(nodes.member(&add));
    nodes.running(4).wait_for("belongs to another cluster");

    nodes.wipe(4);
    start_joining(&mut nodes, 4, &[]);
    assert!(adding.wait().success());
    for id in 1..=4 {
        call(&nodes, id, &["GET", "a"], "new");
    }
}

#[test]
fn a_node_without_its_initial_members_does_not_start_alone_and_is_rescued() {
    let mut nodes = Nodes::start_with(1, LOG);
    assert_eq!(
        Client::open(nodes.client_port(1)).unwrap().call(&["SET", "a", "kept"]).as_deref(),
        Some("OK")
    );
    nodes.kill(1);

    let data = nodes.data(1);
    std::fs::remove_file(data.join("MEMBERS")).unwrap();
    let rejected = output_of(nodes.serve(1, [1], &[]));
    assert_contains(&stderr(&rejected), "dump the directory with `quorate rescue`");

    let dump = nodes.cluster.directory().join("n1.quorate");
    let dump = dump.to_str().unwrap();
    success("rescue", &[data.to_str().unwrap(), dump]);
    let restored = Process::start(nodes.serve(2, [2], &["--restore", dump]));
    restored.wait_for("role=leader");
    assert_eq!(Client::open(nodes.client_port(2)).unwrap().call(&["GET", "a"]).as_deref(), Some("kept"));
}

/// Connects to node 1 as node 2 of the first release, which sends messages without a notice. Returns when node 1
/// has closed the connection.
fn connect_without_a_notice(nodes: &Nodes) {
    // The magic bytes, the protocol, the cluster's name, the sender, the receiver and the incarnation.
    let introduction: &[u8] = b"quorate\n\x01\x07quorate\x02\x01\x01";
    let mut frames = Vec::new();
    for body in [introduction, b"a message"] {
        quorate_wire::frame::encode(u32::MAX, &mut frames, |frame| frame.write_all(body)).unwrap();
    }

    let mut stream = TcpStream::connect(nodes.peer_address(1)).unwrap();
    stream.write_all(&frames).unwrap();
    io::copy(&mut stream, &mut io::sink()).unwrap();
}

#[test]
fn a_peer_of_an_unsupported_version_is_logged_once_with_the_remedy() {
    let mut nodes = Nodes::new(2, LOG);
    nodes.restart(1);
    connect_without_a_notice(&nodes);
    connect_without_a_notice(&nodes);
    nodes.running(1).wait_for("upgrade all nodes to 0.2.0 first");

    // Once the peer is upgraded, it is accepted.
    nodes.restart(2);
    init(nodes.port);
    wait_for_a_leader_among(nodes.running(1), &[1, 2]);

    let log = nodes.running(1).output();
    assert_eq!(log.matches("upgrade all nodes to 0.2.0 first").count(), 1, "{log}");
}

#[test]
fn transfer_compact_and_ok_to_stop_work_and_wait_for_no_hung_node() {
    let mut nodes = Nodes::start(3);
    let clients = nodes.client_options();
    let run =
        |words: &str| output(&words.split(' ').chain(clients.iter().map(String::as_str)).collect::<Vec<_>>());
    let json =
        |words: &str| serde_json::from_slice::<serde_json::Value>(&run(words).stdout).unwrap_or_default();

    // On a busy computer, an election can interrupt any of these commands.
    let wait_for_field = |words: &str, field: &str, value: serde_json::Value| {
        eventually(words, || Some(json(words)).filter(|printed| printed[field] == value))
    };

    // Like a hung node, this accepts connections and never responds. No command waits for it.
    let hung = TcpListener::bind("127.0.0.1:0").unwrap();
    let hung = format!("--client {} --timeout 3600s", hung.local_addr().unwrap());
    let next = nodes.leader() % 3 + 1;
    wait_for_field(&format!("member transfer {next} --json {hung}"), "leader", next.into());
    eventually("a rejection", || {
        stderr(&run("member transfer 9")).contains("9 is not a voter").then_some(())
    });

    eventually("a write", || nodes.client(1).call(&["SET", "key", "value"]).filter(|reply| reply == "OK"));
    let compacted = wait_for_field(&format!("member compact 1 --json {hung}"), "log_entries", 0.into());
    assert_eq!(compacted["keys"], 1);
    assert_eq!(compacted["catching_up"], false);
    assert_eq!(compacted["snapshot_index"], compacted["last_index"]);

    eventually("a quorum", || {
        (stdout(&run(&format!("member ok-to-stop 3 {hung}"))) == "node 3 can be stopped\n").then_some(())
    });
    nodes.kill(3);
    eventually("a write", || nodes.client(1).call(&["SET", "key", "later"]).filter(|reply| reply == "OK"));

    let reason = "stopping node 2 would leave no quorum of responsive, up-to-date voters";
    assert_eq!(wait_for_field("member ok-to-stop 2 --json", "reason", reason.into())["ok_to_stop"], false);
    assert_eq!(run("member ok-to-stop 2").status.code(), Some(FAILURE));
    assert!(
        wait_for_field("member list --json", "leads", true.into())["members"][2]["lag"].as_u64() > Some(0)
    );
    assert!(stderr(&run("member compact 3")).contains("node 3 responds at none of the addresses"));

    nodes.kill(2);
    wait_for_field(
        "member ok-to-stop 1 --json --timeout 100ms",
        "reason",
        "no reachable node knows a leader".into(),
    );
}

/// Starts a load balancer that sends each connection to the next of these ports, and returns its address.
fn balance(ports: Vec<u16>) -> String {
    let forward = |from: &TcpStream, to: &TcpStream| {
        let mut from = from.try_clone().unwrap();
        let mut to = to.try_clone().unwrap();
        thread::spawn(move || {
            // Either side may reset its connection.
            let _ = io::copy(&mut from, &mut to);
            let _ = to.shutdown(Shutdown::Write);
        });
    };

    let listener = TcpListener::bind(("127.0.0.1", 0)).unwrap();
    let address = listener.local_addr().unwrap().to_string();
    thread::spawn(move || {
        for port in ports.into_iter().cycle() {
            let (client, _) = listener.accept().unwrap();
            let node = TcpStream::connect(("127.0.0.1", port)).unwrap();
            forward(&client, &node);
            forward(&node, &client);
        }
    });
    address
}

#[test]
fn commands_through_a_load_balancer_reach_the_node_that_they_have_identified() {
    let nodes = Nodes::start(3);
    for id in nodes.ids() {
        call(&nodes, id, &["SET", "a", "1"], "OK");
    }
    let balancer = balance(nodes.ids().map(|id| nodes.client_port(id)).collect());
    let has_snapshot = |id: &u16| nodes.info(*id, "raft_snapshot").unwrap() != "0";

    // The first connection reaches node 1, so the second command has to search.
    success("member", &["compact", "1", "--client", &balancer]);
    assert_eq!(nodes.ids().filter(has_snapshot).collect::<Vec<_>>(), [1]);
    eventually("a search that reaches node 3 in time", || {
        output(&["member", "compact", "3", "--client", &balancer]).status.success().then_some(())
    });
    assert_eq!(nodes.ids().filter(has_snapshot).collect::<Vec<_>>(), [1, 3]);

    for command in ["ok-to-stop", "transfer"] {
        eventually(command, || {
            output(&["member", command, "2", "--client", &balancer]).status.success().then_some(())
        });
    }
}

/// Runs `member add 4` through a load balancer whose connections report these views in turn. Each has the index of
/// the latest change, whether that is settled, and whether node 4 is a member.
fn add_with_views(views: &[(u64, bool, bool)]) -> Output {
    let mut replies = Vec::new();
    for (changed_at, is_settled, is_added) in views {
        let settled = u8::from(*is_settled);
        let added = if *is_added { "id=4 state=member address=d:1\n" } else { "" };
        let view = format!(
            "node=2 leads=0 leader=1 term=1 changed-at={changed_at} settled={settled} log=9\n{added}"
        );
        // The first connection also gets the request to add the node.
        replies.push(bulk(&view) + "+OK\r\n");
    }
    output(&["member", "add", "4", "d:1", "--client", &reply_in_turn(replies)])
}

pub(crate) fn bulk(text: &str) -> String {
    format!("${}\r\n{text}\r\n", text.len())
}

/// Starts a server that sends the next of these replies to each connection, and returns its address.
pub(crate) fn reply_in_turn(replies: Vec<String>) -> String {
    let listener = TcpListener::bind(("127.0.0.1", 0)).unwrap();
    let address = listener.local_addr().unwrap().to_string();
    thread::spawn(move || {
        for reply in replies {
            let (mut client, _) = listener.accept().unwrap();
            client.write_all(reply.as_bytes()).unwrap();
            // The client may reset its connection.
            let _ = io::copy(&mut client, &mut io::sink());
        }
    });
    address
}

#[test]
fn the_view_of_a_lagging_node_does_not_count_as_a_reverted_change() {
    let before = (5, true, false);
    let earlier_change = (5, false, false);
    let in_progress = (8, false, true);

    let added = add_with_views(&[before, in_progress, before, earlier_change, before, (9, true, true)]);
    assert!(added.status.success(), "{}", stderr(&added));

    let reverted = add_with_views(&[before, in_progress, (9, true, false)]);
    assert_contains(&stderr(&reverted), "another change has reverted this one");
}

#[test]
fn a_move_that_has_not_begun_is_requested_again() {
    let view = |address: &str| {
        let header = "node=1 leads=1 leader=1 term=1 changed-at=5 settled=1 log=9";
        bulk(&format!("{header}\nid=2 state=member address={address}\n"))
    };
    let replies = vec![
        view("old:1") + "-CLUSTERDOWN no leader\r\n",
        view("old:1"),
        view("old:1") + "+OK\r\n",
        view("new:1"),
    ];
    assert_contains(&success("member", &["add", "2", "new:1", "--client", &reply_in_turn(replies)]), "new:1");
}

#[test]
fn a_command_that_does_not_find_the_leader_names_the_address_that_failed() {
    let follower = bulk("node=2 leads=0 leader=1 term=1 changed-at=5 settled=1 log=9\n");
    let follower = reply_in_turn(vec![follower; 100]);
    let leader = format!("127.0.0.1:{}", free_ports(1));
    let find_leader = ["member", "transfer", "--timeout=2s", "--client", &follower, "--client", &leader];

    let error = stderr(&output(&find_leader));
    assert_contains(&error, &format!("it is the leader ({leader}: cannot connect: connection refused)"));
    assert_contains(&error, "is node 1 running?");
    assert_contains(&stderr(&output(&find_leader[..5])), "name node 1 with --client");
}

/// The recipe of the Kubernetes page, where all nodes have the same flags and the same list of peers.
#[test]
fn one_command_line_scales_a_cluster_from_three_nodes_to_five_and_back() {
    let update = |nodes: &mut Nodes, peers: RangeInclusive<u16>| {
        for id in [3, 2, 1] {
            nodes.running(id).stop();
            nodes.run(id, nodes.serve(id, peers.clone(), &[]));
            call(nodes, id, &["GET", "greeting"], "hello");
        }
    };

    let mut nodes = Nodes::start_with(3, LOG);
    call(&nodes, 1, &["SET", "greeting", "hello"], "OK");

    // The second round uses the same ids again.
    for _ in 0..if is_full() { 2 } else { 1 } {
        for id in [4, 5] {
            nodes.run(id, nodes.serve(id, 1..=5, &[]));
        }
        for id in [4, 5] {
            change(&nodes, &format!("add {id} {}", nodes.peer_address(id)));
            call(&nodes, id, &["GET", "greeting"], "hello");
        }
        update(&mut nodes, 1..=5);

        for id in [5, 4] {
            change(&nodes, &format!("remove {id}"));
        }
        for id in [5, 4] {
            nodes.wipe(id);
        }
        update(&mut nodes, 1..=3);
    }
}
