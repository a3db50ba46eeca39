//! What differs between operating systems: signals, child processes, permissions, the shell. The modules
//! `unix` and `windows` define the same names.

#[cfg(unix)]
mod unix;
#[cfg(windows)]
mod windows;

pub(crate) use quorate_tools::platform::{CtrlC, ctrl_c};

#[cfg(unix)]
pub(crate) use self::unix::*;
#[cfg(windows)]
pub(crate) use self::windows::*;
