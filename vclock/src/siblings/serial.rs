use alloc::vec::Vec;
use core::num::NonZeroU64;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::{Entry, Siblings};
use crate::serial::{by_actor, write_by_actor};

/// The number of writes of an actor that have been seen, and the values of the latest ones.
#[derive(Serialize, Deserialize)]
#[serde(rename = "Writes")]
struct Form<T> {
    seen: NonZeroU64,
    values: T,
}

/// A map from actors to their writes, sorted by actor.
impl<A: Serialize, V: Serialize> Serialize for Siblings<A, V> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let entries =
            self.entries.iter().map(|Entry { actor, seen, values }| (actor, Form { seen: *seen, values }));
        write_by_actor(serializer, self.entries.iter().map(|entry| &entry.actor), entries)
    }
}

/// Rejects more values than writes. For the order of actors, the same rules apply as for clocks.
impl<'de, A, V> Deserialize<'de> for Siblings<A, V>
where
    A: Ord + Deserialize<'de>,
    V: Deserialize<'de>,
{
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let what = "a number of writes, and no more values than writes";
        let is_valid = |form: &Form<Vec<V>>| form.values.len() as u64 <= form.seen.get();
        let entries = by_actor(deserializer, what, is_valid)?.into_iter();
        let entry = |(actor, Form { seen, values })| Entry { actor, seen, values };
        Ok(Self { entries: entries.map(entry).collect() })
    }
}
