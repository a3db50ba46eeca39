//! The limits of a schedule in a configuration file.

use serde::{Deserialize, Deserializer, de::Error};

use super::table::table;
use crate::plan::MoveLimits;

#[derive(Deserialize)]
#[serde(remote = "MoveLimits", rename = "MoveLimits", default = "MoveLimits::default", deny_unknown_fields)]
struct Fields {
    per_source: u32,
    per_target: u32,
    in_all: u32,
    size_in_all: u64,
}

#[derive(Deserialize)]
#[serde(transparent)]
struct Unchecked(#[serde(with = "Fields")] MoveLimits);

/// Missing fields get their defaults. Rejects unknown fields, and a limit of 0.
impl<'de> Deserialize<'de> for MoveLimits {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let Unchecked(limits) = table(deserializer)?;
        limits.check().map_err(D::Error::custom)?;
        Ok(limits)
    }
}
