//! Detects a data directory that is deleted while the host runs. Writes to its open files still succeed, so the
//! write-ahead log would notice only at its next checkpoint.

use std::{
    path::{self, Path, PathBuf},
    thread,
    time::Duration,
};

use quorate_journal::Folder;
use tokio::{sync::oneshot, time::sleep};

const CHECK_EVERY: Duration = Duration::from_secs(1);

/// The paths of a data directory. It is lost if neither leads to one.
#[derive(Clone, Debug)]
pub(crate) struct DataPaths {
    /// If this is relative, it still works after the working directory has been renamed.
    configured: PathBuf,
    /// This still works after the process has changed its working directory.
    absolute: PathBuf,
}

impl DataPaths {
    pub(crate) fn new(directory: &Path) -> Self {
        let absolute = path::absolute(directory).unwrap_or_else(|_| directory.to_owned());
        Self { configured: directory.to_owned(), absolute }
    }

    pub(crate) async fn until_lost(&self) {
        loop {
            sleep(CHECK_EVERY).await;
            if self.clone().check_in_thread().await == Some(true) {
                return;
            }
        }
    }

    /// Uses a detached thread, because the disk may hang, and a runtime that shuts down waits for its blocking
    /// tasks.
    async fn check_in_thread(self) -> Option<bool> {
        let (sender, is_lost) = oneshot::channel();
        let check = move || sender.send(self.is_lost());
        thread::Builder::new().name("quorate-directory".to_owned()).spawn(check).ok()?;
        is_lost.await.ok()
    }

    /// An error, such as a lack of file descriptors, does not show that the directory is lost.
    fn is_lost(&self) -> bool {
        let is_missing = |path| matches!(Folder::owner(path), Ok(None));
        is_missing(&self.configured) && is_missing(&self.absolute)
    }
}

/// Windows does not rename a working directory.
#[cfg(test)]
#[cfg(unix)]
mod tests {
    use std::{env, fs, os::unix::fs::symlink, path::Path};

    use quorate_journal::{Folder, Identity};
    use quorate_machine::NodeId;

    use super::DataPaths;

    /// No other unit test of this crate depends on the working directory.
    #[test]
    fn a_relative_path_is_lost_only_with_its_directory() {
        let original = env::current_dir().unwrap();
        let temporary = tempfile::tempdir().unwrap();
        let [volume, working, renamed] =
            ["volume", "working", "renamed"].map(|name| temporary.path().join(name));
        Folder::open(&volume, Identity { cluster: "test".to_owned(), node: NodeId(1) }).unwrap();
        fs::create_dir(&working).unwrap();
        symlink(&volume, working.join("data")).unwrap();

        env::set_current_dir(&working).unwrap();
        let paths = DataPaths::new(Path::new("data"));
        assert!(!paths.is_lost());

        env::set_current_dir(temporary.path()).unwrap();
        assert!(!paths.is_lost());

        env::set_current_dir(&working).unwrap();
        fs::rename(&working, renamed).unwrap();
        assert!(!paths.is_lost());

        fs::remove_dir_all(&volume).unwrap();
        assert!(paths.is_lost());
        env::set_current_dir(original).unwrap();
    }
}
