//! How a type interprets postcard's bytes.
//!
//! postcard stores no types: the bytes of `120_i32` are also those of `240_u32`. So this module deserializes a value only to record what each byte
//! means to its type. Two types get the same value from the same bytes if they agree on that.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    vec::Vec,
};

use postcard::{Error, Result};
use serde::{
    Deserialize, Deserializer,
    de::{
        DeserializeOwned, DeserializeSeed, EnumAccess, IntoDeserializer, MapAccess, SeqAccess, VariantAccess,
        Visitor,
    },
};

type Names = &'static [&'static str];

/// What a byte is part of. Integers of different widths have the same encoding, except for those of one byte.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    Bool,
    /// An unsigned varint, or a byte below 128.
    Unsigned,
    Signed,
    HighByte,
    NegativeByte,
    F32,
    F64,
    /// The number of elements of a string, collection or `Option`.
    Length,
    Variant,
}

/// Deserializes values one after the other, and records what their types make of the bytes.
pub(super) struct Layout<'de> {
    rest: &'de [u8],
    /// One for each byte that was read.
    kinds: Vec<Kind>,
    /// The names of types and fields, with their offsets.
    names: BTreeSet<(&'static str, usize)>,
    /// The variants of the enum at each offset.
    enums: BTreeMap<usize, Names>,
    /// The offset of the latest attempt to read.
    latest: usize,
    /// A type has rejected the bytes, so it is unknown how it would have continued.
    has_failed: bool,
}

impl<'de> Layout<'de> {
    pub(super) fn new(bytes: &'de [u8]) -> Self {
        let (names, enums) = (BTreeSet::new(), BTreeMap::new());
        Self { rest: bytes, kinds: Vec::new(), names, enums, latest: 0, has_failed: false }
    }

    /// Reads the next value as a `T`.
    pub(super) fn read<T: DeserializeOwned>(&mut self) {
        self.has_failed = self.has_failed || T::deserialize(&mut *self).is_err();
    }

    /// How many bytes were read.
    pub(super) fn len(&self) -> usize {
        self.kinds.len()
    }

    /// The offset at which a type has rejected the bytes.
    pub(super) fn failure(&self) -> Option<usize> {
        self.has_failed.then_some(self.latest)
    }

    /// The first offset at which two layouts of the same bytes are known to disagree.
    pub(super) fn conflict(&self, other: &Self) -> Option<usize> {
        let common = self.len().min(other.len());
        let kind = self.kinds.iter().zip(&other.kinds).position(|(ours, theirs)| ours != theirs);
        let ends_early = |one: &Self, other: &Self| !one.has_failed && one.len() < other.len();
        let length = (ends_early(self, other) || ends_early(other, self)).then_some(common);
        [kind, length, self.moved_name(other, common), self.moved_variant(other)].into_iter().flatten().min()
    }

    /// A name that only one side has was renamed, which changes no value. One that both have at different offsets was moved.
    fn moved_name(&self, other: &Self, end: usize) -> Option<usize> {
        let only = |one: &Self, other: &Self| -> BTreeMap<&str, usize> {
            one.names
                .iter()
                .rev()
                .filter(|name| name.1 < end && !other.names.contains(name))
                .copied()
                .collect()
        };
        let theirs = only(other, self);
        only(self, other).iter().filter_map(|(name, at)| Some(*at.min(theirs.get(name)?))).min()
    }

    fn moved_variant(&self, other: &Self) -> Option<usize> {
        let has_moved = |ours: Names, theirs: Names| {
            ours.iter().enumerate().any(|(nth, name)| theirs.get(nth) != Some(name) && theirs.contains(name))
        };
        self.enums.iter().find_map(|(at, ours)| has_moved(ours, other.enums.get(at)?).then_some(*at))
    }

    /// Reads a primitive. Its bytes are recorded as `kind`.
    fn take<T: Deserialize<'de>>(&mut self, kind: Kind) -> Result<T> {
        self.latest = self.len();
        let (value, rest) = postcard::take_from_bytes(self.rest)?;
        self.kinds.resize(self.len() + self.rest.len() - rest.len(), kind);
        self.rest = rest;
        Ok(value)
    }

    /// Reads a primitive of one byte, which is a `high` one from 128 on.
    fn take_byte<T: Deserialize<'de>>(&mut self, high: Kind) -> Result<T> {
        self.take(if self.rest.first().is_some_and(|byte| *byte >= 128) { high } else { Kind::Unsigned })
    }

    /// Reads a primitive that is encoded like a `Vec<u8>`, and records it like one.
    fn take_bytes<T: Deserialize<'de>>(&mut self) -> Result<T> {
        let (content, _) = postcard::take_from_bytes::<&[u8]>(self.rest)?;
        let value = self.take(Kind::Length)?;
        self.kinds.truncate(self.len() - content.len());
        self.kinds
            .extend(content.iter().map(|byte| if *byte >= 128 { Kind::HighByte } else { Kind::Unsigned }));
        Ok(value)
    }

    fn name(&mut self, name: &'static str) {
        self.names.insert((name, self.len()));
    }

    fn elements(&mut self, left: usize) -> Elements<'_, 'de> {
        Elements { layout: self, left, offsets: None }
    }
}

macro_rules! primitives {
    ($($method:ident: $visit:ident($take:ident($($kind:ident)?));)*) => {$(
        fn $method<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
            visitor.$visit(self.$take($(Kind::$kind)?)?)
        }
    )*};
}

impl<'de> Deserializer<'de> for &mut Layout<'de> {
    type Error = Error;

    primitives! {
        deserialize_bool: visit_bool(take(Bool));
        deserialize_u8: visit_u8(take_byte(HighByte));
        deserialize_u16: visit_u16(take(Unsigned));
        deserialize_u32: visit_u32(take(Unsigned));
        deserialize_u64: visit_u64(take(Unsigned));
        deserialize_u128: visit_u128(take(Unsigned));
        deserialize_i8: visit_i8(take_byte(NegativeByte));
        deserialize_i16: visit_i16(take(Signed));
        deserialize_i32: visit_i32(take(Signed));
        deserialize_i64: visit_i64(take(Signed));
        deserialize_i128: visit_i128(take(Signed));
        deserialize_f32: visit_f32(take(F32));
        deserialize_f64: visit_f64(take(F64));
        deserialize_char: visit_char(take_bytes());
        deserialize_str: visit_borrowed_str(take_bytes());
        deserialize_string: visit_borrowed_str(take_bytes());
        deserialize_bytes: visit_borrowed_bytes(take_bytes());
        deserialize_byte_buf: visit_borrowed_bytes(take_bytes());
    }

    serde::forward_to_deserialize_any!(identifier ignored_any);

    fn deserialize_any<V: Visitor<'de>>(self, _: V) -> Result<V::Value> {
        Err(Error::WontImplement)
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        if self.take(Kind::Length)? { visitor.visit_some(self) } else { visitor.visit_none() }
    }

    fn deserialize_unit<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        visitor.visit_unit()
    }

    fn deserialize_unit_struct<V: Visitor<'de>>(self, _: &'static str, visitor: V) -> Result<V::Value> {
        visitor.visit_unit()
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(self, name: &'static str, visitor: V) -> Result<V::Value> {
        self.name(name);
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        let len = self.take(Kind::Length)?;
        visitor.visit_seq(self.elements(len))
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        let len = self.take(Kind::Length)?;
        visitor.visit_map(self.elements(len))
    }

    fn deserialize_tuple<V: Visitor<'de>>(self, len: usize, visitor: V) -> Result<V::Value> {
        visitor.visit_seq(self.elements(len))
    }

    fn deserialize_tuple_struct<V: Visitor<'de>>(
        self,
        name: &'static str,
        len: usize,
        visitor: V,
    ) -> Result<V::Value> {
        self.name(name);
        visitor.visit_seq(self.elements(len))
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        name: &'static str,
        fields: Names,
        visitor: V,
    ) -> Result<V::Value> {
        self.name(name);
        self.struct_variant(fields, visitor)
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        name: &'static str,
        variants: Names,
        visitor: V,
    ) -> Result<V::Value> {
        self.name(name);
        self.enums.insert(self.len(), variants);
        visitor.visit_enum(self)
    }

    fn is_human_readable(&self) -> bool {
        false
    }
}

impl<'de> EnumAccess<'de> for &mut Layout<'de> {
    type Error = Error;
    type Variant = Self;

    fn variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<(S::Value, Self)> {
        let index: u32 = self.take(Kind::Variant)?;
        Ok((seed.deserialize(index.into_deserializer())?, self))
    }
}

impl<'de> VariantAccess<'de> for &mut Layout<'de> {
    type Error = Error;

    fn unit_variant(self) -> Result<()> {
        Ok(())
    }

    fn newtype_variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<S::Value> {
        seed.deserialize(self)
    }

    fn tuple_variant<V: Visitor<'de>>(self, len: usize, visitor: V) -> Result<V::Value> {
        visitor.visit_seq(self.elements(len))
    }

    fn struct_variant<V: Visitor<'de>>(self, fields: Names, visitor: V) -> Result<V::Value> {
        let mut offsets = Vec::new();
        let value =
            visitor.visit_seq(Elements { offsets: Some(&mut offsets), ..self.elements(fields.len()) });
        // If there are more names than fields, some are aliases, and it is unknown which.
        if offsets.len() == fields.len() {
            self.names.extend(fields.iter().copied().zip(offsets));
        }
        value
    }
}

/// The elements of a sequence, tuple or struct, or the entries of a map.
struct Elements<'a, 'de> {
    layout: &'a mut Layout<'de>,
    left: usize,
    /// Where the fields of a struct begin.
    offsets: Option<&'a mut Vec<usize>>,
}

impl<'de> SeqAccess<'de> for Elements<'_, 'de> {
    type Error = Error;

    fn next_element_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>> {
        let Some(left) = self.left.checked_sub(1) else { return Ok(None) };
        self.left = left;
        if let Some(offsets) = &mut self.offsets {
            offsets.push(self.layout.len());
        }
        seed.deserialize(&mut *self.layout).map(Some)
    }

    fn size_hint(&self) -> Option<usize> {
        (self.left <= self.layout.rest.len()).then_some(self.left)
    }
}

impl<'de> MapAccess<'de> for Elements<'_, 'de> {
    type Error = Error;

    fn next_key_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>> {
        self.next_element_seed(seed)
    }

    fn next_value_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<S::Value> {
        seed.deserialize(&mut *self.layout)
    }

    fn size_hint(&self) -> Option<usize> {
        SeqAccess::size_hint(self)
    }
}
