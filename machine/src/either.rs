use thiserror::Error;

use crate::Tag;

/// A message, command, record, event or error that belongs to one half of a [`Pair`](crate::Pair).
///
/// It is an error if both of its types are, and then prints like the error that it holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Error)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Either<A, B> {
    /// It belongs to the first half.
    #[error(transparent)]
    First(A),
    /// It belongs to the second half.
    #[error(transparent)]
    Second(B),
}

impl<A, B> Either<A, B> {
    /// The tag of the command that ends with this event, if any. `first` and `second` return it for an event of
    /// their half, as in `event.tag(gossip::Event::tag, raft::Event::tag)`.
    pub fn tag(
        &self,
        first: impl FnOnce(&A) -> Option<Tag>,
        second: impl FnOnce(&B) -> Option<Tag>,
    ) -> Option<Tag> {
        match self {
            Self::First(event) => first(event),
            Self::Second(event) => second(event),
        }
    }
}
