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

/// The effect of a call on a register.
#[derive(Clone, Copy, Debug)]
pub(super) enum Touch<'a, V> {
    /// Writes this value, whatever the old one is.
    Write(&'a V),
    /// Depends on whether the register has this value.
    Compare(&'a V),
    /// Is legal only if the register does **not** have this value.
    Miss(&'a V),
    Nothing,
}

/// Returns the writes of values with which no call compares. To every comparison, one such value is like
/// another, so these writes can be exchanged. If such a write is omitted, a [`Touch::Miss`] may find its
/// value and become illegal. All other calls stay legal.
pub(super) fn unseen<'a, V: Eq + Hash + 'a>(touches: impl Iterator<Item = Touch<'a, V>> + Clone) -> Unseen {
    let hash = |value: &V| {
        let mut hasher = SipHasher13::new();
        value.hash(&mut hasher);
        hasher.finish()
    };
    let (mut seen, mut superfluous) = (HashTable::new(), true);
    for touch in touches.clone() {
        if let Touch::Compare(value) | Touch::Miss(value) = touch {
            superfluous &= matches!(touch, Touch::Compare(_));
            let print = hash(value);
            if seen.find(print, |other| *other == value).is_none() {
                seen.insert_unique(print, value, |other| hash(other));
            }
        }
    }
    let is_unseen = |touch: &Touch<'_, V>| match touch {
        Touch::Write(value) => seen.find(hash(value), |other| other == value).is_none(),
        Touch::Compare(_) | Touch::Miss(_) | Touch::Nothing => false,
    };
    let calls = touches.enumerate().filter(|(_, touch)| is_unseen(touch)).map(|(at, _)| at).collect();
    Unseen { calls, superfluous }
}
