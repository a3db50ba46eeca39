//! Starts and kills the processes of the nodes.

use std::{
    env,
    io::{BufRead, BufReader},
    path::Path,
    process::{Child, Command, Stdio},
};

use crate::seats_example;

/// The first argument of a process that is to run a node. The others are those of the example.
const NODE: &str = "run-seats";

/// Runs a node if the arguments say so. Otherwise returns `false`.
pub(crate) fn run_if_asked() -> bool {
    let args: Vec<String> = env::args().skip(1).collect();
    let [first, args @ ..] = &args[..] else { return false };
    if first != NODE {
        return false;
    }
    crate::exit_with_the_test();
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    runtime.block_on(seats_example::run(args)).unwrap();
    true
}

/// The process of a node. It is killed when this value is dropped.
pub(crate) struct Process(Child);

impl Process {
    /// Starts a node, and waits until it accepts clients.
    pub(crate) fn start(id: usize, folder: &Path, http: &str, nodes: &[String]) -> Self {
        // While a node is down, its ports are free, and another program may use them for a moment.
        let started = (0..20).find_map(|_| {
            let mut command = Command::new(env::current_exe().unwrap());
            command.args([NODE, &id.to_string()]).arg(folder.join(id.to_string())).arg(http).args(nodes);
            let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
            let mut line = String::new();
            BufReader::new(child.stdout.take().unwrap()).read_line(&mut line).unwrap();
            let process = Self(child);
            line.starts_with("Node").then_some(process)
        });
        started.expect("a node that starts")
    }

    /// Kills the process with SIGKILL, and waits until it is gone.
    pub(crate) fn kill(&mut self) {
        self.0.kill().unwrap();
        self.0.wait().unwrap();
    }

    /// Sends SIGTERM, and waits for a clean end.
    #[cfg(unix)]
    pub(crate) fn stop(&mut self) {
        use rustix::process::{Pid, Signal, kill_process};

        // `wait` would close it, and the node would exit for that reason.
        let _input = self.0.stdin.take();
        kill_process(Pid::from_child(&self.0), Signal::TERM).unwrap();
        assert!(self.0.wait().unwrap().success(), "a node did not stop cleanly");
    }

    /// Windows has no signal for a single process.
    #[cfg(not(unix))]
    pub(crate) fn stop(&mut self) {
        self.kill();
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // Fails if the process has ended.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}
