use core::num::NonZeroU64;

use serde::Deserialize;
use thiserror::Error;

use crate::DotRange;

/// A range of events that has not been checked yet.
#[derive(Deserialize)]
pub(crate) struct Claimed<A> {
    actor: A,
    first: NonZeroU64,
    last: NonZeroU64,
}

#[derive(Debug, Error)]
#[error("the last event is before the first")]
pub(crate) struct Reversed;

impl<A> TryFrom<Claimed<A>> for DotRange<A> {
    type Error = Reversed;

    fn try_from(Claimed { actor, first, last }: Claimed<A>) -> Result<Self, Reversed> {
        if first <= last { Ok(Self { actor, first, last }) } else { Err(Reversed) }
    }
}
