//! Durations and sizes in configuration files. A duration is text such as `"500ms"`, or `secs` and `nanos` as serde
//! writes them.

mod size;

use core::{fmt, time::Duration};

use jiff::{Span, SpanRelativeTo};
use serde::{
    Deserialize, Deserializer, Serialize,
    de::{
        EnumAccess, Error, IgnoredAny, MapAccess, Unexpected, VariantAccess as _, Visitor,
        value::MapAccessDeserializer,
    },
};

pub use self::size::{FileSize, SizeError, parse_size, size};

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

/// Reads what a `Duration` writes. Human-readable formats may also have text such as `"1m30s"`.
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

/// Accepts all forms of a duration. A list is not one: serde would read the range `[150, 300]` as 150 s and 300 ns.
#[derive(Debug)]
pub struct DurationVisitor;

impl<'de> Visitor<'de> for DurationVisitor {
    type Value = Duration;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(r#"a duration such as "500ms", "1.5s" or "1m30s" (in ns, us, ms, s, m, h or d), "#)?;
        f.write_str("or a table with `secs` and `nanos`")
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<Duration, E> {
        parse(text).ok_or_else(|| E::invalid_value(Unexpected::Str(text), &self))
    }

    fn visit_map<A: MapAccess<'de>>(self, fields: A) -> Result<Duration, A::Error> {
        Duration::deserialize(MapAccessDeserializer::new(fields))
    }

    /// YAML ignores the tag of a struct, as in `!Duration { secs: 1, nanos: 0 }`.
    fn visit_enum<A: EnumAccess<'de>>(self, tagged: A) -> Result<Duration, A::Error> {
        let (IgnoredAny, fields) = tagged.variant()?;
        fields.newtype_variant()
    }
}

fn parse(text: &str) -> Option<Duration> {
    // jiff treats a comma as a decimal point, so it would read "1,500ms" as 1.5 ms.
    if text.contains(',') {
        return None;
    }

    let span: Span = text.parse().ok()?;
    let duration = span.to_duration(SpanRelativeTo::days_are_24_hours()).ok()?;
    duration.try_into().ok()
}
