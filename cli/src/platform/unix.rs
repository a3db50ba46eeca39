//! Linux, macOS and other Unix systems.

use std::{
    env,
    ffi::OsStr,
    fs::{self, DirBuilder, File},
    io,
    os::unix::{
        fs::DirBuilderExt as _,
        net::{SocketAddr, UnixDatagram},
        process::ExitStatusExt as _,
    },
    path::Path,
    process::{Command, ExitStatus},
};

use rustix::{
    fs::{Stat, fstat},
    process::{Pid, Resource, Rlimit, Signal, getrlimit, kill_process, setrlimit},
};
pub(crate) use tokio::signal::unix::{Signal as Hangup, Signal as Terminate};
use tokio::signal::unix::{SignalKind, signal};

/// The shell command that kills the process whose id follows.
pub(crate) const KILL: &str = "kill -9";
/// Whether [`set_paused`] has an effect.
pub(crate) const CAN_PAUSE: bool = true;
/// Whether [`create_private_directory`] and temporary files keep other users out.
pub(crate) const RESTRICTS_ACCESS: bool = true;

/// The bit of SIGHUP, signal 1, in a signal mask of `/proc`.
const SIGHUP_BIT: u64 = 1;

/// Catches SIGTERM.
pub(crate) fn terminate() -> io::Result<Terminate> {
    signal(SignalKind::terminate())
}

/// Catches SIGHUP, unless it is ignored: `nohup` starts programs that way, and a handler would undo it.
pub(crate) fn hangup() -> io::Result<Option<Hangup>> {
    let is_fatal = hangup_is_fatal_in_procfs().unwrap_or_else(|| hangup_kills(Command::new("/bin/sh")));
    is_fatal.then(|| signal(SignalKind::hangup())).transpose()
}

/// Whether SIGHUP would kill this process, according to `/proc`. Returns `None` on systems other than Linux.
fn hangup_is_fatal_in_procfs() -> Option<bool> {
    let status = fs::read_to_string("/proc/self/status").ok()?;
    let hex_mask = status.lines().find_map(|line| line.strip_prefix("SigIgn:"))?;
    let ignored_signals = u64::from_str_radix(hex_mask.trim(), 16).ok()?;
    Some(ignored_signals & SIGHUP_BIT == 0)
}

/// Whether SIGHUP kills this shell. A child inherits ignored signals, so the result also holds for this
/// process. Asking the system directly would need unsafe code.
fn hangup_kills(mut shell: Command) -> bool {
    let output = shell.args(["-c", "kill -HUP $$"]).output();
    output.is_ok_and(|output| output.status.signal() == Some(Signal::HUP.as_raw()))
}

/// Keeps the terminal's Ctrl-C from reaching the child.
pub(crate) fn use_own_process_group(command: &mut tokio::process::Command) {
    command.process_group(0);
}

/// Sends SIGSTOP or SIGCONT.
pub(crate) fn set_paused(pid: u32, is_paused: bool) {
    if let Some(pid) = i32::try_from(pid).ok().and_then(Pid::from_raw) {
        // The process may have exited already.
        let _ = kill_process(pid, if is_paused { Signal::STOP } else { Signal::CONT });
    }
}

/// The signal that has terminated a process, if any.
pub(crate) fn fatal_signal(status: ExitStatus) -> Option<i32> {
    status.signal()
}

/// Quotes an argument, if a shell needs that.
pub(crate) fn shell_word(word: &str) -> String {
    let is_plain = |character: char| character.is_ascii_alphanumeric() || "/.:=_-+,@".contains(character);
    if !word.is_empty() && word.chars().all(is_plain) {
        return word.to_owned();
    }
    format!("'{}'", word.replace('\'', r"'\''"))
}

/// Raises the soft limit on open files to the hard limit, because each client needs a file descriptor. The
/// usual soft limit of 1,024, or 256 on macOS, exists only for programs that use `select`.
pub(crate) fn raise_open_files_limit() {
    /// Some versions of macOS reject a higher soft limit, although the hard one is infinite.
    const OPEN_MAX: u64 = 10_240;

    let limit = getrlimit(Resource::Nofile);
    let raise_to = |current| setrlimit(Resource::Nofile, Rlimit { current, ..limit });
    if raise_to(limit.maximum).is_err() && limit.current.is_some_and(|current| current < OPEN_MAX) {
        // If this fails too, the node accepts fewer clients and logs a warning.
        let _ = raise_to(Some(OPEN_MAX));
    }
}

/// Creates a directory and its missing parents, for their owner only.
pub(crate) fn create_private_directory(directory: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(directory)
}

/// Whether this regular file may be the one that standard output goes to. It is opened, because on macOS the
/// path `/dev/stdout` has a device number of its own.
pub(crate) fn may_be_stdout(file: &Path) -> bool {
    let id = |file: Stat| (file.st_dev, file.st_ino);
    File::open(file).map_or(true, |file| fstat(file).map(id) == fstat(io::stdout()).map(id))
}

/// Sends the state of the node to the service manager, if that has asked for it: `Type=notify` in a unit file
/// of systemd.
pub(crate) fn notify(state: &str) {
    let Some(socket) = env::var_os("NOTIFY_SOCKET").filter(|socket| !socket.is_empty()) else { return };
    let sent = address(&socket).and_then(|to| UnixDatagram::unbound()?.send_to_addr(state.as_bytes(), &to));
    if let Err(error) = sent {
        crate::terminal::eprint(format_args!("warning: {state} cannot be sent to NOTIFY_SOCKET: {error}"));
    }
}

/// Parses the value of `NOTIFY_SOCKET`: a path, or `@` and a name in the abstract namespace of Linux.
fn address(socket: &OsStr) -> io::Result<SocketAddr> {
    #[cfg(target_os = "linux")]
    if let Some(name) = socket.as_encoded_bytes().strip_prefix(b"@") {
        use std::os::linux::net::SocketAddrExt as _;
        return SocketAddr::from_abstract_name(name);
    }
    SocketAddr::from_pathname(socket)
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::{hangup_is_fatal_in_procfs, hangup_kills, shell_word};

    #[test]
    fn a_shell_reveals_whether_hangups_are_ignored() {
        let mut ignoring = Command::new("/bin/sh");
        ignoring.args(["-c", r#"trap '' HUP; exec /bin/sh "$@""#, "sh"]);
        assert!(!hangup_kills(ignoring));
        // The tests themselves may run under `nohup`.
        if let Some(is_fatal) = hangup_is_fatal_in_procfs() {
            assert_eq!(hangup_kills(Command::new("/bin/sh")), is_fatal);
        }
    }

    #[test]
    fn words_survive_a_shell() {
        assert_eq!(shell_word("1=127.0.0.1:7101"), "1=127.0.0.1:7101");
        assert_eq!(shell_word("my data"), "'my data'");
        assert_eq!(shell_word("it's"), r"'it'\''s'");
    }
}
