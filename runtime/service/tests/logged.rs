//! What the nodes of all tests have logged.

use std::{
    io::{self, Write},
    sync::{Mutex, Once},
};

static LOG: Mutex<String> = Mutex::new(String::new());

/// The lines since the first call.
pub(crate) fn logged() -> String {
    static SUBSCRIBE: Once = Once::new();
    SUBSCRIBE.call_once(|| tracing_subscriber::fmt().with_ansi(false).with_writer(|| Writer).init());
    LOG.lock().unwrap().clone()
}

struct Writer;

impl Write for Writer {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        LOG.lock().unwrap().push_str(&String::from_utf8_lossy(bytes));
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
