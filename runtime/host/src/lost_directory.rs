//! Detects a data directory that is deleted or replaced while the host runs. The write-ahead log would notice only
//! at its next sync, which an idle or waiting node may never have.

use std::{sync::Arc, thread, time::Duration};

use quorate_journal::Directory;
use tokio::{sync::oneshot, time::sleep};

const CHECK_EVERY: Duration = Duration::from_secs(1);

pub(crate) async fn until_lost(directory: Arc<Directory>) {
    loop {
        sleep(CHECK_EVERY).await;
        if check_in_thread(Arc::clone(&directory)).await == Some(true) {
            return;
        }
    }
}

/// Uses a detached thread, because the disk may hang, and a runtime that shuts down waits for its blocking tasks.
async fn check_in_thread(directory: Arc<Directory>) -> Option<bool> {
    let (sender, result) = oneshot::channel();
    let check = move || sender.send(is_lost(&directory));
    thread::Builder::new().name("quorate-directory".to_owned()).spawn(check).ok()?;
    result.await.ok()
}

/// No node starts from a directory that has lost `FORMAT`, either.
fn is_lost(directory: &Directory) -> bool {
    directory.is_lost() || matches!(directory.read_text("FORMAT"), Ok(None))
}

/// Windows does not rename a working directory.
#[cfg(test)]
#[cfg(unix)]
mod tests {
    use std::{env, fs, os::unix::fs::symlink, path::Path};

    use quorate_journal::{Folder, Identity};
    use quorate_machine::NodeId;

    use super::is_lost;

    /// No other unit test of this crate depends on the working directory.
    #[test]
    fn a_relative_path_is_lost_only_with_its_directory() {
        let original = env::current_dir().unwrap();
        let temporary = tempfile::tempdir().unwrap();
        let [volume, working, renamed] =
            ["volume", "working", "renamed"].map(|name| temporary.path().join(name));
        fs::create_dir(&volume).unwrap();
        fs::create_dir(&working).unwrap();
        symlink(&volume, working.join("data")).unwrap();

        env::set_current_dir(&working).unwrap();
        let identity = Identity { cluster: "test".to_owned(), node: NodeId(1) };
        let folder = Folder::open(Path::new("data"), identity).unwrap();
        let directory = folder.directory();
        assert!(!is_lost(directory));

        env::set_current_dir(temporary.path()).unwrap();
        assert!(!is_lost(directory));

        env::set_current_dir(&working).unwrap();
        fs::rename(&working, renamed).unwrap();
        assert!(!is_lost(directory));

        fs::remove_dir_all(&volume).unwrap();
        assert!(is_lost(directory));
        env::set_current_dir(original).unwrap();
    }
}
