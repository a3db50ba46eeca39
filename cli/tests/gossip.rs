//! Tests `quorate gossip` with members that leave, are killed, and send control characters.
#![allow(clippy::disallowed_methods, reason = "a slow link needs a thread that waits")]

use std::{net::UdpSocket, process::Stdio, thread, time::Duration};

use quorate_sim::ports::free_udp_addresses;
use serde_json::{Value, json};

use crate::{
    common::{Files, NOT_FOUND, Process, TIMEOUT, assert_contains, output, quorate, stderr},
    exit_code::FAILURE,
};

const SECRET: &str = "a long random text";

/// A member that prints JSON and reads commands from the test. It ends with its test.
struct Member {
    process: Process,
    address: String,
}

impl Member {
    fn start(id: u64, join: &[&str]) -> Self {
        Self::with_flags(id, join, &[])
    }

    fn with_flags(id: u64, join: &[&str], flags: &[&str]) -> Self {
        Self::with_interval(id, "200ms", join, flags)
    }

    /// It listens on all addresses, but is reached over loopback.
    fn beyond_loopback(id: u64, join: &[&str], flags: &[&str]) -> Self {
        let [address] = free_udp_addresses();
        let listen = address.replace("127.0.0.1", "0.0.0.0");
        Self::with_flags(id, join, &[&["--listen", &listen, "--advertise", &address], flags].concat())
    }

    fn with_interval(id: u64, interval: &str, join: &[&str], flags: &[&str]) -> Self {
        let id = id.to_string();
        let mut command = quorate(&["gossip", "--json", "--interval", interval, "--id", &id]);
        command.args(join.iter().flat_map(|other| ["--join", other])).args(flags);
        command.stderr(Stdio::piped());
        let mut member = Self { process: Process::interactive(&mut command), address: String::new() };
        let ready = member.next("ready");
        ready["address"].as_str().unwrap().clone_into(&mut member.address);
        member
    }

    /// The next event of this kind.
    fn next(&self, kind: &str) -> Value {
        let events = self.process.lines().map(|line| serde_json::from_str::<Value>(&line).unwrap());
        let mut events = events.filter(|event| event["event"] == kind);
        events.next().unwrap_or_else(|| panic!("the member has ended before {kind:?}"))
    }
}

#[test]
fn members_see_joins_values_broadcasts_failures_and_departures() {
    let first = Member::start(1, &[]);
    let mut second = Member::start(2, &[&first.address]);
    assert_eq!(first.next("up"), json!({ "event": "up", "id": 2, "address": second.address }));
    assert_eq!(second.next("up"), json!({ "event": "up", "id": 1, "address": first.address }));

    second.process.send("set motd \"all is well\"");
    assert_eq!(first.next("set"), json!({ "event": "set", "id": 2, "key": "motd", "value": "all is well" }));

    second.process.send("unset motd");
    assert_eq!(first.next("set"), json!({ "event": "set", "id": 2, "key": "motd", "value": null }));

    second.process.send("tell clear \"\\x1b[2J\"");
    assert_eq!(first.next("told"), json!({ "event": "told", "id": 2, "message": "clear \u{1b}[2J" }));

    // The others keep sending to the port of a killed member, so no other test may get it.
    let [address] = free_udp_addresses();
    let mut third = Member::with_flags(3, &[&first.address], &["--listen", &address]);
    assert_eq!(first.next("up")["id"], 3);

    third.process.kill();
    let gone = first.next("gone");
    assert_eq!(gone["id"], 3);
    assert_eq!(gone["why"], "silent");

    second.process.send("leave");
    assert!(second.process.wait().success());
    assert_eq!(first.next("gone"), json!({ "event": "gone", "id": 2, "why": "left" }));
}

/// Returns the address of a link that forwards datagrams to `to` with a latency, until it has been idle for long.
fn slow_link(to: String) -> String {
    let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
    socket.set_read_timeout(Some(Duration::from_secs(60))).unwrap();
    let address = socket.local_addr().unwrap().to_string();
    thread::spawn(move || {
        let mut datagram = [0; 1_500];
        while let Ok(length) = socket.recv(&mut datagram) {
            thread::sleep(Duration::from_millis(10));
            let _ = socket.send_to(&datagram[..length], &to); // fails if the member has left
        }
    });
    address
}

#[test]
fn a_piped_broadcast_reaches_all_members() {
    let first = Member::start(1, &[]);
    let others = [2, 3].map(|id| Member::start(id, &[&first.address]));

    // Each write takes a round of gossip. After those, the first member has no update about the others left to
    // add to its first response.
    for round in 0..10 {
        first.process.send(format!("set round {round}"));
        for other in &others {
            other.next("set");
        }
    }

    let [listen] = free_udp_addresses();
    let flags = ["--listen", &listen, "--advertise", &slow_link(listen.clone())];
    let mut sender = Member::with_interval(4, "10s", &[&first.address], &flags);
    sender.process.send("tell hello\nleave");
    assert!(sender.process.wait().success());

    // This broadcast ends the wait of a member that has missed the other one.
    first.process.send("tell end");
    for member in others.iter().chain([&first]) {
        assert_eq!(member.next("told")["message"], "hello");
    }
}

#[test]
fn members_meet_during_a_secret_rotation() {
    let directory = tempfile::tempdir().unwrap();
    let [old, new] = ["old", "new"].map(|name| {
        let file = directory.path().join(name);
        std::fs::write(&file, format!("{name}\n")).unwrap();
        file.to_str().unwrap().to_owned()
    });
    let first = Member::with_flags(1, &[], &["--secret-file", &old, "--accept-secret-file", &new]);
    let second =
        Member::with_flags(2, &[&first.address], &["--secret-file", &new, "--accept-secret-file", &old]);
    assert_eq!(first.next("up")["id"], 2);
    assert_eq!(second.next("up")["id"], 1);
}

#[test]
fn a_member_encrypts_only_beyond_loopback() {
    let files = Files::new();
    let secret = files.write("secret", SECRET);
    let shows_its_address = |start: fn(u64, &[&str], &[&str]) -> Member| {
        let seed = UdpSocket::bind("127.0.0.1:0").unwrap();
        seed.set_read_timeout(Some(TIMEOUT)).unwrap();
        let member = start(1, &[&seed.local_addr().unwrap().to_string()], &["--secret-file", &secret]);

        let mut datagram = [0; 1_500];
        let length = seed.recv(&mut datagram).unwrap();
        String::from_utf8_lossy(&datagram[..length]).contains(&member.address)
    };

    assert!(!shows_its_address(Member::beyond_loopback));
    assert!(shows_its_address(Member::with_flags), "a member on loopback sends plaintext");
}

#[test]
fn each_step_of_a_secret_rotation_works_with_the_next_beyond_loopback() {
    let files = Files::new();
    let old = files.write("old", SECRET);
    let new = files.write("new", "another long random text");
    let steps: [&[&str]; 4] = [
        &["--secret-file", &old],
        &["--secret-file", &old, "--accept-secret-file", &new],
        &["--secret-file", &new, "--accept-secret-file", &old],
        &["--secret-file", &new],
    ];

    for [earlier, later] in steps.array_windows() {
        let first = Member::beyond_loopback(1, &[], earlier);
        let second = Member::beyond_loopback(2, &[&first.address], later);
        assert_eq!(first.next("up")["id"], 2);
        assert_eq!(second.next("up")["id"], 1);
    }
}

#[test]
fn members_explain_that_only_one_of_them_encrypts() {
    let files = Files::new();
    let flags = ["--secret-file", &files.write("secret", SECRET)];

    let encrypting = Member::beyond_loopback(1, &[], &flags);
    let plaintext = Member::with_flags(2, &[&encrypting.address], &flags);
    encrypting.process.wait_for("has the right secret, but does not encrypt because it is on loopback");
    plaintext.process.wait_for("or encrypts because it is beyond loopback");

    let plaintext = Member::with_flags(3, &[], &flags);
    let encrypting = Member::beyond_loopback(4, &[&plaintext.address], &flags);
    encrypting.process.wait_for("or cannot decrypt because it is on loopback");
    plaintext.process.wait_for("or encrypts because it is beyond loopback");
}

#[test]
fn a_member_beyond_loopback_needs_long_secrets() {
    let files = Files::new();
    let long = files.write("long", SECRET);
    let short = files.write("short", "merely 15 bytes\n");

    // The members have no seeds, so nothing is sent to the advertised addresses.
    let on_all_addresses = ["--listen=0.0.0.0:0", "--advertise=127.0.0.1:7301"];
    let behind_a_forwarder = ["--listen=127.0.0.1:0", "--advertise=192.0.2.7:7301"];
    for addresses in [on_all_addresses, behind_a_forwarder] {
        for (secrets, expected_error) in [
            (&[][..], "could join the group\nhint: give all members the same --secret-file"),
            (&["--secret-file", &short], "at least 16 bytes"),
            (&["--secret-file", &long, "--accept-secret-file", &short], "at least 16 bytes"),
        ] {
            let result = output(&[&["gossip", "--id", "1"], &addresses[..], secrets].concat());
            assert_eq!(result.status.code(), Some(FAILURE), "{addresses:?} {secrets:?}");
            assert_contains(&stderr(&result), expected_error);
        }
    }
}

#[test]
fn others_send_to_the_advertised_address() {
    let advertised = UdpSocket::bind("127.0.0.1:0").unwrap();
    let address = advertised.local_addr().unwrap().to_string();
    let first = Member::start(1, &[]);
    let _second = Member::with_flags(2, &[&first.address], &["--advertise", &address]);
    assert_eq!(first.next("up"), json!({ "event": "up", "id": 2, "address": address }));

    let mut datagram = [0; 1_400];
    let (_, sender) = advertised.recv_from(&mut datagram).unwrap();
    assert_eq!(sender.to_string(), first.address);
}

#[test]
fn a_byte_order_mark_stays_in_the_secret_with_a_warning() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("secret");
    let taken = UdpSocket::bind("127.0.0.1:0").unwrap();
    let listen = taken.local_addr().unwrap().to_string();
    let errors = |content: &[u8]| {
        std::fs::write(&file, content).unwrap();
        stderr(&output(&[
            "gossip",
            "--id",
            "1",
            "--listen",
            &listen,
            "--secret-file",
            file.to_str().unwrap(),
        ]))
    };

    // If the mark were removed, the error would be that the secret is empty. Instead, the member gets as far
    // as binding its address, which is in use.
    let marked = errors("\u{feff}\n".as_bytes());
    assert!(marked.contains("begins with a byte order mark"), "{marked}");
    assert!(marked.contains("cannot listen"), "{marked}");
    assert!(!errors(b"secret\n").contains("warning"));
    assert!(errors(b"\xff\xfes\0").contains("save the file as UTF-8"));
}

/// The system's resolver would read `127.1` as 127.0.0.1.
#[test]
fn a_mistyped_ip_address_is_not_joined_as_a_name() {
    let first = Member::start(1, &[]);
    let mistyped = first.address.replace("127.0.0.1", "127.1");

    // If the address were accepted, the invalid interval would still make the member exit.
    let rejected = output(&["gossip", "--id", "2", "--interval", "0ms", "--join", &mistyped]);
    assert_contains(&stderr(&rejected), "write an address as");
}

#[test]
fn a_member_that_cannot_start_reports_the_reason() {
    let first = Member::start(1, &[]);
    let empty = tempfile::NamedTempFile::new().unwrap();
    for (arguments, expected_error) in [
        (&["--listen", &first.address][..], "cannot listen on 127.0.0.1:"),
        (&["--secret-file", "/nowhere/secret"], &format!("/nowhere/secret: {NOT_FOUND}")),
        (&["--secret-file", empty.path().to_str().unwrap()], "the group's secret is empty"),
        (&["--interval", "0ms"], "--interval must be greater than zero"),
    ] {
        let result = output(&[&["gossip", "--id", "2"], arguments].concat());
        assert_eq!(result.status.code(), Some(FAILURE), "{arguments:?}");
        assert!(stderr(&result).contains(expected_error), "{arguments:?}: {}", stderr(&result));
    }
}

#[test]
fn curves_prints_a_table_or_json_and_draws_a_picture() {
    let folder = tempfile::tempdir().unwrap();
    let svg = folder.path().join("curves.svg");
    let run = output(&["curves", "--nodes", "5,20", "--loss", "0", "--svg", svg.to_str().unwrap()]);
    let text = String::from_utf8(run.stdout).unwrap();
    assert!(run.status.success(), "{text}");
    assert_eq!(text.lines().count(), 3, "{text}");
    assert!(text.starts_with("members  loss"), "{text}");
    assert!(std::fs::read_to_string(svg).unwrap().starts_with("<svg"));

    let run = output(&["curves", "--nodes", "5", "--loss", "10", "--json"]);
    let one: Value = serde_json::from_slice(&run.stdout).unwrap();
    assert_eq!(one["nodes"], 5);
    assert_eq!(one["false_deaths"], 0);

    let rejected = output(&["curves", "--nodes", "2"]);
    assert_contains(&stderr(&rejected), "2 is not in 3..=20000");
}
