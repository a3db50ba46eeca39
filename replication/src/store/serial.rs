//! Serializes the configuration.

use alloc::vec::Vec;
use core::time::Duration;

use quorate_machine::NodeId;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de::Error as _};

use super::Config;

#[derive(Serialize, Deserialize)]
#[serde(remote = "Config", rename = "Config", deny_unknown_fields)]
struct Fields {
    id: NodeId,
    members: Vec<NodeId>,
    #[serde(default = "compare_every", deserialize_with = "quorate_machine::settings::duration")]
    compare_every: Duration,
    #[serde(default = "give_up_after", deserialize_with = "quorate_machine::settings::duration")]
    give_up_after: Duration,
    #[serde(default = "requests_max")]
    requests_max: usize,
    #[serde(default = "key_bytes_max", deserialize_with = "quorate_machine::settings::size")]
    key_bytes_max: usize,
    #[serde(default = "value_bytes_max", deserialize_with = "quorate_machine::settings::size")]
    value_bytes_max: usize,
    #[serde(default = "siblings_max")]
    siblings_max: usize,
    #[serde(default = "bytes_max", deserialize_with = "quorate_machine::settings::size")]
    bytes_max: usize,
    #[serde(default = "message_bytes_max", deserialize_with = "quorate_machine::settings::size")]
    message_bytes_max: usize,
    #[serde(default = "sibling_bytes_max", deserialize_with = "quorate_machine::settings::size")]
    sibling_bytes_max: usize,
    #[serde(default)]
    lost: Vec<NodeId>,
}

macro_rules! defaults {
    ($($field:ident: $type:ty),*) => {$(
        fn $field() -> $type {
            Config::new(NodeId(0), []).$field
        }
    )*};
}

defaults!(compare_every: Duration, give_up_after: Duration, requests_max: usize, key_bytes_max: usize);
defaults!(value_bytes_max: usize, siblings_max: usize, bytes_max: usize, message_bytes_max: usize);
defaults!(sibling_bytes_max: usize);

impl Serialize for Config {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        Fields::serialize(self, serializer)
    }
}

/// Only `id` and `members` are required. Rejects unknown fields, and what [`Config::validate`] rejects.
impl<'de> Deserialize<'de> for Config {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let config = Fields::deserialize(deserializer)?;
        config.validate().map_err(D::Error::custom)?;
        Ok(config)
    }
}
