//! A child process whose output a test can wait for.

use std::{
    io::Read,
    process::{Child, Command, ExitStatus, Output, Stdio},
    sync::{Arc, Condvar, Mutex},
    thread,
};

use super::{PATIENCE, eventually};

/// A process that ends with its test.
pub struct Running {
    pub child: Child,
    /// Standard output and standard error, and a signal that one of them has changed.
    streams: Arc<(Mutex<[Stream; 2]>, Condvar)>,
}

#[derive(Default)]
struct Stream {
    bytes: Vec<u8>,
    is_open: bool,
}

impl Running {
    pub fn start(mut command: Command) -> Self {
        Self::of(command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap())
    }

    /// Collects those outputs of the child that are pipes.
    pub fn of(child: Child) -> Self {
        let mut running = Self { child, streams: Arc::default() };
        if let Some(pipe) = running.child.stdout.take() {
            running.collect(0, pipe);
        }
        if let Some(pipe) = running.child.stderr.take() {
            running.collect(1, pipe);
        }
        running
    }

    fn collect(&self, nth: usize, mut pipe: impl Read + Send + 'static) {
        let shared = Arc::clone(&self.streams);
        shared.0.lock().unwrap()[nth].is_open = true;
        thread::spawn(move || {
            let (mut buffer, mut length) = ([0; 8192], 1);
            while length > 0 {
                length = pipe.read(&mut buffer).unwrap();
                let stream = &mut shared.0.lock().unwrap()[nth];
                stream.bytes.extend_from_slice(&buffer[..length]);
                stream.is_open = length > 0;
                shared.1.notify_all();
            }
        });
    }

    /// Standard error so far, followed by standard output.
    pub fn said(&self) -> String {
        text(&self.streams.0.lock().unwrap())
    }

    pub fn wait_until_it_says(&self, words: &str) {
        self.wait_until(words, |said| said.contains(words));
    }

    /// Waits until `is_true` holds for what [`Self::said`] returns.
    pub fn wait_until(&self, what: &str, is_true: impl Fn(&str) -> bool) {
        let mut holds = false;
        self.wait_for_streams(|streams| {
            holds = is_true(&text(streams));
            holds || are_closed(streams)
        });
        assert!(holds, "waited in vain for {what:?}: {}", self.said());
    }

    /// Waits until the latest role line of this node names one of these nodes as the leader.
    pub fn wait_for_a_leader_among(&self, nodes: &[u16]) {
        self.wait_until("a leader", |said| {
            let leader =
                said.lines().rfind(|line| line.starts_with("role ")).and_then(|line| line.rsplit('=').next());
            leader.and_then(|leader| leader.parse().ok()).is_some_and(|leader| nodes.contains(&leader))
        });
    }

    pub fn wait(&mut self) -> ExitStatus {
        assert!(self.wait_for_streams(are_closed), "it did not exit: {}", self.said());
        eventually("the process exits", || self.child.try_wait().unwrap())
    }

    pub fn wait_with_output(mut self) -> Output {
        let status = self.wait();
        let [stdout, stderr] = std::mem::take(&mut *self.streams.0.lock().unwrap()).map(|it| it.bytes);
        Output { status, stdout, stderr }
    }

    /// Returns `false` after a timeout.
    fn wait_for_streams(&self, mut is_done: impl FnMut(&[Stream; 2]) -> bool) -> bool {
        let (streams, changed) = &*self.streams;
        let waited = changed.wait_timeout_while(streams.lock().unwrap(), 2 * PATIENCE, |it| !is_done(it));
        !waited.unwrap().1.timed_out()
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        // The process may have ended already.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

fn text([output, errors]: &[Stream; 2]) -> String {
    String::from_utf8_lossy(&[&errors.bytes[..], &output.bytes].concat()).into_owned()
}

fn are_closed(streams: &[Stream; 2]) -> bool {
    streams.iter().all(|stream| !stream.is_open)
}
