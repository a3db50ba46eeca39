//! Lets the executor check that the key in a report of `Script::complete` belongs to the named step.
//!
//! The script cannot check that: a key does not show its plan, and the position of a step can depend on the
//! input. `Report::Done` has no field for the name, so the name precedes the result. It is never stored.

use bytes::Bytes;

/// No result of a script's function begins like this.
const PREFIX: &[u8] = b"\xffquorate: the result of step ";
/// No UTF-8 text contains this byte.
const END_OF_NAME: u8 = 0xff;

/// Puts the name of a step before its result.
#[cfg(feature = "serde")]
pub(super) fn with_name(step: &str, result: &[u8]) -> Bytes {
    [PREFIX, step.as_bytes(), &[END_OF_NAME], result].concat().into()
}

/// The name of the step and its result, if these bytes were made by `with_name`.
pub(super) fn split_name(bytes: &Bytes) -> Option<(&[u8], Bytes)> {
    let rest = bytes.strip_prefix(PREFIX)?;
    let end = rest.iter().position(|byte| *byte == END_OF_NAME)?;
    Some((&rest[..end], bytes.slice_ref(&rest[end + 1..])))
}
