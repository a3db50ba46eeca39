//! Reports what a value writes to postcard, which stores fields and variants by position. For the checks of
//! `quorate-txn` and `quorate-replica`; not part of the public API.
//!
//! The bytes cannot show that a type reads something else than it has written. If `skip_serializing_if` omits a field, the
//! next bytes are read in its place. And serde counts a variant with `skip` when it writes, but not when it reads.
//!
//! Every method is inlined, so an optimized build does nothing for the tokens that an observer ignores.

use core::fmt::{self, Display};

use serde::{Serialize, Serializer, ser};

type Name = &'static str;

/// What a value writes next.
#[derive(Clone, Copy)]
#[expect(missing_debug_implementations, reason = "`Display` does not imply it")]
pub enum Token<'a> {
    /// A `bool`, or an unsigned integer of more than one byte.
    Unsigned(u128),
    /// A signed integer of more than one byte.
    Signed(i128),
    U8(u8),
    I8(i8),
    F32(f32),
    F64(f64),
    Bytes(&'a [u8]),
    /// A string that is not formatted yet.
    Text(&'a dyn Display),
    /// Whether an `Option` has a value.
    Option(bool),
    /// The length of a sequence or map, if it is known.
    Length(Option<usize>),
    /// The name of a struct.
    Type(Name),
    Variant {
        of: Name,
        index: u32,
        name: Name,
    },
    /// The length of a tuple struct or variant. serde does not report an omitted member, but passes a smaller length.
    Members(usize),
    /// A named field that `skip_serializing_if` omits.
    Omitted(Name),
    /// The tokens up to the matching `Leave` belong to this part.
    Enter(Part),
    Leave,
}

/// A value within another.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Part {
    Field(Name),
    /// The next member of a tuple.
    Member,
    /// An element of a sequence, or a key or value of a map.
    Element,
    /// The content of the newtype variant with this index.
    Content(u32),
}

/// Receives the tokens of a value in order.
pub trait Observer {
    fn on(&mut self, token: Token<'_>);
}

/// Passes the tokens of a value to an observer.
///
/// # Errors
/// If its `Serialize` fails.
#[inline]
pub fn walk<T: Serialize + ?Sized>(value: &T, observer: &mut impl Observer) -> fmt::Result {
    value.serialize(Walk(observer)).map(drop)
}

struct Walk<'a, O>(&'a mut O);

impl<O: Observer> Walk<'_, O> {
    #[inline]
    fn part<T: Serialize + ?Sized>(&mut self, part: Part, value: &T) -> fmt::Result {
        self.0.on(Token::Enter(part));
        walk(value, self.0)?;
        self.0.on(Token::Leave);
        Ok(())
    }
}

/// Methods that report some tokens.
macro_rules! tokens {
    ($($method:ident($($name:tt: $type:ty),*) = [$($token:expr),*];)*) => {$(
        #[inline]
        fn $method(self, $($name: $type),*) -> Result<Self, fmt::Error> {
            $(self.0.on($token);)*
            Ok(self)
        }
    )*};
}

impl<O: Observer> Serializer for Walk<'_, O> {
    type Ok = Self;
    type Error = fmt::Error;
    type SerializeSeq = Self;
    type SerializeTuple = Self;
    type SerializeTupleStruct = Self;
    type SerializeTupleVariant = Self;
    type SerializeMap = Self;
    type SerializeStruct = Self;
    type SerializeStructVariant = Self;

    tokens! {
        serialize_bool(value: bool) = [Token::Unsigned(value.into())];
        serialize_u8(value: u8) = [Token::U8(value)];
        serialize_u16(value: u16) = [Token::Unsigned(value.into())];
        serialize_u32(value: u32) = [Token::Unsigned(value.into())];
        serialize_u64(value: u64) = [Token::Unsigned(value.into())];
        serialize_u128(value: u128) = [Token::Unsigned(value)];
        serialize_i8(value: i8) = [Token::I8(value)];
        serialize_i16(value: i16) = [Token::Signed(value.into())];
        serialize_i32(value: i32) = [Token::Signed(value.into())];
        serialize_i64(value: i64) = [Token::Signed(value.into())];
        serialize_i128(value: i128) = [Token::Signed(value)];
        serialize_f32(value: f32) = [Token::F32(value)];
        serialize_f64(value: f64) = [Token::F64(value)];
        serialize_char(value: char) = [Token::Text(&value)];
        serialize_str(value: &str) = [Token::Bytes(value.as_bytes())];
        serialize_bytes(value: &[u8]) = [Token::Bytes(value)];
        serialize_none() = [Token::Option(false)];
        serialize_unit() = [];
        serialize_unit_struct(_: Name) = [];
        serialize_seq(length: Option<usize>) = [Token::Length(length)];
        serialize_map(length: Option<usize>) = [Token::Length(length)];
        serialize_tuple(_: usize) = [];
        serialize_tuple_struct(name: Name, length: usize) = [Token::Type(name), Token::Members(length)];
        serialize_struct(name: Name, _: usize) = [Token::Type(name)];
        serialize_unit_variant(of: Name, index: u32, name: Name) = [Token::Variant { of, index, name }];
        serialize_struct_variant(of: Name, index: u32, name: Name, _: usize) = [Token::Variant { of, index, name }];
        serialize_tuple_variant(of: Name, index: u32, name: Name, length: usize) =
            [Token::Variant { of, index, name }, Token::Members(length)];
    }

    #[inline]
    fn collect_str<T: Display + ?Sized>(self, value: &T) -> Result<Self, fmt::Error> {
        self.0.on(Token::Text(&value));
        Ok(self)
    }

    #[inline]
    fn serialize_some<T: Serialize + ?Sized>(self, value: &T) -> Result<Self, fmt::Error> {
        self.0.on(Token::Option(true));
        value.serialize(self)
    }

    #[inline]
    fn serialize_newtype_struct<T: Serialize + ?Sized>(
        self,
        name: Name,
        value: &T,
    ) -> Result<Self, fmt::Error> {
        self.0.on(Token::Type(name));
        value.serialize(self)
    }

    #[inline]
    fn serialize_newtype_variant<T: Serialize + ?Sized>(
        mut self,
        of: Name,
        index: u32,
        name: Name,
        value: &T,
    ) -> Result<Self, fmt::Error> {
        self.0.on(Token::Variant { of, index, name });
        self.part(Part::Content(index), value)?;
        Ok(self)
    }

    #[inline]
    fn is_human_readable(&self) -> bool {
        false
    }
}

/// Implements the traits of compound values, which differ in the methods that add a part.
macro_rules! compounds {
    ($($trait:ident: $($method:ident($($name:ident)?) = $part:expr),*;)*) => {$(
        impl<O: Observer> ser::$trait for Walk<'_, O> {
            type Ok = Self;
            type Error = fmt::Error;

            $(#[inline]
            fn $method<T: Serialize + ?Sized>(&mut self, $($name: Name,)? value: &T) -> fmt::Result {
                self.part($part, value)
            }

            $(#[inline]
            fn skip_field(&mut self, $name: Name) -> fmt::Result {
                self.0.on(Token::Omitted($name));
                Ok(())
            })?)*

            #[inline]
            fn end(self) -> Result<Self, fmt::Error> {
                Ok(self)
            }
        }
    )*};
}

compounds! {
    SerializeSeq: serialize_element() = Part::Element;
    SerializeMap: serialize_key() = Part::Element, serialize_value() = Part::Element;
    SerializeTuple: serialize_element() = Part::Member;
    SerializeTupleStruct: serialize_field() = Part::Member;
    SerializeTupleVariant: serialize_field() = Part::Member;
    SerializeStruct: serialize_field(name) = Part::Field(name);
    SerializeStructVariant: serialize_field(name) = Part::Field(name);
}
