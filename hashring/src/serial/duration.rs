//! Durations in configuration files: text that jiff reads, or `secs` and `nanos` as serde writes them.
//!
//! The tests of this crate and of Raft share their cases, so that all crates read the same durations.

use core::{fmt, time::Duration};

use jiff::{Span, SpanRelativeTo};
use serde::{
    Deserialize, Deserializer,
    de::{Error, MapAccess, Unexpected, Visitor, value::MapAccessDeserializer},
};

pub(super) fn duration<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Duration, D::Error> {
    if deserializer.is_human_readable() {
        deserializer.deserialize_any(DurationVisitor)
    } else {
        Duration::deserialize(deserializer)
    }
}

struct DurationVisitor;

impl<'de> Visitor<'de> for DurationVisitor {
    type Value = Duration;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(r#"a duration such as "500ms" or "1m30s", or a table with `secs` and `nanos`"#)
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<Duration, E> {
        parse(text).ok_or_else(|| E::invalid_value(Unexpected::Str(text), &self))
    }

    fn visit_map<A: MapAccess<'de>>(self, fields: A) -> Result<Duration, A::Error> {
        Duration::deserialize(MapAccessDeserializer::new(fields))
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
