//! The values in the configuration files. Each type rejects an empty value, as a template leaves it, which YAML
//! would otherwise read as `None`, or as an empty table, list or string.

use alloc::{string::String, vec::Vec};
use core::{fmt, marker::PhantomData};

use serde::{
    Deserialize, Deserializer,
    de::{
        Error, MapAccess, SeqAccess, Unexpected, Visitor,
        value::{MapAccessDeserializer, SeqAccessDeserializer},
    },
};

/// A setting that may be omitted, in a field with `#[serde(default)]`.
#[derive(Debug)]
pub struct Optional<T>(pub Option<T>);

impl<T> Optional<T> {
    /// The value in the file, or `default` if it was omitted.
    pub fn or<U: From<T>>(self, default: U) -> U {
        self.0.map_or(default, U::from)
    }

    /// Takes the value of a setting that has no default.
    ///
    /// # Errors
    /// If it was omitted.
    pub fn take_required<E: Error>(&mut self, field: &'static str) -> Result<T, E> {
        self.0.take().ok_or_else(|| E::missing_field(field))
    }
}

impl<T> Default for Optional<T> {
    fn default() -> Self {
        Self(None)
    }
}

impl<'de, T: Deserialize<'de>> Deserialize<'de> for Optional<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        T::deserialize(deserializer).map(|value| Self(Some(value)))
    }
}

/// A section of a file. Unlike a plain struct, it cannot be read from a list, by position.
#[derive(Debug, Default)]
pub struct Table<T>(pub T);

impl<'de, T: Deserialize<'de>> Deserialize<'de> for Table<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        if !deserializer.is_human_readable() {
            return T::deserialize(deserializer).map(Table);
        }
        deserializer.deserialize_any(TableVisitor(PhantomData))
    }
}

struct TableVisitor<T>(PhantomData<T>);

impl<'de, T: Deserialize<'de>> Visitor<'de> for TableVisitor<T> {
    type Value = Table<T>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a table of settings")
    }

    fn visit_map<A: MapAccess<'de>>(self, fields: A) -> Result<Table<T>, A::Error> {
        T::deserialize(MapAccessDeserializer::new(fields)).map(Table)
    }

    /// YAML reads a whole file of another format as one string, which can have a secret.
    fn visit_str<E: Error>(self, _: &str) -> Result<Table<T>, E> {
        Err(E::invalid_type(Unexpected::Other("a string"), &self))
    }
}

/// Reads a list, which may be `[]`, in a field with `#[serde(deserialize_with)]`.
///
/// # Errors
/// If the value is empty or no list, or an item is invalid.
pub fn list<'de, D: Deserializer<'de>, T: Deserialize<'de>>(deserializer: D) -> Result<Vec<T>, D::Error> {
    if !deserializer.is_human_readable() {
        return Vec::deserialize(deserializer);
    }
    deserializer.deserialize_any(ListVisitor(PhantomData))
}

struct ListVisitor<T>(PhantomData<T>);

impl<'de, T: Deserialize<'de>> Visitor<'de> for ListVisitor<T> {
    type Value = Vec<T>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a list")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, items: A) -> Result<Vec<T>, A::Error> {
        Vec::deserialize(SeqAccessDeserializer::new(items))
    }
}

/// A string that is not empty. A plain `String` would read YAML's `null` and `~` as those characters.
#[derive(Debug)]
pub struct Text(pub String);

impl<'de> Deserialize<'de> for Text {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(TextVisitor)
    }
}

struct TextVisitor;

impl Visitor<'_> for TextVisitor {
    type Value = Text;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a string that is not empty")
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<Text, E> {
        if text.is_empty() {
            return Err(E::invalid_value(Unexpected::Str(text), &self));
        }
        Ok(Text(text.into()))
    }
}
