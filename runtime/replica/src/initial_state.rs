//! Until its first snapshot, a cluster's state is its log applied to the initial state. A program with another initial state
//! would give the same commands other effects. So the first command carries that state, and each node restores it before it
//! applies the command. A state that is too large for that is replaced by its checksum, which rejects any other.

use alloc::vec::Vec;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::{
    Broken, Encoding, SnapshotReader, StateMachine, Unreadable, encoding::named,
    named_envelope::with_initial_state, offline::write_state_as, read_state, snapshot::PART_BYTES,
};

/// It is stored, so add new variants at the end.
#[derive(Serialize, Deserialize)]
enum Stored {
    Snapshot(Vec<Bytes>),
    /// For a snapshot that does not fit into an entry.
    Checksum(u64),
}

/// The encoded forms of an initial state, the most exact one first.
#[derive(Clone, Debug)]
pub(crate) struct InitialState {
    forms: Vec<Bytes>,
    /// The limit for an entry with the state.
    bytes_max: usize,
}

impl InitialState {
    pub(crate) fn new(snapshot: &[Bytes], config: &quorate_raft::Config) -> Self {
        let bytes_max = config.proposal_bytes_max.min(config.log_bytes_max / 2);

        let mut forms = Vec::new();
        if snapshot.iter().map(Bytes::len).sum::<usize>() <= bytes_max {
            forms.push(Stored::Snapshot(snapshot.to_vec()));
        }
        forms.extend(checksum(snapshot).map(Stored::Checksum));
        Self { forms: forms.iter().flat_map(postcard::to_vec).map(Bytes::from).collect(), bytes_max }
    }

    /// Adds the most exact form that fits to an entry with names.
    pub(crate) fn add_to(&self, entry: Bytes) -> Bytes {
        let mut longer = self.forms.iter().filter_map(|form| with_initial_state(&entry, form));
        longer.find(|longer| longer.len() <= self.bytes_max).unwrap_or(entry)
    }
}

/// Replaces a state to which no command was applied by the one that the first command carries.
pub(crate) fn restore<S: StateMachine>(
    state: &mut S,
    stored: &[u8],
    part_bytes_max: usize,
) -> Result<(), Broken> {
    let stored =
        postcard::from_bytes(stored).map_err(|why| Broken::Snapshot(Unreadable::from_postcard(why)))?;
    match stored {
        Stored::Snapshot(original) => {
            // An equal state stays, with the fields that its snapshot omits.
            let own = write_state_as(Encoding::Names, state, part_bytes_max);
            if own.is_ok_and(|own| own == original) {
                return Ok(());
            }
            read_state(state, &original).map_err(Broken::Snapshot)
        }
        Stored::Checksum(original) => {
            if checksum_of_state(state).map_err(Broken::InitialState)? == original {
                return Ok(());
            }
            Err(Broken::InitialState(Unreadable::because(
                "it was too large for the log, and its checksum differs",
            )))
        }
    }
}

/// The checksum that a log has in place of a large initial state. It does not depend on [`StateMachine::ENCODING`].
///
/// # Errors
/// If names cannot store the state.
pub fn checksum_of_state<S: StateMachine>(state: &mut S) -> Result<u64, Unreadable> {
    checksum(&write_state_as(Encoding::Names, state, PART_BYTES)?)
}

/// A checksum that does not depend on the order of hash tables, nor on fields that are `None`.
fn checksum(parts: &[Bytes]) -> Result<u64, Unreadable> {
    let mut from = SnapshotReader::new(parts);
    let mut values = Vec::new();
    loop {
        let mut next = from.clone();
        let Ok((Encoding::Names, slices)) = next.take_value() else { break };
        values.push(named::checksum(&slices.concat())?);
        from = next;
    }

    // Only the state machine can read what follows the first raw bytes.
    let raw = from.unread_parts().iter().flatten().map(|byte| u64::from(*byte)).sum::<u64>();
    Ok(values.into_iter().fold(raw, |sum, value| sum.rotate_left(1).wrapping_add(value)))
}
