//! What the benchmarks with real processes share: directories, file systems, ports and signals.
#![forbid(unsafe_code)]

use std::{
    fs, io,
    net::{Ipv4Addr, TcpListener},
    path::Path,
    process::Command,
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

/// The file system in which `parent` is or would be created, such as "ext4 with a journal on /dev/sda1". The
/// cost of a sync depends on it.
///
/// # Errors
/// If `findmnt` cannot be run.
pub fn file_system(parent: &Path) -> Result<String, Problem> {
    let directory = new_folder(parent)?;
    let mut findmnt = Command::new("findmnt");
    findmnt.args(["--noheadings", "--raw", "--output", "FSTYPE,SOURCE", "--target"]).arg(directory.path());
    let output = findmnt.output().map_err(|error| format!("cannot run findmnt: {error}"))?;

    let output = String::from_utf8(output.stdout)?;
    let (kind, device) =
        output.lines().last().and_then(|line| line.split_once(' ')).ok_or("findmnt found nothing")?;

    let name = fs::canonicalize(device).unwrap_or_default();
    let task = Path::new("/sys/fs/ext4").join(name.file_name().unwrap_or_default()).join("journal_task");
    let journal = match fs::read_to_string(task) {
        Ok(task) if task.trim() == "<none>" => " without a journal",
        Ok(_) => " with a journal",
        Err(_) => "",
    };
    Ok(format!("{kind}{journal} on {device}"))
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
    let mut interrupt = signal(SignalKind::interrupt())?;
    let mut terminate = signal(SignalKind::terminate())?;
    let mut hangup = signal(SignalKind::hangup())?;
    tokio::select! {
        _ = interrupt.recv() => {}
        _ = terminate.recv() => {}
        _ = hangup.recv() => {}
    }
    Err(io::Error::other("stopped by a signal"))
}
