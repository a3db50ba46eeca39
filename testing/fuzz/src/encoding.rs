//! How the targets for state machines read their inputs, and check the sizes of encodings.

use serde::{Serialize, de::DeserializeOwned};

/// The values in `bytes`. Invalid ones are skipped byte by byte.
pub(crate) fn values<T: DeserializeOwned>(mut bytes: &[u8]) -> impl Iterator<Item = T> {
    core::iter::from_fn(move || {
        while !bytes.is_empty() {
            if let Ok((value, rest)) = postcard::take_from_bytes(bytes) {
                bytes = rest;
                return Some(value);
            }
            bytes = &bytes[1..];
        }
        None
    })
}

pub(crate) fn encode<T: Serialize>(value: &T) -> Vec<u8> {
    postcard::to_vec(value).expect("an encoding has no limit")
}

pub(crate) fn check_encoding<T: Serialize>(value: &T, bound: usize) {
    let length = encode(value).len();
    assert!(length <= bound, "{length} bytes, bound by {bound}");
}
