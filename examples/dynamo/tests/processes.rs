//! The story, and processes on UDP. They run this same program, so it has its own `main`.
#![allow(clippy::unwrap_used, reason = "a test fails by a panic")]

#[path = "../main.rs"]
mod dynamo;

use std::{net::UdpSocket, process::ExitCode};

use quorate_machine::{Either, NodeId};
use quorate_sim::{
    harness::{Cluster, Process, assert_rejected, child, eventually, run_if_child, run_tests, tests},
    ports::free_udp_addresses,
};

use crate::dynamo::message::{Message, Values};

fn main() -> ExitCode {
    run_if_child("dynamo", |_| dynamo::main());
    run_tests!(tests![
        the_pages_show_the_story,
        keys_survive_a_kill_of_each_process,
        a_rolling_restart_loses_no_write,
        a_failed_send_is_logged,
        a_put_replaces_only_what_its_console_has_printed,
        bad_lines_get_a_message_and_bad_datagrams_are_dropped,
        bad_arguments_get_a_message,
        a_second_process_with_the_same_id_exits,
    ])
}

fn the_pages_show_the_story() {
    let story = Process::interactive(&mut child("dynamo")).finish();
    let pages = [include_str!("../../../README.md"), include_str!("../README.md")];
    for page in pages {
        let shown =
            page.lines().skip_while(|line| *line != "```text").skip(1).take_while(|line| *line != "```");
        let shown: Vec<_> = shown.collect();
        assert!(shown.len() > 4, "the page has no output");
        assert!(
            story.windows(shown.len()).any(|lines| lines == shown),
            "the story is now:\n{}",
            story.join("\n")
        );
    }
}

/// Each node has all addresses as its seeds. There are no modes.
fn cluster<const N: usize>() -> Cluster {
    Cluster::new(free_udp_addresses::<N>(), (), |cluster, _, id| {
        let mut command = child("dynamo");
        command.args([&id.to_string(), cluster.address(id)]).args(cluster.addresses.values());
        command
    })
}

/// Repeats a command until its response has this value, which a slow machine can delay or duplicate.
fn expect(node: &Process, command: &str, value: &str) -> String {
    eventually(command, || {
        Some(node.ask(command)).filter(|response| response.contains(&format!("{value:?}")))
    })
}

/// An acknowledged put is on two nodes, so it survives one kill.
fn keys_survive_a_kill_of_each_process() {
    let mut cluster = cluster::<3>();
    cluster.start_each("", 1..=3);

    for id in 1..=3 {
        let keys = 10 * id..10 * (id + 1);
        for key in keys.clone() {
            expect(&cluster[key % 3 + 1], &format!("put key{key} value {key}"), &format!("value {key}"));
        }
        let read_all = |node: &Process| {
            for key in keys.clone() {
                expect(node, &format!("get key{key}"), &format!("value {key}"));
            }
        };

        let other = id % 3 + 1;
        cluster.kill(id);
        read_all(&cluster[other]);
        read_all(&cluster[other % 3 + 1]);
        expect(&cluster[other], &format!("put killed n{id}"), &format!("n{id}"));

        cluster.start("", id);
        cluster[id].wait_for("has fetched its keys");
        read_all(&cluster[id]);
        expect(&cluster[id], "get killed", &format!("n{id}"));
    }
}

/// Repair alone would need several seconds for these keys.
fn a_rolling_restart_loses_no_write() {
    const KEYS: usize = 1_000;

    let mut cluster = cluster::<3>();
    cluster.start_each("", 1..=3);
    for node in cluster.nodes.values() {
        node.wait_for("has fetched its keys");
    }
    for key in 0..KEYS {
        expect(&cluster[1], &format!("put key{key} value"), "value");
    }

    for id in 1..=3 {
        cluster.start("", id);
        eventually("a response", || (cluster[id].ask("get nothing") == "[]").then_some(()));
    }
    for key in 0..KEYS {
        expect(&cluster[1], &format!("get key{key}"), "value");
    }
}

/// An IPv4 socket cannot send to an IPv6 address.
fn a_failed_send_is_logged() {
    let [address, seed] = free_udp_addresses();
    let seed = seed.replace("127.0.0.1", "[::1]");
    let (node, _) = Process::server(child("dynamo").args(["1", &address, &seed]));
    node.wait_for(&format!("cannot send a datagram to {seed}"));
}

fn a_put_replaces_only_what_its_console_has_printed() {
    let cluster = cluster::<2>();
    let [ann, ben] = [1, 2].map(|id| cluster.spawn("", id));
    expect(&ann, "put cart milk", "milk");
    let siblings = expect(&ben, "put cart eggs", "eggs");
    assert!(siblings.contains("milk"), "{siblings}");

    eventually("a put that replaces all siblings, including late duplicates", || {
        ben.ask("put cart both");
        (ann.ask("get cart") == r#"["both"]"#).then_some(())
    });
}

fn bad_lines_get_a_message_and_bad_datagrams_are_dropped() {
    let cluster = cluster::<2>();
    let node = cluster.spawn("", 1);
    assert!(node.ask("put cart alone").starts_with("error: fewer than two nodes"));

    let long = format!("put cart {}", "x".repeat(100_000));
    for (line, message) in [
        (&b""[..], "the commands are"),
        (b"put cart", "the commands are"),
        (b"get two keys", "the commands are"),
        (b"get \xff", "UTF-8"),
        (long.as_bytes(), "at most 256 bytes"),
    ] {
        node.send(line);
        let response = node.line();
        assert!(response.starts_with("error: ") && response.contains(message), "{response}");
    }

    let repair = |label: &str, from: u64, to: u64| {
        let mut values = Values::new();
        values.update(&values.context(), (NodeId(9), 9), "stray".to_owned()).unwrap();
        let message = Either::<(), _>::Second(Message::Repair { key: "cart".to_owned(), values });
        postcard::to_vec(&(label, NodeId(from), NodeId(to), message)).unwrap()
    };
    let mut datagrams = vec![repair("another cluster", 9, 1), repair("dynamo", 9, 5), repair("dynamo", 1, 1)];
    let valid = repair("dynamo", 9, 1);
    datagrams.extend((0..valid.len()).map(|length| valid[..length].to_vec()));
    datagrams.push(vec![0xff; 4_000]);
    let stray = UdpSocket::bind("127.0.0.1:0").unwrap();
    for datagram in datagrams {
        stray.send_to(&datagram, cluster.address(1)).unwrap();
    }

    let _other = cluster.spawn("", 2);
    let cart = expect(&node, "\u{feff}put  cart \x1b[2J tea\r", "\x1b[2J tea");
    assert!(!cart.contains("stray") && !cart.contains("alone") && !cart.contains('\x1b'), "{cart}");

    stray.send_to(&valid, cluster.address(1)).unwrap();
    expect(&node, "get cart", "stray");
    assert!(node.finish().is_empty());
}

fn bad_arguments_get_a_message() {
    let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
    let taken = socket.local_addr().unwrap().to_string();
    let too_many = [&["1", "127.0.0.1:0"][..], &[taken.as_str(); 33]].concat();
    let cases: [(&[&str], &str); 9] = [
        (&["--help"], "the arguments are"),
        (&["one", "127.0.0.1:0"], "invalid node id"),
        (&["18446744073709551615", "127.0.0.1:0"], "reserved"),
        (&["1", "7000"], "\"7000\" is not an address"),
        (&["1", "0.0.0.0:7000"], "that other nodes can reach"),
        (&["1", "203.0.113.1:7000"], "not a loopback address"),
        (&["1", "127.0.0.1:0", "localhost"], "\"localhost\" is not an address"),
        (&["1", &taken], "cannot listen on"),
        (&too_many, "at most 32 addresses"),
    ];
    for (arguments, message) in cases {
        let output = assert_rejected(child("dynamo").args(arguments), message);
        assert_eq!(output.status.code(), Some(1), "{arguments:?}: {output:?}");
    }
}

fn a_second_process_with_the_same_id_exits() {
    let mut cluster = cluster::<2>();
    cluster.start_each("", [1, 2]);
    expect(&cluster[1], "put cart milk", "milk");

    let [address] = free_udp_addresses();
    let (twin, _) = Process::server(child("dynamo").args(["2", &address, cluster.address(1)]));
    eventually("one of the two exits", || {
        [&twin, &cluster[2]].into_iter().find(|node| node.output().contains("has the same id"))
    });
}
