//! Finds the writes to a register whose values no call observes.

use alloc::vec::Vec;
use core::hash::{Hash, Hasher as _};

use hashbrown::HashTable;
use siphasher::sip::SipHasher13;

/// Calls that no other call can distinguish: see [`Spec::unseen`](super::Spec::unseen).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Unseen {
    /// Their indexes in the list.
    pub calls: Vec<usize>,
    /// Whether the pending ones among them can be omitted from every legal order, if necessary together with
    /// other pending calls.
    pub superfluous: bool,
}

/// How a call uses the value of a register.
#[derive(Clone, Copy, Debug)]
pub(super) enum ValueUse<'a, V> {
    /// Writes this value, whatever the old one is.
    Write(&'a V),
    /// Depends on whether the register has this value.
    Compare(&'a V),
    /// Is legal only if the register does **not** have this value.
    Mismatch(&'a V),
    Nothing,
}

/// Returns the writes of values with which no call compares. To every comparison, one such value is like
/// another, so these writes can be exchanged. If such a write is omitted, a [`ValueUse::Mismatch`] may find
/// its value and become illegal. All other calls stay legal.
pub(super) fn unseen<'a, V: Eq + Hash + 'a>(
    value_uses: impl Iterator<Item = ValueUse<'a, V>> + Clone,
) -> Unseen {
    let hash = |value: &V| {
        let mut hasher = SipHasher13::new();
        value.hash(&mut hasher);
        hasher.finish()
    };

    let mut compared = HashTable::new();
    let mut superfluous = true;
    for value_use in value_uses.clone() {
        if let ValueUse::Compare(value) | ValueUse::Mismatch(value) = value_use {
            superfluous &= matches!(value_use, ValueUse::Compare(_));
            let value_hash = hash(value);
            if compared.find(value_hash, |other| *other == value).is_none() {
                compared.insert_unique(value_hash, value, |other| hash(other));
            }
        }
    }

    let is_unseen = |value_use: &ValueUse<'_, V>| match value_use {
        ValueUse::Write(value) => compared.find(hash(value), |other| other == value).is_none(),
        ValueUse::Compare(_) | ValueUse::Mismatch(_) | ValueUse::Nothing => false,
    };
    let calls = value_uses
        .enumerate()
        .filter(|(_, value_use)| is_unseen(value_use))
        .map(|(index, _)| index)
        .collect();
    Unseen { calls, superfluous }
}
