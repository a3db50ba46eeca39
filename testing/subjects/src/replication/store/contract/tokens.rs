//! Checks the session token of each response.

use quorate_replication::{Dot, Origin, Seen};

use super::{
    Checked,
    replica::{State, Writes},
    require,
};

/// How many values of earlier responses a token is documented to keep.
const EARLIER_MAX: usize = 64;

/// What the encoding adds to the counter of a dropped value.
const DROPPED_MARK: u64 = 1 << 63;

/// The fields of a token are private, but its stable encoding is two lists of dots.
type Lists = [Vec<(Origin, u64)>; 2];

fn lists_of(seen: &Seen) -> Lists {
    postcard::from_bytes(&seen.to_bytes()).expect("two lists")
}

/// The token as if it had no space for its oldest value.
pub(in crate::replication::store) fn drop_oldest_value(seen: &Seen) -> Seen {
    let [clock, mut values] = lists_of(seen);
    if let Some((_, counter)) = values.iter_mut().rfind(|(_, counter)| *counter < DROPPED_MARK) {
        *counter += DROPPED_MARK;
    }
    Seen::from_bytes(&crate::properties::encode(&[clock, values])).expect("a token")
}

pub(in crate::replication::store) fn has_dropped_values(seen: &Seen) -> bool {
    Token::of(seen).dropped != Writes::default()
}

/// The content of a [`Seen`].
#[derive(Debug)]
pub(super) struct Token {
    /// What a node must have before it serves the client.
    pub(super) writes: Writes,
    /// What the client's next write replaces.
    pub(super) read: Vec<Dot>,
    /// What the client may have read besides.
    pub(super) dropped: Writes,
}

impl Token {
    pub(super) fn of(seen: &Seen) -> Self {
        let [clock, values] = lists_of(seen);
        let mut token = Self {
            writes: Writes(clock.into_iter().collect()),
            read: Vec::new(),
            dropped: Writes::default(),
        };
        for (origin, counter) in values {
            if counter > DROPPED_MARK {
                token.dropped.0.insert(origin, counter - DROPPED_MARK);
            } else {
                token.read.extend(Dot::new(origin, counter));
            }
        }
        token
    }

    /// Checks the token that follows this one, in a response that has read or written the versions `shown`.
    pub(super) fn check_next(&self, next: &Seen, state: &State, shown: &[Dot]) -> Checked {
        require(Seen::from_bytes(&next.to_bytes()).as_ref() == Ok(next), "its encoding changes the token")?;

        let next = Self::of(next);
        require(next.writes.includes(&self.writes), "the token lacks what the client had seen")?;
        require(next.writes == state.writes, "the token is not the state that decided the response")?;
        require(next.dropped.includes(&self.dropped), "the token has forgotten what it has dropped")?;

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
        require(has_dropped || next.dropped == self.dropped, "the token claims to have dropped a value")?;
        require(!has_dropped || kept == EARLIER_MAX, "the token lacks an earlier value")
    }
}
