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
    founders: Vec<NodeId>,
    #[serde(default)]
    contacts: Vec<NodeId>,
    #[serde(default = "digest_interval", deserialize_with = "quorate_machine::settings::duration")]
    digest_interval: Duration,
    #[serde(default = "payload_bytes_max")]
    payload_bytes_max: usize,
    #[serde(default = "batch_bytes_max")]
    batch_bytes_max: usize,
    #[serde(default = "repair_bytes_max")]
    repair_bytes_max: usize,
    #[serde(default = "window_max")]
    window_max: u64,
    #[serde(default = "store_bytes_max")]
    store_bytes_max: usize,
    #[serde(default = "snapshot_bytes_max")]
    snapshot_bytes_max: usize,
    #[serde(default = "members_max")]
    members_max: usize,
    #[serde(default = "origins_max")]
    origins_max: usize,
}

macro_rules! defaults {
    ($($field:ident: $type:ty),*) => {$(
        fn $field() -> $type {
            Config::new(NodeId(0), Vec::new()).$field
        }
    )*};
}

defaults!(digest_interval: Duration, payload_bytes_max: usize, batch_bytes_max: usize, repair_bytes_max: usize);
defaults!(window_max: u64, store_bytes_max: usize, snapshot_bytes_max: usize, members_max: usize, origins_max: usize);

impl Serialize for Config {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        Fields::serialize(self, serializer)
    }
}

/// Only `id` and `founders` are required. Rejects unknown fields and invalid settings.
impl<'de> Deserialize<'de> for Config {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let config = Fields::deserialize(deserializer)?;
        config.check().map_err(D::Error::custom)?;
        Ok(config)
    }
}
