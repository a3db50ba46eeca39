//! Compares a value with its decoded copy without `PartialEq`, so that [`misread`](crate::misread) can detect
//! bytes that decode as another value.
//!
//! What is compared is the value's shape: its enum variants and omitted fields, as serde reports them. The
//! shape leaves out all else that may differ between a value and its intact copy: the order of collections,
//! and the content of numbers, strings and bytes. So an optimized build does next to nothing for plain data.

use quorate_machine::positions::{Observer, Part, Token, walk};
use serde::Serialize;

use crate::applier::without_panic;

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
        let measure = || {
            let mut shape = Self::default();
            walk(value, &mut shape).ok()?;
            if shape.omitted > 0 {
                shape.bytes = postcard::serialized_size(value).ok()?;
            }
            Some(shape)
        };
        without_panic(measure).ok()?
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

    fn add_omitted(&mut self, name: &str) {
        self.omitted += 1;
        self.fields.omitted |= name_bit(name);

        let name_hash = name.bytes().fold(0, |earlier, byte| hash(earlier ^ u64::from(byte)));
        for byte in &name_hash.to_be_bytes()[..BITS_PER_NAME] {
            self.omitted_names |= 1 << (byte % 64);
        }
    }
}

impl Observer for Shape {
    #[inline(always)]
    #[expect(
        clippy::inline_always,
        reason = "each caller has a constant kind of token, so only one arm remains"
    )]
    #[expect(clippy::wildcard_enum_match_arm, reason = "plain data has no shape")]
    fn on(&mut self, token: Token<'_>) {
        match token {
            Token::Variant { index, .. } => self.variants = self.variants.wrapping_add(hash(index.into())),
            Token::Members(length) => self.tuples = self.tuples.wrapping_add(hash(length as u64)),
            Token::Enter(Part::Field(name)) => self.fields.written |= name_bit(name),
            Token::Omitted(name) => self.add_omitted(name),
            _ => {}
        }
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
const fn name_bit(name: &str) -> u64 {
    let &[first, .., last] = name.as_bytes() else { return 1 };
    1 << ((name.len() * 7 + first as usize * 3 + last as usize) % 64)
}
