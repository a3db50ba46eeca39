//! Checks of all clocks except vector clocks.

pub(crate) mod bloom;
pub(crate) mod execution;
pub(crate) mod hlc;
pub(crate) mod itc;
pub(crate) mod lamport;
pub(crate) mod system;

/// Converts a number, which is always small in these tests.
pub(crate) fn count(number: usize) -> u64 {
    u64::try_from(number).unwrap_or(u64::MAX)
}
