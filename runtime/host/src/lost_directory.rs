//! Detects a data directory that is deleted while the host runs. Writes to its open files still succeed, so the
//! write-ahead log would notice only at its next checkpoint.

use std::{path::Path, time::Duration};

use quorate_journal::Folder;
use tokio::{task::spawn_blocking, time::sleep};

const CHECK_EVERY: Duration = Duration::from_secs(1);

/// Waits until the path no longer leads to a data directory. An error, such as a lack of file descriptors, does
/// not show that.
pub(crate) async fn until_lost(directory: &Path) {
    loop {
        sleep(CHECK_EVERY).await;

        // A slow disk must not delay the event loop.
        let directory = directory.to_owned();
        let owner = spawn_blocking(move || Folder::owner(&directory)).await;
        if matches!(owner, Ok(Ok(None))) {
            return;
        }
    }
}
