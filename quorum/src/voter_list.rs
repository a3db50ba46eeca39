//! Reads voters from human-readable formats, which may have a plain list of ids instead of the encoded form.

use alloc::vec::Vec;
use core::fmt;

use quorate_machine::NodeId;
use serde::{
    Deserialize, Deserializer,
    de::{
        EnumAccess, Error, IgnoredAny, MapAccess, SeqAccess, Unexpected, VariantAccess as _, Visitor,
        value::{MapAccessDeserializer, SeqAccessDeserializer},
    },
};

use crate::{Voters, encoding::Encoded};

/// From the lists `incoming` and optionally `outgoing`. Rejects unknown fields, and what [`Voters::majority`] or
/// [`Voters::joint`] rejects.
///
/// TOML and JSON may instead have a plain list of ids, which means a majority of them. YAML may have it only in
/// the configurations of Raft and Paxos, so give a struct of your own a `Vec<NodeId>`.
impl<'de> Deserialize<'de> for Voters {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        if deserializer.is_human_readable() {
            // If the voters are flattened into a struct, only this request leaves its other fields alone.
            return deserializer.deserialize_struct("Voters", &["incoming", "outgoing"], VotersVisitor);
        }
        checked(Encoded::deserialize(deserializer)?)
    }
}

/// The field `voters` of a configuration file.
#[derive(Debug)]
pub struct FileVoters(pub Voters);

impl<'de> Deserialize<'de> for FileVoters {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        if !deserializer.is_human_readable() {
            return Voters::deserialize(deserializer).map(Self);
        }
        // YAML rejects a list if it is asked for a struct.
        deserializer.deserialize_any(VotersVisitor).map(Self)
    }
}

fn checked<E: Error>(encoded: Encoded) -> Result<Voters, E> {
    Voters::try_from(encoded).map_err(E::custom)
}

struct VotersVisitor;

impl<'de> Visitor<'de> for VotersVisitor {
    type Value = Voters;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a list of node ids such as [1, 2, 3], or a table with such a list as `incoming`")
    }

    fn visit_map<A: MapAccess<'de>>(self, fields: A) -> Result<Voters, A::Error> {
        checked(Encoded::deserialize(MapAccessDeserializer::new(fields))?)
    }

    /// The items are either ids, or the fields of the encoded form without their names.
    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Voters, A::Error> {
        let mut ids = Vec::new();
        let mut lists = Vec::new();
        while let Some(item) = items.next_element()? {
            match item {
                Item::Id(id) => ids.push(id),
                Item::List(list) => lists.push(list),
            }
        }

        if lists.is_empty() {
            return checked(Encoded { incoming: ids, outgoing: Vec::new() });
        }
        if !ids.is_empty() || lists.len() > 2 {
            return Err(A::Error::invalid_value(Unexpected::Other("nested lists"), &self));
        }

        let mut lists = lists.into_iter();
        let incoming = lists.next().unwrap_or_default();
        let outgoing = lists.next().unwrap_or_default();
        checked(Encoded { incoming, outgoing })
    }

    /// YAML ignores the tag of a struct, as in `!Voters { incoming: [1] }`.
    fn visit_enum<A: EnumAccess<'de>>(self, tagged: A) -> Result<Voters, A::Error> {
        let (IgnoredAny, fields) = tagged.variant()?;
        fields.newtype_variant()
    }
}

enum Item {
    Id(NodeId),
    List(Vec<NodeId>),
}

impl<'de> Deserialize<'de> for Item {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(ItemVisitor)
    }
}

struct ItemVisitor;

impl<'de> Visitor<'de> for ItemVisitor {
    type Value = Item;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a node id, which is a whole number")
    }

    fn visit_u64<E: Error>(self, id: u64) -> Result<Item, E> {
        Ok(Item::Id(NodeId(id)))
    }

    fn visit_i64<E: Error>(self, id: i64) -> Result<Item, E> {
        let id = u64::try_from(id).map_err(|_| E::invalid_value(Unexpected::Signed(id), &self))?;
        self.visit_u64(id)
    }

    /// A list from an environment variable has only text.
    fn visit_str<E: Error>(self, text: &str) -> Result<Item, E> {
        let id = text.trim().parse().map_err(|_| E::invalid_value(Unexpected::Str(text), &self))?;
        self.visit_u64(id)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, ids: A) -> Result<Item, A::Error> {
        Vec::deserialize(SeqAccessDeserializer::new(ids)).map(Item::List)
    }
}
