//! Fingerprints: numbers that identify tables.

use core::{fmt, hash::Hasher as _};

use siphasher::sip::SipHasher24;

use super::{
    change::Change,
    regions::{Incomparable, Region, Regions},
};
use crate::{
    hash::KeyHash,
    nodes::{NodeIx, Nodes},
    place::{Place, PlaceExt as _},
    spread::Spread,
};

/// A 64-bit hash of a table: the names, weights and failure domains of its nodes, its hash function, and its
/// regions with their nodes. Equal tables have equal fingerprints on every platform, whatever the node
/// indexes. Different tables collide with a probability of 2⁻⁶⁴. It does not protect against deliberate
/// collisions. For range maps, see [`Plan::between_keyed_ranges`](super::Plan::between_keyed_ranges).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Fingerprint(#[cfg_attr(feature = "serde", serde(with = "crate::serial::number"))] u64);

/// The maximum number of replicas that are considered.
pub(super) const COPIES_MAX: usize = u16::MAX as usize;

impl Fingerprint {
    /// The fingerprint with this number.
    pub const fn new(fingerprint: u64) -> Self {
        Self(fingerprint)
    }

    /// The number.
    pub const fn get(self) -> u64 {
        self.0
    }

    /// The fingerprint of a table with a replication factor of `copies`.
    ///
    /// # Errors
    ///
    /// The regions of the table cannot be listed.
    pub fn of<P: Regions>(table: &P, copies: usize) -> Result<Self, Incomparable> {
        let copies = copies.min(COPIES_MAX);
        Self::by(table, |hash, hasher| {
            for node in table.preferences_of(hash).take(copies) {
                hasher.node(table.nodes(), node);
            }
        })
    }

    /// The fingerprint of a table with a placement rule.
    ///
    /// # Errors
    ///
    /// The regions of the table cannot be listed.
    pub fn of_spread<P: Regions>(spread: &Spread<P>) -> Result<Self, Incomparable> {
        Self::by(spread.place(), |hash, hasher| {
            for node in spread.replicas_of(hash).nodes() {
                hasher.node(spread.place().nodes(), node);
            }
        })
    }

    /// The fingerprint of a plan.
    pub(super) fn of_plan<R: Region>(old: Self, new: Self, changes: &[Change<R>]) -> Self {
        let mut hasher = Fingerprinter::new(b"plan/1");
        hasher.number(old.get());
        hasher.number(new.get());

        for change in changes {
            hasher.number(u64::try_from(change.region().extent()).unwrap_or(0));
            for names in [change.old(), change.new()] {
                hasher.number(names.len() as u64);
                for name in names {
                    hasher.bytes(name.as_bytes());
                }
            }
        }
        hasher.finish()
    }

    fn by<P: Regions>(
        table: &P,
        add_replicas: impl Fn(KeyHash, &mut Fingerprinter),
    ) -> Result<Self, Incomparable> {
        let mut hasher = Fingerprinter::new(b"table/1");
        hasher.place(table);

        table.beside(table, &mut |region| {
            let sample = table.sample(&region);
            hasher.number(sample.get());
            hasher.number(u64::try_from(region.extent() - 1).unwrap_or(u64::MAX));
            add_replicas(sample, &mut hasher);
            hasher.number(u64::MAX);
        })?;
        Ok(hasher.finish())
    }
}

impl fmt::Display for Fingerprint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

/// Hashes the parts of a fingerprint. Each part is preceded by its length.
pub(super) struct Fingerprinter(SipHasher24);

impl Fingerprinter {
    pub(super) fn new(kind: &[u8]) -> Self {
        let mut hasher = Self(SipHasher24::new_with_keys(0x7175_6f72_6174_652d, 0x6861_7368_7269_6e67));
        hasher.bytes(kind);
        hasher
    }

    pub(super) fn number(&mut self, number: u64) {
        self.0.write(&number.to_le_bytes());
    }

    pub(super) fn bytes(&mut self, bytes: &[u8]) {
        self.number(bytes.len() as u64);
        self.0.write(bytes);
    }

    pub(super) fn finish(self) -> Fingerprint {
        Fingerprint(self.0.finish())
    }

    fn place(&mut self, place: &dyn Place) {
        for hash in probes(place) {
            self.number(hash.get());
        }

        self.number(place.nodes().len() as u64);
        for (_, node) in place.nodes().by_name() {
            self.bytes(node.name().as_bytes());
            self.number(node.weight().get().into());
            self.number(node.path().len() as u64);
            for domain in node.path() {
                self.bytes(domain.as_bytes());
            }
        }
    }

    fn node(&mut self, nodes: &Nodes, node: NodeIx) {
        self.bytes(nodes.get(node).map_or("", |node| node.name()).as_bytes());
    }
}

/// The hashes of a few keys. Tables that hash these equally are assumed to hash all keys equally.
pub(super) fn probes(place: &dyn Place) -> impl Iterator<Item = KeyHash> {
    const KEYS: [&str; 10] =
        ["", "a", "key", "user:17", "{tag}x", "tag", "10.0.3.7", "quorate", "x{tag}", "0123456789abcdef"];
    KEYS.iter().map(|key| place.hash(key.as_bytes()))
}
