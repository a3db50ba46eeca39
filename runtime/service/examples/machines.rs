//! A counter on several hosts, with mutual TLS between the nodes. `docs/operating/hosts.md` shows how to
//! run it.
#![allow(clippy::print_stdout, clippy::print_stderr, clippy::disallowed_methods, reason = "a program")]

use std::{env, error::Error, io::BufRead, process, thread};

use quorate_service::{
    CertificateFiles, Config, Ended, Node, SnapshotError, SnapshotReader, SnapshotWriter, StateMachine,
    block_on,
};

struct Counter(i64);

impl StateMachine for Counter {
    type Command = i64;
    type Reply = i64;

    fn apply(&mut self, number: i64) -> i64 {
        self.0 = self.0.saturating_add(number);
        self.0
    }

    fn snapshot(&mut self, to: &mut SnapshotWriter) {
        to.write(&self.0);
    }

    fn restore(&mut self, from: &mut SnapshotReader<'_>) -> Result<(), SnapshotError> {
        from.read_into(&mut self.0)
    }
}

pub(crate) fn main() -> Result<(), Box<dyn Error>> {
    tracing_subscriber::fmt().with_max_level(tracing::Level::WARN).with_writer(std::io::stderr).init();
    let arguments: Vec<String> = env::args().skip(1).collect();
    let [id, certificates, addresses @ ..] = &arguments[..] else {
        return Err("usage: machines ID CERTIFICATES ADDRESS [ADDRESS…]".into());
    };
    let id = id.parse()?;
    let nodes = (1..).zip(addresses.iter().map(String::as_str));
    let mut config = Config::new("quorate", id, format!("counter-{id}"), nodes)?;
    config.certificates = Some(CertificateFiles::in_folder(certificates));

    let node = Node::start(config, Counter(0))?;
    let watched = node.clone();
    thread::spawn(move || {
        let why = block_on(watched.ended());
        if !matches!(why, Ended::Stopped) {
            eprintln!("{why}");
            process::exit(1); // so that a supervisor restarts the node
        }
    });

    for line in std::io::stdin().lock().split(b'\n') {
        let sum = match String::from_utf8_lossy(&line?).trim() {
            "new" => block_on(node.new_cluster()).map(|()| 0),
            text => {
                let Ok(number) = text.parse() else {
                    println!("not an integer");
                    continue;
                };
                block_on(node.write(number))
            }
        };
        match sum {
            Ok(sum) => println!("{sum}"),
            Err(error) => println!("{error}"),
        }
    }

    block_on(node.stop())?;
    Ok(())
}
