//! The configuration of a monitor.

use alloc::vec::Vec;
use core::time::Duration;

use quorate_machine::NodeId;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de::Error as _};

use crate::{Model, Threshold, monitor::Config};

#[derive(Serialize, Deserialize)]
#[serde(remote = "Config", rename = "Config", deny_unknown_fields)]
struct Fields<M> {
    id: NodeId,
    model: M,
    levels: Vec<Threshold>,
    #[serde(default = "beat", serialize_with = "write_or_off", deserialize_with = "read_or_off")]
    beat: Option<Duration>,
    #[serde(default = "batch")]
    batch: usize,
    #[serde(default = "stall", serialize_with = "write_or_off", deserialize_with = "read_or_off")]
    stall: Option<Duration>,
    #[serde(default = "unlearned")]
    unlearned: Option<u8>,
    #[serde(default = "peers_max")]
    peers_max: usize,
    #[serde(default = "peers_reserved")]
    peers_reserved: usize,
    #[serde(default = "fires_max")]
    fires_max: usize,
}

macro_rules! defaults {
    ($($field:ident: $type:ty),*) => {$(
        fn $field() -> $type {
            Config::new(NodeId(0), (), Vec::new()).$field
        }
    )*};
}

defaults!(beat: Option<Duration>, stall: Option<Duration>, unlearned: Option<u8>);
defaults!(batch: usize, peers_max: usize, peers_reserved: usize, fires_max: usize);

impl<M: Serialize> Serialize for Config<M> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        Fields::serialize(self, serializer)
    }
}

/// Only `id`, `model` and `levels` are required. Rejects unknown fields and invalid settings. In
/// human-readable formats, a `beat` or `stall` of `None` is `"off"`.
impl<'de, M: Model + Deserialize<'de>> Deserialize<'de> for Config<M> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let config = Fields::deserialize(deserializer)?;
        config.check().map_err(D::Error::custom)?;
        Ok(config)
    }
}

/// TOML has no null and would omit a `None`, which would then be read as the default duration.
#[expect(clippy::ref_option, reason = "serde passes a reference to the field")]
fn write_or_off<S: Serializer>(duration: &Option<Duration>, serializer: S) -> Result<S::Ok, S::Error> {
    if !serializer.is_human_readable() {
        return duration.serialize(serializer);
    }
    match duration {
        Some(duration) => duration.serialize(serializer),
        None => serializer.serialize_str("off"),
    }
}

fn read_or_off<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Duration>, D::Error> {
    #[derive(Deserialize)]
    #[serde(untagged, expecting = "expected \"off\", or a duration with `secs` and `nanos`")]
    enum Setting {
        On(Option<Duration>),
        Off(Off),
    }

    #[derive(Deserialize)]
    #[serde(rename_all = "lowercase")]
    enum Off {
        Off,
    }

    if !deserializer.is_human_readable() {
        return Option::deserialize(deserializer);
    }
    Ok(match Setting::deserialize(deserializer)? {
        Setting::On(duration) => duration,
        Setting::Off(Off::Off) => None,
    })
}
