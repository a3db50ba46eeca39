//! The content of a value in a self-describing format, without its order.
//!
//! serde ignores unknown fields, and inside `tag`, `untagged` and `flatten` it does not even report them. Only what a type
//! writes again shows what it has kept. Its bytes may differ all the same: a new field has a default, or a hash table has
//! another order.

use alloc::vec::Vec;
use core::fmt;

use serde::de::{DeserializeSeed, Deserializer, MapAccess, SeqAccess, Visitor};

use super::without_sign_of_zero;

/// A hash of a scalar, or of a list with its length, or of a map, and of the keys that lead to it. Positions in lists are left
/// out, because each hash set has its own order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Leaf(u64);

/// The leaves of a value. A null is none, so an `Option` that is `None` equals a missing field.
#[derive(Clone, Debug)]
pub struct Leaves(Vec<Leaf>);

impl Leaves {
    /// Reads one value.
    ///
    /// # Errors
    /// If it is malformed.
    pub fn of<'de, D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let mut leaves = Vec::new();
        Walk::root(&mut |leaf, _| leaves.push(leaf)).deserialize(from)?;
        Ok(Self(leaves))
    }

    /// A hash of all leaves. It is stored, so it is the same on all platforms and in all releases.
    pub fn sum(&self) -> u64 {
        self.0.iter().fold(0, |sum, leaf| sum.wrapping_add(leaf.0))
    }

    /// The [`sum`](Self::sum) of one value, without allocating.
    ///
    /// # Errors
    /// If it is malformed.
    pub fn sum_of<'de, D: Deserializer<'de>>(from: D) -> Result<u64, D::Error> {
        let mut sum = 0_u64;
        Walk::root(&mut |leaf, _| sum = sum.wrapping_add(leaf.0)).deserialize(from)?;
        Ok(sum)
    }

    /// A leaf that `other` has less often.
    pub fn missing_in(mut self, mut other: Self) -> Option<Leaf> {
        if self.sum() == other.sum() {
            return None;
        }

        self.0.sort_unstable();
        other.0.sort_unstable();
        let mut kept = other.0.into_iter();
        self.0.into_iter().find(|leaf| kept.find(|other| other >= leaf) != Some(*leaf))
    }
}

impl Leaf {
    /// The innermost field or variant that has this leaf in the given value, if there is one.
    pub fn field_in<'de>(self, from: impl Deserializer<'de>) -> Option<&'de str> {
        let mut name = None;
        let mut remember = |leaf, field| {
            if leaf == self {
                name = field;
            }
        };
        Walk::root(&mut remember).deserialize(from).ok()?;
        name
    }
}

/// What a leaf is. The numbers are part of stored sums.
#[derive(Clone, Copy)]
enum Kind {
    Bool = 1,
    Unsigned = 2,
    Negative = 3,
    Float = 4,
    String = 5,
    Bytes = 6,
    List = 7,
    Map = 8,
    Key = 9,
}

/// One step of the hash: the finalizer of `SplitMix64`.
#[inline]
const fn mix(state: u64, word: u64) -> u64 {
    let mut mixed = state.wrapping_add(0x9e37_79b9_7f4a_7c15).rotate_left(23) ^ word;
    mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    mixed ^ (mixed >> 31)
}

fn hash_bytes(bytes: &[u8]) -> u64 {
    let word = |chunk: &[u8]| chunk.iter().fold(0, |word, byte| word << 8 | u64::from(*byte));
    bytes.chunks(8).map(word).fold(bytes.len() as u64, mix)
}

/// Calls `found` with each leaf of a value, and with the name of its field.
struct Walk<'a, 'de> {
    /// A hash of the keys that lead to the value.
    path: u64,
    field: Option<&'de str>,
    found: &'a mut dyn FnMut(Leaf, Option<&'de str>),
}

impl<'a, 'de> Walk<'a, 'de> {
    fn root(found: &'a mut dyn FnMut(Leaf, Option<&'de str>)) -> Self {
        Self { path: 0, field: None, found }
    }

    #[inline]
    fn report(&mut self, kind: Kind, content: u64) -> u64 {
        let leaf = mix(self.path.wrapping_add(kind as u64), content);
        (self.found)(Leaf(leaf), self.field);
        leaf
    }
}

impl<'de> DeserializeSeed<'de> for Walk<'_, 'de> {
    /// The value, if it is a string that the input has as it is.
    type Value = Option<&'de str>;

    fn deserialize<D: Deserializer<'de>>(self, from: D) -> Result<Self::Value, D::Error> {
        from.deserialize_any(self)
    }
}

/// Methods that report a kind, and an expression of their argument.
macro_rules! scalars {
    ($($method:ident($value:ident: $type:ty) = $kind:expr, $content:expr;)*) => {$(
        fn $method<E>(mut self, $value: $type) -> Result<Self::Value, E> {
            self.report($kind, $content);
            Ok(None)
        }
    )*};
}

impl<'de> Visitor<'de> for Walk<'_, 'de> {
    type Value = Option<&'de str>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("any value")
    }

    scalars! {
        visit_bool(value: bool) = Kind::Bool, value.into();
        visit_u64(value: u64) = Kind::Unsigned, value;
        visit_i64(value: i64) = if value < 0 { Kind::Negative } else { Kind::Unsigned }, value.unsigned_abs();
        visit_f64(value: f64) = Kind::Float, value.to_bits();
        visit_str(value: &str) = Kind::String, hash_bytes(without_sign_of_zero(value).as_bytes());
        visit_bytes(value: &[u8]) = Kind::Bytes, hash_bytes(value);
    }

    fn visit_borrowed_str<E>(mut self, value: &'de str) -> Result<Self::Value, E> {
        self.report(Kind::String, hash_bytes(without_sign_of_zero(value).as_bytes()));
        Ok(Some(value))
    }

    fn visit_unit<E>(self) -> Result<Self::Value, E> {
        Ok(None)
    }

    fn visit_seq<A: SeqAccess<'de>>(mut self, mut elements: A) -> Result<Self::Value, A::Error> {
        let path = mix(self.path, Kind::List as u64);
        let mut length = 0;
        while elements.next_element_seed(Walk { path, field: self.field, found: self.found })?.is_some() {
            length += 1;
        }

        // Only this counts the nulls.
        self.report(Kind::List, length);
        Ok(None)
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut entries: A) -> Result<Self::Value, A::Error> {
        let path = self.report(Kind::Map, 0);
        loop {
            let mut key = 0_u64;
            let mut add = |leaf: Leaf, _| key = key.wrapping_add(leaf.0);
            let Some(name) = entries.next_key_seed(Walk::root(&mut add))? else { return Ok(None) };

            // Only a string can be the name of a field. Any other key counts even if its value is null.
            if name.is_none() {
                self.report(Kind::Key, key);
            }
            entries.next_value_seed(Walk {
                path: mix(path, key),
                field: name.or(self.field),
                found: self.found,
            })?;
        }
    }
}
