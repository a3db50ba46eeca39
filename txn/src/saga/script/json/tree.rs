//! A JSON text as a tree of its slices.

use alloc::{
    collections::BTreeMap,
    format,
    string::{String, ToString},
    vec,
    vec::Vec,
};
use core::{cell::Cell, fmt, ops::Range};

use quorate_machine::stored_value::{Event, Reading, Scan, child_position, hash, without_sign_of_zero};
use serde::{
    Deserialize, Deserializer,
    de::{MapAccess, Visitor},
};
use serde_json::{Result, value::RawValue};

/// No type reads deeper levels, except as raw text.
const DEPTH_MAX: usize = 128;

/// A value at any level of a text.
pub(super) struct Node<'a> {
    pub(super) raw: &'a RawValue,
    /// Its key, if it is in an object.
    pub(super) key: Option<&'a RawValue>,
    /// A hash of the innermost key that leads to it. It includes no position, because each `HashSet` has its own order.
    pub(super) name: u64,
    /// A hash of its value, but not of the nodes within it.
    pub(super) value: u64,
    /// In the order of the text.
    pub(super) children: Vec<Self>,
    pub(super) reading: Cell<Reading>,
}

impl<'a> Node<'a> {
    pub(super) fn parse(text: &'a str) -> Result<Self> {
        Ok(Self::new(serde_json::from_str(text)?, None, 0, 0))
    }

    fn new(raw: &'a RawValue, key: Option<&'a RawValue>, name: u64, depth: usize) -> Self {
        let text = raw.get();
        let mut children = Vec::new();
        if depth < DEPTH_MAX && text.starts_with('[') {
            for element in Vec::deserialize(raw).unwrap_or_default() {
                children.push(Self::new(element, None, name, depth + 1));
            }
        }
        if depth < DEPTH_MAX && text.starts_with('{') {
            for (key, field) in raw.deserialize_map(Fields).unwrap_or_default() {
                children.push(Self::new(field, Some(key), hash(key.get()), depth + 1));
            }
        }

        Self { raw, key, name, value: hash_value(text), children, reading: Cell::new(Reading::Hidden) }
    }

    /// Sets the [`Reading`] of each node. After an error, the remaining nodes count as hidden.
    pub(super) fn mark(&self, typed: Scan) {
        let readings = Cell::new(BTreeMap::new());
        typed.0(self.text().as_bytes(), &|event| {
            if let Event::Read(position, reading) = event {
                let mut all = readings.take();
                all.insert(position, reading);
                readings.set(all);
            }
        });
        self.set_readings(0, &readings.into_inner());
    }

    fn set_readings(&self, position: u64, readings: &BTreeMap<u64, Reading>) {
        self.reading.set(readings.get(&position).copied().unwrap_or(Reading::Hidden));
        for (index, child) in (0..).zip(&self.children) {
            child.set_readings(child_position(position, index), readings);
        }
    }

    pub(super) fn text(&self) -> &'a str {
        self.raw.get()
    }

    pub(super) fn is_list(&self) -> bool {
        self.text().starts_with('[')
    }

    /// A hash of its name and value.
    pub(super) fn content(&self) -> u64 {
        hash((self.name, self.value))
    }

    /// This node and all within it. Outer ones come first.
    pub(super) fn all(&self) -> Vec<&Self> {
        let mut nodes = vec![self];
        let mut position = 0;
        while let Some(&node) = nodes.get(position) {
            nodes.extend(&node.children);
            position += 1;
        }
        nodes
    }

    /// Where its text is in memory. The nodes of a tree are slices of one text, so this also shows their order.
    pub(super) fn addresses(&self) -> Range<usize> {
        let start = self.text().as_ptr().addr();
        start..start + self.text().len()
    }

    /// The position of the child that is or contains `inner`.
    pub(super) fn position_of(&self, inner: &Node<'_>) -> Option<usize> {
        let address = inner.addresses().start;
        let position = self.children.partition_point(|child| child.addresses().end <= address);
        let child = self.children.get(position)?;
        child.addresses().contains(&address).then_some(position)
    }

    pub(super) fn is_parent_of(&self, inner: &Node<'_>) -> bool {
        self.position_of(inner)
            .is_some_and(|position| self.children[position].addresses() == inner.addresses())
    }

    /// Names an inner node by its path, such as `items.0.coupon`.
    pub(super) fn describe(&self, inner: &Self) -> String {
        let mut path = Vec::new();
        let mut node = self;
        while let Some(position) = node.position_of(inner) {
            node = &node.children[position];
            path.push(match node.key {
                Some(key) => String::deserialize(key).unwrap_or_default(),
                None => position.to_string(),
            });
        }

        if path.is_empty() { "the stored value".into() } else { format!("the field `{}`", path.join(".")) }
    }
}

fn hash_value(text: &str) -> u64 {
    if text.starts_with(['{', '[']) {
        return hash(&text[..1]);
    }

    // An integer that has become a float is the same value.
    let bare = text.trim_end_matches(".0").trim_matches('"');
    hash((text.starts_with('"'), without_sign_of_zero(bare)))
}

/// Collects the keys and values of an object.
struct Fields;

impl<'de> Visitor<'de> for Fields {
    type Value = Vec<(&'de RawValue, &'de RawValue)>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut entries: A) -> core::result::Result<Self::Value, A::Error> {
        let mut fields = Vec::new();
        while let Some(field) = entries.next_entry()? {
            fields.push(field);
        }
        Ok(fields)
    }
}

/// Compares how often a property of nodes, such as their name, occurs in two trees.
pub(super) struct Balance {
    property: fn(&Node<'_>) -> u64,
    /// How many more nodes have each one in the second tree.
    surplus: BTreeMap<u64, isize>,
}

impl Balance {
    pub(super) fn new(first: &Node<'_>, second: &Node<'_>, property: fn(&Node<'_>) -> u64) -> Self {
        let mut surplus = BTreeMap::new();
        for node in first.all() {
            *surplus.entry(property(node)).or_default() -= 1;
        }
        for node in second.all() {
            *surplus.entry(property(node)).or_default() += 1;
        }
        Self { property, surplus }
    }

    /// Whether the second tree has this node's property at least as often as the first.
    pub(super) fn is_kept(&self, node: &Node<'_>) -> bool {
        self.surplus.get(&(self.property)(node)).is_none_or(|surplus| *surplus >= 0)
    }

    pub(super) fn has_surplus(&self) -> bool {
        self.surplus.values().any(|surplus| *surplus > 0)
    }
}
