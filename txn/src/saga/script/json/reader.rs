//! Deserializes a tree as `serde_json` does its text, and marks how the type reads each node.

use alloc::string::String;
use core::{fmt, slice};

use serde::de::{
    Deserialize, DeserializeOwned, DeserializeSeed, Deserializer, EnumAccess, Error as _, IgnoredAny,
    IntoDeserializer, MapAccess, VariantAccess, Visitor, value::SeqDeserializer,
};
use serde_json::{Error, Result, value::RawValue};

use super::tree::{Node, Reading};

type Name = &'static str;
type Names = &'static [Name];

/// Sets the [`Reading`] of each node. After an error, the remaining nodes count as hidden.
pub(super) fn mark<T: DeserializeOwned>(root: &Node<'_>) {
    let _ = T::deserialize(Reader(root));
}

#[derive(Clone, Copy)]
struct Reader<'de>(&'de Node<'de>);

impl Reader<'_> {
    /// A type can catch an error and take a default, so only a success counts.
    fn mark<T>(self, reading: Reading, result: Result<T>) -> Result<T> {
        if result.is_ok() {
            self.0.reading.set(reading);
        }
        result
    }
}

macro_rules! scalars {
    ($($method:ident)*) => {$(
        fn $method<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
            self.mark(Reading::Typed, self.0.raw.$method(visitor))
        }
    )*};
}

impl<'de> Deserializer<'de> for Reader<'de> {
    type Error = Error;

    scalars! {
        deserialize_bool deserialize_char deserialize_str deserialize_string deserialize_bytes deserialize_byte_buf
        deserialize_u8 deserialize_u16 deserialize_u32 deserialize_u64 deserialize_u128 deserialize_f32 deserialize_f64
        deserialize_i8 deserialize_i16 deserialize_i32 deserialize_i64 deserialize_i128 deserialize_unit
    }

    serde::forward_to_deserialize_any! { identifier unit_struct }

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        self.0.raw.deserialize_any(visitor)
    }

    fn deserialize_ignored_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        self.mark(Reading::Ignored, visitor.visit_unit())
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        if self.0.text() == "null" { visitor.visit_none() } else { visitor.visit_some(self) }
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(self, name: Name, visitor: V) -> Result<V::Value> {
        let is_raw_value = name.starts_with("$serde_json");
        if is_raw_value {
            return self.0.raw.deserialize_newtype_struct(name, visitor);
        }
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        if !self.0.is_list() {
            return self.0.raw.deserialize_seq(visitor);
        }

        let elements = SeqDeserializer::new(self.0.children.iter().map(Reader));
        self.mark(Reading::Typed, elements.deserialize_any(visitor))
    }

    fn deserialize_tuple<V: Visitor<'de>>(self, _: usize, visitor: V) -> Result<V::Value> {
        self.deserialize_seq(visitor)
    }

    fn deserialize_tuple_struct<V: Visitor<'de>>(self, _: Name, _: usize, visitor: V) -> Result<V::Value> {
        self.deserialize_seq(visitor)
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        let object = Object { inner: visitor, values: self.0.children.iter() };
        self.mark(Reading::Typed, self.0.raw.deserialize_map(object))
    }

    fn deserialize_struct<V: Visitor<'de>>(self, _: Name, _: Names, visitor: V) -> Result<V::Value> {
        if self.0.is_list() { self.deserialize_seq(visitor) } else { self.deserialize_map(visitor) }
    }

    fn deserialize_enum<V: Visitor<'de>>(self, name: Name, known: Names, visitor: V) -> Result<V::Value> {
        let (variant, result) = match &self.0.children[..] {
            [content @ Node { key: Some(key), .. }] => (*key, visitor.visit_enum(Variant { key, content })),
            _ => (self.0.raw, self.0.raw.deserialize_enum(name, known, visitor)),
        };

        let is_known = String::deserialize(variant).is_ok_and(|variant| known.contains(&variant.as_str()));
        self.mark(if is_known { Reading::Variant } else { Reading::UnknownVariant }, result)
    }
}

impl<'de> IntoDeserializer<'de, Error> for Reader<'de> {
    type Deserializer = Self;

    fn into_deserializer(self) -> Self {
        self
    }
}

/// Wraps the visitor of an object, and then its entries. `serde_json` reads the keys, which can be numbers in quotes.
struct Object<'de, T> {
    inner: T,
    values: slice::Iter<'de, Node<'de>>,
}

impl<'de, V: Visitor<'de>> Visitor<'de> for Object<'de, V> {
    type Value = V::Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.inner.expecting(f)
    }

    fn visit_map<A: MapAccess<'de>>(self, entries: A) -> core::result::Result<V::Value, A::Error> {
        self.inner.visit_map(Object { inner: entries, values: self.values })
    }
}

impl<'de, A: MapAccess<'de>> MapAccess<'de> for Object<'de, A> {
    type Error = A::Error;

    fn next_key_seed<S: DeserializeSeed<'de>>(
        &mut self,
        seed: S,
    ) -> core::result::Result<Option<S::Value>, A::Error> {
        self.inner.next_key_seed(seed)
    }

    fn next_value_seed<S: DeserializeSeed<'de>>(
        &mut self,
        seed: S,
    ) -> core::result::Result<S::Value, A::Error> {
        let Some(value) = self.values.next() else { return self.inner.next_value_seed(seed) };
        self.inner.next_value::<IgnoredAny>()?;
        seed.deserialize(Reader(value)).map_err(A::Error::custom)
    }
}

/// A variant that is not a mere name.
struct Variant<'de> {
    key: &'de RawValue,
    content: &'de Node<'de>,
}

impl<'de> EnumAccess<'de> for Variant<'de> {
    type Error = Error;
    type Variant = Reader<'de>;

    fn variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<(S::Value, Reader<'de>)> {
        Ok((seed.deserialize(self.key)?, Reader(self.content)))
    }
}

impl<'de> VariantAccess<'de> for Reader<'de> {
    type Error = Error;

    fn unit_variant(self) -> Result<()> {
        Deserialize::deserialize(self)
    }

    fn newtype_variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<S::Value> {
        seed.deserialize(self)
    }

    fn tuple_variant<V: Visitor<'de>>(self, _: usize, visitor: V) -> Result<V::Value> {
        self.deserialize_seq(visitor)
    }

    fn struct_variant<V: Visitor<'de>>(self, known: Names, visitor: V) -> Result<V::Value> {
        self.deserialize_struct("", known, visitor)
    }
}
