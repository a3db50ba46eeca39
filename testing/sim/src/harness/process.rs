//! A child process whose output a test can wait for.

use std::{
    io::{BufRead as _, Read, Write as _},
    iter, mem,
    process::{Child, Command, ExitStatus, Output, Stdio},
    sync::{Arc, Condvar, Mutex, MutexGuard},
    thread,
    time::Duration,
};

use super::{TIMEOUT, eventually};

// The positions of the two outputs in `Outputs::streams`.
const STDOUT: usize = 0;
const STDERR: usize = 1;

/// A process that is killed when this value is dropped. Each wait panics after [`TIMEOUT`].
#[derive(Debug)]
pub struct Process {
    child: Child,
    outputs: Arc<Outputs>,
}

/// The outputs of a process, which are shared with the threads that read its pipes.
#[derive(Debug, Default)]
struct Outputs {
    /// Standard output and standard error.
    streams: Mutex<[Stream; 2]>,
    /// Notified whenever one of the streams changes.
    changed: Condvar,
}

#[derive(Debug, Default)]
struct Stream {
    bytes: Vec<u8>,
    /// How many bytes have been returned as lines.
    consumed: usize,
    is_open: bool,
}

impl Process {
    /// Starts a process, and collects those of its outputs that are pipes.
    pub fn spawn(command: &mut Command) -> Self {
        let child = command.spawn().unwrap_or_else(|error| panic!("cannot start {command:?}: {error}"));
        let mut process = Self { child, outputs: Arc::default() };
        if let Some(pipe) = process.child.stdout.take() {
            process.collect(STDOUT, pipe);
        }
        if let Some(pipe) = process.child.stderr.take() {
            process.collect(STDERR, pipe);
        }
        process
    }

    /// Starts a process with pipes for standard output and standard error.
    pub fn start(mut command: Command) -> Self {
        Self::spawn(command.stdout(Stdio::piped()).stderr(Stdio::piped()))
    }

    /// Starts a process with pipes for standard input and standard output.
    pub fn interactive(command: &mut Command) -> Self {
        Self::spawn(command.stdin(Stdio::piped()).stdout(Stdio::piped()))
    }

    /// Starts an interactive server, and returns it with its first line. Retries only if its address is in
    /// use: while a server is down, another program may use its port for a moment.
    pub fn server(command: &mut Command) -> (Self, String) {
        const ATTEMPTS: usize = 20;

        for _ in 0..ATTEMPTS {
            let mut process = Self::interactive(command.stderr(Stdio::piped()));
            let first_line = process.lines().next();
            if let Some(first_line) = first_line {
                return (process, first_line);
            }

            let status = process.wait();
            let output = process.output();
            let is_in_use = output.contains("AddrInUse") || output.contains("Address already in use");
            assert!(is_in_use, "{command:?} does not start: {status}");
        }
        panic!("the address of {command:?} stays in use")
    }

    pub fn id(&self) -> u32 {
        self.child.id()
    }

    /// Writes a line to standard input.
    #[track_caller]
    pub fn send(&self, line: impl AsRef<[u8]>) {
        self.try_send(line).unwrap();
    }

    /// Like [`Self::send`], for a process that may have exited.
    ///
    /// # Errors
    /// If it has.
    #[track_caller]
    pub fn try_send(&self, line: impl AsRef<[u8]>) -> std::io::Result<()> {
        self.child.stdin.as_ref().unwrap().write_all(&[line.as_ref(), b"\n"].concat())
    }

    /// Writes a line, and reads one.
    #[track_caller]
    pub fn ask(&self, line: &str) -> String {
        self.send(line);
        self.line()
    }

    /// The next line of standard output.
    #[track_caller]
    pub fn line(&self) -> String {
        let Some(line) = self.lines().next() else { panic!("the process has exited: {}", self.output()) };
        line
    }

    /// The next lines, until standard output closes.
    pub fn lines(&self) -> impl Iterator<Item = String> {
        iter::from_fn(|| {
            let line = self.line_within(TIMEOUT);
            assert!(
                line.is_some() || !self.lock()[STDOUT].is_open,
                "no further line after: {}",
                self.output()
            );
            line
        })
    }

    /// The next line, unless the time runs out or standard output closes.
    pub fn line_within(&self, timeout: Duration) -> Option<String> {
        let has_line =
            |[stdout, _]: &[Stream; 2]| stdout.bytes[stdout.consumed..].contains(&b'\n') || !stdout.is_open;
        let stdout = &mut self.wait_for_streams(timeout, has_line)?[STDOUT];
        let mut line = String::new();
        stdout.consumed += (&stdout.bytes[stdout.consumed..]).read_line(&mut line).unwrap();
        line.lines().next().map(str::to_owned)
    }

    /// All of standard error so far, followed by all of standard output.
    pub fn output(&self) -> String {
        text(&self.lock())
    }

    /// Waits until [`Self::output`] contains these words.
    #[track_caller]
    pub fn wait_for(&self, words: &str) {
        self.wait_until(words, |output| output.contains(words));
    }

    /// Waits until `is_true` holds for [`Self::output`].
    #[track_caller]
    pub fn wait_until(&self, what: &str, is_true: impl Fn(&str) -> bool) {
        let mut holds = false;
        self.wait_for_streams(TIMEOUT, |streams| {
            holds = is_true(&text(streams));
            holds || are_closed(streams)
        });
        assert!(holds, "waited in vain for {what:?}: {}", self.output());
    }

    /// Waits until the process has exited and its outputs are closed.
    #[track_caller]
    pub fn wait(&mut self) -> ExitStatus {
        let has_closed = self.wait_for_streams(TIMEOUT, are_closed).is_some();
        assert!(has_closed, "the process did not exit: {}", self.output());
        eventually("the process exits", || self.child.try_wait().unwrap())
    }

    /// Closes standard input, and waits until the process has exited.
    pub fn wait_with_output(mut self) -> Output {
        self.child.stdin = None;
        let status = self.wait();
        let [stdout, stderr] = mem::take(&mut *self.lock()).map(|stream| stream.bytes);
        Output { status, stdout, stderr }
    }

    /// Closes standard input, and returns the remaining lines. The process must exit successfully.
    #[track_caller]
    pub fn finish(mut self) -> Vec<String> {
        self.child.stdin = None;
        assert!(self.wait().success(), "the process has failed: {}", self.output());
        self.lines().collect()
    }

    /// Waits until the process has failed, with these words in [`Self::output`].
    #[track_caller]
    pub fn assert_fails(mut self, words: &str) {
        assert!(!self.wait().success(), "the process has succeeded: {}", self.output());
        assert!(self.output().contains(words), "{words:?} is not in: {}", self.output());
    }

    /// Kills the process (with SIGKILL on Unix), and waits until it is gone. Its last lines can still be read.
    pub fn kill(&mut self) {
        self.child.kill().unwrap();
        self.child.wait().unwrap();
    }

    /// Sends the signal with this name, such as `STOP`.
    #[cfg(unix)]
    pub fn signal(&self, name: &str) {
        let kill = format!("kill -s {name} {}", self.id());
        assert!(Command::new("sh").args(["-c", &kill]).status().unwrap().success(), "{kill}");
    }

    /// Sends SIGTERM, after which the process must exit successfully. Windows has no such signal, so there it
    /// is killed.
    #[track_caller]
    pub fn stop(&mut self) {
        #[cfg(unix)]
        self.signal("TERM");
        #[cfg(not(unix))]
        self.kill();
        assert!(self.wait().success() || cfg!(not(unix)), "no clean exit: {}", self.output());
    }

    /// Reads a pipe in a thread, so that the process never blocks on it.
    fn collect(&self, index: usize, mut pipe: impl Read + Send + 'static) {
        self.lock()[index].is_open = true;
        let shared = Arc::clone(&self.outputs);
        thread::spawn(move || {
            let Outputs { streams, changed } = &*shared;
            let mut buffer = [0; 8192];
            let mut length = 1;
            while length > 0 {
                length = pipe.read(&mut buffer).unwrap();
                let stream = &mut streams.lock().unwrap()[index];
                stream.bytes.extend_from_slice(&buffer[..length]);
                stream.is_open = length > 0;
                changed.notify_all();
            }
        });
    }

    fn lock(&self) -> MutexGuard<'_, [Stream; 2]> {
        self.outputs.streams.lock().unwrap()
    }

    /// Waits until `is_done` holds, and returns the locked streams. Returns `None` after the timeout.
    fn wait_for_streams(
        &self,
        timeout: Duration,
        mut is_done: impl FnMut(&[Stream; 2]) -> bool,
    ) -> Option<MutexGuard<'_, [Stream; 2]>> {
        let waited =
            self.outputs.changed.wait_timeout_while(self.lock(), timeout, |streams| !is_done(streams));
        let (streams, result) = waited.unwrap();
        (!result.timed_out()).then_some(streams)
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // The process may have exited already.
        let _ = self.child.kill();
        let _ = self.child.wait();
        if !thread::panicking() {
            return;
        }

        #[allow(clippy::print_stderr, reason = "it explains why a test has failed")]
        if let Ok(streams) = self.outputs.streams.lock() {
            eprint!("{}", String::from_utf8_lossy(&streams[STDERR].bytes));
        }
    }
}

/// Runs a command without input. It must fail, with these words on standard error.
#[track_caller]
pub fn assert_rejected(command: &mut Command, words: &str) -> Output {
    let output = Process::interactive(command.stderr(Stdio::piped())).wait_with_output();
    assert!(!output.status.success(), "{command:?} has succeeded");
    assert!(String::from_utf8_lossy(&output.stderr).contains(words), "{words:?} is not in: {output:?}");
    output
}

fn text([stdout, stderr]: &[Stream; 2]) -> String {
    String::from_utf8_lossy(&[&stderr.bytes[..], &stdout.bytes].concat()).into_owned()
}

fn are_closed(streams: &[Stream; 2]) -> bool {
    streams.iter().all(|stream| !stream.is_open)
}

#[cfg(unix)]
#[test]
#[should_panic = "does not start: exit status: 3"]
fn a_server_that_crashes_at_its_start_is_not_retried() {
    Process::server(Command::new("sh").args(["-c", "exit 3"]));
}
