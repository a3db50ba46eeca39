//! The parameters of a slot table in a configuration file.

use serde::{Deserialize, Deserializer, Serialize, Serializer, de::Error, ser::SerializeStruct as _};

use super::table::table;
use crate::{Hashing, SlotSpec};

#[derive(Deserialize)]
#[serde(remote = "SlotSpec", rename = "SlotSpec", default = "SlotSpec::default", deny_unknown_fields)]
struct Fields {
    hashing: Hashing,
    count: u32,
    copies: u32,
    #[serde(deserialize_with = "level")]
    apart: Option<u32>,
    tags: bool,
}

#[derive(Deserialize)]
#[serde(transparent)]
struct Unchecked(#[serde(with = "Fields")] SlotSpec);

fn level<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<u32>, D::Error> {
    let is_text = deserializer.is_human_readable();
    let level = Option::deserialize(deserializer)?;
    if is_text && level.is_none() {
        return Err(D::Error::custom("`apart` is empty; give a level, or omit the field"));
    }
    Ok(level)
}

/// Human-readable formats omit `apart` if it is `None`.
impl Serialize for SlotSpec {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let Self { hashing, count, copies, apart, tags } = self;
        let has_apart = apart.is_some() || !serializer.is_human_readable();

        let mut fields = serializer.serialize_struct("SlotSpec", 4 + usize::from(has_apart))?;
        fields.serialize_field("hashing", hashing)?;
        fields.serialize_field("count", count)?;
        fields.serialize_field("copies", copies)?;
        if has_apart {
            fields.serialize_field("apart", apart)?;
        }
        fields.serialize_field("tags", tags)?;
        fields.end()
    }
}

/// Missing fields get their defaults. Rejects unknown and empty fields, and what [`Slots::new`](crate::Slots::new)
/// rejects.
impl<'de> Deserialize<'de> for SlotSpec {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let Unchecked(spec) = table(deserializer)?;
        spec.entries().map_err(D::Error::custom)?;
        Ok(spec)
    }
}
