//! The example `dynamo`: its story, and its processes on UDP.

use std::net::UdpSocket;

use quorate_machine::{Either, NodeId};
use quorate_sim::{
    harness::{Process, child, eventually},
    ports::free_udp_addresses,
};

use crate::dynamo::message::{Message, Values};

pub(crate) fn the_pages_show_the_story() {
    let story = Process::interactive(&mut child("dynamo")).finish();
    let pages = [include_str!("../../../README.md"), include_str!("../../dynamo/README.md")];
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

fn start(id: usize, addresses: &[String]) -> Process {
    let (node, _) = Process::server(child("dynamo").args([&id.to_string(), &addresses[id]]).args(addresses));
    node
}

/// Repeats a command until its response has this value, which a slow machine can delay or duplicate.
fn expect(node: &Process, command: &str, value: &str) -> String {
    eventually(command, || {
        Some(node.ask(command)).filter(|response| response.contains(&format!("{value:?}")))
    })
}

/// An acknowledged put is on two nodes, so it survives one kill.
pub(crate) fn keys_survive_a_kill_of_each_process() {
    let addresses = free_udp_addresses::<3>();
    let mut nodes = [0, 1, 2].map(|id| start(id, &addresses));

    for id in 0..3 {
        let keys = 10 * id..10 * (id + 1);
        for key in keys.clone() {
            expect(&nodes[key % 3], &format!("put key{key} value {key}"), &format!("value {key}"));
        }
        let read_all = |node: &Process| {
            for key in keys.clone() {
                expect(node, &format!("get key{key}"), &format!("value {key}"));
            }
        };

        let other = (id + 1) % 3;
        nodes[id].kill();
        read_all(&nodes[other]);
        read_all(&nodes[(id + 2) % 3]);
        expect(&nodes[other], &format!("put killed n{id}"), &format!("n{id}"));

        nodes[id] = start(id, &addresses);
        nodes[id].wait_for("has fetched its keys");
        read_all(&nodes[id]);
        expect(&nodes[id], "get killed", &format!("n{id}"));
    }
}

/// Repair alone would need several seconds for these keys.
pub(crate) fn a_rolling_restart_loses_no_write() {
    const KEYS: usize = 1_000;

    let addresses = free_udp_addresses::<3>();
    let mut nodes = [0, 1, 2].map(|id| start(id, &addresses));
    for node in &nodes {
        node.wait_for("has fetched its keys");
    }
    for key in 0..KEYS {
        expect(&nodes[0], &format!("put key{key} value"), "value");
    }

    for (id, node) in nodes.iter_mut().enumerate() {
        node.kill();
        *node = start(id, &addresses);
        eventually("a response", || (node.ask("get nothing") == "[]").then_some(()));
    }
    for key in 0..KEYS {
        expect(&nodes[0], &format!("get key{key}"), "value");
    }
}

/// An IPv4 socket cannot send to an IPv6 address.
pub(crate) fn a_failed_send_is_logged() {
    let [address, seed] = free_udp_addresses();
    let seed = seed.replace("127.0.0.1", "[::1]");
    let (node, _) = Process::server(child("dynamo").args(["1", &address, &seed]));
    node.wait_for(&format!("cannot send a datagram to {seed}"));
}

pub(crate) fn a_put_replaces_only_what_its_console_has_printed() {
    let addresses = free_udp_addresses::<2>();
    let [ann, ben] = [0, 1].map(|id| start(id, &addresses));
    expect(&ann, "put cart milk", "milk");
    let siblings = expect(&ben, "put cart eggs", "eggs");
    assert!(siblings.contains("milk"), "{siblings}");

    eventually("a put that replaces all siblings, including late duplicates", || {
        ben.ask("put cart both");
        (ann.ask("get cart") == r#"["both"]"#).then_some(())
    });
}

pub(crate) fn bad_lines_get_a_message_and_bad_datagrams_are_dropped() {
    let addresses = free_udp_addresses::<2>();
    let node = start(0, &addresses);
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
    let mut datagrams = vec![repair("another cluster", 9, 0), repair("dynamo", 9, 5), repair("dynamo", 0, 0)];
    let valid = repair("dynamo", 9, 0);
    datagrams.extend((0..valid.len()).map(|length| valid[..length].to_vec()));
    datagrams.push(vec![0xff; 4_000]);
    let stray = UdpSocket::bind("127.0.0.1:0").unwrap();
    for datagram in datagrams {
        stray.send_to(&datagram, &addresses[0]).unwrap();
    }

    let _other = start(1, &addresses);
    let cart = expect(&node, "\u{feff}put  cart \x1b[2J tea\r", "\x1b[2J tea");
    assert!(!cart.contains("stray") && !cart.contains("alone") && !cart.contains('\x1b'), "{cart}");

    stray.send_to(&valid, &addresses[0]).unwrap();
    expect(&node, "get cart", "stray");
    assert!(node.finish().is_empty());
}

pub(crate) fn bad_arguments_get_a_message() {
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
        let output = child("dynamo").args(arguments).output().unwrap();
        assert_eq!(output.status.code(), Some(1), "{arguments:?}: {output:?}");
        assert!(String::from_utf8_lossy(&output.stderr).contains(message), "{arguments:?}: {output:?}");
    }
}

pub(crate) fn a_second_process_with_the_same_id_exits() {
    let addresses = free_udp_addresses::<3>();
    let nodes = [0, 1].map(|id| start(id, &addresses[..2]));
    expect(&nodes[0], "put cart milk", "milk");

    let (twin, _) = Process::server(child("dynamo").args(["1", &addresses[2], &addresses[0]]));
    eventually("one of the two exits", || {
        [&twin, &nodes[1]].into_iter().find(|node| node.output().contains("has the same id"))
    });
}
