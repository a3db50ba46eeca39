//! A hash of a value as serde sees it, to check that a value survives being stored.
//!
//! postcard stores no field names. If `skip_serializing_if` omits a field, the following bytes are read in its
//! place, which can give another valid value with the very same bytes. And equal values can have different
//! bytes, because each `HashMap` has its own order. So the digest includes the names of fields, and ignores
//! the order of collections.

use core::hash::{BuildHasher, Hash};

use foldhash::quality::FixedState;
use postcard::{Error, Result};
use serde::{Serialize, Serializer, ser};

/// The digest of a value. It is never stored, and may differ between platforms.
pub(super) fn digest<T: Serialize>(value: &T) -> Result<u64> {
    Digest::<true>::of(value)
}

/// Whether `skip_serializing_if` omits a named field anywhere in this value.
pub(super) fn omits_field<T: Serialize>(value: &T) -> bool {
    Digest::<false>::of(value).is_err()
}

fn hash(value: impl Hash) -> u64 {
    FixedState::default().hash_one(value)
}

#[derive(Default)]
struct Digest<const MAY_OMIT: bool> {
    /// The digest of the fields or elements so far.
    state: u64,
    /// The digest of the key whose value comes next.
    key: u64,
}

impl<const MAY_OMIT: bool> Digest<MAY_OMIT> {
    fn of<T: Serialize + ?Sized>(value: &T) -> Result<u64> {
        value.serialize(Self::default())
    }

    fn add_field<T: Serialize + ?Sized>(&mut self, name: &str, value: &T) -> Result<()> {
        self.state = hash((self.state, name, Self::of(value)?));
        Ok(())
    }

    fn add_element<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<()> {
        self.state = self.state.wrapping_add(hash((self.key, Self::of(value)?)));
        Ok(())
    }
}

/// Methods that hash an expression of their arguments, and return the hash or a `Digest` that starts with it.
macro_rules! methods {
    ($($method:ident($($name:tt: $type:ty),*) -> $output:ty = $hashed:expr;)*) => {$(
        fn $method(self, $($name: $type),*) -> Result<$output> {
            Ok(hash($hashed).into())
        }
    )*};
}

impl<const MAY_OMIT: bool> From<u64> for Digest<MAY_OMIT> {
    fn from(state: u64) -> Self {
        Self { state, key: 0 }
    }
}

type Name = &'static str;

impl<const MAY_OMIT: bool> Serializer for Digest<MAY_OMIT> {
    type Ok = u64;
    type Error = Error;
    type SerializeSeq = Self;
    type SerializeTuple = Self;
    type SerializeTupleStruct = Self;
    type SerializeTupleVariant = Self;
    type SerializeMap = Self;
    type SerializeStruct = Self;
    type SerializeStructVariant = Self;

    methods! {
        serialize_bool(value: bool) -> u64 = value;
        serialize_u8(value: u8) -> u64 = value;
        serialize_u16(value: u16) -> u64 = value;
        serialize_u32(value: u32) -> u64 = value;
        serialize_u64(value: u64) -> u64 = value;
        serialize_u128(value: u128) -> u64 = value;
        serialize_i8(value: i8) -> u64 = value;
        serialize_i16(value: i16) -> u64 = value;
        serialize_i32(value: i32) -> u64 = value;
        serialize_i64(value: i64) -> u64 = value;
        serialize_i128(value: i128) -> u64 = value;
        serialize_f32(value: f32) -> u64 = value.to_bits();
        serialize_f64(value: f64) -> u64 = value.to_bits();
        serialize_char(value: char) -> u64 = value;
        serialize_str(value: &str) -> u64 = value;
        serialize_bytes(value: &[u8]) -> u64 = value;
        serialize_none() -> u64 = 0;
        serialize_unit() -> u64 = 0;
        serialize_unit_struct(_: Name) -> u64 = 0;
        serialize_unit_variant(_: Name, variant: u32, _: Name) -> u64 = variant;
        serialize_seq(_: Option<usize>) -> Self = 0;
        serialize_map(_: Option<usize>) -> Self = 0;
        serialize_tuple(_: usize) -> Self = 0;
        serialize_tuple_struct(_: Name, _: usize) -> Self = 0;
        serialize_tuple_variant(_: Name, variant: u32, _: Name, _: usize) -> Self = variant;
        serialize_struct(_: Name, _: usize) -> Self = 0;
        serialize_struct_variant(_: Name, variant: u32, _: Name, _: usize) -> Self = variant;
    }

    fn serialize_some<T: Serialize + ?Sized>(self, value: &T) -> Result<u64> {
        Ok(hash((1, Self::of(value)?)))
    }

    fn serialize_newtype_struct<T: Serialize + ?Sized>(self, _: Name, value: &T) -> Result<u64> {
        Self::of(value)
    }

    fn serialize_newtype_variant<T: Serialize + ?Sized>(
        self,
        _: Name,
        variant: u32,
        _: Name,
        value: &T,
    ) -> Result<u64> {
        Ok(hash((variant, Self::of(value)?)))
    }

    fn is_human_readable(&self) -> bool {
        false
    }
}

/// Implements the traits of compound values, which differ in the method that adds a field or an element.
macro_rules! compounds {
    ($($trait:ident::$method:ident($($name:ident)?) = $add:ident($($argument:expr)?);)*) => {$(
        impl<const MAY_OMIT: bool> ser::$trait for Digest<MAY_OMIT> {
            type Ok = u64;
            type Error = Error;

            fn $method<T: Serialize + ?Sized>(&mut self, $($name: Name,)? value: &T) -> Result<()> {
                self.$add($($argument,)? value)
            }

            $(fn skip_field(&mut self, $name: Name) -> Result<()> {
                if MAY_OMIT { Ok(()) } else { Err(ser::Error::custom($name)) }
            })?

            fn end(self) -> Result<u64> {
                Ok(self.state)
            }
        }
    )*};
}

compounds! {
    SerializeSeq::serialize_element() = add_element();
    SerializeTuple::serialize_element() = add_field("");
    SerializeTupleStruct::serialize_field() = add_field("");
    SerializeTupleVariant::serialize_field() = add_field("");
    SerializeStruct::serialize_field(name) = add_field(name);
    SerializeStructVariant::serialize_field(name) = add_field(name);
}

impl<const MAY_OMIT: bool> ser::SerializeMap for Digest<MAY_OMIT> {
    type Ok = u64;
    type Error = Error;

    fn serialize_key<T: Serialize + ?Sized>(&mut self, key: &T) -> Result<()> {
        self.key = Self::of(key)?;
        Ok(())
    }

    fn serialize_value<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<()> {
        self.add_element(value)
    }

    fn end(self) -> Result<u64> {
        Ok(self.state)
    }
}
