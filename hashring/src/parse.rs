//! `FromStr` for ids and numbers: the inverse of their `Display`.

use core::str::FromStr;

use crate::{Epoch, MaglevSize, NodeIx, RangeEpoch, RangeId, Weight, plan::Fingerprint};

/// The text is not what `Display` writes for a valid value. The message states the expected form.
///
/// ```
/// use quorate_hashring::{RangeId, Weight};
///
/// assert_eq!("r7".parse(), Ok(RangeId::new(7)));
/// let error = "0".parse::<Weight>().unwrap_err();
/// assert_eq!(error.to_string(), "expected a weight: a number from 1 to 4294967295");
/// ```
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("expected {expected}")]
pub struct ParseError {
    expected: &'static str,
}

/// Decimal digits without a sign.
fn number<N: FromStr>(text: &str) -> Option<N> {
    if text.starts_with('+') {
        return None;
    }
    text.parse().ok()
}

fn range_epoch(text: &str) -> Option<RangeEpoch> {
    let (version, conf) = text.split_once('.')?;
    Some(RangeEpoch { version: number(version)?, conf: number(conf)? })
}

/// Requires all 16 digits, so that a truncated fingerprint is not read as another one.
fn fingerprint(text: &str) -> Option<Fingerprint> {
    if text.len() != 16 || text.starts_with('+') {
        return None;
    }
    u64::from_str_radix(text, 16).ok().map(Fingerprint::new)
}

macro_rules! from_str {
    ($($value:ty: $expected:literal, $parse:expr;)*) => {$(
        #[doc = concat!("Parses ", $expected, ".")]
        impl FromStr for $value {
            type Err = ParseError;

            fn from_str(text: &str) -> Result<Self, ParseError> {
                let parse: fn(&str) -> Option<Self> = $parse;
                parse(text).ok_or(ParseError { expected: $expected })
            }
        }
    )*};
}

from_str! {
    Weight: "a weight: a number from 1 to 4294967295", |text| Self::new(number(text)?).ok();
    MaglevSize: "a Maglev size: a prime up to 67108859", |text| Self::new(number(text)?).ok();
    NodeIx: "a node index such as `#3`", |text| number(text.strip_prefix('#')?).map(Self::new);
    RangeId: "a range id such as `r3`", |text| number(text.strip_prefix('r')?).map(Self::new);
    RangeEpoch: "a range epoch such as `3.1`", range_epoch;
    Epoch: "an epoch: a number of at most 64 bits", |text| number(text).map(Self::new);
    Fingerprint: "a fingerprint: 16 hexadecimal digits", fingerprint;
}
