//! Runs `examples/gossip_udp.rs` as processes on the loopback interface.
#![expect(clippy::disallowed_methods, reason = "real processes need threads and the environment")]

#[path = "../examples/gossip_udp.rs"]
mod example;

use std::{
    env,
    error::Error,
    io::{BufRead, BufReader},
    net::UdpSocket,
    process::{Child, Command, Stdio},
    sync::mpsc::{Receiver, channel},
    thread,
    time::Duration,
};

use libtest_mimic::{Arguments, Failed, Trial};
use quorate_sim::ports::free_udp_addresses;

/// If this variable is set, the program is the example.
const AS_EXAMPLE: &str = "QUORATE_RUN_EXAMPLE";
/// Only a failing test waits this long.
const PATIENCE: Duration = Duration::from_secs(120);

fn main() -> Result<(), Box<dyn Error>> {
    if env::var_os(AS_EXAMPLE).is_some() {
        return example::main();
    }
    let mut tests = vec![
        Trial::test("members_join_fail_and_restart", members_join_fail_and_restart),
        Trial::test("bad_arguments_are_errors", bad_arguments_are_errors),
    ];
    let arguments = Arguments::from_iter(quorate_sim::filters::apply(&mut tests, Trial::name));
    libtest_mimic::run(&arguments, tests).exit()
}

fn example(arguments: &[&str]) -> Result<Command, Failed> {
    let mut command = Command::new(env::current_exe()?);
    command.env(AS_EXAMPLE, "1").args(arguments);
    Ok(command)
}

/// A process, which is killed when this is dropped.
struct Member {
    child: Child,
    lines: Receiver<String>,
    address: String,
}

impl Member {
    fn start(arguments: &[&str]) -> Result<Self, Failed> {
        let mut child = example(arguments)?.stdout(Stdio::piped()).spawn()?;
        let (output, (sender, lines)) = (child.stdout.take().expect("it is piped"), channel());
        thread::spawn(move || {
            BufReader::new(output).lines().map_while(Result::ok).try_for_each(|line| sender.send(line))
        });
        let mut member = Self { child, lines, address: String::new() };
        member.address = member.lines.recv_timeout(PATIENCE)?.replace("listening on ", "");
        Ok(member)
    }

    /// Reads lines until each of these prefixes has appeared, in any order.
    fn expect(&self, beginnings: &[&str]) -> Result<(), Failed> {
        let mut missing = beginnings.to_vec();
        while !missing.is_empty() {
            let line = self.lines.recv_timeout(PATIENCE).map_err(|error| format!("{missing:?}: {error}"))?;
            missing.retain(|beginning| !line.starts_with(beginning));
        }
        Ok(())
    }
}

impl Drop for Member {
    fn drop(&mut self) {
        _ = self.child.kill();
        _ = self.child.wait();
    }
}

fn members_join_fail_and_restart() -> Result<(), Failed> {
    let [up_1, up_2, up_3] = ["Up(Member { id: n1,", "Up(Member { id: n2,", "Up(Member { id: n3,"];
    let first = Member::start(&["1", "127.0.0.1:0"])?;
    let stray = UdpSocket::bind("127.0.0.1:0")?;
    for datagram in [&b""[..], b"GET / HTTP/1.1", b"\x07example\xff", &[0; 64], &[0xff; 4_000]] {
        stray.send_to(datagram, &first.address)?;
    }
    let second = Member::start(&["2", "127.0.0.1:0", &first.address])?;
    // The others keep sending to the ports of killed members, so no other test may get those.
    let addresses = free_udp_addresses::<3>();
    let third = Member::start(&["3", &addresses[0], &second.address])?;
    first.expect(&[up_2, up_3])?;
    second.expect(&[up_1, up_3])?;
    third.expect(&[up_1, up_2])?;

    drop(third);
    for member in [&first, &second] {
        member.expect(&["Gone { id: n3, why: Silent"])?;
    }
    let third = Member::start(&["3", &addresses[1], &first.address])?;
    third.expect(&[up_1, up_2])?;
    second.expect(&[up_3])?;

    // This restart is faster than failure detection.
    drop(third);
    let third = Member::start(&["3", &addresses[2], &first.address])?;
    third.expect(&[up_1, up_2])?;
    second.expect(&["Gone { id: n3,", up_3])
}

fn bad_arguments_are_errors() -> Result<(), Failed> {
    let socket = UdpSocket::bind("127.0.0.1:0")?;
    let taken = socket.local_addr()?.to_string();
    let too_many = [&["1", "127.0.0.1:0"][..], &[taken.as_str(); 33]].concat();
    let cases: [&[&str]; 7] = [
        &[],
        &["one", "127.0.0.1:0"],
        &["18446744073709551615", "127.0.0.1:0"],
        &["1", "7000"],
        &["1", &taken],
        &["1", "127.0.0.1:0", "7000"],
        &too_many,
    ];
    for arguments in cases {
        let output = example(arguments)?.output()?;
        assert_eq!(output.status.code(), Some(1), "{arguments:?}: {output:?}");
        assert!(output.stderr.starts_with(b"Error: "), "{arguments:?}: {output:?}");
    }
    Ok(())
}
