//! Counts the keys that move between tables without regions.

use super::{
    build::minimum,
    fraction::Fraction,
    regions::{Incomparable, check_same_hashing},
};
use crate::{hash::KeyHash, node::Node, place::Place};

/// How many keys were remapped between two tables.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Moved {
    /// Number of keys that were looked up.
    pub keys: u64,
    /// Number of keys that are on another node.
    pub moved: u64,
    /// Number of keys that moved unnecessarily: the share by weight of their new node has not grown, or that
    /// of their old node has not shrunk.
    pub needless: u64,
    /// The fraction that would have to move if all shares were exact: see
    /// [`Plan::minimum`](super::Plan::minimum).
    pub minimum: Fraction,
}

impl Moved {
    /// The fraction of keys that moved.
    pub const fn part(&self) -> Fraction {
        Fraction::new(self.moved as u128, self.keys as u128)
    }
}

/// Looks up hashes in two tables and counts those whose nodes have different names.
///
/// For [`Maglev`](crate::Maglev) tables of `m` slots, pass [`KeyHash::first_scaled`] of each slot to get
/// exact numbers. For Envoy's tables, pass the hashes from 0 to `m - 1`.
///
/// ```
/// use quorate_hashring::{Elastic as _, Hashing, KeyHash, ModN, Node, plan::moved_keys};
///
/// let mut old = ModN::new(Hashing::default());
/// for name in ["a", "b", "c", "d"] {
///     old.add(Node::new(name))?;
/// }
/// let mut new = old.clone();
/// new.add(Node::new("e"))?;
/// let moved = moved_keys(&old, &new, (0..10_000).map(KeyHash::mixed))?;
/// assert_eq!(moved.minimum.to_string(), "1/5");
/// assert!((0.79..0.81).contains(&moved.part().as_f64())); // four fifths, most of them unnecessarily
/// assert!(moved.needless > 5_000);
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
///
/// # Errors
///
/// The tables have different hash functions or hash keys, so a key has a different hash in each.
pub fn moved_keys(
    old: &dyn Place,
    new: &dyn Place,
    hashes: impl IntoIterator<Item = KeyHash>,
) -> Result<Moved, Incomparable> {
    check_same_hashing(old, new)?;

    let old_total = u128::from(old.nodes().weight());
    let new_total = u128::from(new.nodes().weight());
    // Cross-multiplies to compare the shares `w' / W'` and `w / W`.
    let share_change = |node: &Node| {
        let before = weight_in(old, node.name()) * new_total;
        let after = weight_in(new, node.name()) * old_total;
        after.cmp(&before)
    };

    let mut moved = Moved { keys: 0, moved: 0, needless: 0, minimum: minimum(old.nodes(), new.nodes()) };
    for hash in hashes {
        let from = old.locate(hash).and_then(|node| old.nodes().get(node));
        let to = new.locate(hash).and_then(|node| new.nodes().get(node));
        moved.keys += 1;
        if from.map(Node::name) == to.map(Node::name) {
            continue;
        }
        moved.moved += 1;

        // A key that had no node, or has none now, had to move.
        let Some((from, to)) = from.zip(to) else { continue };
        let is_needed = share_change(from).is_lt() && share_change(to).is_gt();
        if !is_needed {
            moved.needless += 1;
        }
    }
    Ok(moved)
}

/// The weight of the node with this name; 0 if there is none.
fn weight_in(place: &dyn Place, name: &str) -> u128 {
    let node = place.nodes().find(name).and_then(|index| place.nodes().get(index));
    node.map_or(0, |node| u128::from(node.weight().get()))
}
