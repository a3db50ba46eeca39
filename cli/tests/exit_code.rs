//! The exit codes that the command documents.

pub(crate) const SUCCESS: i32 = 0;
/// The command has failed, or its options contradict each other.
pub(crate) const FAILURE: i32 = 1;
/// A history, a log or a simulation violates the property that was checked.
pub(crate) const VIOLATION: i32 = 1;
/// The arguments cannot be parsed.
pub(crate) const USAGE: i32 = 2;
/// A check found no violation, but could not reach a verdict.
pub(crate) const UNKNOWN: i32 = 2;
/// An input cannot be read or understood, or an output cannot be written.
pub(crate) const BAD_INPUT: i32 = 3;
/// The user has pressed Ctrl-C.
#[cfg(unix)]
pub(crate) const INTERRUPTED: i32 = 130;
