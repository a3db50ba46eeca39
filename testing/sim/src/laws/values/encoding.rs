use core::hash::{Hash, Hasher as _};

use quickcheck::{Arbitrary as _, Gen};
use siphasher::sip::SipHasher13;

use super::{Values, cases, ensure};
use crate::laws::{Finding, below};

/// Values with a canonical encoding: exactly one per value.
pub trait Coded: Values<Value: Hash> {
    /// Encodes a value.
    fn encode(&self, value: &Self::Value) -> Vec<u8>;

    /// Decodes a value; `None` if the bytes are not valid.
    fn decode(&self, bytes: &[u8]) -> Option<Self::Value>;

    /// An equal value that was constructed differently: in another order, with a change that was reverted, or
    /// merged with something that it already contained. The default encodes and decodes the value.
    fn remade(&self, _g: &mut Gen, value: &Self::Value) -> Self::Value {
        self.decode(&self.encode(value)).unwrap_or_else(|| value.clone())
    }
}

/// A value survives a round trip through its encoding.
///
/// # Errors
/// Returns the value for which this fails.
pub fn encodings_return<V: Coded>(values: &V, g: &mut Gen) -> Result<Finding, String> {
    cases(g, |g| {
        let value = values.value(g);
        let decoded = values.decode(&values.encode(&value));
        ensure(decoded.as_ref() == Some(&value), || format!("{value:?} round-trips to {decoded:?}"))?;
        Ok(true)
    })
}

/// Two values have the same encoding if and only if they are equal. A value that was made in another way is
/// equal.
///
/// # Errors
/// Returns the values for which this fails.
pub fn equal_values_encode_alike<V: Coded>(values: &V, g: &mut Gen) -> Result<Finding, String> {
    cases(g, |g| {
        let (value, remade_value) = equal_pair(values, g)?;
        let other = values.near(g, &value);
        for other in [remade_value, other] {
            let equal = value == other;
            let alike = values.encode(&value) == values.encode(&other);
            ensure(equal == alike, || {
                format!("{value:?} and {other:?}: equal values: {equal}, equal encodings: {alike}")
            })?;
        }

        Ok(true)
    })
}

/// Equal values have equal hashes.
///
/// # Errors
/// Returns the values for which this fails.
pub fn equal_values_hash_alike<V: Coded>(values: &V, g: &mut Gen) -> Result<Finding, String> {
    cases(g, |g| {
        let (value, remade_value) = equal_pair(values, g)?;
        let other = values.near(g, &value);
        for other in [remade_value, other].into_iter().filter(|other| *other == value) {
            ensure(hash(&value) == hash(&other), || {
                format!("{value:?} and {other:?} are equal and hash to different values")
            })?;
        }
        Ok(true)
    })
}

/// Decoding never panics, whatever the bytes are. A decoded value can be encoded and decoded again.
///
/// # Errors
/// Returns the bytes for which this fails.
pub fn decoding_is_total<V: Coded>(values: &V, g: &mut Gen) -> Result<Finding, String> {
    cases(g, |g| {
        let bytes = corrupted(values, g);
        let Some(value) = values.decode(&bytes) else { return Ok(true) };
        let decoded = values.decode(&values.encode(&value));
        ensure(decoded.as_ref() == Some(&value), || {
            format!("{bytes:02x?} decode to {value:?}, which round-trips to {decoded:?}")
        })?;
        Ok(true)
    })
}

/// Only a value's canonical encoding decodes to it. Padding, trailing bytes, explicit zeros and other orders
/// are rejected.
///
/// # Errors
/// Returns the bytes that were accepted.
pub fn decoding_is_strict<V: Coded>(values: &V, g: &mut Gen) -> Result<Finding, String> {
    cases(g, |g| {
        let bytes = corrupted(values, g);
        let Some(value) = values.decode(&bytes) else { return Ok(true) };
        let own = values.encode(&value);
        ensure(own == bytes, || format!("{bytes:02x?} decode to {value:?}, which encodes as {own:02x?}"))?;
        Ok(true)
    })
}

/// A value, and an equal one that was constructed differently.
fn equal_pair<V: Coded>(values: &V, g: &mut Gen) -> Result<(V::Value, V::Value), String> {
    let value = values.value(g);
    let remade_value = values.remade(g, &value);
    ensure(remade_value == value, || format!("{value:?}, constructed differently, is {remade_value:?}"))?;
    Ok((value, remade_value))
}

/// Bytes at the boundaries of lengths, signs and variable-length integers.
const BOUNDARY_BYTES: [u8; 4] = [0, 1, 0x80, 0xff];

/// An encoding with a byte changed, inserted, removed or repeated, or truncated or extended; or random bytes.
fn corrupted<V: Coded>(values: &V, g: &mut Gen) -> Vec<u8> {
    let value = values.value(g);
    let mut bytes = values.encode(&value);
    for _ in 0..=below(g, 2) {
        let at = usize::try_from(below(g, bytes.len() as u64)).unwrap_or(0);
        let random_byte = u8::arbitrary(g);
        match below(g, 8) {
            0 => bytes.truncate(at),
            1 => bytes.insert(at, random_byte),
            2 => bytes.push(if below(g, 2) == 0 { 0 } else { random_byte }),
            3 if at < bytes.len() => {
                bytes.remove(at);
            }
            4 => bytes.extend_from_within(at..),
            5 => bytes = (0..below(g, 24)).map(|_| u8::arbitrary(g)).collect(),
            6 if at < bytes.len() => {
                bytes[at] = BOUNDARY_BYTES[usize::from(random_byte) % BOUNDARY_BYTES.len()];
            }
            _ if at < bytes.len() => bytes[at] ^= 1 << (random_byte % 8),
            _ => {}
        }
    }

    bytes
}

fn hash(value: &impl Hash) -> u64 {
    let mut hasher = SipHasher13::new();
    value.hash(&mut hasher);
    hasher.finish()
}
