//! Parsing of ids.

use core::str::FromStr;

use thiserror::Error;

/// A string is not a saga id, an idempotency key or a transaction id in the form that `Display` writes.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("invalid {0}")]
pub struct ParseIdError(&'static str);

impl ParseIdError {
    #[cfg(feature = "saga")]
    pub(crate) const SAGA: Self = Self("saga id: expected a node and a number, such as n1-7");
    #[cfg(feature = "saga")]
    pub(crate) const KEY: Self = Self("key: expected a saga id and a step, such as n1-7-0 or n1-7-0-undo");
    #[cfg(feature = "commit")]
    pub(crate) const TXN: Self = Self("transaction id: expected a node and a number, such as n1-7");
}

/// Splits off the number after the last hyphen.
pub(crate) fn split<N: FromStr>(text: &str) -> Option<(&str, N)> {
    let (rest, digits) = text.rsplit_once('-').filter(|(_, digits)| !digits.starts_with('+'))?;
    Some((rest, digits.parse().ok()?))
}
