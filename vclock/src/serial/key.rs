//! Actors as the keys of maps in human-readable formats, where JSON sets the rules: a key is a string, or a
//! primitive in quotes.

use core::{fmt, marker::PhantomData, str::FromStr};

use serde::{
    Deserialize, Deserializer, Serialize, Serializer,
    de::{DeserializeSeed, Error, Visitor},
    ser::Impossible,
};

/// Whether JSON accepts this value as a key.
pub(super) fn is_key(value: &impl Serialize) -> bool {
    value.serialize(IsKey).is_ok()
}

/// A serializer that writes nothing, and fails for values that cannot be keys.
struct IsKey;

type Never = Impossible<(), fmt::Error>;

macro_rules! answer {
    ($answer:expr => $($method:ident($($argument:ty),*) -> $ok:ty;)*) => {$(
        fn $method(self, $(_: $argument),*) -> Result<$ok, fmt::Error> {
            $answer
        }
    )*};
}

impl Serializer for IsKey {
    type Ok = ();
    type Error = fmt::Error;
    type SerializeSeq = Never;
    type SerializeTuple = Never;
    type SerializeTupleStruct = Never;
    type SerializeTupleVariant = Never;
    type SerializeMap = Never;
    type SerializeStruct = Never;
    type SerializeStructVariant = Never;

    answer! { Ok(()) =>
        serialize_bool(bool) -> (); serialize_char(char) -> (); serialize_str(&str) -> ();
        serialize_u8(u8) -> (); serialize_u16(u16) -> (); serialize_u32(u32) -> (); serialize_u64(u64) -> ();
        serialize_i8(i8) -> (); serialize_i16(i16) -> (); serialize_i32(i32) -> (); serialize_i64(i64) -> ();
        serialize_u128(u128) -> (); serialize_i128(i128) -> (); serialize_f32(f32) -> (); serialize_f64(f64) -> ();
        serialize_unit_variant(&str, u32, &str) -> ();
    }

    answer! { Err(fmt::Error) =>
        serialize_bytes(&[u8]) -> (); serialize_none() -> (); serialize_unit() -> (); serialize_unit_struct(&str) -> ();
        serialize_seq(Option<usize>) -> Never; serialize_map(Option<usize>) -> Never; serialize_tuple(usize) -> Never;
        serialize_tuple_struct(&str, usize) -> Never; serialize_tuple_variant(&str, u32, &str, usize) -> Never;
        serialize_struct(&str, usize) -> Never; serialize_struct_variant(&str, u32, &str, usize) -> Never;
    }

    /// JSON text accepts this, but `serde_json::Value` does not.
    fn serialize_some<T: Serialize + ?Sized>(self, _: &T) -> fmt::Result {
        Err(fmt::Error)
    }

    fn serialize_newtype_struct<T: Serialize + ?Sized>(self, _: &str, value: &T) -> fmt::Result {
        value.serialize(self)
    }

    fn serialize_newtype_variant<T: Serialize + ?Sized>(
        self,
        _: &str,
        _: u32,
        _: &str,
        _: &T,
    ) -> fmt::Result {
        Err(fmt::Error)
    }

    fn collect_str<T: fmt::Display + ?Sized>(self, _: &T) -> fmt::Result {
        Ok(())
    }
}

/// Wraps a seed, deserializer or visitor of a key, so that primitives may come in quotes. `serde_json`
/// removes the quotes itself, but not after serde has buffered the map for a tagged or untagged enum.
pub(super) struct Key<T>(pub(super) T);

impl<'de, A: Deserialize<'de>> DeserializeSeed<'de> for Key<PhantomData<A>> {
    type Value = A;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<A, D::Error> {
        A::deserialize(Key(deserializer))
    }
}

macro_rules! unquote {
    ($($method:ident: $visit:ident,)*) => {$(
        fn $method<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, D::Error> {
            match self.0.deserialize_any(Unquoted(PhantomData))? {
                Primitive::Quoted(value) => visitor.$visit(value),
                Primitive::Bool(value) => visitor.visit_bool(value),
                Primitive::Unsigned(value) => visitor.visit_u64(value),
                Primitive::Signed(value) => visitor.visit_i64(value),
                Primitive::Float(value) => visitor.visit_f64(value),
            }
        }
    )*};
}

macro_rules! forward {
    ($($method:ident($($name:ident: $argument:ty),*),)*) => {$(
        fn $method<V: Visitor<'de>>(self, $($name: $argument,)* visitor: V) -> Result<V::Value, D::Error> {
            self.0.$method($($name,)* visitor)
        }
    )*};
}

impl<'de, D: Deserializer<'de>> Deserializer<'de> for Key<D> {
    type Error = D::Error;

    unquote! {
        deserialize_bool: visit_bool, deserialize_f32: visit_f32, deserialize_f64: visit_f64,
        deserialize_u8: visit_u8, deserialize_u16: visit_u16, deserialize_u32: visit_u32, deserialize_u64: visit_u64,
        deserialize_i8: visit_i8, deserialize_i16: visit_i16, deserialize_i32: visit_i32, deserialize_i64: visit_i64,
        deserialize_u128: visit_u128, deserialize_i128: visit_i128,
    }

    forward! {
        deserialize_any(), deserialize_ignored_any(), deserialize_identifier(), deserialize_char(), deserialize_str(),
        deserialize_string(), deserialize_bytes(), deserialize_byte_buf(), deserialize_seq(), deserialize_map(),
        deserialize_unit(), deserialize_unit_struct(name: &'static str),
        deserialize_tuple(len: usize), deserialize_tuple_struct(name: &'static str, len: usize),
        deserialize_struct(name: &'static str, fields: &'static [&'static str]),
        deserialize_enum(name: &'static str, variants: &'static [&'static str]),
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, D::Error> {
        self.0.deserialize_option(Key(visitor))
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        name: &'static str,
        visitor: V,
    ) -> Result<V::Value, D::Error> {
        self.0.deserialize_newtype_struct(name, Key(visitor))
    }
}

/// Only visits options and newtypes.
impl<'de, V: Visitor<'de>> Visitor<'de> for Key<V> {
    type Value = V::Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.expecting(f)
    }

    fn visit_none<E: Error>(self) -> Result<V::Value, E> {
        self.0.visit_none()
    }

    fn visit_unit<E: Error>(self) -> Result<V::Value, E> {
        self.0.visit_unit()
    }

    fn visit_some<D: Deserializer<'de>>(self, deserializer: D) -> Result<V::Value, D::Error> {
        self.0.visit_some(Key(deserializer))
    }

    fn visit_newtype_struct<D: Deserializer<'de>>(self, deserializer: D) -> Result<V::Value, D::Error> {
        self.0.visit_newtype_struct(Key(deserializer))
    }
}

/// A key where a `T` is expected. Formats other than JSON have keys without quotes.
enum Primitive<T> {
    Quoted(T),
    Bool(bool),
    Unsigned(u64),
    Signed(i64),
    Float(f64),
}

struct Unquoted<T>(PhantomData<T>);

impl<T: FromStr> Visitor<'_> for Unquoted<T> {
    type Value = Primitive<T>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(core::any::type_name::<T>())
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<Self::Value, E> {
        text.parse()
            .map(Primitive::Quoted)
            .map_err(|_| E::invalid_value(serde::de::Unexpected::Str(text), &self))
    }

    fn visit_bool<E: Error>(self, value: bool) -> Result<Self::Value, E> {
        Ok(Primitive::Bool(value))
    }

    fn visit_u64<E: Error>(self, value: u64) -> Result<Self::Value, E> {
        Ok(Primitive::Unsigned(value))
    }

    fn visit_i64<E: Error>(self, value: i64) -> Result<Self::Value, E> {
        Ok(Primitive::Signed(value))
    }

    fn visit_f64<E: Error>(self, value: f64) -> Result<Self::Value, E> {
        Ok(Primitive::Float(value))
    }

    fn visit_u128<E: Error>(self, value: u128) -> Result<Self::Value, E> {
        self.visit_str(&alloc::format!("{value}"))
    }

    fn visit_i128<E: Error>(self, value: i128) -> Result<Self::Value, E> {
        self.visit_str(&alloc::format!("{value}"))
    }
}
