//! A process that restores a backup is killed at each of its writes and syncs in turn.

use std::{any::type_name, fs, path::Path, process::Command};

use quorate_service::{BackupError, Config, Node, StartError, block_on};
use quorate_sim::harness::{child, run_if_child};

use crate::{
    kinds::{Kind, quick, retry},
    tally::{Counts, Tally},
};

/// Runs the restore if this process is the child that is to be killed. The child is named after the type of
/// its state, and its argument is a directory.
pub(crate) fn restore_if_child<K: Kind>() {
    run_if_child(type_name::<K>(), |arguments| {
        block_on(restore::<K>(arguments[0].as_ref()).unwrap().stop()).unwrap();
    });
}

pub(crate) fn a_restore_can_be_retried_after_each_step<K: Kind>() {
    let BackupWithWrite { backup, session, number } = rescue::<K>();
    let complete = Counts::from([("kept".into(), 1)]);
    let mut interrupted = 0;
    for call in ["write", "fsync", "fdatasync"] {
        for nth in 1.. {
            let directory = tempfile::tempdir().unwrap();
            let directory = directory.path();
            fs::write(directory.join("backup"), &backup).unwrap();
            if !is_killed::<K>(directory, call, nth) {
                break;
            }

            // Without the backup, a node starts only if the restore is complete or has stored nothing.
            let data = directory.join("data");
            let database = Tally::open(directory.join("database"));

            if data.exists() {
                let copied = Command::new("cp").arg("-R").arg(&data).arg(directory.join("copy")).status();
                assert!(copied.unwrap().success());
                let has_begun = data.join("journal-0").exists() || !database.counts().is_empty();
                match K::start(config(&directory.join("copy")), &database.copy()) {
                    Ok(node) => assert!(counts_at_stop(&node) == complete || !has_begun, "{call} {nth}"),
                    Err(StartError::Backup(BackupError::Interrupted { .. })) => interrupted += 1,
                    Err(error) => panic!("{call} {nth}: {error}"),
                }
            }

            let node = match restore::<K>(directory) {
                Err(StartError::Backup(BackupError::NotNew { .. })) => K::start(config(&data), &database),
                restored => restored,
            };

            let node = node.unwrap_or_else(|error| panic!("{call} {nth}: {error}"));
            assert_eq!(retry(|| block_on(node.read(K::counts)).ok()), complete, "{call} {nth}");

            retry(|| block_on(K::write(&node, session, number, "kept".into())).ok());
            assert_eq!(counts_at_stop(&node), complete, "{call} {nth}");
        }
    }

    assert!(interrupted > 10, "only {interrupted} kills have interrupted the restore");
}

/// A backup with one write, and that write's session and number.
struct BackupWithWrite {
    backup: Vec<u8>,
    session: u64,
    number: u64,
}

/// Rescues a node whose write is only in the WAL, because the database has lost it in a power failure.
fn rescue<K: Kind>() -> BackupWithWrite {
    let directory = tempfile::tempdir().unwrap();
    let database = Tally::default();
    let config = config(directory.path());
    let node = K::start(config.clone(), &database).unwrap();
    let (session, number) = retry(|| K::open_session(&node));
    retry(|| block_on(K::write(&node, session, number + 1, "kept".into())).ok());
    database.lose_power(|| drop(block_on(node.stop())));
    BackupWithWrite { backup: K::rescue(&config, &database).file, session, number: number + 1 }
}

/// Runs the restore in a process that is killed when one of its threads makes this system call for the `nth`
/// time.
fn is_killed<K: Kind>(directory: &Path, call: &str, nth: u32) -> bool {
    let mut strace = Command::new("strace");
    let child = child(type_name::<K>());
    strace.arg("-f").arg(format!("-etrace={call}")).arg(format!("-einject={call}:signal=KILL:when={nth}"));
    strace.arg(child.get_program()).arg(directory);
    strace.envs(child.get_envs().filter_map(|(name, value)| Some((name, value?))));

    let output = strace.output().expect("strace");
    assert!(
        output.status.success() || String::from_utf8_lossy(&output.stderr).contains("killed by SIGKILL"),
        "{output:?}"
    );

    !output.status.success()
}

fn restore<K: Kind>(directory: &Path) -> Result<Node<K>, StartError> {
    let backup = fs::read(directory.join("backup")).unwrap();
    let database = directory.join("database");
    K::restore(&backup, config(&directory.join("data")), &Tally::open(database))
}

fn config(data: &Path) -> Config {
    quick(Config::new("killed", 1, data, [(1, "127.0.0.1:0")]).unwrap())
}

fn counts_at_stop<K: Kind>(node: &Node<K>) -> Counts {
    let counts = retry(|| block_on(node.read(K::counts)).ok());
    block_on(node.stop()).unwrap();
    counts
}
