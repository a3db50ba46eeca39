//! The exit codes of the subcommands that check or analyze files.

/// A history or a log violates the property that was checked.
pub const VIOLATION: u8 = 1;
/// The check found no violation, but could not reach a verdict.
pub const UNKNOWN: u8 = 2;
/// An input cannot be read or understood, or an output cannot be written.
pub const BAD_INPUT: u8 = 3;
