//! Until its first snapshot, a cluster's state is its log applied to the initial state. A program with another initial state
//! would give the same commands other effects. So the first command carries that state, and each node that applies the
//! command compares it with its own.

use alloc::{format, vec::Vec};

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::{
    Encoding, SnapshotReader, StateMachine, Unreadable, encoding::named, named_envelope::with_initial_state,
    offline::write_state_as, read_state,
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

/// Compares a state to which no command was applied with the one that the first command carries.
pub(crate) fn compare<S: StateMachine>(
    state: &mut S,
    stored: &[u8],
    part_bytes_max: usize,
) -> Result<(), Unreadable> {
    let own = write_state_as(Encoding::Names, state, part_bytes_max)?;
    let original = match postcard::from_bytes(stored).map_err(Unreadable::from_postcard)? {
        Stored::Checksum(sum) if sum == checksum(&own)? => return Ok(()),
        Stored::Checksum(_) => return Err(Unreadable::because("its checksum differs")),
        Stored::Snapshot(original) if original == own => return Ok(()),
        Stored::Snapshot(original) => original,
    };

    // This gives new fields their defaults. The node continues with this state, because raw bytes cannot be compared.
    read_state(state, &original)?;
    let original = write_state_as(Encoding::Names, state, part_bytes_max)?;

    let own = Content::of(&own).values;
    let original = Content::of(&original).values;
    if own.len() != original.len() {
        return Err(Unreadable::because("its snapshot has another number of values"));
    }
    for (own, original) in own.iter().zip(&original) {
        if let Some(what) = named::lost(original, own)?.or(named::lost(own, original)?) {
            return Err(Unreadable::because(format!("{what} differs")));
        }
    }
    Ok(())
}

/// A checksum that does not depend on the order of hash tables, nor on fields that are `None`.
fn checksum(parts: &[Bytes]) -> Result<u64, Unreadable> {
    let Content { values, rest } = Content::of(parts);
    let mut sum = rest.iter().flatten().map(|byte| u64::from(*byte)).sum::<u64>();
    for value in values {
        sum = sum.rotate_left(1).wrapping_add(named::checksum(&value)?);
    }
    Ok(sum)
}

/// A snapshot with names, as far as it can be read without its state machine.
struct Content {
    values: Vec<Vec<u8>>,
    /// All from the first raw bytes on.
    rest: Vec<Bytes>,
}

impl Content {
    fn of(parts: &[Bytes]) -> Self {
        let mut from = SnapshotReader::new(parts);
        let mut values = Vec::new();
        loop {
            let mut next = from.clone();
            let Ok((Encoding::Names, slices)) = next.take_value() else {
                return Self { values, rest: from.unread_parts() };
            };
            values.push(slices.concat());
            from = next;
        }
    }
}
