//! Windows. `unix.rs` documents each name.

use std::{fs, io, path::Path, process::ExitStatus};

use tokio::signal::windows::ctrl_close;
pub(crate) use tokio::signal::windows::{
    CtrlBreak as Terminate, CtrlClose as Hangup, ctrl_break as terminate,
};

pub(crate) const KILL: &str = "taskkill /F /PID";
pub(crate) const CAN_PAUSE: bool = false;
/// New files and directories inherit the access control list of their parent.
pub(crate) const RESTRICTS_ACCESS: bool = false;

/// Catches the closing of the console. The system then leaves the process a few seconds.
pub(crate) fn hangup() -> io::Result<Option<Hangup>> {
    ctrl_close().map(Some)
}

pub(crate) fn use_own_process_group(command: &mut tokio::process::Command) {
    const CREATE_NEW_PROCESS_GROUP: u32 = 0x200;
    command.creation_flags(CREATE_NEW_PROCESS_GROUP);
}

pub(crate) fn set_paused(_: u32, _: bool) {}

pub(crate) fn fatal_signal(_: ExitStatus) -> Option<i32> {
    None
}

/// Both cmd and PowerShell understand double quotes, and no path contains one.
pub(crate) fn shell_word(word: &str) -> String {
    let plain = |letter: char| letter.is_ascii_alphanumeric() || r"\/.:=_-+".contains(letter);
    if !word.is_empty() && word.chars().all(plain) { word.to_owned() } else { format!("\"{word}\"") }
}

pub(crate) fn raise_open_files_limit() {}

pub(crate) fn create_private_directory(directory: &Path) -> io::Result<()> {
    fs::create_dir_all(directory)
}

/// No regular file is another name for standard output.
pub(crate) fn may_be_stdout(_: &Path) -> bool {
    false
}

pub(crate) fn notify(_: &str) {}
