//! A child process that responds to each line of input with a line.

use std::{
    io::{BufRead as _, BufReader, Write as _},
    process::{Child, ChildStdout, Command, Stdio},
    sync::OnceLock,
    thread,
};

use quorate_bench_store::until_stopped;
use serde::{Serialize, de::DeserializeOwned};

use crate::Problem;

/// Why the benchmark must stop.
static STOPPED: OnceLock<String> = OnceLock::new();

/// It is killed when this is dropped.
pub(crate) struct Process {
    child: Child,
    output: BufReader<ChildStdout>,
}

/// From now on a signal makes the next call fail, so that processes and directories are cleaned up.
pub(crate) fn catch_signals() -> Result<(), Problem> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_io().build()?;
    thread::spawn(move || runtime.block_on(until_stopped()).map_err(|error| STOPPED.set(error.to_string())));
    Ok(())
}

impl Process {
    pub(crate) fn start(command: &mut Command) -> Result<Self, Problem> {
        let child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn();
        let mut child = child
            .map_err(|error| format!("cannot start {}: {error}", command.get_program().to_string_lossy()))?;
        let output = BufReader::new(child.stdout.take().ok_or("a process has no output")?);
        Ok(Self { child, output })
    }

    pub(crate) fn id(&self) -> u32 {
        self.child.id()
    }

    pub(crate) fn call<T: DeserializeOwned>(&mut self, request: impl Serialize) -> Result<T, Problem> {
        let request = serde_json::to_string(&request)? + "\n";
        let mut response = String::new();
        let input = self.child.stdin.as_mut().ok_or("a process has no input")?;
        let received =
            input.write_all(request.as_bytes()).and_then(|()| self.output.read_line(&mut response));
        match (STOPPED.get(), received) {
            (Some(reason), _) => Err(reason.as_str().into()),
            (None, Ok(1..)) => Ok(serde_json::from_str(&response)?),
            (None, _) => Err(format!("a process has stopped ({})", self.child.wait()?).into()),
        }
    }

    /// Closes its input, and waits until it has exited.
    pub(crate) fn finish(mut self) -> Result<(), Problem> {
        let status = self.child.wait()?;
        if status.success() { Ok(()) } else { Err(format!("a process has failed ({status})").into()) }
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // Both fail if it has exited.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
