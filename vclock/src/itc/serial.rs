//! With `serde`, a stamp is serialized as its encoded bytes. The default limits apply to reading.

use alloc::vec::Vec;
use core::fmt;

use serde::{
    Deserialize, Deserializer, Serialize, Serializer,
    de::{Error, SeqAccess, Visitor},
};

use super::{Limits, Stamp};

impl Serialize for Stamp {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_bytes(&self.encode())
    }
}

impl<'de> Deserialize<'de> for Stamp {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        // With `deserialize_bytes`, ciborium rejects what does not fit into its scratch buffer.
        deserializer.deserialize_byte_buf(Bytes)
    }
}

struct Bytes;

impl<'de> Visitor<'de> for Bytes {
    type Value = Stamp;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the bytes of an interval tree stamp")
    }

    fn visit_bytes<E: Error>(self, bytes: &[u8]) -> Result<Stamp, E> {
        Stamp::decode(bytes, Limits::default()).map_err(E::custom)
    }

    /// Formats without a byte type use a list of numbers.
    fn visit_seq<S: SeqAccess<'de>>(self, mut seq: S) -> Result<Stamp, S::Error> {
        let mut bytes = Vec::new();
        while let Some(byte) = seq.next_element()? {
            bytes.push(byte);
        }
        self.visit_bytes(&bytes)
    }
}
