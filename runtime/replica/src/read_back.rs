//! Checks that snapshots can be read back. Otherwise a node would lose its state at the next restart.

use alloc::{format, string::String, vec::Vec};

use bytes::Bytes;

use crate::{
    SnapshotWriter, StateMachine, Unreadable,
    misread::{Encoded, USUAL_CAUSES, is_accident},
    offline::{read_all, write_all},
    read_state,
    shape::Shape,
    write_state,
};

const PART_BYTES: usize = 1 << 20;

pub(crate) const UNREAD_VALUES: &str = "`restore` has not read every value that `snapshot` has written, so a restart \
    may lose data: read each value in the order of writing, and drop those that you do not need";

/// A snapshot round trip: writes a state as a snapshot and restores it from that, as a node does after a
/// restart.
///
/// Call it in a test of your own state machine, with every field and enum variant in use, and check that the
/// state is unchanged. It cannot notice a field that `snapshot` does not write. It calls `snapshot` several
/// times, and may pass a truncated snapshot to `restore`.
///
/// # Errors
/// - If the snapshot cannot be written or read, or a value is read as another one. For the usual causes, see
///   [`StateMachine::snapshot`].
/// - If `restore` leaves a value of [`SnapshotWriter::write`] unread, and does not take it from
///   [`parts`](crate::SnapshotReader::parts) either. A value counts as taken only if `restore` fails or
///   gives another state without it, so do not test with default values.
pub fn read_back<S: StateMachine>(state: &mut S) -> Result<(), Unreadable> {
    let trip = RoundTrip::of(state)?;
    if trip.has_unread_values && !trip.needs_unread_bytes(state)? {
        return Err(Unreadable::because(UNREAD_VALUES));
    }
    if trip.is_misread(state)? {
        return Err(Unreadable::because(misread_value()));
    }
    Ok(())
}

/// Like [`read_back`], but calls `restore` only once, and returns a warning for what may be intended.
///
/// # Errors
/// If the snapshot cannot be written or read.
pub fn check_initial_state<S: StateMachine>(state: &mut S) -> Result<Option<String>, Unreadable> {
    let trip = RoundTrip::of(state)?;
    if trip.has_unread_values {
        Ok(Some(UNREAD_VALUES.into()))
    } else if trip.written != trip.read {
        Ok(Some(misread_value()))
    } else {
        Ok(None)
    }
}

/// Checks a snapshot before the log is compacted, if the state machine can create an empty state for that.
/// Returns the number of unread bytes.
pub(crate) fn check<S: StateMachine>(state: &S, parts: &[Bytes]) -> Result<usize, Unreadable> {
    let Some(mut empty) = state.empty() else { return Ok(0) };
    let read = read_all(&mut empty, parts);
    read.map_err(|error| Unreadable::because(format!("its snapshot cannot be read back: {error}")))
}

fn misread_value() -> String {
    format!("a value in the snapshot is restored as another value; {USUAL_CAUSES}")
}

/// What writing and restoring a state has shown. Its methods leave the state as that has left it.
struct RoundTrip {
    parts: Vec<Bytes>,
    unread_bytes: usize,
    has_unread_values: bool,
    written: Option<Shape>,
    read: Option<Shape>,
}

impl RoundTrip {
    fn of<S: StateMachine>(state: &mut S) -> Result<Self, Unreadable> {
        let mut writer = SnapshotWriter::new(PART_BYTES, usize::MAX);
        let parts = write_all(state, &mut writer)?;
        let written = shape_of(state);

        let unread_bytes = read_all(state, &parts)?;
        let has_unread_values = writer.has_value_in_last(unread_bytes);
        Ok(Self { parts, unread_bytes, has_unread_values, written, read: shape_of(state) })
    }

    /// Whether `restore` gets the unread bytes in another way, so that it fails or restores something else
    /// without them. A reader cannot record that: `parts` is a `const fn` on `&self`.
    fn needs_unread_bytes<S: StateMachine>(&self, state: &mut S) -> Result<bool, Unreadable> {
        let mut truncated = self.parts.clone();
        let mut excess = self.unread_bytes;
        for part in truncated.iter_mut().rev() {
            let cut = excess.min(part.len());
            part.truncate(part.len() - cut);
            excess -= cut;
        }

        let with = sorted_bytes(state)?;
        let without = read_state(state, &truncated).and_then(|()| sorted_bytes(state));
        read_state(state, &self.parts)?;
        Ok(without != Ok(with))
    }

    fn is_misread<S: StateMachine>(&self, state: &mut S) -> Result<bool, Unreadable> {
        let (Some(written), Some(read)) = (self.written, self.read) else { return Ok(false) };
        if written == read {
            return Ok(false);
        }

        let written = Encoded { shape: written, bytes: self.parts.concat() };
        let read = Encoded { shape: read, bytes: write_state(state, PART_BYTES)?.concat() };
        let is_misread = is_accident(&written, &read, &mut || {
            let parts = write_state(state, PART_BYTES).ok()?;
            read_state(state, &parts).ok()?;
            shape_of(state)
        });

        read_state(state, &self.parts)?;
        Ok(is_misread)
    }
}

fn shape_of<S: StateMachine>(state: &mut S) -> Option<Shape> {
    let mut writer = SnapshotWriter::for_shape(PART_BYTES);
    write_all(state, &mut writer).ok()?;
    writer.shape()
}

/// The bytes of a snapshot, in an order that does not depend on that of hash tables.
fn sorted_bytes<S: StateMachine>(state: &mut S) -> Result<Vec<u8>, Unreadable> {
    let mut bytes = write_state(state, PART_BYTES)?.concat();
    bytes.sort_unstable();
    Ok(bytes)
}
