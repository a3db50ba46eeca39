//! Tests a cluster of one node over a real loopback socket.

use std::{collections::BTreeMap, net::SocketAddr, time::Duration};

use quorate_host::Identity;
use quorate_kv::{Network, Node, NodeConfig, dump, node::StartError, server::Password};
use quorate_machine::NodeId;
use quorate_tls::{Authority, Client, Files, new_key};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::TcpStream,
};

pub(crate) fn any_port() -> SocketAddr {
    SocketAddr::from(([127, 0, 0, 1], 0))
}

fn config(folder: &tempfile::TempDir) -> NodeConfig {
    let identity = Identity { cluster: "test".to_owned(), node: NodeId(1) };
    let peers = BTreeMap::from([(NodeId(1), any_port())]);
    NodeConfig::new(identity, folder.path().join("data"), any_port(), peers).unwrap()
}

pub(crate) async fn start(change: impl FnOnce(&mut NodeConfig)) -> (Node, tempfile::TempDir) {
    let folder = tempfile::tempdir().unwrap();
    let mut config = config(&folder);
    change(&mut config);
    (Node::start(config).await.unwrap(), folder)
}

/// Sends all bytes, and expects exactly this reply. Fails at the first difference, without waiting for the
/// rest.
pub(crate) async fn expect(stream: &mut TcpStream, sent: &[u8], expected: &[u8]) {
    stream.write_all(sent).await.unwrap();
    let mut buffer = vec![0; expected.len()];
    let mut length = 0;
    while length < expected.len() {
        let read = tokio::time::timeout(Duration::from_secs(20), stream.read(&mut buffer[length..])).await;
        let bytes = read.map_or(0, Result::unwrap);
        length += bytes;

        // After a timeout or the end of the stream, the comparison with the whole reply fails.
        let compared = if bytes == 0 { expected.len() } else { length };
        assert_eq!(
            String::from_utf8_lossy(&buffer[..length]),
            String::from_utf8_lossy(&expected[..compared])
        );
    }
}

async fn expect_closed(stream: &mut TcpStream) {
    assert_eq!(stream.read(&mut [0; 64]).await.unwrap(), 0, "the server should have closed");
}

pub(crate) async fn connect(node: &Node) -> TcpStream {
    TcpStream::connect(node.client_address()).await.unwrap()
}

/// A page of the node's metrics address.
pub(crate) async fn page(node: &Node, path: &str) -> String {
    let mut stream = TcpStream::connect(node.metrics_address().unwrap()).await.unwrap();
    stream.write_all(format!("GET {path} HTTP/1.1\r\n\r\n").as_bytes()).await.unwrap();
    let mut page = String::new();
    stream.read_to_string(&mut page).await.unwrap();
    page
}

/// Connects a client for each request, and sends the requests so that the node, which runs on this thread,
/// receives them in the same turn.
pub(crate) async fn send_concurrently(node: &Node, requests: &[String]) -> Vec<TcpStream> {
    let mut clients = Vec::new();
    for _ in requests {
        let mut client = connect(node).await;
        expect(&mut client, b"PING\r\n", b"+PONG\r\n").await;
        clients.push(client);
    }

    for (client, request) in clients.iter().zip(requests) {
        assert_eq!(client.try_write(request.as_bytes()).unwrap(), request.len());
    }
    clients
}

#[tokio::test]
pub(crate) async fn concurrent_writes_share_log_entries_and_each_client_gets_its_own_replies() {
    let (node, _directory) = start(|config| {
        config.clients.command_bytes_max = 1_000;
        config.core.raft.proposal_bytes_max = 2_000;
    })
    .await;
    let pipeline = |client: usize| format!("INCRBY {client:080} {client}\r\n").repeat(client % 3 + 1);
    let requests: Vec<String> = (0..60).map(pipeline).collect();

    for (client, stream) in send_concurrently(&node, &requests).await.iter_mut().enumerate() {
        for sum in (1..=client % 3 + 1).map(|times| times * client) {
            expect(stream, b"", format!(":{sum}\r\n").as_bytes()).await;
        }
    }

    let counters = node.handle().inspect(|core, _| core.counters()).await.unwrap();
    assert_eq!(counters.operations, 120, "{counters:?}");
    assert!(counters.entries < 30, "{counters:?}");

    node.stop().await.unwrap();
}

#[tokio::test]
pub(crate) async fn concurrent_writes_are_not_too_large_for_a_small_log() {
    let (node, _directory) = start(|config| {
        config.core.raft.log_bytes_max = 8_000;
        config.core.snapshot_log_bytes_min = 2_000;
        config.host.turn_max = Duration::from_secs(60);
    })
    .await;

    for mut client in send_concurrently(&node, &vec![format!("SET k {:0500}\r\n", 0); 30]).await {
        let mut reply = [0; 5];
        client.read_exact(&mut reply).await.unwrap();
        assert!(matches!(&reply, b"+OK\r\n" | b"-BUSY"), "{}", String::from_utf8_lossy(&reply));
    }
    node.stop().await.unwrap();
}

/// Every checkpoint rewrites the log, and delays the syncs of other writes for that long.
#[tokio::test]
pub(crate) async fn a_small_store_keeps_a_short_log_of_large_entries() {
    let (node, _directory) = start(|_| ()).await;
    let write = format!("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$16000\r\n{:016000}\r\n", 0);
    let mut client = connect(&node).await;
    for _ in 0..1_300 {
        expect(&mut client, write.as_bytes(), b"+OK\r\n").await;
    }

    let log_bytes = node.handle().inspect(|core, _| core.raft().status().log_bytes).await.unwrap();
    assert!(log_bytes < 18 << 20, "{log_bytes}");

    node.stop().await.unwrap();
}

/// The number of log entries for these pipelines of `SET`, if they arrive in one turn.
async fn entries_for(pipelines: &[String]) -> u64 {
    let (node, _directory) = start(|config| config.host.turn_max = Duration::from_secs(60)).await;
    for (client, pipeline) in send_concurrently(&node, pipelines).await.iter_mut().zip(pipelines) {
        expect(client, b"", "+OK\r\n".repeat(pipeline.lines().count()).as_bytes()).await;
    }
    let entries = node.handle().inspect(|core, _| core.counters().entries).await.unwrap();
    node.stop().await.unwrap();
    entries
}

/// The time budget of a turn applies only to writes that are submitted one by one.
#[tokio::test]
pub(crate) async fn only_a_part_of_a_large_burst_is_deferred_to_the_end_of_the_turn() {
    let entries = entries_for(&vec![format!("SET k {:08000}\r\n", 0); 100]).await;
    assert!(entries > 60, "{entries}");
}

#[tokio::test]
async fn a_shared_log_entry_adds_no_more_expiring_keys_than_an_entry_removes() {
    let entries = entries_for(&vec!["SET k v EX 1000\r\n".repeat(143); 7]).await;
    assert!(entries > 1, "1,001 writes are in one entry");
}

#[tokio::test]
async fn a_client_is_served_after_others_free_the_connection_limit() {
    let (node, _directory) = start(|config| {
        config.clients.connections_max = 2;
        config.metrics = Some(any_port());
    })
    .await;

    let mut clients = [connect(&node).await, connect(&node).await];
    for client in &mut clients {
        expect(client, b"PING\r\n", b"+PONG\r\n").await;
    }

    expect(&mut connect(&node).await, b"", b"-ERR max number of clients reached\r\n").await;
    drop(clients);
    while !page(&node, "/metrics").await.contains("\nquorate_clients 0\n") {}
    expect(&mut connect(&node).await, b"PING\r\n", b"+PONG\r\n").await;
    node.stop().await.unwrap();
}

#[tokio::test]
async fn a_client_that_does_not_read_cannot_keep_a_node_from_stopping() {
    let (node, _directory) = start(|config| {
        config.core.give_up_after = Duration::from_millis(10);
        config.host.drain_max = Duration::from_millis(10);
    })
    .await;
    let mut client = connect(&node).await;
    let value = "x".repeat(900_000);
    expect(
        &mut client,
        format!("*3\r\n$3\r\nSET\r\n$1\r\na\r\n$900000\r\n{value}\r\n").as_bytes(),
        b"+OK\r\n",
    )
    .await;
    client.write_all("GET a\r\n".repeat(200).as_bytes()).await.unwrap();

    // Wait until the node has begun to reply.
    client.read_u8().await.unwrap();
    let stopped = tokio::time::timeout(Duration::from_secs(20), node.stop()).await;
    stopped.expect("the node should have stopped").unwrap();
}

#[tokio::test]
async fn health_and_the_size_of_the_store_are_shown() {
    let (node, _directory) = start(|config| config.metrics = Some(any_port())).await;
    expect(&mut connect(&node).await, b"MSET a 1 b 2\r\n", b"+OK\r\n").await;
    assert!(page(&node, "/health").await.starts_with("HTTP/1.1 200 OK\r\n"));
    while !page(&node, "/metrics").await.contains("\nquorate_keys 2\n") {}
    node.stop().await.unwrap();
}

/// Node 3 has a wrong address for the others, where nothing responds.
#[tokio::test]
async fn a_node_that_receives_from_its_leader_but_cannot_reach_it_is_not_ready() {
    let unresponsive = [(); 2].map(|()| std::net::TcpListener::bind(any_port()).unwrap());
    let addresses = quorate_sim::ports::free_addresses::<3>().map(|address| address.parse().unwrap());
    let folder = tempfile::tempdir().unwrap();

    let mut nodes = Vec::new();
    for id in 1..=3 {
        let mut peers: BTreeMap<_, _> = (1..).map(NodeId).zip(addresses).collect();
        if id == 3 {
            peers.extend(
                (1..).map(NodeId).zip(unresponsive.iter().map(|socket| socket.local_addr().unwrap())),
            );
        }

        let identity = Identity { cluster: "one-way".into(), node: NodeId(id) };
        let mut config =
            NodeConfig::new(identity, folder.path().join(id.to_string()), any_port(), peers).unwrap();
        config.metrics = Some(any_port());
        nodes.push(Node::start(config).await.unwrap());
    }

    wait_for_page(&nodes[0], "/ready", "200 OK").await;
    wait_for_page(&nodes[2], "/health", "200 OK").await;
    wait_for_page(&nodes[2], "/metrics", "\nquorate_has_leader 1\n").await;
    let page = wait_for_page(&nodes[2], "/ready", "cannot reach its leader").await;
    assert!(page.starts_with("HTTP/1.1 503 "), "{page}");

    for node in nodes {
        node.stop().await.unwrap();
    }
}

/// Tries again after an election.
async fn wait_for_page(node: &Node, path: &str, text: &str) -> String {
    let mut found = String::new();
    for _ in 0..20 {
        node.role().wait_for(|view| view.leader.is_some()).await.unwrap();
        found = page(node, path).await;
        if found.contains(text) {
            return found;
        }
    }

    panic!("{path} lacks {text:?}: {found}")
}

#[tokio::test]
async fn a_pipeline_is_executed_in_order() {
    let (node, _directory) = start(|_| {}).await;
    let mut client = connect(&node).await;
    let sent =
        b"SET a 1\r\nGET a\r\nINCR a\r\nINCR a\r\nGET a\r\nNOPE x\r\nPING\r\nMGET a b\r\nDEL a\r\nGET a\r\n";
    let expected = b"+OK\r\n$1\r\n1\r\n:2\r\n:3\r\n$1\r\n3\r\n\
        -ERR unknown command 'NOPE', with args beginning with: 'x' \r\n+PONG\r\n\
        *2\r\n$1\r\n3\r\n$-1\r\n:1\r\n$-1\r\n";
    expect(&mut client, sent, expected).await;
    node.stop().await.unwrap();
}

/// Each log entry waits for the disks of a majority, so a pipeline should have few.
#[tokio::test]
async fn values_read_between_writes_take_no_log_entries_of_their_own() {
    let (node, _directory) = start(|_| {}).await;
    let mut client = connect(&node).await;
    expect(&mut client, b"PING\r\n", b"+PONG\r\n").await;
    let entries = || async { node.handle().inspect(|core, _| core.counters().entries).await.unwrap() };
    let before = entries().await;
    let sent =
        (0..50).map(|n| format!("GET a\r\nSET a {}\r\nGET b\r\n", n % 10)).collect::<Vec<_>>().concat();
    let expected =
        (0..49).map(|n| format!("$1\r\n{}\r\n+OK\r\n$-1\r\n", n % 10)).collect::<Vec<_>>().concat();
    expect(&mut client, sent.as_bytes(), format!("$-1\r\n+OK\r\n$-1\r\n{expected}").as_bytes()).await;
    assert_eq!(entries().await - before, 1);

    node.stop().await.unwrap();
}

/// GETEX needs its key twice in the log entry.
#[tokio::test]
async fn getex_rejects_a_key_that_does_not_fit_twice() {
    let (node, _directory) = start(|_| {}).await;
    let mut client = connect(&node).await;
    let key = "k".repeat(600_000);
    let key = format!("$600000\r\n{key}\r\n");
    let sent = format!(
        "*3\r\n$3\r\nSET\r\n{key}$1\r\n1\r\n*3\r\n$5\r\nGETEX\r\n{key}$7\r\nPERSIST\r\n*2\r\n$5\r\nGETEX\r\n{key}"
    );
    let expected = b"+OK\r\n-ERR the key is too long for this command\r\n$1\r\n1\r\n";
    expect(&mut client, sent.as_bytes(), expected).await;
    node.stop().await.unwrap();
}

#[tokio::test]
async fn hello_and_reset_switch_between_resp2_and_resp3() {
    let (node, _directory) = start(|_| {}).await;
    let mut client = connect(&node).await;
    expect(&mut client, b"GET a\r\nCONFIG GET save\r\n", b"$-1\r\n*2\r\n$4\r\nsave\r\n$0\r\n\r\n").await;
    expect(&mut client, b"HELLO 3\r\n", b"%7\r\n$6\r\nserver\r\n$7\r\nquorate\r\n").await;

    let rest = b"$7\r\nversion\r\n$5\r\n7.0.0\r\n$5\r\nproto\r\n:3\r\n$2\r\nid\r\n:1\r\n$4\r\nmode\r\n$10\r\nstandalone\r\n\
        $4\r\nrole\r\n$6\r\nmaster\r\n$7\r\nmodules\r\n*0\r\n";
    expect(&mut client, b"", rest).await;
    expect(&mut client, b"GET a\r\nCONFIG GET save\r\n", b"_\r\n%1\r\n$4\r\nsave\r\n$0\r\n\r\n").await;
    expect(&mut client, b"RESET\r\nGET a\r\n", b"+RESET\r\n$-1\r\n").await;
    expect(&mut client, b"QUIT\r\nPING\r\n", b"+OK\r\n").await;
    expect_closed(&mut client).await;
    node.stop().await.unwrap();
}

#[tokio::test]
pub(crate) async fn clients_change_from_one_password_to_the_next_while_the_node_runs() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("password");
    std::fs::write(&file, "\n").unwrap();
    assert!(Password::read(&file).unwrap_err().to_string().ends_with("must have a line with the password"));

    std::fs::write(&file, "old\n").unwrap();
    let mut network = Network::default();
    network.client_password = Some(Password::read(&file).unwrap());
    let node = Node::start_on(network, config(&folder)).await.unwrap();

    // An empty file is one that is being written.
    for (text, old, new) in [
        ("old\n", true, false),
        ("old\r\nnew\r\n", true, true),
        ("new", false, true),
        ("", false, true),
        ("# old\n#\n \n", false, true),
        ("\u{feff}old\r\n", true, false),
        ("\nnext\n\n", false, false),
    ] {
        std::fs::write(&file, text).unwrap();
        for (password, is_right) in [("old", old), ("new", new)] {
            let expected: &[u8] = if is_right { b"+OK\r\n" } else { b"-WRONGPASS " };
            let mut client = connect(&node).await;
            expect(&mut client, format!("AUTH {password}\r\n").as_bytes(), expected).await;
        }
    }

    std::fs::remove_file(&file).unwrap();
    expect(&mut connect(&node).await, b"AUTH next\r\n", b"+OK\r\n").await;
    expect(&mut connect(&node).await, "AUTH \u{feff}next\r\n".as_bytes(), b"+OK\r\n").await;
    node.stop().await.unwrap();
}

/// The replies are those of Redis 7.0.15 with `--requirepass secret`.
#[tokio::test]
pub(crate) async fn commands_are_rejected_until_the_client_authenticates() {
    let folder = tempfile::tempdir().unwrap();
    let mut network = Network::default();
    network.client_password = Some(Password::new(b"secret"));
    let node = Node::start_on(network, config(&folder)).await.unwrap();
    let mut client = connect(&node).await;
    let no_auth = "NOAUTH Authentication required.";
    let wrong_password = "WRONGPASS invalid username-password pair or user is disabled.";
    let before_hello = "NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO AUTH <user> <pass> \
        option can be used to authenticate the client and select the RESP protocol version at the same time";

    for (sent, error) in [
        ("PING", no_auth),
        ("SET a 1", no_auth),
        ("GET", "ERR wrong number of arguments for 'get' command"),
        ("AUTH a b c", "ERR syntax error"),
        ("AUTH wrong", wrong_password),
        ("AUTH default secre", wrong_password),
        ("AUTH other secret", wrong_password),
        ("HELLO 3", before_hello),
        ("HELLO 4", "NOPROTO unsupported protocol version"),
        ("HELLO 3 AUTH default wrong", wrong_password),
        ("HELLO 2 SETNAME x", before_hello),
        ("FLUSHALL", no_auth),
        ("MULTI", no_auth),
        ("EXEC", no_auth),
    ] {
        expect(&mut client, format!("{sent}\r\n").as_bytes(), format!("-{error}\r\n").as_bytes()).await;
    }

    // The commands of one pipeline see what those before them have changed.
    let sent = b"GET a\r\nAUTH secret\r\nGET a\r\nAUTH wrong\r\nPING\r\nRESET\r\nPING\r\n";
    let expected =
        format!("-{no_auth}\r\n+OK\r\n$-1\r\n-{wrong_password}\r\n+PONG\r\n+RESET\r\n-{no_auth}\r\n");
    expect(&mut client, sent, expected.as_bytes()).await;
    expect(&mut client, b"HELLO 3 AUTH default secret\r\n", b"%7\r\n$6\r\nserver\r\n").await;

    for (sent, reason) in [("*11\r\n", "multibulk"), ("*1\r\n$16385\r\n", "bulk")] {
        let mut client = connect(&node).await;
        let expected = format!("-ERR Protocol error: unauthenticated {reason} length\r\n");
        expect(&mut client, sent.as_bytes(), expected.as_bytes()).await;
        expect_closed(&mut client).await;
    }

    node.stop().await.unwrap();
}

#[tokio::test]
async fn beyond_loopback_clients_need_tls_and_a_password() {
    let folder = tempfile::tempdir().unwrap();
    let authority = Authority::new(&new_key().unwrap()).unwrap();
    let until = std::time::SystemTime::now() + Duration::from_secs(3600);
    let files = Files::in_folder(folder.path());
    let key = new_key().unwrap();
    std::fs::write(&files.authority, authority.certificate(until).unwrap()).unwrap();
    std::fs::write(&files.certificate, authority.sign(&key, &["localhost".into()], until).unwrap()).unwrap();
    std::fs::write(&files.key, key).unwrap();

    let all_interfaces = SocketAddr::from(([0, 0, 0, 0], 0));
    let mut network = Network::default();
    network.client_certificate = Some(files.clone());
    let rejected =
        Node::start_on(network.clone(), NodeConfig { client: all_interfaces, ..config(&folder) }).await;
    assert!(matches!(rejected, Err(StartError::HalfProtected { .. })), "there is no password");

    network.client_password = Some(Password::new(b"secret"));
    let node =
        Node::start_on(network, NodeConfig { client: all_interfaces, ..config(&folder) }).await.unwrap();
    let address = SocketAddr::from(([127, 0, 0, 1], node.client_address().port()));

    let socket = TcpStream::connect(address).await.unwrap();
    let mut client = Client::open(&files.authority).unwrap().connect("localhost", socket).await.unwrap();
    client.write_all(b"AUTH secret\r\nSET a 1\r\nQUIT\r\n").await.unwrap();
    client.flush().await.unwrap();

    let mut received = String::new();
    client.read_to_string(&mut received).await.unwrap();
    assert_eq!(received, "+OK\r\n+OK\r\n+OK\r\n");

    let mut unsecured = TcpStream::connect(address).await.unwrap();
    unsecured.write_all(b"PING\r\n").await.unwrap();
    let mut received = Vec::new();
    let _ = unsecured.read_to_end(&mut received).await;
    assert!(!received.contains(&b'+'), "{received:?}");

    node.stop().await.unwrap();
}

#[tokio::test]
async fn a_malformed_request_gets_a_protocol_error_and_is_disconnected() {
    let cases: [(&[u8], &str); 9] = [
        (b"*x\r\n", "invalid multibulk length"),
        (b"*2147483648\r\n", "invalid multibulk length"),
        (b"*1\r\n:3\r\n", "expected '$', got ':'"),
        (b"*1\r\n\r\n", "expected '$', got ' '"),
        (b"*1\r\n$x\r\n", "invalid bulk length"),
        (b"*1\r\n$-1\r\n", "invalid bulk length"),
        (b"SET \"a\r\n", "unbalanced quotes in request"),
        (b"ECHO 'a'b\r\n", "unbalanced quotes in request"),
        (b"*1\r\n$2000000\r\n", "a command is longer than 1000000 bytes"),
    ];
    let (node, _directory) = start(|_| {}).await;

    for (sent, reason) in cases {
        let mut client = connect(&node).await;
        let sent = [b"PING\n*0\r\n*-1\r\n", sent].concat();
        expect(&mut client, &sent, format!("+PONG\r\n-ERR Protocol error: {reason}\r\n").as_bytes()).await;
        expect_closed(&mut client).await;
    }

    node.stop().await.unwrap();
}

/// The node stops reading long before the client has sent its value, and closes the connection.
#[tokio::test]
async fn a_client_that_sends_too_much_receives_the_error() {
    let (node, _directory) = start(|_| {}).await;
    let mut client = connect(&node).await;
    let value = vec![b'x'; 30_000_000];
    client.write_all(b"*3\r\n$3\r\nSET\r\n$1\r\na\r\n$30000000\r\n").await.unwrap();
    expect(&mut client, &value, b"-ERR Protocol error: a command is longer than 1000000 bytes\r\n").await;
    expect_closed(&mut client).await;
    node.stop().await.unwrap();
}

/// A web page can make its visitor's browser send such a request to any port of the same machine.
#[tokio::test]
pub(crate) async fn an_http_request_runs_no_commands() {
    let (node, _directory) = start(|_| {}).await;
    let mut client = connect(&node).await;
    expect(&mut client, b"SET precious 1\r\n", b"+OK\r\n").await;

    for request in ["POST / HTTP/1.1\r\n", "post / HTTP/1.1\r\n", "Host: 127.0.0.1:7001\r\n"] {
        let mut page = connect(&node).await;
        let sent = [request.as_bytes(), b"Content-Length: 10\r\n\r\nFLUSHALL\r\n"].concat();
        expect(&mut page, &sent, b"-ERR Protocol error: this port speaks RESP, not HTTP\r\n").await;
        expect_closed(&mut page).await;
    }

    expect(&mut client, b"GET precious\r\n", b"$1\r\n1\r\n").await;
    node.stop().await.unwrap();
}

/// The store has more keys than the node scans in one step.
#[tokio::test]
async fn all_keys_are_found_in_several_steps() {
    const KEYS: usize = 25_000;
    let (node, _directory) = start(|_| {}).await;
    let mut client = connect(&node).await;
    let words = (0..KEYS).map(|key| format!("$5\r\n{key:05}\r\n$1\r\nx\r\n")).collect::<Vec<_>>().concat();
    expect(&mut client, format!("*{}\r\n$4\r\nMSET\r\n{words}", 2 * KEYS + 1).as_bytes(), b"+OK\r\n").await;
    expect(&mut client, b"KEYS 0000*\r\n", b"*10\r\n").await;

    let mut client = connect(&node).await;
    expect(&mut client, b"KEYS *\r\n", format!("*{KEYS}\r\n").as_bytes()).await;
    node.stop().await.unwrap();
}

/// The node writes each dump in many steps, and answers other clients in between.
#[tokio::test]
async fn concurrent_dumps_contain_every_earlier_write() {
    let (node, _directory) = start(|config| config.core.snapshot_piece_bytes = 1_000).await;
    let mut client = connect(&node).await;
    let value = "x".repeat(100);
    for key in 0..300 {
        expect(&mut client, format!("SET {key} {value}\r\n").as_bytes(), b"+OK\r\n").await;
    }

    let mut abandoned = connect(&node).await;
    abandoned.write_all(b"QUORATE.DUMP\r\n").await.unwrap();
    drop(abandoned);
    let address = node.client_address();
    let folder = tempfile::tempdir().unwrap();
    let first = folder.path().join("1");
    let second = folder.path().join("2");
    let (first, second, ()) =
        tokio::join!(dump::dump(address, &first), dump::dump(address, &second), async {
            expect(&mut client, b"SET 0 y\r\nGET 0\r\n", b"+OK\r\n$1\r\ny\r\n").await;
        });
    assert_eq!(first.unwrap().keys, 300);
    assert_eq!(second.unwrap().keys, 300);

    expect(&mut client, b"GET 0\r\nQUORATE.DUMP\r\n", b"$1\r\ny\r\n*1\r\n").await;
    node.stop().await.unwrap();
}

/// Each of many clients sends a long command without its end.
#[tokio::test]
async fn unfinished_commands_take_bounded_memory() {
    let (node, _directory) = start(|config| config.clients.command_bytes_max = 100_000).await;
    let unfinished = [b"*2\r\n$4\r\nECHO\r\n$99000\r\n", vec![b'x'; 98_999].as_slice()].concat();

    // The node's budget is 256 commands of the maximum size.
    let mut clients = tokio::task::JoinSet::new();
    for _ in 0..300 {
        let mut client = connect(&node).await;
        client.write_all(&unfinished).await.unwrap();
        clients.spawn(async move { client.read_u8().await.unwrap() });
    }

    assert_eq!(clients.join_next().await.unwrap().unwrap(), b'-', "one of them is refused");
    expect(&mut connect(&node).await, b"PING\r\n", b"+PONG\r\n").await;
    clients.shutdown().await;
    node.stop().await.unwrap();
}

#[tokio::test]
async fn a_client_beyond_the_connection_limit_is_rejected() {
    let (node, _directory) = start(|config| config.clients.connections_max = 1).await;
    let mut first = connect(&node).await;
    expect(&mut first, b"PING\r\n", b"+PONG\r\n").await;
    let mut second = connect(&node).await;
    expect(&mut second, b"", b"-ERR max number of clients reached\r\n").await;
    expect_closed(&mut second).await;
    expect(&mut first, b"PING\r\n", b"+PONG\r\n").await;
    node.stop().await.unwrap();
}

#[tokio::test]
async fn acknowledged_writes_survive_a_restart_and_a_dump_holds_them() {
    let folder = tempfile::tempdir().unwrap();
    let node = Node::start(config(&folder)).await.unwrap();
    let mut client = connect(&node).await;
    expect(&mut client, b"MSET a 1 b 2\r\nEXPIREAT b 9999999999\r\nAPPEND c x\r\n", b"+OK\r\n:1\r\n:1\r\n")
        .await;
    node.stop().await.unwrap();

    let node = Node::start(config(&folder)).await.unwrap();
    let mut client = connect(&node).await;
    expect(&mut client, b"MGET a b c\r\n", b"*3\r\n$1\r\n1\r\n$1\r\n2\r\n$1\r\nx\r\n").await;
    let file = folder.path().join("dump");
    let dumped = dump::dump(node.client_address(), &file).await.unwrap();
    assert_eq!(dumped.keys, 3);
    assert_eq!(dumped.bytes, 6);

    let occupied = dump::restore(node.client_address(), &file).await.unwrap_err();
    assert!(matches!(occupied, dump::DumpError::NotEmpty { keys: 3 }), "{occupied}");

    expect(&mut client, b"FLUSHALL\r\n", b"+OK\r\n").await;
    assert_eq!(dump::restore(node.client_address(), &file).await.unwrap(), dumped);

    expect(
        &mut client,
        b"MGET a b c\r\nEXPIRETIME b\r\n",
        b"*3\r\n$1\r\n1\r\n$1\r\n2\r\n$1\r\nx\r\n:9999999999\r\n",
    )
    .await;

    let mut bytes = std::fs::read(&file).unwrap();
    let middle = bytes.len() / 2;
    bytes[middle] ^= 1;
    std::fs::write(&file, &bytes).unwrap();
    expect(&mut client, b"FLUSHALL\r\n", b"+OK\r\n").await;
    assert!(dump::restore(node.client_address(), &file).await.is_err(), "a flipped bit goes unnoticed");

    bytes[middle] ^= 1;
    std::fs::write(&file, &bytes[..bytes.len() - 20]).unwrap();
    assert!(dump::restore(node.client_address(), &file).await.is_err(), "a missing end goes unnoticed");

    expect(&mut client, b"DBSIZE\r\n", b":0\r\n").await;
    node.stop().await.unwrap();
}

#[tokio::test]
async fn keys_expire_without_further_writes() {
    let (node, _directory) = start(|_| {}).await;
    let mut client = connect(&node).await;
    expect(&mut client, b"SET a 1 PX 30\r\n", b"+OK\r\n").await;

    // These reads are not writes, so only the leader's proposal of the time can let the key expire.
    loop {
        client.write_all(b"EXISTS a\r\n").await.unwrap();
        let mut reply = [0; 4];
        client.read_exact(&mut reply).await.unwrap();
        if &reply == b":0\r\n" {
            break;
        }
    }

    node.stop().await.unwrap();
}

#[tokio::test]
async fn an_invalid_configuration_is_rejected_before_any_file_is_created() {
    let folder = tempfile::tempdir().unwrap();
    let mut outside = config(&folder);
    outside.client = SocketAddr::from(([0, 0, 0, 0], 0));
    let error = Node::start(outside).await.unwrap_err();
    assert!(matches!(error, StartError::Address(_)), "{error}");

    let mut large = config(&folder);
    large.clients.command_bytes_max = large.core.raft.proposal_bytes_max;
    let error = Node::start(large).await.unwrap_err();
    assert!(matches!(error, StartError::Limits(_)), "{error}");

    let mut narrow = config(&folder);
    narrow.host.record_bytes_max = 1024;
    let error = Node::start(narrow).await.unwrap_err();
    assert!(matches!(error, StartError::BatchTooLarge { .. }), "{error}");
    assert!(!folder.path().join("data").exists(), "the data folder was touched");
}

/// The command for operators needs the password like others, and tools for Redis do not see it.
#[tokio::test]
pub(crate) async fn members_are_shown_and_changed_by_a_hidden_command() {
    let folder = tempfile::tempdir().unwrap();
    let mut network = Network::default();
    network.client_password = Some(Password::new(b"secret"));
    let node = Node::start_on(network, config(&folder)).await.unwrap();
    let mut client = connect(&node).await;
    expect(&mut client, b"QUORATE MEMBERS REMOVE 1\r\n", b"-NOAUTH Authentication required.\r\n").await;
    expect(&mut client, b"AUTH secret\r\nCOMMAND INFO quorate\r\n", b"+OK\r\n*1\r\n$-1\r\n").await;

    let usage =
        b"-ERR usage: QUORATE MEMBERS, QUORATE MEMBERS ADD id address, QUORATE MEMBERS REMOVE id, \
        QUORATE MEMBERS REPLACE id new-id address, QUORATE TRANSFER [id], QUORATE OK-TO-STOP id, or QUORATE COMPACT\r\n";

    for wrong in [
        "QUORATE",
        "QUORATE MEMBERS ADD 2",
        "quorate members list",
        "QUORATE NODES",
        "QUORATE COMPACT 1",
        "QUORATE OK-TO-STOP",
    ] {
        expect(&mut client, format!("{wrong}\r\n").as_bytes(), usage).await;
    }

    for (wrong, error) in [
        ("ADD two 127.0.0.1:1", "a node id must be a number"),
        ("ADD 2 somewhere", "write the address of a node as host:port"),
        (
            "ADD 2 192.0.2.1:1",
            "192.0.2.1:1 is not a loopback address: traffic is neither authenticated nor encrypted, so anyone who can reach the port could read and change all data",
        ),
        ("REMOVE 2", "node 2 is not a member; the members are 1"),
        ("REPLACE 1 1 127.0.0.1:1", "the new node needs another id: it cannot know the votes of the old one"),
        (
            "REMOVE 1",
            "a cluster has 1 to 64 voters, old and new ones together, with addresses of at most 255 bytes",
        ),
    ] {
        let sent = format!("QUORATE MEMBERS {wrong}\r\n");
        expect(&mut client, sent.as_bytes(), format!("-ERR {error}\r\n").as_bytes()).await;
    }

    node.stop().await.unwrap();
}
