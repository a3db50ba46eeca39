//! What the benchmarks with real processes share: directories, ports and signals.
#![forbid(unsafe_code)]

use std::{
    fs, io,
    net::{Ipv4Addr, TcpListener},
    path::Path,
};

use tempfile::TempDir;
use tokio::signal::unix::{SignalKind, signal};

/// Any error; the programs only print it.
pub type Problem = Box<dyn core::error::Error + Send + Sync>;

/// A new directory in `parent`, which is removed when the result is dropped.
///
/// # Errors
/// If it cannot be created.
pub fn new_folder(parent: &Path) -> Result<TempDir, Problem> {
    let folder = fs::create_dir_all(parent)
        .and_then(|()| tempfile::Builder::new().prefix("bench-store-").tempdir_in(parent));
    Ok(folder.map_err(|error| format!("cannot create a directory in {}: {error}", parent.display()))?)
}

/// Loopback ports that no other program uses.
///
/// # Errors
/// If there are not enough.
pub fn free_ports(count: usize) -> io::Result<Vec<u16>> {
    // All are bound before the first is freed, so that none is returned twice.
    let listeners: Vec<TcpListener> =
        (0..count).map(|_| TcpListener::bind((Ipv4Addr::LOCALHOST, 0))).collect::<io::Result<_>>()?;
    listeners.iter().map(|listener| Ok(listener.local_addr()?.port())).collect()
}

/// Waits for a signal that would terminate the program.
///
/// # Errors
/// Always.
pub async fn until_stopped() -> io::Result<()> {
    let [mut interrupt, mut terminate, mut hangup] =
        [signal(SignalKind::interrupt())?, signal(SignalKind::terminate())?, signal(SignalKind::hangup())?];
    tokio::select! {
        _ = interrupt.recv() => {}
        _ = terminate.recv() => {}
        _ = hangup.recv() => {}
    }
    Err(io::Error::other("stopped by a signal"))
}
