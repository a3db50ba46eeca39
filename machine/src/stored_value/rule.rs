//! The rule for changed types: nothing that is stored may be lost or changed, and nothing that is added may vary.
//!
//! serde ignores unknown fields, and inside `tag`, `untagged` and `flatten` it does not even report them. Only what a type
//! writes again shows what it has kept. Its bytes may differ all the same: a new field has a default, a field has another
//! name, or a hash table has another order. So the rule compares leaves.

#![expect(clippy::disallowed_types, reason = "a `RefCell` lasts for one pass over a value, and is no state")]

use alloc::{collections::BTreeMap, format, string::String, vec, vec::Vec};
use core::cell::{Cell, RefCell};

use super::{Event, Leaf, Observer};

/// Fields are summed up in this many buckets. Only the leaves of buckets that differ are collected.
const BUCKETS: usize = 1_024;
/// A collected leaf takes about 40 bytes, so those of one round take less memory than the value's bytes.
const BYTES_PER_COLLECTED_LEAF: usize = 64;
/// A small value is compared in one round.
const LEAVES_PER_ROUND_MIN: usize = 1_024;

const COMPUTED: &str = "differs in each reading, so nodes and restarts would disagree; give it a constant default \
    or make it an `Option`, and compute it only for new values";

/// Reads a value through a [`Reader`](super::Reader), as one type. It returns whether that has succeeded.
#[derive(Clone, Copy, Debug)]
pub struct Scan(pub fn(&[u8], Observer<'_>) -> bool);

/// Decides about a loss. It gets the rewritten bytes, and a description of what they lack.
type OnLoss<'a> = &'a dyn Fn(&[u8], &str) -> Result<(), String>;

/// The rule for one type in one format.
#[derive(Clone, Copy, Debug)]
pub struct Rule {
    /// Reads as `IgnoredAny`.
    pub untyped: Scan,
    /// Reads as the type. A field or variant then has the same leaves under each of its names, unless serde hides it.
    pub typed: Scan,
    /// Returns what the type writes after reading these bytes.
    pub rewrite: fn(&[u8]) -> Option<Vec<u8>>,
}

impl Rule {
    /// Checks what the type has written after reading `stored`. If a further reading is written differently, `is_reordered` gets
    /// its bytes, and can excuse that.
    ///
    /// # Errors
    /// That of `on_loss`, or the name of a field with a computed default.
    pub fn check(
        self,
        stored: &[u8],
        rewritten: Vec<u8>,
        on_loss: OnLoss<'_>,
        is_reordered: &dyn Fn(&[u8]) -> bool,
    ) -> Result<(), String> {
        let mut before = self.untyped.tally(stored);
        let mut after = self.untyped.tally(&rewritten);

        let mut loss = before.loss_in(&after);
        if loss.is_some() {
            let typed_before = self.typed.tally(stored);
            let typed_after = self.typed.tally(&rewritten);

            // A type that catches an error, or a format that converts a number, hides a scalar from the reader.
            if typed_before.is_whole && typed_after.is_whole && typed_before.scalars == before.scalars {
                before = typed_before;
                after = typed_after;
                loss = before.loss_in(&after);
            }
        }
        if let Some(loss) = loss {
            on_loss(&rewritten, &self.untyped.describe(stored, loss))?;
        }

        // A large state has no room for a further copy.
        let first = after.buckets;
        drop(rewritten);
        self.check_defaults(&before, &first, is_reordered)
    }

    /// Reads the stored value again, and compares the fields that have gained leaves with those of the `first` reading.
    fn check_defaults(
        self,
        stored: &Tally<'_>,
        first: &[Bucket],
        is_reordered: &dyn Fn(&[u8]) -> bool,
    ) -> Result<(), String> {
        let has_grown = |index: &usize| first[*index].count > stored.buckets[*index].count;
        let mut grown = (0..BUCKETS).filter(has_grown).peekable();
        if grown.peek().is_none() {
            return Ok(());
        }

        let again = (self.rewrite)(stored.bytes).ok_or("the type reads the value only sometimes")?;
        let second = stored.scan.tally(&again);
        let Some(varying) = grown.find(|index| second.buckets[*index] != first[*index]) else {
            return Ok(());
        };
        if is_reordered(&again) {
            return Ok(());
        }

        let loss = second.missing_in(stored, &|index| index == varying).unwrap_or_default();
        Err(format!("the default of {} {COMPUTED}", self.untyped.describe(&again, loss)))
    }
}

impl Scan {
    /// A hash of all leaves, which ignores their order. It allocates nothing. `None` if the value is malformed.
    pub fn sum(self, bytes: &[u8]) -> Option<u64> {
        let sum = Cell::new(0_u64);
        let is_whole = self.for_each_leaf(bytes, |leaf| sum.update(|sum| sum.wrapping_add(leaf.hash)));
        is_whole.then_some(sum.get())
    }

    /// Whether two values differ at most in their nulls, and in the order of their collections.
    pub fn is_same(self, first: &[u8], second: &[u8]) -> bool {
        first == second || self.sum(first).is_some_and(|sum| self.sum(second) == Some(sum))
    }

    /// Describes a part of `stored` that `other` lacks.
    pub fn lost(self, stored: &[u8], other: &[u8]) -> Option<String> {
        let loss = self.tally(stored).loss_in(&self.tally(other))?;
        Some(self.describe(stored, loss))
    }

    fn for_each_leaf(self, bytes: &[u8], found: impl Fn(Leaf)) -> bool {
        self.0(bytes, &|event| {
            if let Event::Leaf(leaf) = event {
                found(leaf);
            }
        })
    }

    fn tally(self, bytes: &[u8]) -> Tally<'_> {
        let mut buckets = vec![Bucket::default(); BUCKETS];
        let cells = Cell::from_mut(&mut buckets[..]).as_slice_of_cells();
        let scalars = Cell::new(0_u64);

        let is_whole = self.0(bytes, &|event| match event {
            Event::Leaf(leaf) => cells[bucket_of(leaf)].update(|Bucket { count, sum }| Bucket {
                count: count + 1,
                sum: sum.wrapping_add(leaf.hash),
            }),
            Event::Scalar(hash) => scalars.update(|sum| sum.wrapping_add(hash)),
            Event::Name(..) | Event::Read(..) => {}
        });
        Tally { scan: self, bytes, is_whole, scalars: scalars.get(), buckets }
    }

    fn describe(self, bytes: &[u8], loss: Loss) -> String {
        let description = RefCell::new(None);
        self.0(bytes, &|event| {
            if let Event::Name(name, text) = event
                && name == loss.name
            {
                description.borrow_mut().get_or_insert_with(|| format!("the field {text:?}"));
            }
        });
        description.into_inner().unwrap_or_else(|| "a value".into())
    }
}

/// The leaves of some fields.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
struct Bucket {
    count: u64,
    sum: u64,
}

#[expect(clippy::cast_possible_truncation, reason = "it is a hash")]
const fn bucket_of(leaf: Leaf) -> usize {
    leaf.field as usize % BUCKETS
}

/// A leaf that is missing.
#[derive(Clone, Copy, Default)]
struct Loss {
    /// The name of its field, or 0.
    name: u64,
}

/// A value, and a summary of its leaves.
struct Tally<'a> {
    scan: Scan,
    bytes: &'a [u8],
    is_whole: bool,
    scalars: u64,
    buckets: Vec<Bucket>,
}

impl Tally<'_> {
    fn loss_in(&self, other: &Tally<'_>) -> Option<Loss> {
        if !self.is_whole || !other.is_whole {
            return Some(Loss::default());
        }

        let differs =
            |index: usize| self.buckets[index].count > 0 && self.buckets[index] != other.buckets[index];
        let is_short =
            |index: &usize| differs(*index) && other.buckets[*index].count <= self.buckets[*index].count;
        if let Some(short) = (0..BUCKETS).find(is_short) {
            return Some(self.missing_in(other, &|index| index == short).unwrap_or_default());
        }

        if (0..BUCKETS).any(differs) { self.missing_in(other, &differs) } else { None }
    }

    /// Finds a leaf of these buckets that `other` has less often. One bucket can have most of a large value, so the leaves are
    /// compared in rounds, in the order of their hashes.
    fn missing_in(&self, other: &Tally<'_>, is_selected: &dyn Fn(usize) -> bool) -> Option<Loss> {
        let mut first = 0;
        loop {
            let (leaves, last) = self.collect_from(first, is_selected);
            let is_in_round =
                |leaf: Leaf| is_selected(bucket_of(leaf)) && (first..=last).contains(&leaf.hash);
            if let Some(loss) = other.missing_among(leaves, &is_in_round) {
                return Some(loss);
            }
            first = last.checked_add(1)?;
        }
    }

    /// Collects the leaves of one round, and returns the hash at which it ends. Equal leaves share an entry, so a list of bytes
    /// needs only one round.
    fn collect_from(
        &self,
        first: u64,
        is_selected: &dyn Fn(usize) -> bool,
    ) -> (BTreeMap<u64, EqualLeaves>, u64) {
        let leaves_max = (self.bytes.len() / BYTES_PER_COLLECTED_LEAF).max(LEAVES_PER_ROUND_MIN);
        let leaves = RefCell::new(BTreeMap::new());
        let last = Cell::new(u64::MAX);

        self.scan.for_each_leaf(self.bytes, |leaf| {
            if !is_selected(bucket_of(leaf)) || !(first..=last.get()).contains(&leaf.hash) {
                return;
            }

            let mut leaves = leaves.borrow_mut();
            leaves.entry(leaf.hash).or_insert(EqualLeaves { count: 0, name: leaf.name }).count += 1;
            if leaves.len() > leaves_max
                && let Some((postponed, _)) = leaves.pop_last()
            {
                last.set(postponed - 1);
            }
        });
        (leaves.into_inner(), last.get())
    }

    /// Finds one of these leaves that this value has less often.
    fn missing_among(
        &self,
        leaves: BTreeMap<u64, EqualLeaves>,
        is_selected: &dyn Fn(Leaf) -> bool,
    ) -> Option<Loss> {
        let unmatched = RefCell::new(leaves);
        self.scan.for_each_leaf(self.bytes, |leaf| {
            if is_selected(leaf)
                && let Some(equal) = unmatched.borrow_mut().get_mut(&leaf.hash)
            {
                equal.count = equal.count.saturating_sub(1);
            }
        });

        let lost = unmatched.into_inner().into_values().find(|equal| equal.count > 0)?;
        Some(Loss { name: lost.name })
    }
}

/// The leaves that have one hash.
struct EqualLeaves {
    count: u64,
    name: u64,
}
