//! `rmp-serde` needs `std`. Without it, a node rejects every value with names.

pub(crate) mod named {
    use alloc::vec::Vec;

    use crate::{Unreadable, encoding::Unstorable};

    const NEEDS_STD: &str = "values with names need the feature `std` of quorate-replica";

    pub(crate) const USUAL_BYTES: usize = 0;

    pub(crate) fn encode<T>(_: &T, _: usize, _: Vec<u8>) -> Result<Vec<u8>, Unstorable> {
        Err(Unstorable::new(NEEDS_STD))
    }

    pub(crate) fn decode<T>(_: &[u8]) -> Result<T, Unreadable> {
        Err(Unreadable::because(NEEDS_STD))
    }

    pub(crate) use decode as decode_own;

    pub(crate) fn checksum(value: &[u8]) -> Result<u64, Unreadable> {
        decode(value)
    }
}
