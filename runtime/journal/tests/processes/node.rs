//! A process that runs the example.

use std::{
    env,
    io::{BufRead, BufReader, Write},
    path::Path,
    process::{Child, Command, Stdio},
    sync::mpsc::{self, Receiver},
    thread,
    time::Duration,
};

use quorate_machine::NodeId;

use crate::udp;

/// The first argument of a process that is to run a node. The others are its id and the addresses of all
/// nodes.
const NODE: &str = "run-a-node";

/// Runs a node if the arguments say so, until the process is killed. Otherwise returns `false`.
pub(crate) fn run_if_asked() -> bool {
    let args: Vec<String> = env::args().collect();
    let [_, first, id, addresses @ ..] = &args[..] else { return false };
    if first != NODE {
        return false;
    }
    let nodes = (1..).map(NodeId).zip(addresses.iter().map(|address| address.parse().unwrap()));
    udp::run(NodeId(id.parse().unwrap()), &nodes.collect()).unwrap();
    true
}

/// A process that is killed when this value is dropped.
pub(crate) struct Node {
    child: Child,
    lines: Receiver<String>,
    /// The lines that were read from it.
    pub(crate) printed: Vec<String>,
}

impl Node {
    /// Starts a node, and waits until it runs.
    pub(crate) fn start(id: usize, folder: &Path, addresses: &[String]) -> Self {
        // While a node is down, its port is free, and another program may use it for a moment.
        let started = (0..20).find_map(|_| {
            let mut command = Command::new(env::current_exe().unwrap());
            command.arg(NODE).arg(id.to_string()).args(addresses).current_dir(folder);
            let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
            let (sender, lines) = mpsc::channel();
            let output = BufReader::new(child.stdout.take().unwrap());
            thread::spawn(move || {
                output.lines().map_while(Result::ok).try_for_each(|line| sender.send(line))
            });
            let node = Self { child, lines, printed: Vec::new() };
            node.lines.recv().ok()?;
            Some(node)
        });
        started.expect("a node that starts")
    }

    pub(crate) fn type_line(&mut self, line: &str) {
        writeln!(self.child.stdin.as_ref().unwrap(), "{line}").unwrap();
    }

    /// Types a line until the node prints it. A line may be lost with the leader.
    pub(crate) fn insist(&mut self, line: &str) {
        while self.printed.last().is_none_or(|printed| printed != line) {
            self.type_line(line);
            while let Ok(printed) = self.lines.recv_timeout(Duration::from_secs(1)) {
                self.printed.push(printed);
                if self.printed.last().is_some_and(|printed| printed == line) {
                    break;
                }
            }
        }
    }

    pub(crate) fn wait_for(&mut self, line: &str) {
        while self.printed.last().is_none_or(|printed| printed != line) {
            self.printed.push(self.lines.recv().expect("the node runs"));
        }
    }

    /// Kills the process with SIGKILL, and returns all that it has printed.
    pub(crate) fn kill(&mut self) -> Vec<String> {
        self.child.kill().unwrap();
        self.printed.extend(self.lines.iter());
        std::mem::take(&mut self.printed)
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
