//! Output through a separate thread, so that a full pipe, or a terminal stopped by Ctrl-S, blocks only that
//! thread.

use std::{
    io::{self, Write},
    mem,
    sync::{Condvar, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use super::escape_log;

/// The most bytes that wait. A longer backlog is dropped, and the newest lines are kept.
const BYTES_MAX: usize = 1 << 20;
/// How long the end of the process may wait for a reader.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(1);

/// The queue in front of standard output or standard error.
#[derive(Debug, Default)]
pub struct Detached {
    backlog: Mutex<Backlog>,
    changed: Condvar,
}

#[derive(Debug, Default)]
struct Backlog {
    lines: Vec<u8>,
    /// Lines that were dropped, and not reported yet.
    dropped: usize,
    /// Whether the thread is writing lines that it has taken.
    is_writing: bool,
}

impl Detached {
    pub(super) fn push(&self, lines: &[u8]) {
        let mut backlog = self.lock();
        if backlog.lines.len() + lines.len() > BYTES_MAX {
            backlog.dropped += count_lines(&backlog.lines);
            backlog.lines.clear();
        }
        backlog.lines.extend_from_slice(lines);
        self.changed.notify_all();
    }

    /// Writes lines forever. `report_dropped` reports how many were dropped.
    pub(super) fn write_to(&self, mut stream: impl Write, report_dropped: impl Fn(usize)) {
        let mut taken = Vec::new();
        loop {
            let dropped = self.take(&mut taken);
            // The reader of a pipe may have gone.
            let _ = stream.write_all(&taken).and_then(|()| stream.flush());
            if dropped > 0 {
                report_dropped(dropped);
            }
        }
    }

    /// Waits for lines, and returns how many were dropped before them.
    fn take(&self, taken: &mut Vec<u8>) -> usize {
        taken.clear();
        let mut backlog = self.lock();
        backlog.is_writing = false;
        self.changed.notify_all();

        let waited = self.changed.wait_while(backlog, |backlog| backlog.lines.is_empty());
        backlog = waited.unwrap_or_else(PoisonError::into_inner);
        backlog.is_writing = true;
        mem::swap(&mut backlog.lines, taken);
        mem::take(&mut backlog.dropped)
    }

    /// Waits until everything is written, but not for a reader that does not come back.
    pub(super) fn flush(&self) {
        let is_busy = |backlog: &mut Backlog| backlog.is_writing || !backlog.lines.is_empty();
        drop(self.changed.wait_timeout_while(self.lock(), FLUSH_TIMEOUT, is_busy));
    }

    fn lock(&self) -> MutexGuard<'_, Backlog> {
        self.backlog.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// For the logger, which writes each event in one call.
impl Write for &Detached {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.push(escape_log(bytes).as_bytes());
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

fn count_lines(lines: &[u8]) -> usize {
    lines.split_inclusive(|byte| *byte == b'\n').count()
}

#[cfg(test)]
mod tests {
    use std::io::Write as _;

    use super::{BYTES_MAX, Detached};

    #[test]
    fn the_log_keeps_its_colors_but_no_bidirectional_controls() {
        let output = Detached::default();
        (&output).write_all("\u{1b}[33mWARN a\u{202e}b\n".as_bytes()).unwrap();

        let mut taken = Vec::new();
        output.take(&mut taken);
        assert_eq!(taken, b"\x1b[33mWARN a\\u202eb\n");
    }

    #[test]
    fn an_unread_backlog_is_bounded_and_keeps_the_newest_line() {
        let output = Detached::default();
        let line = [[b'x'; 1023].as_slice(), b"\n"].concat();
        let fit = BYTES_MAX / line.len();
        for _ in 0..3 * fit {
            output.push(&line);
        }

        output.push(b"newest\n");
        let mut taken = Vec::new();
        assert_eq!(output.take(&mut taken), 3 * fit);
        assert_eq!(taken, b"newest\n");
    }
}
