//! Checks what clients see when they look for the master among several nodes.

use quorate_kv::Node;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::TcpStream,
};

use crate::{
    server::{connect, expect},
    session::cluster,
};

/// The reply to one command, as text.
async fn ask(client: &mut TcpStream, command: &str) -> String {
    client.write_all(format!("{command}\r\nECHO end\r\n").as_bytes()).await.unwrap();
    let mut received = Vec::new();
    while !received.ends_with(b"$3\r\nend\r\n") {
        assert!(client.read_buf(&mut received).await.unwrap() > 0, "closed after {command}");
    }
    String::from_utf8(received).unwrap()
}

/// Waits until one node is the master, and all others are its connected replicas. Returns its index.
async fn wait_for_master(nodes: &[Node]) -> usize {
    loop {
        let mut answers = Vec::new();
        for node in nodes {
            answers.push(ask(&mut connect(node).await, "INFO replication").await);
        }

        let followers = format!("connected_slaves:{}\r\n", nodes.len() - 1);
        let leads = |info: &String| info.contains("role:master\r\n") && info.contains(&followers);
        let follows = |info: &&String| {
            info.contains("role:slave\r\n")
                && info.contains("master_host:127.0.0.1\r\n")
                && info.contains("master_link_status:up\r\n")
        };

        if answers.iter().filter(follows).count() == nodes.len() - 1
            && let Some(leader) = answers.iter().position(leads)
        {
            return leader;
        }
    }
}

#[tokio::test]
pub(crate) async fn one_node_is_the_master_and_all_take_writes() {
    let folder = tempfile::tempdir().unwrap();
    let mut nodes = cluster(folder.path()).await;
    let leader = wait_for_master(&nodes).await;

    for (index, node) in nodes.iter().enumerate() {
        let mut client = connect(node).await;
        let (role, state) = if index == leader { ("master", "127.0.0.1") } else { ("slave", "connected") };
        let answer = ask(&mut client, "ROLE").await;
        assert!(answer.contains(&format!("{role}\r\n")), "{answer}");
        assert!(answer.contains(state), "{answer}");
        let answer = ask(&mut client, "HELLO 2").await;
        assert!(answer.contains(&format!("$4\r\nrole\r\n${}\r\n{role}\r\n", role.len())), "{answer}");
        expect(&mut client, b"SET a 1\r\n", b"+OK\r\n").await;
    }

    nodes.remove(leader).stop().await.unwrap();
    // The next master does not count the stopped node as a connected replica.
    wait_for_master(&nodes).await;
}

#[tokio::test]
async fn a_follower_that_has_stopped_is_no_connected_replica() {
    let folder = tempfile::tempdir().unwrap();
    let mut nodes = cluster(folder.path()).await;
    let leader = wait_for_master(&nodes).await;
    nodes.remove((leader + 1) % 3).stop().await.unwrap();
    wait_for_master(&nodes).await;
}
