//! Stores a dialect as its name, with its parameters if it has any: `{"envoy": {"size_min": 1024}}`.

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::variant::OrMap;
use crate::RingDialect;

/// Binary formats store the position of a variant, so new ones go last.
#[derive(Serialize, Deserialize)]
#[serde(remote = "RingDialect", rename = "RingDialect", rename_all = "snake_case", deny_unknown_fields)]
enum Named {
    Libketama,
    Libmemcached,
    LibmemcachedWeighted,
    Spymemcached,
    Twemproxy,
    Envoy { size_min: u32 },
    EnvoyMurmur2 { size_min: u32 },
    EnvoyListed { size_min: u32, murmur2: bool },
}

impl Serialize for RingDialect {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        Named::serialize(self, serializer)
    }
}

/// From the name of the variant in snake case. A variant with fields is a table with that name as its only key.
/// Rejects unknown fields.
///
/// YAML may also have a tag: `!envoy { size_min: 1024 }`. `serde_yaml` and its forks reject the table if a
/// wrapper such as `erased-serde` hides their type.
impl<'de> Deserialize<'de> for RingDialect {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Named::deserialize(OrMap(deserializer))
    }
}
