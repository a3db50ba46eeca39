//! Runs `examples/gossip_udp.rs` as processes on the loopback interface.
#![allow(clippy::unwrap_used, reason = "a test fails by a panic")]

#[path = "../examples/gossip_udp.rs"]
mod example;

use std::{net::UdpSocket, process::ExitCode};

use quorate_sim::{
    harness::{Process, child, run_if_child, run_tests, test},
    ports::free_udp_addresses,
};

fn main() -> ExitCode {
    run_if_child("example", |_| example::main());
    run_tests!([
        test("members_join_fail_and_restart", members_join_fail_and_restart),
        test("bad_arguments_are_errors", bad_arguments_are_errors),
        test("it_listens_only_on_loopback", it_listens_only_on_loopback),
    ])
}

struct Member {
    process: Process,
    address: String,
}

impl Member {
    fn start(arguments: &[&str]) -> Self {
        let process = Process::interactive(child("example").args(arguments));
        Self { address: process.line().replace("listening on ", ""), process }
    }

    /// Reads lines until each of these prefixes has appeared, in any order.
    fn expect(&self, beginnings: &[&str]) {
        let mut missing = beginnings.to_vec();
        while !missing.is_empty() {
            let line = self.process.line();
            missing.retain(|beginning| !line.starts_with(beginning));
        }
    }
}

fn members_join_fail_and_restart() {
    let [up_1, up_2, up_3] = ["Up(Member { id: n1,", "Up(Member { id: n2,", "Up(Member { id: n3,"];
    let first = Member::start(&["1", "127.0.0.1:0"]);
    let stray = UdpSocket::bind("127.0.0.1:0").unwrap();
    for datagram in [&b""[..], b"GET / HTTP/1.1", b"\x07example\xff", &[0; 64], &[0xff; 4_000]] {
        stray.send_to(datagram, &first.address).unwrap();
    }
    let second = Member::start(&["2", "127.0.0.1:0", &first.address]);
    // The others keep sending to the ports of killed members, so no other test may get those.
    let addresses = free_udp_addresses::<3>();
    let third = Member::start(&["3", &addresses[0], &second.address]);
    first.expect(&[up_2, up_3]);
    second.expect(&[up_1, up_3]);
    third.expect(&[up_1, up_2]);

    drop(third);
    for member in [&first, &second] {
        member.expect(&["Gone { id: n3, why: Silent"]);
    }
    let third = Member::start(&["3", &addresses[1], &first.address]);
    third.expect(&[up_1, up_2]);
    second.expect(&[up_3]);

    // This restart is faster than failure detection.
    drop(third);
    let third = Member::start(&["3", &addresses[2], &first.address]);
    third.expect(&[up_1, up_2]);
    second.expect(&["Gone { id: n3,", up_3]);
}

fn bad_arguments_are_errors() {
    let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
    let taken = socket.local_addr().unwrap().to_string();
    let too_many = [&["1", "127.0.0.1:0"][..], &[taken.as_str(); 33]].concat();
    let cases: [&[&str]; 9] = [
        &[],
        &["one", "127.0.0.1:0"],
        &["18446744073709551615", "127.0.0.1:0"],
        &["1", "7000"],
        &["1", "0.0.0.0:0"],
        &["1", "[::]:0"],
        &["1", &taken],
        &["1", "127.0.0.1:0", "7000"],
        &too_many,
    ];
    for arguments in cases {
        let output = child("example").args(arguments).output().unwrap();
        assert_eq!(output.status.code(), Some(1), "{arguments:?}: {output:?}");
        assert!(output.stderr.starts_with(b"Error: "), "{arguments:?}: {output:?}");
    }
}

fn it_listens_only_on_loopback() {
    let mut command = child("example");
    command.args(["1", "203.0.113.1:0"]);
    let mut member = Process::start(command);

    assert!(!member.wait().success());
    assert!(member.output().contains("not a loopback address"), "{}", member.output());
}
