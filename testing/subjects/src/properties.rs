//! What the property tests of several state machines share.
#![allow(dead_code, reason = "each feature uses a part of it")]

use core::{fmt::Debug, time::Duration};

use bytes::Bytes;
use quickcheck::{Arbitrary, Gen};
use quorate_machine::Machine;
use quorate_sim::laws::{Encoded, Scripted, below, near};
use serde::{Serialize, de::DeserializeOwned};

/// Draws the numbers of a configuration. Most are the sensible value that the caller names. Some are zero,
/// tiny, or the largest possible number.
pub(crate) struct SettingsGenerator<'a> {
    g: &'a mut Gen,
    /// Whether the settings are those of a replicated log.
    is_log: bool,
}

impl<'a> SettingsGenerator<'a> {
    pub(crate) const fn new(g: &'a mut Gen) -> Self {
        Self { g, is_log: false }
    }

    /// Extreme values are rarer, because a log has many settings.
    pub(crate) const fn of_log(g: &'a mut Gen) -> Self {
        Self { g, is_log: true }
    }

    pub(crate) fn number(&mut self, sensible: u64) -> u64 {
        // Each numbered case below has a probability of one in `choices`.
        let choices = if self.is_log { 40 } else { 16 };
        match below(self.g, choices) {
            0 => 0,
            1 => 1,
            2 => u64::MAX,
            3 | 4 if self.is_log => below(self.g, 300),
            3 | 4 => near(self.g, sensible),
            5 | 6 if self.is_log => near(self.g, sensible),
            _ => sensible,
        }
    }

    pub(crate) fn size(&mut self, sensible: u64) -> usize {
        usize::try_from(self.number(sensible)).unwrap_or(usize::MAX)
    }

    pub(crate) fn millis(&mut self, sensible: u64) -> Duration {
        Duration::from_millis(self.number(sensible))
    }
}

/// Fewer than `max` random bytes.
pub(crate) fn bytes(g: &mut Gen, max: u64) -> Bytes {
    let length = below(g, max);
    (0..length).map(|_| u8::arbitrary(g)).collect()
}

/// Returns a function that applies a change to a copy of this configuration.
pub(crate) fn variants_of<C: Clone>(original: C) -> impl Fn(fn(&mut C)) -> C {
    move |change| {
        let mut variant = original.clone();
        change(&mut variant);
        variant
    }
}

pub(crate) fn encode(value: &impl Serialize) -> Vec<u8> {
    postcard::to_vec(value).expect("an encoding has no limit")
}

pub(crate) fn survives_encoding<T: PartialEq + Debug + Serialize + DeserializeOwned>(
    value: &T,
) -> Result<(), String> {
    let is_same = postcard::from_bytes::<T>(&encode(value)).is_ok_and(|back| back == *value);
    if is_same { Ok(()) } else { Err(format!("{value:?} comes back as something else")) }
}

/// Checks that a message or a record survives its encoding. Images are not encoded.
pub(crate) fn round_trip<S: Scripted>(what: &Encoded<'_, S>) -> Option<Result<(), String>>
where
    <S::Machine as Machine>::Message: PartialEq + Serialize + DeserializeOwned,
    <S::Machine as Machine>::Record: PartialEq + Serialize + DeserializeOwned,
{
    match what {
        Encoded::Message(message) => Some(survives_encoding(*message)),
        Encoded::Record(record) => Some(survives_encoding(*record)),
        Encoded::Image(_) => None,
    }
}
