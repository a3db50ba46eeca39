//! An optional duration. Human-readable formats have `"off"` for `None`: TOML has no null and would omit the
//! field, which would then get its default.

use core::{any::type_name, fmt, time::Duration};

use quorate_machine::settings::{DurationVisitor, FileDuration};
use serde::{
    Deserialize, Deserializer, Serialize, Serializer,
    de::{Error, MapAccess, SeqAccess, Unexpected, Visitor},
};

const OFF: &str = "off";

#[expect(clippy::ref_option, reason = "serde passes a reference to the field")]
pub(super) fn serialize<S: Serializer>(
    duration: &Option<Duration>,
    serializer: S,
) -> Result<S::Ok, S::Error> {
    if !serializer.is_human_readable() {
        return duration.serialize(serializer);
    }
    match duration {
        Some(duration) => duration.serialize(serializer),
        None => serializer.serialize_str(OFF),
    }
}

pub(super) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Duration>, D::Error> {
    if !deserializer.is_human_readable() {
        return Option::deserialize(deserializer);
    }
    if type_name::<D::Error>().starts_with("ron::") {
        return from_ron(deserializer);
    }
    deserializer.deserialize_any(OrOffVisitor)
}

/// RON passes every bare word to a visitor as `()`, so `auto` would mean off. It keeps the word only if serde
/// buffers the value for an untagged enum.
fn from_ron<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Duration>, D::Error> {
    #[derive(Deserialize)]
    #[serde(untagged, expecting = r#"expected "off", or a duration such as "500ms""#)]
    enum Buffered {
        Plain(Option<FileDuration>),
        Named(Option<Named>),
    }

    #[derive(Deserialize)]
    enum Named {
        #[serde(rename = "off")]
        Off,
        /// RON may write the name of a struct before its fields.
        Duration(Duration),
    }

    Ok(match Buffered::deserialize(deserializer)? {
        Buffered::Plain(duration) => duration.map(Duration::from),
        Buffered::Named(Some(Named::Duration(duration))) => Some(duration),
        Buffered::Named(Some(Named::Off) | None) => None,
    })
}

/// An untagged enum would buffer the value. That would hide its errors, and keep the format from converting the
/// text of environment variables to numbers.
struct OrOffVisitor;

impl<'de> Visitor<'de> for OrOffVisitor {
    type Value = Option<Duration>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{OFF:?}, or ")?;
        DurationVisitor.expecting(f)
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<Self::Value, E> {
        if text == OFF {
            return Ok(None);
        }
        match DurationVisitor.visit_str::<E>(text) {
            Ok(duration) => Ok(Some(duration)),
            Err(_) => Err(E::invalid_value(Unexpected::Str(text), &self)),
        }
    }

    /// YAML 1.1 reads `off` without quotes as false.
    fn visit_bool<E: Error>(self, is_on: bool) -> Result<Self::Value, E> {
        if is_on { Err(E::invalid_value(Unexpected::Bool(is_on), &self)) } else { Ok(None) }
    }

    fn visit_map<A: MapAccess<'de>>(self, fields: A) -> Result<Self::Value, A::Error> {
        DurationVisitor.visit_map(fields).map(Some)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, fields: A) -> Result<Self::Value, A::Error> {
        DurationVisitor.visit_seq(fields).map(Some)
    }

    fn visit_some<D: Deserializer<'de>>(self, deserializer: D) -> Result<Self::Value, D::Error> {
        deserializer.deserialize_any(self)
    }

    fn visit_none<E: Error>(self) -> Result<Self::Value, E> {
        Ok(None)
    }

    fn visit_unit<E: Error>(self) -> Result<Self::Value, E> {
        Ok(None)
    }
}
