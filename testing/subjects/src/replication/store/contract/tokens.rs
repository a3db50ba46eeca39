//! Checks the session token of each response.

use quorate_replication::{Dot, Origin, Seen};

use super::{
    Checked,
    replica::{State, Writes},
    require,
};

/// How many values of earlier responses a token is documented to keep.
const EARLIER_MAX: usize = 64;

/// The content of a [`Seen`].
#[derive(Debug)]
pub(super) struct Token {
    /// What a node must have before it serves the client.
    pub(super) writes: Writes,
    /// What the client's next write replaces.
    pub(super) read: Vec<Dot>,
}

impl Token {
    /// The fields of a token are private, but its stable encoding is two lists of dots.
    pub(super) fn of(seen: &Seen) -> Self {
        let lists: [Vec<(Origin, u64)>; 2] = postcard::from_bytes(&seen.to_bytes()).expect("two lists");
        let [clock, read] = lists;
        Self {
            writes: Writes(clock.into_iter().collect()),
            read: read.into_iter().filter_map(|(origin, counter)| Dot::new(origin, counter)).collect(),
        }
    }

    /// Checks the token that follows this one, in a response that has read or written the versions `shown`.
    pub(super) fn check_next(&self, next: &Seen, state: &State, shown: &[Dot]) -> Checked {
        require(Seen::from_bytes(&next.to_bytes()).as_ref() == Ok(next), "its encoding changes the token")?;

        let next = Self::of(next);
        require(next.writes.includes(&self.writes), "the token lacks what the client had seen")?;
        require(next.writes == state.writes, "the token is not the state that decided the response")?;

        let mut kept = 0;
        let mut has_dropped = false;
        for version in state.keys.keys().flat_map(|key| state.values(key)) {
            let is_shown = shown.contains(&version.dot);
            let is_earlier = self.read.contains(&version.dot);
            if next.read.contains(&version.dot) {
                require(is_shown || is_earlier, "the token has a value that its client has not seen")?;
                kept += usize::from(!is_shown);
            } else {
                require(!is_shown, "the token lacks a value of the response")?;
                has_dropped |= is_earlier;
            }
        }
        require(!has_dropped || kept == EARLIER_MAX, "the token lacks an earlier value")
    }
}
