//! Child processes and clusters of them, `main` functions, round trips, narrow links, digests and random choices for
//! quorate's own tests. This is not part of the API.
//!
//! It adds no dependency, so users of this crate build nothing more for it.
#![expect(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    clippy::panic,
    clippy::unwrap_used,
    reason = "tests wait for real processes, and fail by panicking"
)]

mod cluster;
mod command;
pub mod formats;
mod narrow_links;
mod process;
mod random;
mod runner;

use std::{
    env, fs,
    io::Read as _,
    net::{TcpListener, TcpStream},
    path::Path,
    process::{Command, ExitCode, Termination, exit},
    sync::LazyLock,
    thread,
    time::{Duration, Instant},
};

#[cfg(unix)]
pub use self::command::command_with_default_signals;
pub use self::{
    cluster::Cluster,
    command::command,
    narrow_links::NarrowLinks,
    process::{Process, assert_rejected},
    random::{pick, shuffle},
    runner::{Test, filter, test},
};
pub use crate::{
    __encode_with_postcard as encode_with_postcard, __run_tests as run_tests, __tests as tests,
    laws::harness::digest,
};

/// The limit of each wait. Only a failing test reaches it.
pub const TIMEOUT: Duration = Duration::from_secs(180);
/// The pause between two polls, which leaves the CPU to the processes that a test waits for.
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// The environment variable with the role of a child.
const ROLE: &str = "QUORATE_TEST_ROLE";
/// The environment variable with the address of a socket that closes when the test exits. Standard input
/// cannot serve for this, because examples read it.
const PARENT: &str = "QUORATE_TEST_PARENT";

/// A command that runs this test program again, whose `main` calls [`run_if_child`] with the same role.
pub fn child(role: &str) -> Command {
    static ADDRESS: LazyLock<String> = LazyLock::new(|| {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap().to_string();
        thread::spawn(move || {
            for mut child in listener.incoming().flatten() {
                thread::spawn(move || child.read(&mut [0]));
            }
        });
        address
    });

    let mut command = command(env::current_exe().unwrap());
    command.env(ROLE, role).env(PARENT, &*ADDRESS);
    command
}

/// If this process is a [`child`] with this role, calls `main` with its arguments and exits. It also exits
/// when the test does, even if that is killed.
pub fn run_if_child<T: Termination>(role: &str, main: impl FnOnce(&[&str]) -> T) {
    if env::var(ROLE).is_ok_and(|own_role| own_role == role) {
        exit_with_parent();
        let arguments: Vec<_> = env::args().skip(1).collect();
        let code = main(&arguments.iter().map(String::as_str).collect::<Vec<_>>()).report();
        exit((code != ExitCode::SUCCESS).into());
    }
}

fn exit_with_parent() {
    let mut parent = TcpStream::connect(env::var(PARENT).unwrap()).unwrap();
    thread::spawn(move || {
        let _ = parent.read(&mut [0]);
        exit(1);
    });
}

/// Polls until `condition` returns a value. Prefer to wait for output where there is some.
#[track_caller]
pub fn eventually<T>(what: &str, mut condition: impl FnMut() -> Option<T>) -> T {
    let start = Instant::now();
    loop {
        if let Some(found) = condition() {
            return found;
        }
        assert!(start.elapsed() < TIMEOUT, "timed out waiting for: {what}");
        thread::sleep(POLL_INTERVAL);
    }
}

/// Copies the files and subdirectories of `from` into `to`, which it creates if necessary.
pub fn copy_directory(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    for entry in fs::read_dir(from).unwrap().map(Result::unwrap) {
        let target = to.join(entry.file_name());
        if entry.path().is_dir() {
            copy_directory(&entry.path(), &target);
        } else {
            fs::copy(entry.path(), target).unwrap();
        }
    }
}
