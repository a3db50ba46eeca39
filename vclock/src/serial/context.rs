use alloc::vec::Vec;
use core::num::NonZeroU64;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::map::{by_actor, write_by_actor};
use crate::{CausalContext, Dot, VClock, context::seen::Seen};

/// The events of one actor: the floor, and the events above it in ascending order.
#[derive(Serialize, Deserialize)]
#[serde(rename = "Seen")]
struct Form {
    floor: u64,
    above: Vec<NonZeroU64>,
}

/// A map from actors to their events, sorted by actor. Each event above a gap is a number of its own; if
/// there are many, use [`wire`](crate::wire), which is smaller.
impl<A: Serialize> Serialize for CausalContext<A> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let entries = self.actors.iter().map(|(actor, seen)| (actor, Form::of(seen)));
        write_by_actor(serializer, self.actors.iter().map(|(actor, _)| actor), entries)
    }
}

impl Form {
    fn of(seen: &Seen) -> Self {
        // Each set bit, numbered from 0 across all blocks. Counters start at 1.
        let positions = seen.blocks.iter().flat_map(|(block, bits)| {
            let first = block * u64::from(u64::BITS);
            (0..u64::BITS).filter(move |bit| (bits >> bit) & 1 == 1).map(move |bit| first + u64::from(bit))
        });
        let above = positions.filter_map(|position| NonZeroU64::MIN.checked_add(position)).collect();
        Self { floor: seen.floor, above }
    }

    /// Whether there is an event, and those above the floor are in ascending order and leave a gap.
    fn is_valid(&self) -> bool {
        let rises = self.above.is_sorted_by(|left, right| left < right);
        let has_gap = self.above.first().is_none_or(|first| first.get() - 1 > self.floor);
        rises && has_gap && (self.floor > 0 || !self.above.is_empty())
    }
}

/// Rejects input that serializing would not produce. In human-readable formats, actors may be in any order.
impl<'de, A: Ord + Clone + Deserialize<'de>> Deserialize<'de> for CausalContext<A> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let what = "a floor, and ascending events above it that leave a gap";
        let actors: Vec<(A, Form)> = by_actor(deserializer, what, Form::is_valid)?;

        let floors = actors.iter().map(|(actor, form)| (actor.clone(), form.floor));
        let mut context = Self::from(floors.collect::<VClock<A>>());
        for (actor, form) in actors {
            for counter in form.above {
                context.insert(Dot { actor: actor.clone(), counter });
            }
        }
        Ok(context)
    }
}
