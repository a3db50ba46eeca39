//! The kind and version of a stored table.

use core::{fmt, marker::PhantomData};

use serde::{
    Deserialize, Deserializer, Serialize, Serializer,
    de::{Error, Unexpected, Visitor},
};

/// A type that is stored with a version.
pub(crate) trait Versioned {
    /// A string that is unique to the kind and version: `"ring/1"`.
    const VERSION: &'static str;
}

/// The version of a `T`, stored as the first part. Reading any other string fails.
pub(crate) struct Version<T>(PhantomData<T>);

impl<T> Version<T> {
    /// The value.
    pub(crate) const THIS: Self = Self(PhantomData);
}

impl<T: Versioned> Serialize for Version<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(T::VERSION)
    }
}

impl<'de, T: Versioned> Deserialize<'de> for Version<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_str(VersionVisitor(PhantomData))
    }
}

struct VersionVisitor<T>(PhantomData<T>);

impl<T: Versioned> Visitor<'_> for VersionVisitor<T> {
    type Value = Version<T>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the version {:?}", T::VERSION)
    }

    fn visit_str<E: Error>(self, found: &str) -> Result<Self::Value, E> {
        if found == T::VERSION {
            return Ok(Version(PhantomData));
        }
        Err(E::invalid_value(Unexpected::Str(found), &self))
    }
}
