//! Finds the part of a value that does not survive being stored.
//!
//! If `Deserialize` rejects the bytes, it knows the place. Otherwise the search descends one level per pass, into a child whose
//! digest the value that was read back lacks. So it needs memory only for the children of one value.

use alloc::{format, string::String, vec::Vec};
use core::fmt::{Display, Write as _};

use quorate_machine::stored_value::{DigestError, digest, hash};
use serde::{Serialize, Serializer, de::DeserializeOwned, ser};

use crate::{Encoding, encoding::named};

/// A deeper path would hardly fit into a [`ValuePath`](super::ValuePath).
const LEVELS_MAX: usize = 16;

type Result<T = ()> = core::result::Result<T, DigestError>;
type Name = &'static str;

pub(super) fn find<T: Serialize + DeserializeOwned>(
    encoding: Encoding,
    may_mark: bool,
    depth_max: usize,
    value: &T,
) -> String {
    if digest(value, depth_max).is_err() {
        return descend(value, None, depth_max);
    }

    let read = match encoding {
        Encoding::Names => named::round_trip(value, may_mark),
        Encoding::Positions => {
            let bytes = postcard::to_vec(value).unwrap_or_default();
            encoding.decode(&bytes).map_err(|_| String::new())
        }
    };
    match read {
        Ok(read) => descend(value, Some(&read), depth_max),
        Err(path) => path,
    }
}

/// Follows the children that differ from those of `read`, or without that, the ones that have no digest.
fn descend<T: Serialize>(value: &T, read: Option<&T>, depth_max: usize) -> String {
    let mut steps = Vec::new();
    loop {
        // A step passes at most three levels, such as a field, its `Some` and a newtype.
        let depth_max = depth_max.saturating_sub(3 * (steps.len() + 1));
        let own = Level::of(value, &steps, if read.is_some() { usize::MAX } else { depth_max });

        let faulty = if let Some(read) = read {
            let mut kept = Level::of(read, &steps, usize::MAX).children;
            kept.sort_unstable_by_key(|child| child.content);
            let is_kept =
                |child: &Child| kept.binary_search_by_key(&child.content, |kept| kept.content).is_ok();
            own.children.iter().find(|child| !is_kept(child))
        } else {
            own.children.iter().find(|child| child.content.is_none())
        };

        match faulty {
            Some(child) if steps.len() < LEVELS_MAX => steps.push(child.step),
            _ => return own.path,
        }
    }
}

/// A field, an element, the value of a key, or the content of a variant.
struct Child {
    /// Its position, or a hash of its name or key.
    step: u64,
    /// Its digest, with its name or key. A position is left out, because each hash set has its own order.
    content: Option<u64>,
}

/// The value at the end of some steps.
#[derive(Default)]
struct Level {
    path: String,
    children: Vec<Child>,
    /// The value, if it is a scalar that can be a key.
    text: Option<String>,
}

impl Level {
    fn of<T: Serialize + ?Sized>(root: &T, steps: &[u64], depth_max: usize) -> Self {
        let mut level = Self::default();
        // After an error, the level has the children up to there.
        let _ = root.serialize(Walk { steps, depth_max, level: &mut level, position: 0, key: 0 });
        level
    }

    fn push_name(&mut self, name: &str) {
        if !self.path.is_empty() {
            self.path.push('.');
        }
        self.path.push_str(name);
    }
}

/// Follows `steps`, and fills `level`.
struct Walk<'a> {
    steps: &'a [u64],
    depth_max: usize,
    level: &'a mut Level,
    /// The position of the next element.
    position: u64,
    /// The digest of the key whose value comes next.
    key: u64,
}

impl Walk<'_> {
    fn follows(&self, step: u64) -> bool {
        self.steps.first() == Some(&step)
    }

    fn child<T: Serialize + ?Sized>(&mut self, step: u64, name: u64, value: &T) -> Result {
        if self.steps.is_empty() {
            let content = digest(value, self.depth_max).ok().map(|digest| hash((name, digest)));
            self.level.children.push(Child { step, content });
        } else if self.follows(step) {
            let steps = &self.steps[1..];
            value.serialize(Walk {
                steps,
                depth_max: self.depth_max,
                level: self.level,
                position: 0,
                key: 0,
            })?;
            // A flattened map can repeat the name of a field, and the first one is enough.
            return Err(DigestError::Rejected);
        }
        Ok(())
    }

    fn field<T: Serialize + ?Sized>(&mut self, name: Name, value: &T) -> Result {
        let step = hash(name);
        if self.follows(step) {
            self.level.push_name(name);
        }
        self.child(step, step, value)
    }

    fn element<T: Serialize + ?Sized>(&mut self, value: &T) -> Result {
        let step = self.position;
        self.position += 1;
        if self.follows(step) {
            let _ = write!(self.level.path, "[{step}]"); // writing to a string cannot fail
        }
        self.child(step, 0, value)
    }

    /// The fields of a variant are children of the enum.
    fn variant(self, name: Name) -> Self {
        if !self.steps.is_empty() {
            self.level.push_name(name);
        }
        self
    }

    fn scalar(self, value: impl Display) {
        self.level.text = Some(format!("{value:.100}"));
    }
}

/// Methods of scalars, with the text that they have as a key.
macro_rules! scalars {
    ($($method:ident($($name:tt: $type:ty),*) = $text:expr;)*) => {$(
        fn $method(self, $($name: $type),*) -> Result {
            self.scalar($text);
            Ok(())
        }
    )*};
}

/// Methods that begin a compound value.
macro_rules! openers {
    ($($method:ident($($type:ty),*);)*) => {$(
        fn $method(self, $(_: $type),*) -> Result<Self> {
            Ok(self)
        }
    )*};
}

impl Serializer for Walk<'_> {
    type Ok = ();
    type Error = DigestError;
    type SerializeSeq = Self;
    type SerializeTuple = Self;
    type SerializeTupleStruct = Self;
    type SerializeTupleVariant = Self;
    type SerializeMap = Self;
    type SerializeStruct = Self;
    type SerializeStructVariant = Self;

    scalars! {
        serialize_u8(value: u8) = value;
        serialize_u16(value: u16) = value;
        serialize_u32(value: u32) = value;
        serialize_u64(value: u64) = value;
        serialize_u128(value: u128) = value;
        serialize_i8(value: i8) = value;
        serialize_i16(value: i16) = value;
        serialize_i32(value: i32) = value;
        serialize_i64(value: i64) = value;
        serialize_i128(value: i128) = value;
        serialize_bool(value: bool) = value;
        serialize_char(value: char) = value;
        serialize_str(value: &str) = value;
        serialize_unit_variant(_: Name, _: u32, variant: Name) = variant;
        serialize_f32(_: f32) = '?';
        serialize_f64(_: f64) = '?';
        serialize_bytes(_: &[u8]) = '?';
        serialize_none() = '?';
        serialize_unit() = '?';
        serialize_unit_struct(_: Name) = '?';
    }

    openers! {
        serialize_seq(Option<usize>);
        serialize_map(Option<usize>);
        serialize_tuple(usize);
        serialize_tuple_struct(Name, usize);
        serialize_struct(Name, usize);
    }

    fn serialize_some<T: Serialize + ?Sized>(self, value: &T) -> Result {
        value.serialize(self)
    }

    fn serialize_newtype_struct<T: Serialize + ?Sized>(self, _: Name, value: &T) -> Result {
        value.serialize(self)
    }

    fn serialize_newtype_variant<T: Serialize + ?Sized>(
        mut self,
        _: Name,
        _: u32,
        name: Name,
        value: &T,
    ) -> Result {
        self.field(name, value)
    }

    fn serialize_tuple_variant(self, _: Name, _: u32, name: Name, _: usize) -> Result<Self> {
        Ok(self.variant(name))
    }

    fn serialize_struct_variant(self, _: Name, _: u32, name: Name, _: usize) -> Result<Self> {
        Ok(self.variant(name))
    }
}

/// Implements the traits of compound values, which differ in the method that adds a field or an element.
macro_rules! compounds {
    ($($trait:ident::$method:ident($($name:ident)?) = $add:ident;)*) => {$(
        impl ser::$trait for Walk<'_> {
            type Ok = ();
            type Error = DigestError;

            fn $method<T: Serialize + ?Sized>(&mut self, $($name: Name,)? value: &T) -> Result {
                self.$add($($name,)? value)
            }

            fn end(self) -> Result {
                Ok(())
            }
        }
    )*};
}

compounds! {
    SerializeSeq::serialize_element() = element;
    SerializeTuple::serialize_element() = element;
    SerializeTupleStruct::serialize_field() = element;
    SerializeTupleVariant::serialize_field() = element;
    SerializeStruct::serialize_field(name) = field;
    SerializeStructVariant::serialize_field(name) = field;
}

impl ser::SerializeMap for Walk<'_> {
    type Ok = ();
    type Error = DigestError;

    fn serialize_key<T: Serialize + ?Sized>(&mut self, key: &T) -> Result {
        self.key = digest(key, LEVELS_MAX).unwrap_or_default();
        if self.follows(self.key) {
            let text = Level::of(key, &[], 0).text;
            self.level.push_name(text.as_deref().unwrap_or("?"));
        }
        Ok(())
    }

    fn serialize_value<T: Serialize + ?Sized>(&mut self, value: &T) -> Result {
        self.child(self.key, self.key, value)
    }

    fn end(self) -> Result {
        Ok(())
    }
}
