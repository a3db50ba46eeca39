//! What the nodes of all tests have logged.

use std::{
    io::{self, Write},
    sync::{Condvar, Mutex, Once},
    time::Duration,
};

static LOG: Mutex<String> = Mutex::new(String::new());
static HAS_GROWN: Condvar = Condvar::new();

/// The lines since the first call.
pub(crate) fn logged() -> String {
    static SUBSCRIBE: Once = Once::new();
    SUBSCRIBE.call_once(|| tracing_subscriber::fmt().with_ansi(false).with_writer(|| Writer).init());
    LOG.lock().unwrap().clone()
}

/// Waits for a line that has all of `texts`, and returns it. Call [`logged`] before the line is due.
pub(crate) fn wait_for_line(texts: &[&str]) -> String {
    let find = |log: &str| {
        let line = log.lines().find(|line| texts.iter().all(|text| line.contains(text)));
        line.map(str::to_owned)
    };

    let log = LOG.lock().unwrap();
    let (log, _) =
        HAS_GROWN.wait_timeout_while(log, Duration::from_secs(60), |log| find(log).is_none()).unwrap();
    let line = find(&log);
    drop(log);
    line.unwrap_or_else(|| panic!("no line has {texts:?}"))
}

struct Writer;

impl Write for Writer {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        LOG.lock().unwrap().push_str(&String::from_utf8_lossy(bytes));
        HAS_GROWN.notify_all();
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
