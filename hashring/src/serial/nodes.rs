//! Stores weights as numbers, nodes as their parts, and the nodes of a table as a list by index.

use alloc::{sync::Arc, vec::Vec};

use serde::{Deserialize, Deserializer, Serialize, Serializer, de::Error};

use super::settings::{is_empty_value, list};
use crate::{
    node::{Node, Weight},
    nodes::{NodeIx, Nodes},
};

impl Serialize for Weight {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_u32(self.get())
    }
}

impl<'de> Deserialize<'de> for Weight {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Self::new(u32::deserialize(deserializer)?).map_err(D::Error::custom)
    }
}

impl Serialize for NodeIx {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_u32(self.get())
    }
}

impl<'de> Deserialize<'de> for NodeIx {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        u32::deserialize(deserializer).map(Self::new)
    }
}

/// A node for writing.
#[derive(Serialize)]
#[serde(rename = "Node")]
struct NodeRef<'a> {
    name: &'a str,
    weight: Weight,
    path: &'a [Arc<str>],
}

impl<'a> NodeRef<'a> {
    fn of(node: &'a Node) -> Self {
        Self { name: node.name(), weight: node.weight(), path: node.path() }
    }
}

/// A node with a string that would count as an empty value in a configuration file.
#[derive(Serialize)]
#[serde(rename = "Node")]
struct Unusual<'a> {
    name: &'a str,
    weight: Weight,
    path: &'a [Arc<str>],
    /// Always `Some(())`, for which a replica marks the value. That keeps it from members with 0.2.0, which would stop at it.
    verbatim: Option<()>,
}

/// A node for reading, with all its fields.
#[derive(Deserialize)]
#[serde(rename = "Node", deny_unknown_fields)]
struct Complete {
    name: Arc<str>,
    weight: Weight,
    #[serde(deserialize_with = "list")]
    path: Vec<Arc<str>>,
}

impl Complete {
    fn into_node(self) -> Node {
        Node::new(self.name).weighing(self.weight).within(self.path)
    }
}

impl Serialize for Node {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let node @ NodeRef { name, weight, path } = NodeRef::of(self);
        let looks_empty = is_empty_value(name) || path.iter().any(|domain| is_empty_value(domain));
        if looks_empty && serializer.is_human_readable() {
            return Unusual { name, weight, path, verbatim: Some(()) }.serialize(serializer);
        }
        node.serialize(serializer)
    }
}

impl Serialize for Nodes {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(self.slots().iter().map(|slot| slot.as_ref().map(NodeRef::of)))
    }
}

impl<'de> Deserialize<'de> for Nodes {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let slots: Vec<Option<Complete>> = list(deserializer)?;
        let slots = slots.into_iter().map(|slot| slot.map(Complete::into_node));
        Self::from_slots(slots.collect()).map_err(D::Error::custom)
    }
}
