//! Checks that snapshots can be read back. Otherwise a node would lose its state at the next restart.

use alloc::format;

use bytes::Bytes;

use crate::{StateMachine, Unreadable, read_state, write_state};

/// A snapshot round trip: writes a state as a snapshot and restores it from that, as a node does after a
/// restart.
///
/// Call it in a test of your own state machine, with every field populated, and check that the state is
/// unchanged. `quorate-service` does it once with the state that it is started with.
///
/// # Errors
/// If the snapshot cannot be written or read. For the usual causes, see [`StateMachine::snapshot`].
pub fn read_back<S: StateMachine>(state: &mut S) -> Result<(), Unreadable> {
    let parts = write_state(state, 1 << 20)?;
    read_state(state, &parts)
}

/// Checks a snapshot before the log is compacted, if the state machine can create an empty state for that.
pub(crate) fn check<S: StateMachine>(state: &S, parts: &[Bytes]) -> Result<(), Unreadable> {
    let Some(mut empty) = state.empty() else { return Ok(()) };
    let read = read_state(&mut empty, parts);
    read.map_err(|error| Unreadable::because(format!("its snapshot cannot be read back: {error}")))
}
