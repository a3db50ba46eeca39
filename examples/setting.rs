//! Three processes agree on one setting with a Paxos register. Run each in its own terminal:
//!
//! ```text
//! cargo run -p quorate-examples --example setting -- 1    # and 2, and 3
//! ```
//!
//! Type `/new` into one of them, once, to create the cluster. Then type a value to set it, `-` to delete it, or press
//! Enter to read it. Two of the three processes are a quorum. Each write is a compare-and-set against the version that
//! this process last saw.
//!
//! A process without its directory waits, and says why. Registers have fixed voters, so one that has lost it stays out.
//!
//! `quorate-host` is the driver. The peers are on loopback, and are not authenticated.
#![allow(clippy::print_stdout, clippy::print_stderr, reason = "it answers on the terminal")]

use std::{
    env,
    error::Error,
    io::{BufRead, stdin},
    net::SocketAddr,
    thread,
};

use quorate_host::{
    Application, Bytes, Commands, Config, Host, Identity, Limits, Listener, NodeId, OutboxOf, Postcard, Tag,
    Time,
};
use quorate_paxos::{
    Voters,
    registers::{self, Command, Event, Registers, Waiting},
};
use tokio::sync::mpsc;

/// Passes the outcomes of commands to `answer`, and logs what the process waits for.
struct Outcomes {
    sender: mpsc::UnboundedSender<Event>,
    waiting: Option<Waiting>,
}

impl Application for Outcomes {
    type Machine = Registers;
    type Codec = Postcard;

    fn on_event(&mut self, _: Time, event: Event, _: &mut Commands<Command>) {
        let _ = self.sender.send(event);
    }

    fn on_turn(
        &mut self,
        _: Time,
        registers: &mut Registers,
        _: &mut OutboxOf<Registers>,
        _: &mut Commands<Command>,
    ) {
        let waiting = registers.waiting();
        match waiting {
            _ if waiting == self.waiting => {}
            Some(reason @ Waiting::NewCluster) => eprintln!("{reason}. Typing /new submits NewCluster."),
            Some(reason) => eprintln!("{reason}"),
            None => {}
        }
        self.waiting = waiting;
    }
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn Error>> {
    tracing_subscriber::fmt().with_max_level(tracing::Level::WARN).with_writer(std::io::stderr).init();
    let argument = env::args().nth(1).unwrap_or_default();
    let Ok(id @ 1..=3) = argument.parse() else {
        return Err("which process? Run it with 1, 2 or 3".into());
    };
    run(NodeId(id)).await
}

async fn run(node: NodeId) -> Result<(), Box<dyn Error>> {
    let addresses = [9201, 9202, 9203].map(|port| SocketAddr::from(([127, 0, 0, 1], port)));
    let nodes = [1, 2, 3].map(NodeId);
    let config = Config {
        identity: Identity { cluster: "setting".into(), node },
        data: format!("quorate-data/setting-{}", node.0).into(),
        peers: nodes.into_iter().zip(addresses).filter(|(id, _)| *id != node).collect(),
        limits: Limits::default(),
    };

    let listener = Listener::bind(addresses[usize::try_from(node.0)? - 1])?;
    let registers = registers::Config::new(node, Voters::majority(nodes)?);
    let (sender, mut outcomes) = mpsc::unbounded_channel();
    let host = Host::open(config, listener, registers, Outcomes { sender, waiting: None })?;
    let handle = host.handle();
    let running = tokio::spawn(host.run());

    println!(
        "Process {} is running. Type a value to set it, - to delete it, or press Enter to read it.",
        node.0
    );
    let mut lines = lines();
    let mut seen = 0;
    loop {
        let line = tokio::select! {
            line = lines.recv() => line,
            None = outcomes.recv() => None, // the host has failed
        };
        let Some(line) = line else { break };

        let key = Bytes::from_static(b"setting");
        let command = match line.trim() {
            "" => Command::Read { key },
            "/new" => Command::NewCluster,
            "-" => Command::Swap { key, version: seen, value: None },
            value => Command::Swap { key, version: seen, value: Some(value.to_owned().into()) },
        };

        // One command at a time, so that the next event is its outcome.
        if handle.submit(Tag(1), command).await.is_err() {
            break;
        }
        let Some(outcome) = outcomes.recv().await else { break };
        seen = answer(outcome, seen);
    }

    handle.stop();
    running.await??;
    Ok(())
}

/// Prints an outcome, and returns the version that this process has now seen.
fn answer(outcome: Event, seen: u64) -> u64 {
    let shown = |value: Option<Bytes>| match value {
        Some(value) => format!("{:?}", String::from_utf8_lossy(&value)),
        None => "nothing".to_owned(),
    };

    match outcome {
        Event::Value { version, value, .. } => {
            println!("The setting is {} (version {version}).", shown(value));
            version
        }
        Event::Stale { version, value, .. } => {
            println!(
                "Not set: it has changed to {} (version {version}). Try again to replace that.",
                shown(value)
            );
            version
        }
        Event::Unknown { .. } => {
            println!("The outcome is unknown, since too few processes responded. Read the setting.");
            seen
        }
        Event::Refused { refusal, .. } => {
            println!("Nothing has changed: {refusal}.");
            seen
        }
        Event::Done { .. } => {
            println!("The cluster starts as soon as all three processes run.");
            seen
        }
        _ => seen,
    }
}

/// The lines of standard input. Reading blocks, so it has its own thread.
#[expect(clippy::disallowed_methods, reason = "this is a driver, not a machine")]
fn lines() -> mpsc::Receiver<String> {
    let (sender, lines) = mpsc::channel(256);
    thread::spawn(move || {
        for bytes in stdin().lock().split(b'\n').map_while(Result::ok) {
            let Ok(text) = String::from_utf8(bytes) else {
                println!("This line is not UTF-8, and is skipped.");
                continue;
            };

            let line = text.trim_start_matches('\u{feff}').trim_end_matches('\r');
            if sender.blocking_send(line.to_owned()).is_err() {
                break;
            }
        }
    });
    lines
}
