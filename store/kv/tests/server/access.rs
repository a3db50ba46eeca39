//! Passwords, TLS, and the protection against web pages.

use std::{net::SocketAddr, time::Duration};

use quorate_kv::{Network, Node, NodeConfig, node::StartError, server::Password};
use quorate_tls::{Authority, Client, Files, new_key};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::TcpStream,
};

use super::{config, connect, expect, expect_closed, start, start_new};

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
        ("#old\nnew\n", false, true),
        ("new", false, true),
        ("", false, true),
        ("# old\n#\n \n", false, true),
        ("\u{feff}old\r\n", true, false),
        ("new\n\u{feff}#old\n", true, false),
        ("\nnext\n\n", false, false),
    ] {
        std::fs::write(&file, text).unwrap();
        for (password, is_right) in [("old", old), ("new", new), ("#old", false)] {
            let expected: &[u8] = if is_right { b"+OK\r\n" } else { b"-WRONGPASS " };
            let mut client = connect(&node).await;
            expect(&mut client, format!("AUTH {password}\r\n").as_bytes(), expected).await;
        }
    }

    std::fs::remove_file(&file).unwrap();
    expect(&mut connect(&node).await, b"AUTH next\r\n", b"+OK\r\n").await;
    node.stop().await.unwrap();
}

/// The replies are those of Redis 7.0.15 with `--requirepass secret`.
#[tokio::test]
pub(crate) async fn commands_are_rejected_until_the_client_authenticates() {
    let folder = tempfile::tempdir().unwrap();
    let mut network = Network::default();
    network.client_password = Some(Password::new(b"secret"));
    let node = start_new(network, config(&folder)).await;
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

/// Writes a certificate for `localhost`, which a new certificate authority has signed.
pub(super) fn certificate(folder: &tempfile::TempDir) -> Files {
    let authority = Authority::new(&new_key().unwrap()).unwrap();
    let until = std::time::SystemTime::now() + Duration::from_secs(3600);
    let files = Files::in_folder(folder.path());
    let key = new_key().unwrap();
    std::fs::write(&files.authority, authority.certificate(until).unwrap()).unwrap();
    std::fs::write(&files.certificate, authority.sign(&key, &["localhost".into()], until).unwrap()).unwrap();
    std::fs::write(&files.key, key).unwrap();
    files
}

#[tokio::test]
async fn beyond_loopback_clients_need_tls_and_a_password() {
    let folder = tempfile::tempdir().unwrap();
    let files = certificate(&folder);

    let all_interfaces = SocketAddr::from(([0, 0, 0, 0], 0));
    let mut network = Network::default();
    network.client_certificate = Some(files.clone());
    let rejected =
        Node::start_on(network.clone(), NodeConfig { client: all_interfaces, ..config(&folder) }).await;
    assert!(matches!(rejected, Err(StartError::HalfProtected { .. })), "there is no password");

    network.client_password = Some(Password::new(b"secret"));
    let node = start_new(network, NodeConfig { client: all_interfaces, ..config(&folder) }).await;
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
