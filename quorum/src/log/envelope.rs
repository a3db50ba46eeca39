//! The ids that each message carries.

#[cfg(feature = "serde")]
pub use self::encoding::Addressed;
use super::identity::{ClusterId, WalId};

/// The cluster of a message, and the write-ahead logs (WALs) of its sender and its receiver. A node drops a message
/// for another WAL or cluster.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Envelope {
    /// The sender's cluster.
    pub cluster: ClusterId,
    /// The sender's WAL.
    pub from: WalId,
    /// The receiver's WAL.
    pub to: WalId,
}

impl Envelope {
    /// The envelope between two WALs with the id zero.
    pub const ZERO: Self = Self { cluster: ClusterId::ZERO, from: WalId::ZERO, to: WalId::ZERO };
}

/// A body with its envelope is encoded as a further variant of the body's own enum. A peer of 0.2.0 can also send the
/// body alone, which stands for an envelope of zeros.
#[cfg(feature = "serde")]
mod encoding {
    use alloc::{string::String, vec::Vec};
    use core::{fmt, marker::PhantomData};

    use serde::{
        Deserialize, Deserializer, Serialize, Serializer,
        de::{
            DeserializeSeed, EnumAccess, Error, IntoDeserializer as _, SeqAccess, VariantAccess, Visitor,
            value::{EnumAccessDeserializer, SeqAccessDeserializer},
        },
        ser::SerializeTupleVariant as _,
    };

    use super::{ClusterId, Envelope, WalId};

    /// The highest number that takes one byte as a varint, so that new kinds of message need not move it.
    const VARIANT_INDEX: u32 = 127;
    const VARIANT_NAME: &str = "Addressed";
    const ENVELOPE_BYTES: usize = 24;

    /// The encoded form of a message's body, which is an enum, together with its envelope.
    #[derive(Debug)]
    pub struct Addressed<B> {
        /// `None` if a peer of 0.2.0 has omitted it.
        pub envelope: Option<Envelope>,
        /// The body.
        pub body: B,
    }

    impl<B: Serialize> Serialize for Addressed<B> {
        #[inline]
        fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
            let envelope = self.envelope.unwrap_or(Envelope::ZERO);
            let mut fields = serializer.serialize_tuple_variant("Body", VARIANT_INDEX, VARIANT_NAME, 2)?;
            fields.serialize_field(&envelope)?;
            fields.serialize_field(&self.body)?;
            fields.end()
        }
    }

    impl<'de, B: Deserialize<'de>> Deserialize<'de> for Addressed<B> {
        #[inline]
        fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
            deserializer.deserialize_enum("Body", &[VARIANT_NAME], AddressedVisitor(PhantomData))
        }
    }

    struct AddressedVisitor<B>(PhantomData<B>);

    impl<'de, B: Deserialize<'de>> Visitor<'de> for AddressedVisitor<B> {
        type Value = Addressed<B>;

        fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            f.write_str("the body of a message")
        }

        #[inline]
        fn visit_enum<A: EnumAccess<'de>>(self, access: A) -> Result<Self::Value, A::Error> {
            let (kind, fields) = access.variant()?;
            if matches!(kind, Kind::Addressed) {
                return fields.tuple_variant(2, self);
            }

            let body = B::deserialize(EnumAccessDeserializer::new(Begun { kind, fields }))?;
            Ok(Addressed { envelope: None, body })
        }

        #[inline]
        fn visit_seq<A: SeqAccess<'de>>(self, mut fields: A) -> Result<Self::Value, A::Error> {
            let envelope = fields.next_element()?.ok_or_else(|| A::Error::invalid_length(0, &self))?;
            let body = fields.next_element()?.ok_or_else(|| A::Error::invalid_length(1, &self))?;
            Ok(Addressed { envelope: Some(envelope), body })
        }
    }

    /// The variant with which an encoded body begins.
    enum Kind {
        Addressed,
        Index(u64),
        Name(String),
    }

    impl<'de> Deserialize<'de> for Kind {
        #[inline]
        fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
            deserializer.deserialize_identifier(KindVisitor)
        }
    }

    struct KindVisitor;

    impl Visitor<'_> for KindVisitor {
        type Value = Kind;

        fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            f.write_str("a kind of message")
        }

        #[inline]
        fn visit_u64<E: Error>(self, index: u64) -> Result<Kind, E> {
            Ok(if index == u64::from(VARIANT_INDEX) { Kind::Addressed } else { Kind::Index(index) })
        }

        fn visit_str<E: Error>(self, name: &str) -> Result<Kind, E> {
            Ok(if name == VARIANT_NAME { Kind::Addressed } else { Kind::Name(name.into()) })
        }

        fn visit_bytes<E: Error>(self, name: &[u8]) -> Result<Kind, E> {
            self.visit_str(&String::from_utf8_lossy(name))
        }
    }

    /// An enum whose variant has been read already.
    struct Begun<V> {
        kind: Kind,
        fields: V,
    }

    impl<'de, V: VariantAccess<'de>> EnumAccess<'de> for Begun<V> {
        type Error = V::Error;
        type Variant = V;

        #[inline]
        fn variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<(S::Value, V), V::Error> {
            let variant = match self.kind {
                Kind::Index(index) => seed.deserialize(index.into_deserializer())?,
                Kind::Name(name) => seed.deserialize(name.into_deserializer())?,
                Kind::Addressed => seed.deserialize(VARIANT_NAME.into_deserializer())?,
            };
            Ok((variant, self.fields))
        }
    }

    /// As one string of bytes, because three random varints would be slower and longer.
    impl Serialize for Envelope {
        #[inline]
        fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
            let ids = [self.cluster.0, self.from.0, self.to.0].map(u64::to_le_bytes);
            serializer.serialize_bytes(ids.as_flattened())
        }
    }

    impl<'de> Deserialize<'de> for Envelope {
        #[inline]
        fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
            deserializer.deserialize_bytes(EnvelopeVisitor)
        }
    }

    struct EnvelopeVisitor;

    impl<'de> Visitor<'de> for EnvelopeVisitor {
        type Value = Envelope;

        fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            write!(f, "an envelope of {ENVELOPE_BYTES} bytes")
        }

        #[inline]
        fn visit_bytes<E: Error>(self, bytes: &[u8]) -> Result<Envelope, E> {
            let Ok(bytes) = <&[u8; ENVELOPE_BYTES]>::try_from(bytes) else {
                return Err(E::invalid_length(bytes.len(), &self));
            };

            let id_at = |start: usize| u64::from_le_bytes(core::array::from_fn(|nth| bytes[start + nth]));
            Ok(Envelope { cluster: ClusterId(id_at(0)), from: WalId(id_at(8)), to: WalId(id_at(16)) })
        }

        /// JSON has a list of numbers in place of bytes.
        fn visit_seq<A: SeqAccess<'de>>(self, bytes: A) -> Result<Envelope, A::Error> {
            let bytes: Vec<u8> = Vec::deserialize(SeqAccessDeserializer::new(bytes))?;
            self.visit_bytes(&bytes)
        }
    }
}
