//! Durations in configuration files: text such as `"500ms"`, or `secs` and `nanos` as serde writes them.
//!
//! `quorate-hashring` depends on none of our crates, so `machine/src/settings.rs` and
//! `hashring/src/serial/duration.rs` are the same file. A test in `quorate-stored` compares them.

use core::{fmt, time::Duration};

use serde::{
    Deserialize, Deserializer, Serialize,
    de::{
        EnumAccess, Error, IgnoredAny, MapAccess, SeqAccess, Unexpected, VariantAccess as _, Visitor,
        value::{MapAccessDeserializer, SeqAccessDeserializer},
    },
};

const NANOS_PER_SECOND: u128 = 1_000_000_000;

/// A duration that is read with [`duration`], and written like a `Duration`.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
#[serde(transparent)]
pub struct FileDuration(#[serde(deserialize_with = "duration")] pub Duration);

impl From<Duration> for FileDuration {
    fn from(duration: Duration) -> Self {
        Self(duration)
    }
}

impl From<FileDuration> for Duration {
    fn from(duration: FileDuration) -> Self {
        duration.0
    }
}

/// Reads what a `Duration` writes. Human-readable formats may also have a number with a unit, as text.
///
/// # Errors
/// The value is not a duration.
pub fn duration<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Duration, D::Error> {
    if deserializer.is_human_readable() {
        deserializer.deserialize_any(DurationVisitor)
    } else {
        Duration::deserialize(deserializer)
    }
}

/// Accepts all forms of a duration.
#[derive(Debug)]
pub struct DurationVisitor;

impl<'de> Visitor<'de> for DurationVisitor {
    type Value = Duration;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(r#"a duration such as "500ms" or "1.5s" (in ns, us, ms, s, m, h or d), "#)?;
        f.write_str("or a table with `secs` and `nanos`")
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<Duration, E> {
        parse(text).ok_or_else(|| E::invalid_value(Unexpected::Str(text), &self))
    }

    fn visit_map<A: MapAccess<'de>>(self, fields: A) -> Result<Duration, A::Error> {
        Duration::deserialize(MapAccessDeserializer::new(fields))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, fields: A) -> Result<Duration, A::Error> {
        Duration::deserialize(SeqAccessDeserializer::new(fields))
    }

    /// YAML ignores the tag of a struct, as in `!Duration { secs: 1, nanos: 0 }`.
    fn visit_enum<A: EnumAccess<'de>>(self, tagged: A) -> Result<Duration, A::Error> {
        let (IgnoredAny, fields) = tagged.variant()?;
        fields.newtype_variant()
    }
}

/// Parses a decimal number and a unit. The result must be a whole number of nanoseconds.
fn parse(text: &str) -> Option<Duration> {
    let unit_start = text.find(char::is_alphabetic)?;
    let (number, unit) = text.split_at_checked(unit_start)?;
    let unit = nanos_per(unit)?;
    let (numerator, denominator) = decimal(number.trim_end())?;

    let scaled = numerator.checked_mul(unit)?;
    if scaled % denominator != 0 {
        return None;
    }

    let nanos = scaled / denominator;
    let seconds = u64::try_from(nanos / NANOS_PER_SECOND).ok()?;
    let rest = u32::try_from(nanos % NANOS_PER_SECOND).ok()?;
    Some(Duration::new(seconds, rest))
}

fn nanos_per(unit: &str) -> Option<u128> {
    match unit {
        "ns" => Some(1),
        // The micro sign and the Greek letter mu look the same.
        "us" | "\u{b5}s" | "\u{3bc}s" => Some(1_000),
        "ms" => Some(1_000_000),
        "s" => Some(NANOS_PER_SECOND),
        "m" | "min" => Some(60 * NANOS_PER_SECOND),
        "h" => Some(3_600 * NANOS_PER_SECOND),
        "d" => Some(86_400 * NANOS_PER_SECOND),
        _ => None,
    }
}

/// Parses a number such as `1.25` exactly, as a numerator and a denominator.
fn decimal(number: &str) -> Option<(u128, u128)> {
    let Some((whole, fraction)) = number.split_once('.') else {
        return Some((digits(number)?, 1));
    };

    let places = u32::try_from(fraction.len()).ok()?;
    let denominator = 10_u128.checked_pow(places)?;
    let whole = digits(whole)?.checked_mul(denominator)?;
    let numerator = whole.checked_add(digits(fraction)?)?;
    Some((numerator, denominator))
}

/// Parses a number without a sign.
fn digits(text: &str) -> Option<u128> {
    if text.starts_with('+') {
        return None;
    }
    text.parse().ok()
}
