//! Detects a value whose bytes decode as another value.
//!
//! An omitted field or a skipped variant makes postcard misread a value, which changes the value's [`Shape`].
//! So can a conversion that the program intends, such as `serde(from)`; but further round trips then end at
//! a stable value that omits the same fields, whereas a misread variant moves on until it cannot be decoded.

use alloc::{format, string::String, vec::Vec};

use serde::{Serialize, de::DeserializeOwned};

use crate::{applier::without_panic, shape::Shape};

pub(crate) const USUAL_CAUSES: &str = "it is stored by position, where the usual causes are serde_json::Value, Decimal, a skipped \
    enum variant that is not the last, and serde's attributes skip_serializing_if, tag, untagged and flatten";

struct Encoded {
    shape: Shape,
    bytes: Vec<u8>,
}

/// Judges a round trip that has changed a shape. `next_trip` makes one more, and returns the shape after it.
fn is_accident(written: &Encoded, read: &Encoded, next_trip: &mut dyn FnMut() -> Option<Shape>) -> bool {
    if has_shifted_fields(written, read) {
        return true;
    }
    let Some(stable) = stable_shape(read.shape, next_trip) else { return true };

    // A field that is never read stays omitted, unless a conversion drops the values that have it. A default
    // for a missing last field makes the encoding longer. Any other omitted field that gets a value has taken
    // it from the bytes of its neighbors.
    let is_filled =
        written.shape.omits_other_fields_than(stable) && written.shape.may_omit_a_field_of(stable);
    is_filled && read.bytes.len() <= written.bytes.len()
}

/// The shape that round trips no longer change. It can take several, because a migration may advance by one
/// version per decoding.
fn stable_shape(mut shape: Shape, next_trip: &mut dyn FnMut() -> Option<Shape>) -> Option<Shape> {
    const TRIPS_MAX: usize = 32;

    for _ in 0..TRIPS_MAX {
        let next = next_trip()?;
        if next == shape {
            return Some(shape);
        }
        shape = next;
    }
    None
}

/// Whether the same bytes now fill other fields, because one was omitted.
fn has_shifted_fields(written: &Encoded, read: &Encoded) -> bool {
    if written.shape.omitted != read.shape.omitted || written.shape.variants == read.shape.variants {
        // The bytes of a hash table may be in another order.
        return written.bytes.len() == read.bytes.len();
    }

    // A conversion to another variant often keeps the length.
    let may_omit_fields = written.shape.omitted > 0 || written.shape.tuples != read.shape.tuples;
    may_omit_fields && written.bytes == read.bytes
}

/// Whether `read`, which was decoded from the bytes of `written`, is another value.
#[inline]
pub fn is_misread<T: Serialize + DeserializeOwned>(written: &T, read: &T) -> bool {
    let Some(shape) = shape_at_risk(written) else { return false };
    is_shape_misread(shape, || postcard::to_vec(written).unwrap_or_default(), read)
}

/// Whether `bytes`, the encoding of `written`, decode as another value. It does not decode plain data.
#[inline]
pub(crate) fn would_be_misread<T: Serialize + DeserializeOwned>(written: &T, bytes: &[u8]) -> bool {
    let Some(shape) = shape_at_risk(written) else { return false };
    decode::<T>(bytes).is_some_and(|read| is_shape_misread(shape, || bytes.to_vec(), &read))
}

/// The shape of a value that could be misread. `None` for plain data.
#[inline]
pub(crate) fn shape_at_risk<T: Serialize>(value: &T) -> Option<Shape> {
    Shape::of(value).filter(|shape| !shape.is_plain())
}

/// Like [`is_misread`], given only the shape and the bytes of what was written.
#[inline]
pub(crate) fn is_shape_misread<T: Serialize + DeserializeOwned>(
    written: Shape,
    bytes: impl FnOnce() -> Vec<u8>,
    read: &T,
) -> bool {
    match Shape::of(read) {
        Some(shape) if shape != written => {
            fails_further_trips(&Encoded { shape: written, bytes: bytes() }, read, shape)
        }
        _ => false,
    }
}

#[cold]
fn fails_further_trips<T: Serialize + DeserializeOwned>(written: &Encoded, read: &T, shape: Shape) -> bool {
    let Ok(mut bytes) = postcard::to_vec(read) else { return false };
    let read = Encoded { shape, bytes: bytes.clone() };
    is_accident(written, &read, &mut || {
        let value = decode::<T>(&bytes)?;
        let shape = Shape::of(&value)?;
        bytes = postcard::to_vec(&value).ok()?;
        Some(shape)
    })
}

/// Whether a value can be encoded and decoded, and is not misread.
pub(crate) fn reads_back<T: Serialize + DeserializeOwned>(value: &T) -> bool {
    let Ok(bytes) = postcard::to_vec(value) else { return false };
    decode(&bytes).is_some_and(|read| !is_misread(value, &read))
}

fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Option<T> {
    match without_panic(|| postcard::take_from_bytes(bytes)) {
        Ok(Ok((value, []))) => Some(value),
        _ => None,
    }
}

/// The message for `what`, such as "a row", if it cannot be decoded or is misread.
pub(crate) fn not_readable(what: &str, type_name: &str) -> String {
    format!("{what} of the type {type_name} cannot be read back from its bytes: {USUAL_CAUSES}")
}
