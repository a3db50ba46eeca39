use core::num::NonZeroU64;

use serde::Deserialize;
use thiserror::Error;

use crate::DotRange;

/// A range of events that has not been checked yet.
#[derive(Deserialize)]
#[serde(rename = "Claimed")] // the name that deserializers get
pub(crate) struct UncheckedRange<A> {
    actor: A,
    first: NonZeroU64,
    last: NonZeroU64,
}

#[derive(Debug, Error)]
#[error("the last event is before the first")]
pub(crate) struct Reversed;

impl<A> TryFrom<UncheckedRange<A>> for DotRange<A> {
    type Error = Reversed;

    fn try_from(UncheckedRange { actor, first, last }: UncheckedRange<A>) -> Result<Self, Reversed> {
        if first <= last { Ok(Self { actor, first, last }) } else { Err(Reversed) }
    }
}
