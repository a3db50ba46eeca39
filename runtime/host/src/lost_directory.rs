//! Detects a data directory that is deleted while the host runs. Writes to its open files still succeed, so the
//! write-ahead log would notice only at its next checkpoint.

use std::{
    path::{Path, PathBuf},
    thread,
    time::Duration,
};

use quorate_journal::Folder;
use tokio::{sync::oneshot, time::sleep};

const CHECK_EVERY: Duration = Duration::from_secs(1);

/// Waits until the path no longer leads to a data directory. An error, such as a lack of file descriptors, does
/// not show that.
pub(crate) async fn until_lost(directory: &Path) {
    loop {
        sleep(CHECK_EVERY).await;
        if check_in_thread(directory.to_owned()).await == Some(true) {
            return;
        }
    }
}

/// Uses a detached thread, because the disk may hang, and a runtime that shuts down waits for its blocking tasks.
async fn check_in_thread(directory: PathBuf) -> Option<bool> {
    let (sender, is_lost) = oneshot::channel();
    let check = move || sender.send(matches!(Folder::owner(&directory), Ok(None)));
    thread::Builder::new().name("quorate-directory".to_owned()).spawn(check).ok()?;
    is_lost.await.ok()
}
