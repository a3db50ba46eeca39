//! Draws a value of any type through its `Deserialize`, which also reaches private fields and enforces the type's rules.
//!
//! It claims to be a binary format, so no check that is meant for settings files hides a value.

use std::{any::type_name, collections::BTreeSet};

use quickcheck::{Arbitrary as _, Gen};
use quorate_sim::laws::below;
use serde::{
    Deserializer,
    de::{
        DeserializeOwned, DeserializeSeed, EnumAccess, Error as _, MapAccess, SeqAccess, VariantAccess,
        Visitor,
        value::{Error, StrDeserializer},
    },
};

type Name = &'static str;
type Result<T> = std::result::Result<T, Error>;

/// The names of an enum and of one of its variants.
pub(super) type Variant = (Name, Name);

pub(super) struct Draw<'a> {
    g: &'a mut Gen,
    /// Whether all unsigned integers have their maximum.
    is_max: bool,
    /// Whether the next struct omits fields. Few random settings fit together, unless most have their defaults.
    is_sparse: bool,
    /// The variants of all enums that the value has.
    pub(super) offered: BTreeSet<Variant>,
    pub(super) chosen: BTreeSet<Variant>,
}

impl<'a> Draw<'a> {
    pub(super) fn new(g: &'a mut Gen) -> Self {
        let is_max = below(g, 16) == 0;
        let is_sparse = below(g, 4) == 0;
        Self { g, is_max, is_sparse, offered: BTreeSet::new(), chosen: BTreeSet::new() }
    }

    fn pick<T: Clone>(&mut self, choices: &[T]) -> T {
        self.g.choose(choices).unwrap().clone()
    }

    /// The caller truncates it to its type.
    fn number(&mut self, bits: u32) -> u128 {
        if self.is_max {
            return u128::MAX;
        }
        match below(self.g, 8) {
            0 => u128::MAX - u128::from(below(self.g, 2)),
            1 => (1 << (bits - 1)) - u128::from(below(self.g, 2)),
            2 => u128::arbitrary(self.g) >> below(self.g, 128),
            _ => below(self.g, 4).into(),
        }
    }

    fn float(&mut self) -> f64 {
        let any = f64::arbitrary(self.g);
        self.pick(&[any, -0.0, 0.1 + 0.2, 1.0, 8.0, f64::MAX])
    }

    fn text(&mut self) -> String {
        let any = String::arbitrary(self.g);
        self.pick(&[&any, "", " ", "~", "null", "off", "true", "7", "-0", "1.10", "a,b", "\0", "é"])
            .to_owned()
    }

    fn bytes(&mut self) -> Vec<u8> {
        if bool::arbitrary(self.g) {
            return self.text().into();
        }

        // The envelope of a message has 24.
        let length = self.pick(&[0, 1, 2, 3, 24, 24]);
        (0..length).map(|_| self.number(8).to_le_bytes()[0]).collect()
    }

    fn parts(&mut self, left: usize) -> Parts<'_, 'a> {
        Parts { draw: self, left, fields: &[] }
    }
}

/// A value that the type accepts.
pub(super) fn any<T: DeserializeOwned>(g: &mut Gen) -> T {
    let value = (0..100_000).find_map(|_| T::deserialize(&mut Draw::new(g)).ok());
    value.unwrap_or_else(|| panic!("no {} is valid", type_name::<T>()))
}

macro_rules! integers {
    ($($method:ident: $visit:ident($type:ty)),*) => {$(
        #[allow(trivial_numeric_casts, clippy::cast_possible_truncation, clippy::cast_possible_wrap, reason = "any bits will do")]
        fn $method<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
            visitor.$visit(self.number(<$type>::BITS) as $type)
        }
    )*};
}

/// Methods that compute their result from the deserializer, the visitor and further arguments.
macro_rules! methods {
    ($draw:ident, $visitor:ident: $($method:ident($($name:tt: $type:ty),*) = $result:expr;)*) => {$(
        fn $method<V: Visitor<'de>>(self, $($name: $type,)* $visitor: V) -> Result<V::Value> {
            #[allow(unused_variables, reason = "a unit needs no choice")]
            let $draw = self;
            $result
        }
    )*};
}

impl<'de> Deserializer<'de> for &mut Draw<'_> {
    type Error = Error;

    integers! {
        deserialize_u8: visit_u8(u8), deserialize_u16: visit_u16(u16), deserialize_u32: visit_u32(u32),
        deserialize_u64: visit_u64(u64), deserialize_u128: visit_u128(u128),
        deserialize_i8: visit_i8(i8), deserialize_i16: visit_i16(i16), deserialize_i32: visit_i32(i32),
        deserialize_i64: visit_i64(i64), deserialize_i128: visit_i128(i128)
    }

    methods! {
        draw, visitor:
        deserialize_bool() = visitor.visit_bool(bool::arbitrary(draw.g));
        deserialize_char() = visitor.visit_char(char::arbitrary(draw.g));
        deserialize_f64() = visitor.visit_f64(draw.float());
        deserialize_str() = visitor.visit_string(draw.text());
        deserialize_string() = visitor.visit_string(draw.text());
        deserialize_bytes() = visitor.visit_byte_buf(draw.bytes());
        deserialize_byte_buf() = visitor.visit_byte_buf(draw.bytes());
        deserialize_option() = if bool::arbitrary(draw.g) { visitor.visit_some(draw) } else { visitor.visit_none() };
        deserialize_unit() = visitor.visit_unit();
        deserialize_unit_struct(_: Name) = visitor.visit_unit();
        deserialize_newtype_struct(_: Name) = visitor.visit_newtype_struct(draw);
        deserialize_tuple(length: usize) = visitor.visit_seq(draw.parts(length));
        deserialize_tuple_struct(_: Name, length: usize) = visitor.visit_seq(draw.parts(length));
        deserialize_struct(_: Name, fields: &'static [Name]) = draw.struct_variant(fields, visitor);
    }

    serde::forward_to_deserialize_any!(f32 identifier ignored_any);

    fn deserialize_any<V: Visitor<'de>>(self, _: V) -> Result<V::Value> {
        Err(Error::custom("the type does not say what it wants"))
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        let length = self.pick(&[0, 1, 1, 2, 3]);
        visitor.visit_seq(self.parts(length))
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        let length = self.pick(&[0, 1, 1, 2, 3]);
        visitor.visit_map(self.parts(length))
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _: Name,
        variants: &'static [Name],
        visitor: V,
    ) -> Result<V::Value> {
        let name = self.choose_variant(type_name::<V::Value>(), variants);
        visitor.visit_enum(Chosen { draw: self, name })
    }

    fn is_human_readable(&self) -> bool {
        false
    }
}

impl Draw<'_> {
    fn choose_variant(&mut self, of: Name, variants: &[Name]) -> Name {
        let name = self.pick(variants);
        self.offered.extend(variants.iter().map(|variant| (of, *variant)));
        self.chosen.insert((of, name));
        name
    }

    fn choose_fields(&mut self, fields: &[Name]) -> Vec<Name> {
        let is_sparse = std::mem::take(&mut self.is_sparse);
        fields.iter().copied().filter(|_| !is_sparse || bool::arbitrary(self.g)).collect()
    }
}

struct Chosen<'a, 'g> {
    draw: &'a mut Draw<'g>,
    name: Name,
}

impl<'de, 'a, 'g> EnumAccess<'de> for Chosen<'a, 'g> {
    type Error = Error;
    type Variant = &'a mut Draw<'g>;

    fn variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<(S::Value, Self::Variant)> {
        Ok((seed.deserialize(StrDeserializer::<Error>::new(self.name))?, self.draw))
    }
}

impl<'de> VariantAccess<'de> for &mut Draw<'_> {
    type Error = Error;

    fn unit_variant(self) -> Result<()> {
        Ok(())
    }

    fn newtype_variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<S::Value> {
        seed.deserialize(self)
    }

    fn tuple_variant<V: Visitor<'de>>(self, length: usize, visitor: V) -> Result<V::Value> {
        visitor.visit_seq(self.parts(length))
    }

    fn struct_variant<V: Visitor<'de>>(self, fields: &'static [Name], visitor: V) -> Result<V::Value> {
        let fields = self.choose_fields(fields);
        visitor.visit_map(Parts { draw: self, left: 0, fields: &fields })
    }
}

/// The fields of a struct, or a number of elements or entries.
struct Parts<'a, 'g> {
    draw: &'a mut Draw<'g>,
    left: usize,
    fields: &'a [Name],
}

impl<'de> SeqAccess<'de> for Parts<'_, '_> {
    type Error = Error;

    fn next_element_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>> {
        if self.left == 0 {
            return Ok(None);
        }
        self.left -= 1;
        seed.deserialize(&mut *self.draw).map(Some)
    }
}

impl<'de> MapAccess<'de> for Parts<'_, '_> {
    type Error = Error;

    fn next_key_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>> {
        match self.fields.split_off_first() {
            Some(name) => seed.deserialize(StrDeserializer::new(name)).map(Some),
            None => self.next_element_seed(seed),
        }
    }

    fn next_value_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<S::Value> {
        seed.deserialize(&mut *self.draw)
    }
}
