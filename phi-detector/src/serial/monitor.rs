//! The configuration of a monitor.

use alloc::vec::Vec;
use core::time::Duration;

use quorate_machine::NodeId;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de::Error as _};

use super::{default_beat, or_off};
use crate::{Model, Threshold, monitor::Config};

/// The fields for writing.
#[derive(Serialize)]
#[serde(remote = "Config", rename = "Config")]
struct Fields<M> {
    id: NodeId,
    model: M,
    levels: Vec<Threshold>,
    #[serde(with = "or_off")]
    beat: Option<Duration>,
    batch: usize,
    #[serde(with = "or_off")]
    stall: Option<Duration>,
    unlearned: Option<u8>,
    peers_max: usize,
    peers_reserved: usize,
    fires_max: usize,
}

/// The same fields in the same order, for reading.
#[derive(Deserialize)]
#[serde(rename = "Config", deny_unknown_fields, expecting = "a table of settings")]
struct Given<M> {
    id: NodeId,
    model: M,
    levels: Vec<Threshold>,
    #[serde(default)]
    beat: Beat,
    #[serde(default = "batch")]
    batch: usize,
    #[serde(default = "stall", with = "or_off")]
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

/// The default of `beat` depends on other fields, so it is chosen after all of them have been read.
#[derive(Default)]
enum Beat {
    #[default]
    Missing,
    Given(Option<Duration>),
}

impl<'de> Deserialize<'de> for Beat {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        or_off::deserialize(deserializer).map(Self::Given)
    }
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
/// human-readable formats, a `beat` or `stall` of `None` is `"off"`. The default of `beat`
/// [depends on the model](crate::guide#read-settings-from-a-configuration-file).
impl<'de, M: Model + Deserialize<'de>> Deserialize<'de> for Config<M> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let given = Given::deserialize(deserializer)?;
        let mut config = Self {
            id: given.id,
            model: given.model,
            levels: given.levels,
            beat: match given.beat {
                Beat::Missing => beat(),
                Beat::Given(beat) => beat,
            },
            batch: given.batch,
            stall: given.stall,
            unlearned: given.unlearned,
            peers_max: given.peers_max,
            peers_reserved: given.peers_reserved,
            fires_max: given.fires_max,
        };
        config.check().map_err(D::Error::custom)?;

        if let (Beat::Missing, Some(usual)) = (given.beat, config.beat) {
            config.beat = Some(default_beat::fitting(usual, &config.model, &config.levels));
        }
        Ok(config)
    }
}
