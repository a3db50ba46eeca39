//! A hash of a value as serde sees it, to check that a value survives being stored.
//!
//! The stored bytes cannot show that. Different values can have the same ones: `None` and `Some(None)` in JSON, or in
//! postcard, a struct with an omitted field and what its bytes are read as. And equal values can have different bytes,
//! because each `HashMap` has its own order. So the digest includes the names of types and fields, and ignores the order
//! of collections.
//!
//! The methods that are not generic have `#[inline]`, because the caller's crate calls them for each element.

use core::{
    cell::Cell,
    fmt::Display,
    hash::{BuildHasher, Hash},
};

use foldhash::quality::FixedState;
use serde::{Serialize, Serializer, ser};
use thiserror::Error;

use super::without_sign_of_zero;

type Result<T> = core::result::Result<T, DigestError>;
type Name = &'static str;

/// The digest of a value that has at most `depth_max` levels. It is never stored, and may differ between platforms.
///
/// # Errors
/// If it has more levels, or cannot be serialized.
pub fn digest<T: Serialize + ?Sized>(value: &T, depth_max: usize) -> Result<u64> {
    value.serialize(Digest { levels_left: depth_max, pass: &Pass::default() })
}

/// A digest, and whether it covers all that a value can write.
#[derive(Clone, Copy, Debug)]
pub struct Summary {
    /// The digest of the compact form. Unlike [`digest`], it includes the names of unit variants, which tell apart two enums
    /// of the same name.
    pub digest: Result<u64>,
    /// Whether a part of the value has asked if the format is human-readable.
    pub has_two_forms: bool,
}

/// The [`Summary`] of a value that has at most `depth_max` levels.
pub fn summarize<T: Serialize + ?Sized>(value: &T, depth_max: usize) -> Summary {
    let pass = Pass { has_variant_names: true, ..Pass::default() };
    let digest = value.serialize(Digest { levels_left: depth_max, pass: &pass });
    Summary { digest, has_two_forms: pass.has_two_forms.get() }
}

/// Like [`digest`], but all strings are alike, and so are both zeros of a float.
///
/// # Errors
/// If the value has more levels, or cannot be serialized.
pub fn shape<T: Serialize + ?Sized>(value: &T, depth_max: usize) -> Result<u64> {
    let pass = Pass { is_shape: true, ..Pass::default() };
    value.serialize(Digest { levels_left: depth_max, pass: &pass })
}

/// Why a value has no digest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
pub enum DigestError {
    /// It has more levels than the limit.
    #[error("the value is nested too deeply")]
    TooDeep,
    /// Its `Serialize` has failed.
    #[error("the value cannot be serialized")]
    Rejected,
}

impl ser::Error for DigestError {
    fn custom<T: Display>(_: T) -> Self {
        Self::Rejected
    }
}

/// A fast hash that is never stored.
#[inline]
pub fn hash(value: impl Hash) -> u64 {
    FixedState::default().hash_one(value)
}

#[derive(Clone, Copy)]
struct Digest<'a> {
    levels_left: usize,
    pass: &'a Pass,
}

/// What all levels of a value share.
#[derive(Default)]
struct Pass {
    is_shape: bool,
    has_variant_names: bool,
    has_two_forms: Cell<bool>,
}

/// A value with fields or elements.
struct Compound<'a> {
    /// Computes their digests.
    inner: Digest<'a>,
    /// The digest of those so far.
    state: u64,
    /// The digest of the key whose value comes next.
    key: u64,
}

impl<'a> Digest<'a> {
    /// Begins a value that has others within it.
    #[inline]
    fn open(self, head: impl Hash) -> Result<Compound<'a>> {
        Ok(Compound { inner: self.descend()?, state: hash(head), key: 0 })
    }

    fn wrap<T: Serialize + ?Sized>(self, head: impl Hash, value: &T) -> Result<u64> {
        Ok(hash((head, value.serialize(self.descend()?)?)))
    }

    #[inline]
    fn descend(self) -> Result<Self> {
        let levels_left = self.levels_left.checked_sub(1).ok_or(DigestError::TooDeep)?;
        Ok(Self { levels_left, ..self })
    }
}

impl Compound<'_> {
    #[inline(always)]
    #[expect(clippy::inline_always, reason = "the compiler then computes the hash of the name")]
    fn add_field<T: Serialize + ?Sized>(&mut self, name: &str, value: &T) -> Result<()> {
        self.add_member(hash(name), value)
    }

    #[inline]
    fn add_member<T: Serialize + ?Sized>(&mut self, name: u64, value: &T) -> Result<()> {
        self.state = hash((self.state ^ name, value.serialize(self.inner)?));
        Ok(())
    }

    #[inline]
    fn add_element<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<()> {
        self.state = self.state.wrapping_add(value.serialize(self.inner)?);
        Ok(())
    }
}

/// Methods that hash a number for the type, and an expression of their arguments. A shape has the one after `or`.
macro_rules! primitives {
    ($($number:literal $method:ident($($name:tt: $type:ty),*) = $hashed:expr $(, or $shape:expr)?;)*) => {$(
        #[inline]
        fn $method(self, $($name: $type),*) -> Result<u64> {
            let number: u8 = $number;
            $(if self.pass.is_shape {
                return Ok(hash((number, $shape)));
            })?
            Ok(hash((number, $hashed)))
        }
    )*};
}

impl<'a> Serializer for Digest<'a> {
    type Ok = u64;
    type Error = DigestError;
    type SerializeSeq = Compound<'a>;
    type SerializeTuple = Compound<'a>;
    type SerializeTupleStruct = Compound<'a>;
    type SerializeTupleVariant = Compound<'a>;
    type SerializeMap = Compound<'a>;
    type SerializeStruct = Compound<'a>;
    type SerializeStructVariant = Compound<'a>;

    primitives! {
        0 serialize_u8(value: u8) = value;
        1 serialize_u16(value: u16) = value;
        2 serialize_u32(value: u32) = value;
        3 serialize_u64(value: u64) = value;
        4 serialize_u128(value: u128) = value;
        5 serialize_i8(value: i8) = value;
        6 serialize_i16(value: i16) = value;
        7 serialize_i32(value: i32) = value;
        8 serialize_i64(value: i64) = value;
        9 serialize_i128(value: i128) = value;
        10 serialize_f32(value: f32) = value.to_bits(), or (value + 0.0).to_bits();
        11 serialize_f64(value: f64) = value.to_bits(), or (value + 0.0).to_bits();
        12 serialize_bool(value: bool) = value;
        13 serialize_char(value: char) = value;
        14 serialize_str(value: &str) = without_sign_of_zero(value), or ();
        15 serialize_bytes(value: &[u8]) = value;
        16 serialize_none() = ();
        17 serialize_unit() = ();
        18 serialize_unit_struct(name: Name) = name;
    }

    #[inline]
    fn serialize_unit_variant(self, name: Name, variant: u32, variant_name: Name) -> Result<u64> {
        let digest = hash((19_u8, (name, variant)));
        Ok(if self.pass.has_variant_names { hash((digest, variant_name)) } else { digest })
    }

    fn serialize_some<T: Serialize + ?Sized>(self, value: &T) -> Result<u64> {
        self.wrap("Some", value)
    }

    fn serialize_newtype_struct<T: Serialize + ?Sized>(self, name: Name, value: &T) -> Result<u64> {
        self.wrap(name, value)
    }

    fn serialize_newtype_variant<T: Serialize + ?Sized>(
        self,
        name: Name,
        variant: u32,
        _: Name,
        value: &T,
    ) -> Result<u64> {
        self.wrap((name, variant), value)
    }

    #[inline]
    fn serialize_seq(self, _: Option<usize>) -> Result<Compound<'a>> {
        self.open("[]")
    }

    #[inline]
    fn serialize_map(self, _: Option<usize>) -> Result<Compound<'a>> {
        self.open("{}")
    }

    #[inline]
    fn serialize_tuple(self, _: usize) -> Result<Compound<'a>> {
        self.open("()")
    }

    #[inline]
    fn serialize_tuple_struct(self, name: Name, _: usize) -> Result<Compound<'a>> {
        self.open(name)
    }

    #[inline]
    fn serialize_struct(self, name: Name, _: usize) -> Result<Compound<'a>> {
        self.open(name)
    }

    /// As in JSON, the variant is one level, and its fields are another.
    #[inline]
    fn serialize_tuple_variant(self, name: Name, variant: u32, _: Name, _: usize) -> Result<Compound<'a>> {
        self.descend()?.open((name, variant))
    }

    #[inline]
    fn serialize_struct_variant(self, name: Name, variant: u32, _: Name, _: usize) -> Result<Compound<'a>> {
        self.descend()?.open((name, variant))
    }

    /// postcard stores the compact form of a value. For JSON, it also reveals what the form for people omits.
    #[inline]
    fn is_human_readable(&self) -> bool {
        self.pass.has_two_forms.set(true);
        false
    }
}

/// Implements the traits of compound values, which differ in the method that adds a field or an element.
macro_rules! compounds {
    ($($trait:ident::$method:ident($($name:ident)?) = $add:ident($($argument:expr)?);)*) => {$(
        impl ser::$trait for Compound<'_> {
            type Ok = u64;
            type Error = DigestError;

            #[inline(always)]
            fn $method<T: Serialize + ?Sized>(&mut self, $($name: Name,)? value: &T) -> Result<()> {
                self.$add($($argument,)? value)
            }

            #[inline]
            fn end(self) -> Result<u64> {
                Ok(hash(self.state))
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

impl ser::SerializeMap for Compound<'_> {
    type Ok = u64;
    type Error = DigestError;

    fn serialize_key<T: Serialize + ?Sized>(&mut self, key: &T) -> Result<()> {
        self.key = key.serialize(self.inner)?;
        Ok(())
    }

    fn serialize_value<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<()> {
        self.state = self.state.wrapping_add(hash((self.key, value.serialize(self.inner)?)));
        Ok(())
    }

    #[inline]
    fn end(self) -> Result<u64> {
        Ok(hash(self.state))
    }
}
