//! The limits of load-based splitting in a configuration file.

use core::time::Duration;

use serde::{Deserialize, Deserializer, de::Error};

use super::{duration::duration, table::table};
use crate::range::LoadLimits;

#[derive(Deserialize)]
#[serde(rename = "LoadLimits", default, deny_unknown_fields)]
struct Fields {
    split_rate: u64,
    #[serde(deserialize_with = "present")]
    merge_rate: Option<u64>,
    #[serde(deserialize_with = "duration")]
    window: Duration,
    #[serde(deserialize_with = "duration")]
    sustained: Duration,
    #[serde(deserialize_with = "duration")]
    calm: Duration,
    samples: usize,
    seen_min: u64,
    imbalance_max: u32,
    spanning_max: u32,
}

impl Default for Fields {
    fn default() -> Self {
        let limits = LoadLimits::default();
        Self {
            split_rate: limits.split_rate,
            merge_rate: None,
            window: limits.window,
            sustained: limits.sustained,
            calm: limits.calm,
            samples: limits.samples,
            seen_min: limits.seen_min,
            imbalance_max: limits.imbalance_max,
            spanning_max: limits.spanning_max,
        }
    }
}

/// Reads a plain number, so that only a missing field is `None`.
fn present<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<u64>, D::Error> {
    u64::deserialize(deserializer).map(Some)
}

/// Missing fields get their defaults. Rejects unknown fields, and what [`LoadSplit::new`](crate::LoadSplit::new) rejects.
impl<'de> Deserialize<'de> for LoadLimits {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let fields: Fields = table(deserializer)?;
        let limits = Self {
            split_rate: fields.split_rate,
            merge_rate: fields.merge_rate.unwrap_or(fields.split_rate / 4),
            window: fields.window,
            sustained: fields.sustained,
            calm: fields.calm,
            samples: fields.samples,
            seen_min: fields.seen_min,
            imbalance_max: fields.imbalance_max,
            spanning_max: fields.spanning_max,
        };

        limits.check().map_err(D::Error::custom)?;
        Ok(limits)
    }
}
