//! The content of a value in a self-describing format, without its order, as a [`Reader`] reports it.
//!
//! The methods that are not generic have `#[inline]`, because the caller's crate calls them for each element.

use core::cell::Cell;

use super::{Reader, without_sign_of_zero};

/// The mark of 16 bytes that are a `u128`.
pub const MARK_U128: u16 = 1;
/// The mark of 16 bytes that are an `i128`.
pub const MARK_I128: u16 = 2;

/// Gets the events of a [`Pass`].
pub type Observer<'a> = &'a dyn Fn(Event<'_>);

/// What a [`Reader`] has found.
#[derive(Clone, Copy, Debug)]
pub enum Event<'a> {
    /// A part of the value.
    Leaf(Leaf),
    /// A hash of a scalar alone, even if it is in a key.
    Scalar(u64),
    /// A string, with the hash that is the `name` of its leaves if it is a key or a variant.
    Name(u64, &'a str),
    /// How the type has read the node at this [position](child_position).
    Read(u64, Reading),
}

/// A scalar, a list with its length, a map or a variant. A null is none, so an `Option` that is `None` equals a missing field.
#[derive(Clone, Copy, Debug)]
pub struct Leaf {
    /// A hash of it and of the keys that lead to it. Positions in lists are left out, because each hash set has its own order.
    /// Sums of these are stored, so it is the same on all platforms and in all releases if the type is `IgnoredAny`.
    pub(super) hash: u64,
    /// The innermost field or variant, whichever of its names is stored.
    pub(super) field: u64,
    /// A hash of the stored name.
    pub(super) name: u64,
}

/// How a type has read a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reading {
    /// Nothing shows what has become of it. serde takes the content of `tag`, `untagged` and `flatten` in one piece.
    Hidden,
    /// The type has asked for a string, a number, a struct or the like, and has accepted it.
    Typed,
    /// It is a variant that its enum knows, by its name or by an alias.
    Variant,
    /// An enum has accepted it, but does not know it.
    UnknownVariant,
    /// The type has skipped it.
    Ignored,
}

/// Identifies the node with this index within its parent. The position of the whole value is 0.
#[inline]
pub const fn child_position(parent: u64, index: u64) -> u64 {
    mix(parent, index)
}

/// One reading of a value.
#[expect(missing_debug_implementations, reason = "it has a closure")]
pub struct Pass<'a> {
    observe: Observer<'a>,
    marks: &'a [u16],
    marks_used: Cell<usize>,
}

impl<'a> Pass<'a> {
    /// `marks` is empty, or says what the format cannot, in the order of the bytes: for each null, the number of `Some` around
    /// it, and for each 16 bytes, [`MARK_U128`], [`MARK_I128`] or 0.
    pub const fn new(marks: &'a [u16], observe: Observer<'a>) -> Self {
        Self { observe, marks, marks_used: Cell::new(0) }
    }

    /// Wraps the format's deserializer.
    pub const fn reader<D>(&self, from: D) -> Reader<'_, D> {
        Reader {
            inner: from,
            place: Place { pass: self, key: None, path: 0, field: 0, name: 0, position: 0 },
        }
    }

    /// Whether the type has taken each mark. Otherwise some may have gone to the wrong nodes.
    pub const fn has_used_its_marks(&self) -> bool {
        self.marks.is_empty() || self.marks_used.get() == self.marks.len()
    }
}

/// What a leaf is. The numbers are part of stored sums.
#[derive(Clone, Copy)]
pub(super) enum Kind {
    Bool = 1,
    Unsigned = 2,
    Negative = 3,
    Float = 4,
    String = 5,
    Bytes = 6,
    List = 7,
    Map = 8,
    Key = 9,
    Some = 10,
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

/// The key of an entry or the name of a variant, while it is read.
#[derive(Default)]
pub(super) struct Key {
    /// The names and aliases that the struct or enum has declared.
    pub(super) names: &'static [&'static str],
    /// The sum of its leaves.
    pub(super) sum: Cell<u64>,
    pub(super) is_string: Cell<bool>,
    pub(super) is_declared: Cell<bool>,
    pub(super) is_identifier: Cell<bool>,
}

/// Where a node is in its value.
#[derive(Clone, Copy)]
pub(super) struct Place<'a> {
    pass: &'a Pass<'a>,
    /// The key that this node is a part of.
    pub(super) key: Option<&'a Key>,
    /// A hash of the keys that lead to the node.
    path: u64,
    field: u64,
    name: u64,
    position: u64,
}

impl<'a> Place<'a> {
    #[inline]
    pub(super) const fn element(self, index: u64) -> Self {
        Self {
            path: mix(self.path, Kind::List as u64),
            position: child_position(self.position, index),
            ..self
        }
    }

    #[inline]
    pub(super) const fn of_key(self, key: &'a Key) -> Self {
        Self { key: Some(key), path: 0, ..self }
    }

    /// The place of the value whose key has been read, and is identified by `id`.
    #[inline]
    pub(super) fn entry(self, index: u64, key: &Key, id: u64) -> Self {
        let path = mix(mix(self.path.wrapping_add(Kind::Map as u64), 0), id);
        let entry = Self { path, position: child_position(self.position, index), ..self };
        if key.is_string.get() { Self { field: id, name: key.sum.get(), ..entry } } else { entry }
    }

    #[inline]
    pub(super) fn report(self, kind: Kind, content: u64) {
        let hash = mix(self.path.wrapping_add(kind as u64), content);
        match self.key {
            Some(key) => key.sum.update(|sum| sum.wrapping_add(hash)),
            None => (self.pass.observe)(Event::Leaf(Leaf { hash, field: self.field, name: self.name })),
        }
    }

    #[inline]
    pub(super) fn report_scalar(self, kind: Kind, content: u64) {
        (self.pass.observe)(Event::Scalar(mix(kind as u64, content)));
        self.report(kind, content);
    }

    pub(super) fn report_unsigned(self, value: impl Into<u64>) {
        self.report_scalar(Kind::Unsigned, value.into());
    }

    pub(super) fn report_float(self, value: impl Into<f64>) {
        self.report_scalar(Kind::Float, value.into().to_bits());
    }

    pub(super) fn report_signed(self, value: impl Into<i64>) {
        let value = value.into();
        let kind = if value < 0 { Kind::Negative } else { Kind::Unsigned };
        self.report_scalar(kind, value.unsigned_abs());
    }

    pub(super) fn report_string(self, text: &str) {
        let content = hash_bytes(without_sign_of_zero(text).as_bytes());
        self.report_scalar(Kind::String, content);
        (self.pass.observe)(Event::Name(mix(Kind::String as u64, content), text));

        if let Some(key) = self.key
            && self.path == 0
        {
            key.is_string.set(true);
            key.is_declared.set(key.names.contains(&text));
        }
    }

    /// Returns their mark.
    pub(super) fn report_bytes(self, bytes: &[u8]) -> u16 {
        self.report_scalar(Kind::Bytes, hash_bytes(bytes));
        if bytes.len() == size_of::<u128>() { self.next_mark() } else { 0 }
    }

    /// Returns the number of `Some` around it, each of which is a leaf.
    #[inline]
    pub(super) fn report_null(self) -> u16 {
        let somes = self.next_mark();
        for level in 0..somes {
            self.report_scalar(Kind::Some, level.into());
        }
        somes
    }

    /// A type can catch an error and take a default, so only a success counts.
    #[inline]
    pub(super) fn report_reading<T, E>(self, reading: Reading, result: Result<T, E>) -> Result<T, E> {
        if result.is_ok() && self.key.is_none() {
            (self.pass.observe)(Event::Read(self.position, reading));
        }
        result
    }

    #[inline]
    fn next_mark(self) -> u16 {
        let index = self.pass.marks_used.get();
        self.pass.marks_used.set(index + 1);
        self.pass.marks.get(index).copied().unwrap_or(0)
    }
}
