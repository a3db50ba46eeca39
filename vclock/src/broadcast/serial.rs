//! Serializes the configuration, and validates a deserialized image.

use alloc::{collections::BTreeMap, sync::Arc, vec::Vec};
use core::{fmt, time::Duration};

use quorate_machine::{
    NodeId,
    settings::{FileDuration, FileSize},
};
use serde::{
    Deserialize, Deserializer, Serialize, Serializer,
    de::{Error, SeqAccess, Unexpected, Visitor, value::SeqAccessDeserializer},
};

use super::{Config, Entry, Image, Origin, RecordError, Snapshot};
use crate::{Dot, VClock};

/// The fields for writing.
#[derive(Serialize)]
#[serde(remote = "Config", rename = "Config")]
struct Fields {
    id: NodeId,
    founders: Vec<NodeId>,
    contacts: Vec<NodeId>,
    digest_interval: Duration,
    payload_bytes_max: usize,
    batch_bytes_max: usize,
    repair_bytes_max: usize,
    window_max: u64,
    store_bytes_max: usize,
    snapshot_bytes_max: usize,
    members_max: usize,
    origins_max: usize,
}

/// The same fields in the same order, for reading. `None` is a field that the file omits.
#[derive(Deserialize)]
#[serde(rename = "Config", deny_unknown_fields, expecting = "a table of settings")]
struct Given {
    id: NodeId,
    founders: Nodes,
    #[serde(default, deserialize_with = "present")]
    contacts: Option<Nodes>,
    #[serde(default, deserialize_with = "present")]
    digest_interval: Option<FileDuration>,
    #[serde(default, deserialize_with = "present")]
    payload_bytes_max: Option<FileSize<usize>>,
    #[serde(default, deserialize_with = "present")]
    batch_bytes_max: Option<FileSize<usize>>,
    #[serde(default, deserialize_with = "present")]
    repair_bytes_max: Option<FileSize<usize>>,
    #[serde(default, deserialize_with = "present")]
    window_max: Option<u64>,
    #[serde(default, deserialize_with = "present")]
    store_bytes_max: Option<FileSize<usize>>,
    #[serde(default, deserialize_with = "present")]
    snapshot_bytes_max: Option<FileSize<usize>>,
    #[serde(default, deserialize_with = "present")]
    members_max: Option<usize>,
    #[serde(default, deserialize_with = "present")]
    origins_max: Option<usize>,
}

/// Reads a field that may be omitted. Unlike an `Option`, it rejects an empty value.
fn present<'de, T: Deserialize<'de>, D: Deserializer<'de>>(deserializer: D) -> Result<Option<T>, D::Error> {
    T::deserialize(deserializer).map(Some)
}

/// A list of ids. If YAML is asked for a `Vec`, it reads an empty value as an empty list.
struct Nodes(Vec<NodeId>);

impl<'de> Deserialize<'de> for Nodes {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        if deserializer.is_human_readable() {
            deserializer.deserialize_any(NodesVisitor)
        } else {
            Vec::deserialize(deserializer).map(Self)
        }
    }
}

struct NodesVisitor;

impl<'de> Visitor<'de> for NodesVisitor {
    type Value = Nodes;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a list of node ids, such as [1, 2, 3] or []")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, ids: A) -> Result<Nodes, A::Error> {
        Vec::deserialize(SeqAccessDeserializer::new(ids)).map(Nodes)
    }

    /// An environment variable has the ids as text, separated by commas.
    fn visit_str<E: Error>(self, text: &str) -> Result<Nodes, E> {
        let ids: Result<Vec<NodeId>, _> = text.split(',').map(|id| id.trim().parse()).collect();
        ids.map(Nodes).map_err(|_| E::invalid_value(Unexpected::Str(text), &self))
    }
}

impl Serialize for Config {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        Fields::serialize(self, serializer)
    }
}

/// Only `id` and `founders` are required. Rejects unknown fields, empty values and invalid settings.
impl<'de> Deserialize<'de> for Config {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let given = Given::deserialize(deserializer)?;
        let mut config = Self::new(given.id, given.founders.0);

        if let Some(Nodes(contacts)) = given.contacts {
            config.contacts = contacts;
        }
        if let Some(FileDuration(interval)) = given.digest_interval {
            config.digest_interval = interval;
        }
        config.payload_bytes_max = given.payload_bytes_max.map_or(config.payload_bytes_max, usize::from);
        config.repair_bytes_max = given.repair_bytes_max.map_or(config.repair_bytes_max, usize::from);
        config.window_max = given.window_max.unwrap_or(config.window_max);
        config.snapshot_bytes_max = given.snapshot_bytes_max.map_or(config.snapshot_bytes_max, usize::from);
        config.members_max = given.members_max.unwrap_or(config.members_max);

        // The default of each of these follows the settings before it.
        let batch_bytes_max = given.batch_bytes_max.map(usize::from);
        let store_bytes_max = given.store_bytes_max.map(usize::from);
        let origins_max = config.default_origins_max(batch_bytes_max, store_bytes_max);
        config.origins_max = given.origins_max.unwrap_or(origins_max);
        config.batch_bytes_max = batch_bytes_max.unwrap_or(config.default_batch_bytes_max());
        config.store_bytes_max = store_bytes_max.unwrap_or(config.default_store_bytes_max());

        config.check().map_err(D::Error::custom)?;
        Ok(config)
    }
}

#[derive(Deserialize)]
#[serde(remote = "Image", rename = "Image")]
struct UncheckedImage {
    origin: Option<Origin>,
    snapshot: Option<Arc<Snapshot>>,
    base: VClock<Origin>,
    #[serde(with = "crate::serial::tree")]
    entries: BTreeMap<Dot<Origin>, Arc<Entry>>,
}

/// Rejects an image that no sequence of records could give.
impl<'de> Deserialize<'de> for Image {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let image = UncheckedImage::deserialize(deserializer)?;
        if !image.snapshot_includes(&image.base) {
            return Err(D::Error::custom(RecordError::PrunedTooMuch));
        }

        for (dot, entry) in &image.entries {
            if *dot != entry.dot {
                return Err(D::Error::custom(format_args!("message {} is stored as {dot}", entry.dot)));
            }
            if image.base.contains(dot) {
                return Err(D::Error::custom(format_args!("message {dot} is both stored and dropped")));
            }
        }
        Ok(image)
    }
}
