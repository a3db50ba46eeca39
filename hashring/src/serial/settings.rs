//! Nodes and rules as people write them in configuration files, where fields with a default may be missing.

use alloc::{sync::Arc, vec::Vec};
use core::{fmt, marker::PhantomData};

use serde::{
    Deserialize, Deserializer,
    de::{Error, SeqAccess, Visitor, value::SeqAccessDeserializer},
};

use crate::{Node, Rule, Weight, spread::Limit};

#[derive(Deserialize)]
#[serde(
    rename = "Node",
    deny_unknown_fields,
    expecting = "a node with a name, and optionally a weight and a path"
)]
struct NodeFields {
    name: Arc<str>,
    #[serde(default)]
    weight: Weight,
    #[serde(default, deserialize_with = "list")]
    path: Vec<Arc<str>>,
    #[serde(default, deserialize_with = "only_in_text")]
    verbatim: Option<()>,
}

/// A binary format has no bytes for this field.
fn only_in_text<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<()>, D::Error> {
    if deserializer.is_human_readable() { Option::deserialize(deserializer) } else { Ok(None) }
}

/// `weight` and `path` may be missing. Rejects unknown fields, and in human-readable formats an empty or null name or
/// failure domain. A replica can store such a node all the same. The nodes of a serialized table need all fields.
impl<'de> Deserialize<'de> for Node {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let is_text = deserializer.is_human_readable();
        let NodeFields { name, weight, path, verbatim } = NodeFields::deserialize(deserializer)?;
        let is_checked = is_text && verbatim.is_none();

        if is_checked && is_empty_value(&name) {
            return Err(D::Error::custom("the `name` of a node is empty or null"));
        }
        if is_checked && path.iter().any(|domain| is_empty_value(domain)) {
            return Err(D::Error::custom(format_args!(
                "the `path` of the node {name:?} has an empty or null entry"
            )));
        }
        Ok(Self::new(name).weighing(weight).within(path))
    }
}

/// If it is asked for a string, YAML returns the text of a null. Asking for any value instead would turn a name such as
/// `1.10` into a number.
pub(super) fn is_empty_value(text: &str) -> bool {
    matches!(text, "" | "~" | "null")
}

#[derive(Deserialize)]
#[serde(rename = "Rule", deny_unknown_fields, expecting = "a rule with `copies`, and optionally `limits`")]
struct RuleFields {
    copies: u16,
    #[serde(default, deserialize_with = "list")]
    limits: Vec<(usize, Limit)>,
    #[serde(default)]
    positional: bool,
}

/// From `copies`, `limits` such as `[[0, "Even"], [1, "Strict"]]`, and `positional`. Only `copies` is required. Rejects
/// unknown fields, 0 replicas, and a level that is named twice.
impl<'de> Deserialize<'de> for Rule {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let RuleFields { copies, mut limits, positional } = RuleFields::deserialize(deserializer)?;
        limits.sort_by_key(|(level, _)| *level);

        let rule = Self { copies, limits, positional };
        rule.check().map_err(D::Error::custom)?;
        Ok(rule)
    }
}

/// Reads a list, and rejects an empty value. If YAML were asked for a list, it would treat that as an empty one.
pub(super) fn list<'de, D: Deserializer<'de>, T: Deserialize<'de>>(
    deserializer: D,
) -> Result<Vec<T>, D::Error> {
    if deserializer.is_human_readable() {
        deserializer.deserialize_any(ListVisitor(PhantomData))
    } else {
        Vec::deserialize(deserializer)
    }
}

struct ListVisitor<T>(PhantomData<T>);

impl<'de, T: Deserialize<'de>> Visitor<'de> for ListVisitor<T> {
    type Value = Vec<T>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a list")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, items: A) -> Result<Vec<T>, A::Error> {
        Vec::deserialize(SeqAccessDeserializer::new(items))
    }
}
