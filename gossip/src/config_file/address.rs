//! An address is text in human-readable formats, or a list of bytes if it is not UTF-8.
//!
//! Settings files reject an empty one, and so does 0.2.0 in a stored value. It is written as `Some(())`, for which a replica marks
//! the value, and so keeps it from members with 0.2.0.

use alloc::vec::Vec;
use core::fmt;

use bytes::Bytes;
use serde::{
    Deserialize, Deserializer, Serialize, Serializer,
    de::{Error, SeqAccess, Visitor, value::SeqAccessDeserializer},
};

pub(super) struct Address(pub(super) Bytes);

impl Serialize for Address {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if !serializer.is_human_readable() {
            return self.0.serialize(serializer);
        }
        match core::str::from_utf8(&self.0) {
            Ok("") => serializer.serialize_some(&()),
            Ok(text) => serializer.serialize_str(text),
            Err(_) => serializer.collect_seq(&self.0),
        }
    }
}

impl<'de> Deserialize<'de> for Address {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        if !deserializer.is_human_readable() {
            return Bytes::deserialize(deserializer).map(Self);
        }

        // `Bytes` would ask the format for bytes, which YAML does not have.
        deserializer.deserialize_any(AddressVisitor).map(Self)
    }
}

struct AddressVisitor;

impl<'de> Visitor<'de> for AddressVisitor {
    type Value = Bytes;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(r#"an address such as "10.0.0.1:7946", or a list of bytes"#)
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<Bytes, E> {
        self.visit_bytes(text.as_bytes())
    }

    fn visit_bytes<E: Error>(self, bytes: &[u8]) -> Result<Bytes, E> {
        if bytes.is_empty() {
            return Err(E::custom("`address` is empty"));
        }
        Ok(Bytes::copy_from_slice(bytes))
    }

    fn visit_some<D: Deserializer<'de>>(self, unit: D) -> Result<Bytes, D::Error> {
        <()>::deserialize(unit)?;
        Ok(Bytes::new())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, bytes: A) -> Result<Bytes, A::Error> {
        let bytes = Vec::<u8>::deserialize(SeqAccessDeserializer::new(bytes))?;
        self.visit_bytes(&bytes)
    }
}
