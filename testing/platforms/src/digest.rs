//! The digest of everything that a scenario produces.

use alloc::{format, vec::Vec};
use core::fmt::{self, Debug, Display};

use quorate_wire::{Codec, Postcard};
use serde::{Serialize, de::DeserializeOwned};

/// FNV-1a, which shares no code with the primitives.
pub(crate) struct Digest {
    hash: u64,
    items: u64,
}

impl Digest {
    pub(crate) fn new() -> Self {
        Self { hash: 0xcbf2_9ce4_8422_2325, items: 0 }
    }

    pub(crate) fn bytes(&mut self, bytes: &[u8]) {
        self.items += 1;
        for byte in bytes {
            self.hash = (self.hash ^ u64::from(*byte)).wrapping_mul(0x100_0000_01b3);
        }
    }

    pub(crate) fn debug(&mut self, value: &dyn Debug) {
        self.bytes(format!("{value:?}").as_bytes());
    }

    /// Adds the encoding of a value, and returns it.
    pub(crate) fn encode<T: Serialize + DeserializeOwned>(&mut self, value: &T) -> Vec<u8> {
        let mut bytes = Vec::new();
        Postcard::encode(value, &mut bytes).unwrap();
        self.bytes(&bytes);
        bytes
    }

    /// Adds the encoding of a value, and returns what it decodes to.
    pub(crate) fn round_trip<T: Serialize + DeserializeOwned>(&mut self, value: &T) -> T {
        decode(&self.encode(value))
    }
}

impl Display for Digest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x} of {} items", self.hash, self.items)
    }
}

pub(crate) fn decode<T: Serialize + DeserializeOwned>(bytes: &[u8]) -> T {
    Postcard::decode(&bytes.to_vec().into()).unwrap()
}
