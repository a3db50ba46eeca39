//! Starts this program again as one of the examples' processes, and kills it.

use std::{
    env,
    io::{BufRead, BufReader, Read, Write},
    net::{self, SocketAddr, TcpStream},
    path::Path,
    process::{self, Child, ChildStdin, Command, Stdio},
    sync::mpsc::{self, Receiver},
    thread,
};

use quorate_machine::NodeId;
use tokio::net::TcpListener;

use crate::{key_values, postgres, sqlite, trip};

/// The first argument of a node of `redb_kv`. Then come the rate limit of its snapshot streams, and the
/// example's arguments.
pub(crate) const KEY_VALUES: &str = "run-key-values";
/// The first argument of a process that takes part in transfers. Then come its id, the addresses of all
/// three, and perhaps a database.
pub(crate) const TRANSFERS: &str = "run-transfers";
/// The first argument of a process that books trips. The others are the services' addresses.
pub(crate) const TRIPS: &str = "run-trips";
/// The first argument of a service. The other is its name. It chooses an address, and says which.
pub(crate) const SERVICE: &str = "run-service";
/// The first argument of a node with SQLite. The others are those of the example.
pub(crate) const SQLITE: &str = "run-sqlite";

/// The environment variable that marks a process as started by a test. It holds the address of a socket that
/// closes when the test exits.
const PARENT: &str = "QUORATE_TEST_PARENT";

/// Runs one of the examples' processes if a test has started this one. Otherwise returns `false`.
pub(crate) fn run_if_asked() -> bool {
    let Ok(parent) = env::var(PARENT) else { return false };
    // Standard input cannot serve for this, because the examples read it.
    let mut parent = TcpStream::connect(parent).unwrap();
    thread::spawn(move || {
        let _ = parent.read(&mut [0]);
        process::exit(1);
    });
    let args: Vec<String> = env::args().collect();
    let args: Vec<&str> = args.iter().map(String::as_str).collect();
    let addresses = |texts: [&str; 3]| texts.map(|text| text.parse::<SocketAddr>().unwrap());
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let ended = match args[..] {
        [_, KEY_VALUES, rate, ref arguments @ ..] => {
            key_values::run(rate, arguments);
            Ok(())
        }
        [_, TRANSFERS, id, a, b, c, ref database @ ..] => {
            let database = database.first().copied();
            runtime.block_on(postgres::run(NodeId(id.parse().unwrap()), addresses([a, b, c]), database))
        }
        [_, TRIPS, a, b, c] => runtime.block_on(trip::book_trips(addresses([a, b, c]))),
        [_, SERVICE, name] => runtime.block_on(async {
            let name = trip::SERVICES.into_iter().find(|service| *service == name).unwrap();
            let listener = TcpListener::bind("127.0.0.1:0").await?;
            println!("{}", listener.local_addr()?);
            trip::serve(name, listener).await
        }),
        // With so short a log, a node that joins needs a snapshot.
        [_, SQLITE, ref rest @ ..] => runtime.block_on(sqlite::run(rest, 1024)).map_err(|error| error as _),
        _ => panic!("unknown arguments: {args:?}"),
    };
    ended.unwrap();
    true
}

/// A process that is killed when this value is dropped.
pub(crate) struct Process {
    child: Child,
    input: Option<ChildStdin>,
    /// What it prints. Ends when the process does.
    pub lines: Receiver<String>,
    /// The process exits when this socket closes, so it never outlives the test.
    _parent: net::TcpListener,
}

impl Process {
    /// Starts this program in `folder`, and returns it with the first line that it prints.
    pub(crate) fn start(folder: &Path, args: &[&str]) -> (Self, String) {
        // While a process is down, its port is free, and another program may use it for a moment.
        let started = (0..20).find_map(|_| {
            let parent = net::TcpListener::bind("127.0.0.1:0").unwrap();
            let mut command = Command::new(env::current_exe().unwrap());
            command.env(PARENT, parent.local_addr().unwrap().to_string());
            command.args(args).current_dir(folder).stdin(Stdio::piped()).stdout(Stdio::piped());
            let mut child = command.spawn().unwrap();
            let (sender, lines) = mpsc::channel();
            let output = BufReader::new(child.stdout.take().unwrap());
            // Keeps reading without a receiver, so that the process never blocks on its output.
            thread::spawn(move || {
                output.lines().map_while(Result::ok).for_each(|line| drop(sender.send(line)));
            });
            let process = Self { input: child.stdin.take(), child, lines, _parent: parent };
            let first = process.lines.recv().ok()?;
            Some((process, first))
        });
        started.expect("a process that starts")
    }

    pub(crate) fn type_line(&mut self, line: &str) {
        writeln!(self.input.as_ref().unwrap(), "{line}").unwrap();
    }

    /// Ends the input, and returns what the process still prints until it ends by itself.
    pub(crate) fn finish(mut self) -> Vec<String> {
        drop(self.input.take());
        let lines = self.lines.iter().collect();
        assert!(self.child.wait().unwrap().success(), "the process has failed: {lines:?}");
        lines
    }

    /// Kills the process (with SIGKILL on Unix), and returns what it has still printed.
    pub(crate) fn kill(mut self) -> Vec<String> {
        self.child.kill().unwrap();
        self.lines.iter().collect()
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
