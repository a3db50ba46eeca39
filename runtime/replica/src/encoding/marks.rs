//! The marked form of a value, for what `MessagePack` cannot tell apart: `None` from `Some(None)`, `Some(())` and
//! `Some(Value::Null)`, and 16 bytes from a 128-bit integer.
//!
//! It is the byte [`MARKED`], a `MessagePack` list of numbers, and the plain bytes of the value. The list has a mark for each
//! null and each 16 bytes, as [`Pass::new`](quorate_machine::stored_value::Pass::new) describes. The marks are outside of the
//! value, so no content can be mistaken for one.

#![expect(clippy::disallowed_types, reason = "a `RefCell` lasts for one pass over a value, and is no state")]

use alloc::{collections::BTreeMap, vec, vec::Vec};
use core::{cell::RefCell, hash::Hash};
use std::io;

use quorate_machine::stored_value::{MARK_I128, MARK_U128, digest, hash};
use rmp_serde::{decode, encode};
use serde::{Serialize, Serializer, de::Error as _, ser};

use super::{
    MARKED,
    named::{self, READ_DEPTH_MAX},
};

type Name = &'static str;

/// How many `Some` a type adds to a plain null, by path. A `deserialize_with` often does, to tell a null from a missing field.
/// The marks must not add those again.
type Implied = BTreeMap<u64, u16>;

/// `plain` is what the type has read from the plain bytes, unless it has rejected them.
#[cold]
pub(super) fn implied(plain: Option<impl Serialize>) -> Result<Implied, encode::Error> {
    let mut implied = Implied::new();
    if let Some(plain) = plain {
        let notes = RefCell::new(Notes::Implied(&mut implied));
        named::write(&Marker::root(&plain, &notes), &mut io::sink() as &mut dyn io::Write)?;
    }
    Ok(implied)
}

/// Appends the marked form.
#[cold]
pub(super) fn write<T: Serialize>(
    value: &T,
    implied: &Implied,
    bytes: &mut Vec<u8>,
) -> Result<(), encode::Error> {
    let start = bytes.len();
    let mut marks = Vec::new();
    let notes = RefCell::new(Notes::Marks { marks: &mut marks, implied });
    named::write(&Marker::root(value, &notes), &mut *bytes as &mut dyn io::Write)?;

    let mut header = vec![MARKED];
    encode::write(&mut header, &marks)?;
    bytes.reserve_exact(header.len());
    bytes.splice(start..start, header);
    Ok(())
}

/// The marks and the plain bytes of a value in either form.
pub(super) fn split(bytes: &[u8]) -> Result<(Vec<u16>, &[u8]), decode::Error> {
    let Some(mut rest) = bytes.strip_prefix(&[MARKED]) else { return Ok((Vec::new(), bytes)) };
    let marks: Vec<u16> = decode::from_read(&mut rest)?;
    if marks.iter().any(|mark| usize::from(*mark) > READ_DEPTH_MAX) {
        return Err(decode::Error::custom("an option is nested too deeply"));
    }
    Ok((marks, rest))
}

/// What a pass over a value collects.
enum Notes<'a> {
    Implied(&'a mut Implied),
    Marks { marks: &'a mut Vec<u16>, implied: &'a Implied },
}

/// Wraps a value, its serializer, or that of its fields or elements.
struct Marker<'a, 'n, T> {
    inner: T,
    place: Place<'a, 'n>,
}

#[derive(Clone, Copy)]
struct Place<'a, 'n> {
    notes: &'a RefCell<Notes<'n>>,
    /// A hash of the keys that lead to the value.
    path: u64,
    /// The number of `Some` around the value that have no bytes of their own.
    somes: u16,
}

impl<'a, 'n, T> Marker<'a, 'n, T> {
    const fn root(inner: T, notes: &'a RefCell<Notes<'n>>) -> Self {
        Place { notes, path: 0, somes: 0 }.wrap(inner)
    }
}

impl<'a, 'n> Place<'a, 'n> {
    const fn wrap<T>(self, inner: T) -> Marker<'a, 'n, T> {
        Marker { inner, place: self }
    }

    fn child(self, key: impl Hash) -> Self {
        Self { path: hash((self.path, key)), somes: 0, ..self }
    }

    fn mark_null(self) {
        match &mut *self.notes.borrow_mut() {
            Notes::Implied(implied) if self.somes > 0 => drop(implied.insert(self.path, self.somes)),
            Notes::Implied(_) => {}
            Notes::Marks { marks, implied } => {
                let implied = implied.get(&self.path).copied().unwrap_or(0);
                marks.push(self.somes.saturating_sub(implied));
            }
        }
    }

    fn mark_bytes(self, length: usize, mark: u16) {
        if let Notes::Marks { marks, .. } = &mut *self.notes.borrow_mut()
            && length == size_of::<u128>()
        {
            marks.push(mark);
        }
    }
}

impl<T: Serialize + ?Sized> Serialize for Marker<'_, '_, &T> {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        self.inner.serialize(self.place.wrap(to))
    }
}

/// Methods that pass on their arguments, after any call of the place.
macro_rules! scalars {
    ($($method:ident($($name:ident: $type:ty),*) $(=> $mark:ident($($argument:expr),*))?;)*) => {$(
        fn $method(self, $($name: $type),*) -> Result<S::Ok, S::Error> {
            $(self.place.$mark($($argument),*);)?
            self.inner.$method($($name),*)
        }
    )*};
}

/// Methods that begin a value with others within it, which gets a key in the path.
macro_rules! compounds {
    ($($method:ident($($name:ident: $type:ty),*) -> $compound:ident, $key:expr;)*) => {$(
        type $compound = Marker<'a, 'n, S::$compound>;

        fn $method(self, $($name: $type),*) -> Result<Self::$compound, S::Error> {
            Ok(self.place.child($key).wrap(self.inner.$method($($name),*)?))
        }
    )*};
}

impl<'a, 'n, S: Serializer> Serializer for Marker<'a, 'n, S> {
    type Ok = S::Ok;
    type Error = S::Error;

    scalars! {
        serialize_u8(value: u8); serialize_u16(value: u16); serialize_u32(value: u32); serialize_u64(value: u64);
        serialize_i8(value: i8); serialize_i16(value: i16); serialize_i32(value: i32); serialize_i64(value: i64);
        serialize_f32(value: f32); serialize_f64(value: f64); serialize_bool(value: bool);
        serialize_char(value: char); serialize_str(value: &str);
        serialize_unit_struct(name: Name); serialize_unit_variant(name: Name, index: u32, variant: Name);
        serialize_none() => mark_null();
        serialize_unit() => mark_null();
        serialize_bytes(value: &[u8]) => mark_bytes(value.len(), 0);
        serialize_u128(value: u128) => mark_bytes(size_of::<u128>(), MARK_U128);
        serialize_i128(value: i128) => mark_bytes(size_of::<i128>(), MARK_I128);
    }

    compounds! {
        serialize_seq(length: Option<usize>) -> SerializeSeq, "";
        serialize_tuple(length: usize) -> SerializeTuple, "";
        serialize_map(length: Option<usize>) -> SerializeMap, "";
        serialize_tuple_struct(name: Name, length: usize) -> SerializeTupleStruct, name;
        serialize_struct(name: Name, length: usize) -> SerializeStruct, name;
        serialize_tuple_variant(name: Name, index: u32, variant: Name, length: usize) -> SerializeTupleVariant, variant;
        serialize_struct_variant(name: Name, index: u32, variant: Name, length: usize) -> SerializeStructVariant, variant;
    }

    fn serialize_some<T: Serialize + ?Sized>(self, value: &T) -> Result<S::Ok, S::Error> {
        let place = Place { somes: self.place.somes.saturating_add(1), ..self.place };
        self.inner.serialize_some(&place.wrap(value))
    }

    fn serialize_newtype_struct<T: Serialize + ?Sized>(
        self,
        name: Name,
        value: &T,
    ) -> Result<S::Ok, S::Error> {
        self.inner.serialize_newtype_struct(name, &self.place.wrap(value))
    }

    fn serialize_newtype_variant<T: Serialize + ?Sized>(
        self,
        name: Name,
        index: u32,
        variant: Name,
        value: &T,
    ) -> Result<S::Ok, S::Error> {
        self.inner.serialize_newtype_variant(name, index, variant, &self.place.child(variant).wrap(value))
    }
}

/// Implements the traits of compound values, which differ in the method that adds a field or an element.
macro_rules! children {
    ($($trait:ident::$method:ident($($name:ident)?) $({ $($more:item)* })?;)*) => {$(
        impl<S: ser::$trait> ser::$trait for Marker<'_, '_, S> {
            type Ok = S::Ok;
            type Error = S::Error;

            fn $method<T: Serialize + ?Sized>(&mut self, $($name: Name,)? value: &T) -> Result<(), S::Error> {
                self.inner.$method($($name,)? &self.place$(.child($name))?.wrap(value))
            }

            $($($more)*)?

            fn end(self) -> Result<S::Ok, S::Error> {
                self.inner.end()
            }
        }
    )*};
}

children! {
    SerializeSeq::serialize_element();
    SerializeTuple::serialize_element();
    SerializeTupleStruct::serialize_field();
    SerializeTupleVariant::serialize_field();
    SerializeStruct::serialize_field(name);
    SerializeStructVariant::serialize_field(name);
    SerializeMap::serialize_key() {
        fn serialize_value<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<(), S::Error> {
            self.inner.serialize_value(&self.place.wrap(value))
        }

        /// With `flatten`, the fields of a struct are such entries.
        fn serialize_entry<K, T>(&mut self, key: &K, value: &T) -> Result<(), S::Error>
        where
            K: Serialize + ?Sized,
            T: Serialize + ?Sized,
        {
            let place = self.place.child(digest(key, READ_DEPTH_MAX).ok());
            self.inner.serialize_entry(&self.place.wrap(key), &place.wrap(value))
        }
    };
}
