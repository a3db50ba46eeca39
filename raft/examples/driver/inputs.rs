//! What the event loop receives, and how much of it at a time.

use std::collections::VecDeque;
use std::io::{self, BufRead};
use std::net::SocketAddr;
use std::sync::mpsc::{self, Receiver, Sender, SyncSender};
use std::time::Duration;

use quorate_raft::{Message, NodeId};

/// How many inputs can share a sync.
pub(crate) const BATCH_MAX: usize = 1024;
/// A batch ends when it reaches this size, because no heartbeat is sent while it is written.
const BATCH_BYTES_MAX: usize = 1 << 20;
/// About what a proposal takes in Raft's log, beyond the bytes of its line.
const LINE_OVERHEAD_BYTES: usize = 40;

pub(crate) enum Input {
    /// `source` is where replies reach the sender.
    Peer {
        source: SocketAddr,
        from: NodeId,
        message: Message,
    },
    Typed(String, Permit),
}

/// A typed line counts as in flight until this is dropped.
pub(crate) struct Permit {
    bytes: usize,
    release: Sender<usize>,
}

impl Drop for Permit {
    fn drop(&mut self) {
        let _ = self.release.send(self.bytes); // the input may have ended
    }
}

/// Waits for the first input, and adds those that are ready. The batch is empty after the timeout.
pub(crate) fn next_batch(inputs: &Receiver<Input>, timeout: Duration) -> VecDeque<Input> {
    let mut batch = VecDeque::new();
    let mut bytes = 0;
    let mut next = inputs.recv_timeout(timeout).ok();
    while let Some(input) = next {
        bytes += match &input {
            Input::Peer { message, .. } => message.bytes_bound(),
            Input::Typed(line, _) => line.len(),
        };
        batch.push_back(input);

        if batch.len() == BATCH_MAX || bytes >= BATCH_BYTES_MAX {
            break;
        }
        next = inputs.try_recv().ok();
    }
    batch
}

/// Passes on the typed lines, but waits while too many bytes are in flight. A burst would otherwise fill Raft's
/// log, and the peers' responses would queue behind it. A line that exceeds the limit is passed on alone.
pub(super) fn read_lines(inputs: &SyncSender<Input>, in_flight_bytes_max: usize) {
    let (release, released) = mpsc::channel();
    let mut in_flight = 0;
    for raw in io::stdin().lock().split(b'\n').map_while(io::Result::ok) {
        let Ok(text) = String::from_utf8(raw) else {
            println!("rejected: this line is not UTF-8");
            continue;
        };
        let line = text.trim_start_matches('\u{feff}').trim_end_matches('\r');

        let bytes = line.len() + LINE_OVERHEAD_BYTES;
        while in_flight > 0 && in_flight + bytes > in_flight_bytes_max {
            let Ok(freed) = released.recv() else { return };
            in_flight -= freed;
        }
        in_flight += bytes;

        let permit = Permit { bytes, release: release.clone() };
        let Ok(()) = inputs.send(Input::Typed(line.to_owned(), permit)) else { return };
    }
}
