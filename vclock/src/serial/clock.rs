use alloc::vec::Vec;
use core::num::NonZeroU64;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::map::{by_actor, write_by_actor};
use crate::VClock;

/// A map from actors to counters, sorted by actor. In human-readable formats it is a list of pairs if JSON
/// does not accept the actors as keys.
///
/// **An untagged enum as the actor may change in JSON**, whose keys are all strings: its variant with the
/// number 7 is read as the one with the string `"7"`, or rejected if there is none.
impl<A: Serialize> Serialize for VClock<A> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let entries = self.iter().map(|dot| (dot.actor, dot.counter));
        write_by_actor(serializer, self.iter().map(|dot| dot.actor), entries)
    }
}

/// Rejects duplicate actors. Human-readable formats such as JSON may have the actors in any order, and a
/// counter of zero is the same as no entry. Binary formats must have the actors in order, and no zeros.
impl<'de, A: Ord + Deserialize<'de>> Deserialize<'de> for VClock<A> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        if !deserializer.is_human_readable() {
            let entries: Vec<(A, NonZeroU64)> =
                by_actor(deserializer, "a counter that is not zero", any_counter)?;
            return Ok(Self::from_sorted(entries));
        }

        let entries: Vec<(A, u64)> = by_actor(deserializer, "counters", any_counter)?;
        let nonzero =
            entries.into_iter().filter_map(|(actor, counter)| Some((actor, NonZeroU64::new(counter)?)));
        Ok(Self::from_sorted(nonzero.collect()))
    }
}

/// Accepts every counter, because its type has already rejected the invalid ones.
const fn any_counter<T>(_: &T) -> bool {
    true
}
