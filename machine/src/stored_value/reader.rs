//! A wrapper of the deserializer of JSON or `MessagePack`, for all but the usual case of an unchanged type without marks.
//!
//! It reports what a type reads, restores what the marks of a [`Pass`](super::Pass) say, and treats a variant or struct
//! without fields like one whose fields are all missing.

use alloc::string::String;
use core::{fmt, iter, marker::PhantomData, mem};

use serde::de::{
    DeserializeSeed, Deserializer, EnumAccess, Error, MapAccess, SeqAccess, VariantAccess, Visitor,
    value::MapDeserializer,
};

use super::{
    MARK_I128, MARK_U128, Reading, hash,
    leaves::{Key, Kind, Place},
};

type Name = &'static str;
type Names = &'static [Name];

/// Wraps the deserializer of a node, its seed, or the content of its variant.
#[expect(missing_debug_implementations, reason = "it refers to a closure")]
pub struct Reader<'a, T> {
    pub(super) inner: T,
    pub(super) place: Place<'a>,
}

/// What a type has asked for, where that matters.
#[derive(Clone, Copy)]
enum Asked<'a> {
    Other,
    Unit,
    Struct(Names),
    Enum(&'a Key),
}

/// Wraps the visitor of a node.
struct Visit<'a, V> {
    inner: V,
    place: Place<'a>,
    asked: Asked<'a>,
}

impl<'a> Place<'a> {
    const fn wrap<T>(self, inner: T) -> Reader<'a, T> {
        Reader { inner, place: self }
    }

    const fn visit<V>(self, asked: Asked<'a>, inner: V) -> Visit<'a, V> {
        Visit { inner, place: self, asked }
    }

    fn visit_no_fields<'de, V: Visitor<'de>, E: Error>(
        self,
        asked: Asked<'_>,
        visitor: V,
    ) -> Result<V::Value, E> {
        self.report(Kind::Map, 0);
        if matches!(asked, Asked::Unit) {
            return visitor.visit_unit();
        }
        visitor.visit_map(MapDeserializer::new(iter::empty::<((), ())>()))
    }
}

impl Key {
    /// serde reads an identifier as a variant of a private enum, which is the same for a name and its aliases.
    fn id<T>(&self, read: &T) -> u64 {
        if self.is_identifier.get() && self.is_declared.get() {
            hash((self.names, mem::discriminant(read)))
        } else {
            self.sum.get()
        }
    }
}

impl<'de, S: DeserializeSeed<'de>> DeserializeSeed<'de> for Reader<'_, S> {
    type Value = S::Value;

    fn deserialize<D: Deserializer<'de>>(self, from: D) -> Result<S::Value, D::Error> {
        self.inner.deserialize(self.place.wrap(from))
    }
}

/// Methods that ask the format for the same type.
macro_rules! typed {
    ($($method:ident($($name:ident: $type:ty),*))*) => {$(
        fn $method<V: Visitor<'de>>(self, $($name: $type,)* visitor: V) -> Result<V::Value, D::Error> {
            let result = self.inner.$method($($name,)* self.place.visit(Asked::Other, visitor));
            self.place.report_reading(Reading::Typed, result)
        }
    )*};
}

impl<'de, D: Deserializer<'de>> Deserializer<'de> for Reader<'_, D> {
    type Error = D::Error;

    typed! {
        deserialize_u8() deserialize_u16() deserialize_u32() deserialize_u64() deserialize_u128() deserialize_f32()
        deserialize_i8() deserialize_i16() deserialize_i32() deserialize_i64() deserialize_i128() deserialize_f64()
        deserialize_bool() deserialize_char() deserialize_str() deserialize_string() deserialize_unit()
        deserialize_bytes() deserialize_byte_buf() deserialize_seq() deserialize_map()
        deserialize_tuple(length: usize) deserialize_tuple_struct(name: Name, length: usize)
    }

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, D::Error> {
        self.inner.deserialize_any(self.place.visit(Asked::Other, visitor))
    }

    fn deserialize_ignored_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, D::Error> {
        self.place.report_reading(Reading::Ignored, self.deserialize_any(visitor))
    }

    fn deserialize_identifier<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, D::Error> {
        if let Some(key) = self.place.key {
            key.is_identifier.set(true);
        }
        self.deserialize_any(visitor)
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, D::Error> {
        self.inner.deserialize_option(self.place.visit(Asked::Other, visitor))
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        name: Name,
        visitor: V,
    ) -> Result<V::Value, D::Error> {
        self.inner.deserialize_newtype_struct(name, self.place.visit(Asked::Other, visitor))
    }

    fn deserialize_unit_struct<V: Visitor<'de>>(self, _: Name, visitor: V) -> Result<V::Value, D::Error> {
        self.inner.deserialize_any(self.place.visit(Asked::Unit, visitor))
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        name: Name,
        names: Names,
        visitor: V,
    ) -> Result<V::Value, D::Error> {
        let result =
            self.inner.deserialize_struct(name, names, self.place.visit(Asked::Struct(names), visitor));
        self.place.report_reading(Reading::Typed, result)
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        name: Name,
        names: Names,
        visitor: V,
    ) -> Result<V::Value, D::Error> {
        let key = Key { names, ..Key::default() };
        let result = self.inner.deserialize_enum(name, names, self.place.visit(Asked::Enum(&key), visitor));
        let reading = if key.is_declared.get() { Reading::Variant } else { Reading::UnknownVariant };
        self.place.report_reading(reading, result)
    }
}

/// Methods that report a scalar, with an expression of their argument, and pass it on.
macro_rules! scalars {
    ($($($method:ident($type:ty))* => |$place:ident, $value:ident| $report:expr;)*) => {$($(
        fn $method<E: Error>(self, $value: $type) -> Result<V::Value, E> {
            let $place = self.place;
            $report;
            self.inner.$method($value)
        }
    )*)*};
}

impl<'de, V: Visitor<'de>> Visitor<'de> for Visit<'_, V> {
    type Value = V::Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.inner.expecting(f)
    }

    scalars! {
        visit_bool(bool) => |place, value| place.report_scalar(Kind::Bool, value.into());
        visit_u8(u8) visit_u16(u16) visit_u32(u32) visit_u64(u64) => |place, value| place.report_unsigned(value);
        visit_i8(i8) visit_i16(i16) visit_i32(i32) visit_i64(i64) => |place, value| place.report_signed(value);
        visit_u128(u128) visit_i128(i128) => |place, value| place.report_bytes(&value.to_be_bytes());
        visit_f32(f32) visit_f64(f64) => |place, value| place.report_float(value);
        visit_str(&str) visit_borrowed_str(&'de str) => |place, value| place.report_string(value);
        visit_bytes(&[u8]) => |place, value| place.report_bytes(value);
    }

    fn visit_borrowed_bytes<E: Error>(self, bytes: &'de [u8]) -> Result<V::Value, E> {
        match (self.place.report_bytes(bytes), bytes.try_into()) {
            (MARK_U128, Ok(number)) => self.inner.visit_u128(u128::from_be_bytes(number)),
            (MARK_I128, Ok(number)) => self.inner.visit_i128(i128::from_be_bytes(number)),
            _ => self.inner.visit_borrowed_bytes(bytes),
        }
    }

    fn visit_unit<E: Error>(self) -> Result<V::Value, E> {
        Null { somes: self.place.report_null(), error: PhantomData }.deserialize_any(self.inner)
    }

    fn visit_none<E: Error>(self) -> Result<V::Value, E> {
        Null { somes: self.place.report_null(), error: PhantomData }.deserialize_option(self.inner)
    }

    fn visit_some<D: Deserializer<'de>>(self, from: D) -> Result<V::Value, D::Error> {
        self.inner.visit_some(self.place.wrap(from))
    }

    fn visit_newtype_struct<D: Deserializer<'de>>(self, from: D) -> Result<V::Value, D::Error> {
        self.inner.visit_newtype_struct(self.place.wrap(from))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, elements: A) -> Result<V::Value, A::Error> {
        // `MessagePack` stores a unit struct as an empty list.
        if matches!(self.asked, Asked::Unit | Asked::Struct(_)) && elements.size_hint() == Some(0) {
            return self.place.visit_no_fields(self.asked, self.inner);
        }

        let mut elements = Children::new(elements, self.place, &[]);
        let value = self.inner.visit_seq(&mut elements)?;

        // Only this counts the nulls.
        self.place.report(Kind::List, elements.count);
        Ok(value)
    }

    fn visit_map<A: MapAccess<'de>>(self, entries: A) -> Result<V::Value, A::Error> {
        self.place.report(Kind::Map, 0);
        let names = if let Asked::Struct(names) = self.asked { names } else { &[] };
        let mut entries = Children::new(entries, self.place, names);

        if matches!(self.asked, Asked::Unit) {
            while let Some(name) = entries.next_key::<String>()? {
                if entries.next_value::<()>().is_err() {
                    return Err(Error::custom(format_args!("the type would drop the field {name:?}")));
                }
            }
            return self.inner.visit_unit();
        }
        self.inner.visit_map(entries)
    }

    fn visit_enum<A: EnumAccess<'de>>(self, variant: A) -> Result<V::Value, A::Error> {
        self.inner.visit_enum(self.place.visit(self.asked, variant))
    }
}

/// Wraps the elements of a list, or the entries of a map.
struct Children<'a, A> {
    inner: A,
    parent: Place<'a>,
    names: Names,
    count: u64,
    /// The place of the value whose key has been read.
    next: Place<'a>,
}

impl<'a, A> Children<'a, A> {
    const fn new(inner: A, parent: Place<'a>, names: Names) -> Self {
        Self { inner, parent, names, count: 0, next: parent }
    }
}

impl<'de, A: SeqAccess<'de>> SeqAccess<'de> for Children<'_, A> {
    type Error = A::Error;

    fn next_element_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>, A::Error> {
        let element = self.inner.next_element_seed(self.parent.element(self.count).wrap(seed))?;
        self.count += u64::from(element.is_some());
        Ok(element)
    }

    fn size_hint(&self) -> Option<usize> {
        self.inner.size_hint()
    }
}

impl<'de, A: MapAccess<'de>> MapAccess<'de> for Children<'_, A> {
    type Error = A::Error;

    fn next_key_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>, A::Error> {
        let key = Key { names: self.names, ..Key::default() };
        let Some(read) = self.inner.next_key_seed(self.parent.of_key(&key).wrap(seed))? else {
            return Ok(None);
        };

        // Only a string can be the name of a field. Any other key counts even if its value is null.
        if !key.is_string.get() {
            self.parent.report(Kind::Key, key.sum.get());
        }
        self.next = self.parent.entry(self.count, &key, key.id(&read));
        self.count += 1;
        Ok(Some(read))
    }

    fn next_value_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<S::Value, A::Error> {
        self.inner.next_value_seed(self.next.wrap(seed))
    }

    fn size_hint(&self) -> Option<usize> {
        self.inner.size_hint()
    }
}

impl<'a, 'de, A: EnumAccess<'de>> EnumAccess<'de> for Visit<'a, A> {
    type Error = A::Error;
    type Variant = Reader<'a, A::Variant>;

    fn variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<(S::Value, Self::Variant), A::Error> {
        let Asked::Enum(key) = self.asked else { return Err(Error::custom("no enum was expected")) };
        let (read, content) = self.inner.variant_seed(self.place.of_key(key).wrap(seed))?;

        let place = self.place.entry(0, key, key.id(&read));
        place.report(Kind::Key, 0);
        Ok((read, place.wrap(content)))
    }
}

impl<'de, A: VariantAccess<'de>> Reader<'_, A> {
    /// Both formats store a variant without fields as a mere name, and then reject a seed without calling it.
    fn visit_fields<V: Visitor<'de>>(self, asked: Asked<'_>, visitor: V) -> Result<V::Value, A::Error> {
        let mut unused = Some(visitor);
        let result = self.inner.newtype_variant_seed(self.place.wrap(Fields { asked, visitor: &mut unused }));
        match unused {
            Some(visitor) => self.place.visit_no_fields(asked, visitor),
            None => result,
        }
    }
}

impl<'de, A: VariantAccess<'de>> VariantAccess<'de> for Reader<'_, A> {
    type Error = A::Error;

    fn unit_variant(self) -> Result<(), A::Error> {
        self.visit_fields(Asked::Unit, NoFields)
    }

    fn newtype_variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<S::Value, A::Error> {
        self.inner.newtype_variant_seed(self.place.wrap(seed))
    }

    fn tuple_variant<V: Visitor<'de>>(self, length: usize, visitor: V) -> Result<V::Value, A::Error> {
        let result = self.inner.tuple_variant(length, self.place.visit(Asked::Other, visitor));
        self.place.report_reading(Reading::Typed, result)
    }

    fn struct_variant<V: Visitor<'de>>(self, names: Names, visitor: V) -> Result<V::Value, A::Error> {
        self.visit_fields(Asked::Struct(names), visitor)
    }
}

/// The seed of the fields of a variant.
struct Fields<'a, V> {
    asked: Asked<'a>,
    visitor: &'a mut Option<V>,
}

impl<'de, V: Visitor<'de>> DeserializeSeed<'de> for Fields<'_, V> {
    type Value = V::Value;

    fn deserialize<D: Deserializer<'de>>(self, from: D) -> Result<V::Value, D::Error> {
        let visitor = self.visitor.take().ok_or_else(|| Error::custom("a variant is read twice"))?;
        if let Asked::Struct(names) = self.asked {
            return from.deserialize_struct("", names, visitor);
        }
        from.deserialize_unit_struct("", visitor)
    }
}

struct NoFields;

impl Visitor<'_> for NoFields {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a variant without fields")
    }

    fn visit_unit<E>(self) -> Result<(), E> {
        Ok(())
    }
}

/// A null inside a number of `Some`.
struct Null<E> {
    somes: u16,
    error: PhantomData<E>,
}

impl<'de, E: Error> Deserializer<'de> for Null<E> {
    type Error = E;

    serde::forward_to_deserialize_any! {
        bool u8 u16 u32 u64 u128 i8 i16 i32 i64 i128 f32 f64 char str string bytes byte_buf unit unit_struct
        seq tuple tuple_struct map struct enum identifier ignored_any
    }

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, E> {
        match self.somes.checked_sub(1) {
            Some(somes) => visitor.visit_some(Self { somes, ..self }),
            None => visitor.visit_unit(),
        }
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, E> {
        if self.somes == 0 { visitor.visit_none() } else { self.deserialize_any(visitor) }
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(self, _: Name, visitor: V) -> Result<V::Value, E> {
        visitor.visit_newtype_struct(self)
    }
}
