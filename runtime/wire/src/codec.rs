//! Encoding values as the bodies of frames.

use alloc::vec::Vec;
use core::convert::Infallible;

use bytes::Bytes;
use postcard::{DeserializerError, SerializerError, UnexpectedEnd, ser_flavors::Flavor};
use serde::{Serialize, de::DeserializeOwned};

/// A serialization format for values of type `T`.
///
/// `decode` must return a value equal to the one that `encode` wrote, and must reject bytes that are not
/// exactly one value.
///
/// `decode` receives [`Bytes`], so that a codec may keep slices of the body instead of copies. Such a value
/// keeps the whole buffer in memory.
pub trait Codec<T> {
    /// Why a value was not encoded or decoded.
    type Error: core::error::Error + Send + Sync + 'static;

    /// Appends `value` to `buffer`. Must not touch its earlier content.
    ///
    /// # Errors
    /// If `value` has no encoding. A part of it may have been appended; the functions of this crate remove
    /// that.
    fn encode(value: &T, buffer: &mut Vec<u8>) -> Result<(), Self::Error>;

    /// Decodes a value that takes up all of `bytes`.
    ///
    /// # Errors
    /// If `bytes` do not start with an encoded value, or if more bytes follow it.
    fn decode(bytes: &Bytes) -> Result<T, Self::Error>;
}

/// The default codec: [postcard](https://postcard.jamesmunns.com/wire-format), a compact format without names
/// or tags.
///
/// It identifies fields and variants by their position. Adding, removing or moving one changes the format.
///
/// **Some values can be written, but not read back**: `serde_json::Value`, and types with serde's `tag`,
/// `untagged` or `skip_serializing_if`. A node cannot restart from a log with such a record.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Postcard;

/// An error of [`Postcard`].
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum PostcardError {
    /// The value has no encoding, such as a sequence of unknown length.
    #[error("postcard cannot encode the value")]
    Encode(#[source] SerializerError<Infallible, Infallible>),
    /// The bytes do not start with an encoded value.
    #[error("the bytes are not a postcard value of the expected type")]
    Decode(#[source] DeserializerError<UnexpectedEnd, Infallible>),
    /// More bytes follow the value.
    #[error("{bytes} unexpected bytes follow the encoded value")]
    Trailing {
        /// The number of bytes after the value.
        bytes: usize,
    },
}

impl<T: Serialize + DeserializeOwned> Codec<T> for Postcard {
    type Error = PostcardError;

    fn encode(value: &T, buffer: &mut Vec<u8>) -> Result<(), Self::Error> {
        postcard::serialize_with_flavor(value, Append(buffer)).map_err(PostcardError::Encode)
    }

    fn decode(bytes: &Bytes) -> Result<T, Self::Error> {
        let (value, rest) = postcard::take_from_bytes(bytes).map_err(PostcardError::Decode)?;
        if !rest.is_empty() {
            return Err(PostcardError::Trailing { bytes: rest.len() });
        }
        Ok(value)
    }
}

/// Appends to a borrowed buffer. postcard's own growing buffers are passed by value and lost on an error.
struct Append<'a>(&'a mut Vec<u8>);

impl Flavor for Append<'_> {
    type Output = ();
    type PushError = Infallible;
    type FinalizeError = Infallible;

    #[inline(always)]
    #[expect(clippy::inline_always, reason = "otherwise the compiler calls it for each integer")]
    fn try_extend(&mut self, data: &[u8]) -> Result<(), Infallible> {
        // Most integers and lengths take one or two bytes. A copy of a fixed length needs no call of `memcpy`.
        match data {
            [byte] => self.0.push(*byte),
            [first, second] => self.0.extend_from_slice(&[*first, *second]),
            _ => self.0.extend_from_slice(data),
        }
        Ok(())
    }

    #[inline]
    fn try_push(&mut self, data: u8) -> Result<(), Infallible> {
        self.0.push(data);
        Ok(())
    }

    fn finalize(self) -> Result<(), Infallible> {
        Ok(())
    }
}
