//! Sizes in configuration files and arguments: a number of bytes, or text such as `"256MiB"`.

use core::{any::type_name, fmt};

use serde::{
    Deserialize, Deserializer,
    de::{Error, Unexpected, Visitor},
};

/// A size that is read with [`size`].
#[derive(Clone, Copy, Debug)]
pub struct FileSize<T>(pub T);

impl<'de, T: Deserialize<'de> + TryFrom<u64>> Deserialize<'de> for FileSize<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        size(deserializer).map(Self)
    }
}

macro_rules! into_number {
    ($($number:ty),*) => {$(
        impl From<FileSize<Self>> for $number {
            fn from(size: FileSize<Self>) -> Self {
                size.0
            }
        }
    )*};
}

into_number!(u32, u64, usize);

/// Reads a number of bytes. Human-readable formats may also have the text that [`parse_size`] accepts.
///
/// # Errors
/// The value is not a size, or is too large for `T`.
pub fn size<'de, D, T>(deserializer: D) -> Result<T, D::Error>
where
    D: Deserializer<'de>,
    T: Deserialize<'de> + TryFrom<u64>,
{
    if !deserializer.is_human_readable() {
        return T::deserialize(deserializer);
    }

    let bytes = deserializer.deserialize_any(SizeVisitor)?;
    T::try_from(bytes).map_err(|_| D::Error::invalid_value(Unexpected::Unsigned(bytes), &type_name::<T>()))
}

struct SizeVisitor;

impl Visitor<'_> for SizeVisitor {
    type Value = u64;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(r#"a number of bytes, or a size such as "64K", "256MiB" or "1.5G""#)
    }

    fn visit_u64<E: Error>(self, bytes: u64) -> Result<u64, E> {
        Ok(bytes)
    }

    fn visit_i64<E: Error>(self, bytes: i64) -> Result<u64, E> {
        u64::try_from(bytes).map_err(|_| E::invalid_value(Unexpected::Signed(bytes), &self))
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<u64, E> {
        parse_size(text).map_err(|error| E::custom(format_args!("invalid size {text:?}: {error}")))
    }
}

/// Why a text is not a size.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SizeError {
    /// It has a fraction of a byte.
    #[error("a size with a decimal point needs a larger unit than bytes, as in 1.5G")]
    Fraction,
    /// It exceeds `u64::MAX`.
    #[error("that is more than 64 bits can hold")]
    TooLarge,
    /// It is not a number with an optional unit.
    #[error("write a size as 4096, 64K, 1M or 1.5G")]
    Malformed,
}

/// Parses a size in bytes, like `4096`, `64K`, `1MiB` or `1.5G`. Units are powers of 1024.
///
/// # Errors
/// The text is not a size.
pub fn parse_size(text: &str) -> Result<u64, SizeError> {
    // The parser would round `1.5` and `4.096B` to a few bytes.
    if text.contains('.') && !text.trim_end_matches(['b', 'B']).contains(char::is_alphabetic) {
        return Err(SizeError::Fraction);
    }

    match parse_size::Config::new().with_binary().parse_size(text) {
        Ok(bytes) => Ok(bytes),
        Err(parse_size::Error::PosOverflow) => Err(SizeError::TooLarge),
        Err(_) => Err(SizeError::Malformed),
    }
}
