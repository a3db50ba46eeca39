//! Multi-leader replication: a list that three processes share. Run each in its own terminal:
//!
//! ```text
//! cargo run -p quorate-examples --example list -- 1    # and 2, and 3
//! ```
//!
//! Type an item to add it, or press Enter to read the list. Each process also works offline: stop the others,
//! add items, and restart them.
//!
//! `quorate-host` is the driver. The peers are on loopback, and are not authenticated.
#![allow(clippy::print_stdout, reason = "it answers on the terminal")]
#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "this is a driver, not a machine")]

use std::{
    env,
    error::Error,
    io::{BufRead, stdin},
    net::SocketAddr,
    thread,
};

use quorate_host::{
    Application, Bytes, Commands, Config, Host, Identity, Limits, Listener, NodeId, Postcard, Tag, Time,
};
use quorate_replication::{
    Seen,
    store::{self, Command, Copies, Event, Store},
};
use tokio::sync::mpsc;

/// Passes the outcomes of commands to the prompt.
struct Outcomes(mpsc::UnboundedSender<Event>);

impl Application for Outcomes {
    type Machine = Store;
    type Codec = Postcard;

    fn on_event(&mut self, _: Time, event: Event, _: &mut Commands<Command>) {
        // This is not a command's outcome. With an empty directory, the host stops.
        if matches!(event, Event::DiskLost) {
            tracing::warn!("the data directory lacks writes of this process, so it must be an old copy");
            return;
        }
        let _ = self.0.send(event);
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
    let addresses = [9301, 9302, 9303].map(|port| SocketAddr::from(([127, 0, 0, 1], port)));
    let nodes = [1, 2, 3].map(NodeId);
    let config = Config {
        identity: Identity { cluster: "list".into(), node },
        data: format!("quorate-data/list-{}", node.0).into(),
        peers: nodes.into_iter().zip(addresses).filter(|(id, _)| *id != node).collect(),
        limits: Limits::default(),
    };

    let listener = Listener::bind(addresses[usize::try_from(node.0)? - 1])?;
    let (sender, mut outcomes) = mpsc::unbounded_channel();
    let host = Host::open(config, listener, store::Config::new(node, nodes), Outcomes(sender))?;
    let handle = host.handle();
    let running = tokio::spawn(host.run());

    println!("Process {} is running. Type an item to add it, or press Enter to read the list.", node.0);
    let mut lines = lines();
    let mut seen = Seen::default();
    loop {
        let line = tokio::select! {
            line = lines.recv() => line,
            None = outcomes.recv() => None, // the host has failed
        };
        let Some(line) = line else { break };

        let key = Bytes::from_static(b"list");
        let copies = Copies::One;
        let command = match line.trim() {
            "" => Command::Get { key, copies, seen: seen.clone() },
            // An item replaces no other, so each is a separate value.
            item => Command::Put { key, value: Some(item.to_owned().into()), copies, seen: Seen::default() },
        };

        if handle.submit(Tag(1), command).await.is_err() {
            break;
        }
        match outcomes.recv().await {
            Some(Event::Got { values, seen: now, .. }) => {
                for item in &values {
                    println!("- {}", String::from_utf8_lossy(item));
                }
                seen = now;
            }
            Some(Event::Stored { .. }) => println!("added"),
            Some(Event::Refused { refusal, .. }) => println!("{refusal}"),
            outcome => println!("{outcome:?}"),
        }
    }

    handle.stop();
    running.await??;
    Ok(())
}

/// The lines of standard input. Reading blocks, so it has its own thread.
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
