//! A byte string that needs no allocation if it is short, as most keys, changes and replies are.

use std::{
    borrow::Borrow,
    cmp::Ordering,
    fmt,
    hash::{Hash, Hasher},
    ops::Deref,
};

use bytes::Bytes;
use serde::{
    Deserialize, Deserializer, Serialize, Serializer,
    de::{SeqAccess, Visitor, value::SeqAccessDeserializer},
};

/// The most that fits without making the type larger than a tag and a [`Bytes`].
const INLINE_MAX: usize = 38;

/// It is compared, hashed, printed and encoded like [`Bytes`].
#[derive(Clone)]
pub(crate) enum SmallBytes {
    Inline { len: u8, buffer: [u8; INLINE_MAX] },
    Shared(Bytes),
}

impl SmallBytes {
    /// `None` if the bytes are too long.
    #[inline]
    fn inline(bytes: &[u8]) -> Option<Self> {
        let mut buffer = [0; INLINE_MAX];
        buffer.get_mut(..bytes.len())?.copy_from_slice(bytes);
        Some(Self::Inline { len: bytes.len().try_into().ok()?, buffer })
    }
}

impl Default for SmallBytes {
    fn default() -> Self {
        Self::Shared(Bytes::new())
    }
}

impl From<&[u8]> for SmallBytes {
    #[inline]
    fn from(bytes: &[u8]) -> Self {
        Self::inline(bytes).unwrap_or_else(|| Self::Shared(Bytes::copy_from_slice(bytes)))
    }
}

impl From<Vec<u8>> for SmallBytes {
    #[inline]
    fn from(bytes: Vec<u8>) -> Self {
        // Spare capacity would stay in the sessions.
        Self::inline(&bytes).unwrap_or_else(|| Self::Shared(bytes.into_boxed_slice().into()))
    }
}

impl From<Bytes> for SmallBytes {
    fn from(bytes: Bytes) -> Self {
        Self::Shared(bytes)
    }
}

impl Deref for SmallBytes {
    type Target = [u8];

    #[inline]
    fn deref(&self) -> &[u8] {
        match self {
            Self::Inline { len, buffer } => &buffer[..usize::from(*len)],
            Self::Shared(bytes) => bytes,
        }
    }
}

impl Borrow<[u8]> for SmallBytes {
    fn borrow(&self) -> &[u8] {
        self
    }
}

impl PartialEq for SmallBytes {
    fn eq(&self, other: &Self) -> bool {
        **self == **other
    }
}

impl Eq for SmallBytes {}

impl PartialOrd for SmallBytes {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for SmallBytes {
    fn cmp(&self, other: &Self) -> Ordering {
        (**self).cmp(other)
    }
}

impl Hash for SmallBytes {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        (**self).hash(hasher);
    }
}

impl fmt::Debug for SmallBytes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        Bytes::copy_from_slice(self).fmt(f)
    }
}

impl Serialize for SmallBytes {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_bytes(self)
    }
}

impl<'de> Deserialize<'de> for SmallBytes {
    #[inline]
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_byte_buf(BytesVisitor)
    }
}

/// Accepts what [`Bytes`] accepts: bytes, a string, or a sequence of numbers.
struct BytesVisitor;

impl<'de> Visitor<'de> for BytesVisitor {
    type Value = SmallBytes;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a byte array")
    }

    #[inline]
    fn visit_bytes<E>(self, bytes: &[u8]) -> Result<SmallBytes, E> {
        Ok(bytes.into())
    }

    fn visit_byte_buf<E>(self, bytes: Vec<u8>) -> Result<SmallBytes, E> {
        Ok(bytes.into())
    }

    fn visit_str<E>(self, text: &str) -> Result<SmallBytes, E> {
        Ok(text.as_bytes().into())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, numbers: A) -> Result<SmallBytes, A::Error> {
        Vec::deserialize(SeqAccessDeserializer::new(numbers)).map(SmallBytes::from)
    }
}

#[cfg(test)]
mod tests {
    use serde::de::{IntoDeserializer as _, value};

    use super::*;
    use crate::state::{decode, encode};

    #[test]
    fn small_bytes_behave_like_bytes_at_every_length() {
        for len in 0..=u8::MAX {
            let bytes: Bytes = (1..=len).collect();
            let small = SmallBytes::from(&bytes[..]);
            let encoded = encode(&bytes);
            assert_eq!((&*small, encode(&small)), (&*bytes, encoded.clone()));
            assert_eq!(format!("{small:?}"), format!("{bytes:?}"));
            assert_eq!(decode(&encoded).ok(), Some(SmallBytes::from(bytes.clone())));
            assert!(decode::<SmallBytes>(&encoded[..encoded.len() - 1]).is_err());
            assert!(small < SmallBytes::from(vec![2]));
            let numbers = bytes.to_vec().into_deserializer();
            assert_eq!(SmallBytes::deserialize(numbers), Ok::<_, value::Error>(small));
        }
    }
}
