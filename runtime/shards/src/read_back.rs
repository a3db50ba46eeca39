//! Checks a snapshot, which is about to become the only copy of the data.

use bytes::Bytes;
use quorate_replica::{Encoding, Unreadable, checks::write_state_as, read_state};

use crate::{Part, request::BYTES_MAX};

pub(crate) fn read_back<S: Part>(pieces: &[Bytes]) -> Result<(), Unreadable> {
    read_state(&mut S::default(), pieces)
        .map_err(|why| Unreadable::because(format!("its snapshot cannot be read back: {why}")))
}

/// Checks that `restore` agrees with `snapshot` for the initial state.
pub(crate) fn check_initial_state<S: Part>(encoding: Encoding) -> Result<(), Unreadable> {
    read_back::<S>(&write_state_as(encoding, &mut S::default(), BYTES_MAX)?)
}
