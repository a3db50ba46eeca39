//! Compares a value with its decoded copy without `PartialEq`, so that [`misread`](crate::misread) can detect
//! bytes that decode as another value.
//!
//! What is compared is the value's shape: its enum variants and omitted fields, as serde reports them. The
//! shape leaves out all else that may differ between a value and its intact copy: the order of collections,
//! and the content of numbers, strings and bytes. So an optimized build does next to nothing for plain data.

use core::fmt::Display;

use serde::{Serialize, Serializer, ser};

use crate::{applier::without_panic, spill::EncodeError};

type Result<T> = core::result::Result<T, EncodeError>;

/// How many bits a name sets in [`Shape::omitted_names`].
const BITS_PER_NAME: usize = 4;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Shape {
    /// The sum of a hash for each variant.
    pub(crate) variants: u64,
    /// The same for the length of each tuple that can omit fields.
    pub(crate) tuples: u64,
    /// How many named fields `skip_serializing_if` omits.
    pub(crate) omitted: usize,
    /// Their names, as a Bloom filter.
    omitted_names: u64,
    /// The encoded length of the values that omit fields. Their misread copies may omit the same fields.
    bytes: usize,
    fields: FieldNames,
}

/// The names of the omitted and of the written fields, with one bit for each. Plain data has fields too, so
/// comparisons of shapes ignore them.
#[derive(Clone, Copy, Debug, Default)]
struct FieldNames {
    omitted: u64,
    written: u64,
}

impl PartialEq for FieldNames {
    #[inline]
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Eq for FieldNames {}

impl Shape {
    /// `None` if the value cannot be serialized, which is allowed for one that was decoded.
    #[inline]
    pub(crate) fn of<T: Serialize + ?Sized>(value: &T) -> Option<Self> {
        let mut shape = Self::default();
        let Ok(serialized) = without_panic(|| shape.add(value)) else { return None };
        if serialized.is_ok() { Some(shape) } else { None }
    }

    #[inline]
    pub(crate) fn add<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<()> {
        let omitted_before = self.omitted;
        value.serialize(&mut *self)?;
        if self.omitted > omitted_before {
            self.bytes += postcard::serialized_size(value)?;
        }
        Ok(())
    }

    /// Whether the value has neither variants nor omitted fields.
    #[inline]
    pub(crate) fn is_plain(self) -> bool {
        self == Self::default()
    }

    /// Whether this value omits a field that `other` omits nowhere.
    pub(crate) const fn omits_other_fields_than(self, other: Self) -> bool {
        self.omitted_names & !other.omitted_names != 0
    }

    /// `false` only if `other` writes none of the fields that this value omits.
    pub(crate) const fn may_omit_a_field_of(self, other: Self) -> bool {
        self.fields.omitted & other.fields.written != 0
    }

    fn add_omitted(&mut self, name: Name) {
        self.omitted += 1;
        self.fields.omitted |= name_bit(name);

        let name_hash = name.bytes().fold(0, |earlier, byte| hash(earlier ^ u64::from(byte)));
        for byte in &name_hash.to_be_bytes()[..BITS_PER_NAME] {
            self.omitted_names |= 1 << (byte % 64);
        }
    }

    #[inline]
    fn add_variant(&mut self, index: u32) {
        self.variants = self.variants.wrapping_add(hash(index.into()));
    }

    /// serde does not report an omitted field without a name, but passes a smaller length.
    #[inline]
    fn add_tuple(&mut self, length: usize) {
        self.tuples = self.tuples.wrapping_add(hash(length as u64));
    }
}

/// Not linear, so that two changes do not cancel out. The compiler computes it for each variant.
#[inline]
const fn hash(number: u64) -> u64 {
    const ODD: u64 = 0x9e37_79b9_7f4a_7c15;
    let spread = (number ^ ODD).wrapping_mul(ODD);
    (spread ^ (spread >> 32)).wrapping_mul(ODD)
}

/// Every written field passes here, so this has no loop, and the compiler computes it.
#[inline]
const fn name_bit(name: Name) -> u64 {
    let &[first, .., last] = name.as_bytes() else { return 1 };
    1 << ((name.len() * 7 + first as usize * 3 + last as usize) % 64)
}

type Name = &'static str;

/// Implements the methods for values that have no shape.
macro_rules! scalars {
    ($($method:ident($($type:ty)?)),*) => {$(
        #[inline]
        fn $method(self, $(_: $type)?) -> Result<()> {
            Ok(())
        }
    )*};
}

impl Serializer for &mut Shape {
    type Ok = ();
    type Error = EncodeError;
    type SerializeSeq = Self;
    type SerializeTuple = Self;
    type SerializeTupleStruct = Self;
    type SerializeTupleVariant = Self;
    type SerializeMap = Self;
    type SerializeStruct = Self;
    type SerializeStructVariant = Self;

    scalars! {
        serialize_u8(u8), serialize_u16(u16), serialize_u32(u32), serialize_u64(u64), serialize_u128(u128),
        serialize_i8(i8), serialize_i16(i16), serialize_i32(i32), serialize_i64(i64), serialize_i128(i128),
        serialize_f32(f32), serialize_f64(f64), serialize_bool(bool), serialize_char(char),
        serialize_str(&str), serialize_bytes(&[u8]),
        serialize_none(), serialize_unit(), serialize_unit_struct(Name)
    }

    #[inline]
    fn collect_str<T: Display + ?Sized>(self, _: &T) -> Result<()> {
        Ok(())
    }

    #[inline]
    fn serialize_some<T: Serialize + ?Sized>(self, value: &T) -> Result<()> {
        value.serialize(self)
    }

    #[inline]
    fn serialize_newtype_struct<T: Serialize + ?Sized>(self, _: Name, value: &T) -> Result<()> {
        value.serialize(self)
    }

    #[inline]
    fn serialize_unit_variant(self, _: Name, index: u32, _: Name) -> Result<()> {
        self.add_variant(index);
        Ok(())
    }

    #[inline]
    fn serialize_newtype_variant<T: Serialize + ?Sized>(
        self,
        _: Name,
        index: u32,
        _: Name,
        value: &T,
    ) -> Result<()> {
        self.add_variant(index);
        value.serialize(self)
    }

    #[inline]
    fn serialize_tuple_variant(self, _: Name, index: u32, _: Name, length: usize) -> Result<Self> {
        self.add_variant(index);
        self.add_tuple(length);
        Ok(self)
    }

    #[inline]
    fn serialize_struct_variant(self, _: Name, index: u32, _: Name, _: usize) -> Result<Self> {
        self.add_variant(index);
        Ok(self)
    }

    #[inline]
    fn serialize_tuple_struct(self, _: Name, length: usize) -> Result<Self> {
        self.add_tuple(length);
        Ok(self)
    }

    #[inline]
    fn serialize_struct(self, _: Name, _: usize) -> Result<Self> {
        Ok(self)
    }

    #[inline]
    fn serialize_tuple(self, _: usize) -> Result<Self> {
        Ok(self)
    }

    #[inline]
    fn serialize_seq(self, _: Option<usize>) -> Result<Self> {
        Ok(self)
    }

    #[inline]
    fn serialize_map(self, _: Option<usize>) -> Result<Self> {
        Ok(self)
    }

    #[inline]
    fn is_human_readable(&self) -> bool {
        false
    }
}

/// Implements the trait of a compound value whose elements have no names.
macro_rules! unnamed_elements {
    ($trait:ident, $method:ident) => {
        impl ser::$trait for &mut Shape {
            type Ok = ();
            type Error = EncodeError;

            #[inline]
            fn $method<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<()> {
                value.serialize(&mut **self)
            }

            #[inline]
            fn end(self) -> Result<()> {
                Ok(())
            }
        }
    };
}

unnamed_elements!(SerializeSeq, serialize_element);
unnamed_elements!(SerializeTuple, serialize_element);
unnamed_elements!(SerializeTupleStruct, serialize_field);
unnamed_elements!(SerializeTupleVariant, serialize_field);

/// Implements the trait of a compound value with named fields, and counts the omitted ones.
macro_rules! named_fields {
    ($trait:ident) => {
        impl ser::$trait for &mut Shape {
            type Ok = ();
            type Error = EncodeError;

            #[inline]
            fn serialize_field<T: Serialize + ?Sized>(&mut self, name: Name, value: &T) -> Result<()> {
                self.fields.written |= name_bit(name);
                value.serialize(&mut **self)
            }

            #[inline]
            fn skip_field(&mut self, name: Name) -> Result<()> {
                self.add_omitted(name);
                Ok(())
            }

            #[inline]
            fn end(self) -> Result<()> {
                Ok(())
            }
        }
    };
}

named_fields!(SerializeStruct);
named_fields!(SerializeStructVariant);

impl ser::SerializeMap for &mut Shape {
    type Ok = ();
    type Error = EncodeError;

    #[inline]
    fn serialize_key<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<()> {
        value.serialize(&mut **self)
    }

    #[inline]
    fn serialize_value<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<()> {
        value.serialize(&mut **self)
    }

    #[inline]
    fn end(self) -> Result<()> {
        Ok(())
    }
}
