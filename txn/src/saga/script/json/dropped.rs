//! Finds a stored field that a type would drop.
//!
//! serde does not say which fields it ignores, least of all inside `tag`, `untagged` and `flatten`. So the stored text is
//! compared with what the type writes after reading it. A value that is missing there may still have been read, for example
//! through an alias. To find out, it is replaced in the stored text: a type that gives the same result has not read it.

use alloc::{collections::BTreeMap, format, string::String, vec, vec::Vec};
use core::hash::BuildHasher;

use foldhash::quality::FixedState;
use serde_json::value::RawValue;

/// A string that no field is likely to have. A type that reads it either rejects it, or gives another value.
const REPLACEMENT: &[u8] = br#""\u0000?""#;

/// Each test reads the whole text. So of the fields with one name and the same neighbors, as in a long list, only the first
/// ones are tested.
const TESTS_MAX: usize = 64;

/// No type reads deeper levels, except as raw text.
const DEPTH_MAX: usize = 128;

/// The first field of `stored` whose value makes no difference to `read`, which returns a digest of what a type makes of a
/// text. `rewritten` is what that type writes after reading `stored`.
pub(super) fn find(stored: &[u8], rewritten: &[u8], read: fn(&[u8]) -> Option<u64>) -> Option<String> {
    let nodes = nodes_of(stored);
    let stored_counts = counts(&nodes);
    let rewritten_counts = counts(&nodes_of(rewritten));

    // With a random default, each reading differs. Only a rejection then shows that a value is read.
    let original = read(stored);
    let is_repeatable = read(stored) == original;

    let mut tests = BTreeMap::new();
    for node in &nodes {
        let is_kept = rewritten_counts.get(&node.content) >= stored_counts.get(&node.content);
        if is_kept || node.text == "null" {
            continue;
        }

        let tested = tests.entry((node.neighbors, node.name)).or_insert(0);
        *tested += 1;
        if *tested > TESTS_MAX {
            continue;
        }

        let changed = read(&replace(stored, node.text));
        if changed.is_some() && (changed == original || !is_repeatable) {
            return Some(describe(&nodes, node));
        }
    }
    None
}

/// A value at any level of a text.
struct Node<'a> {
    /// A part of the whole text.
    text: &'a str,
    /// The position of the array or object that has it, and its index or key there.
    parent: Option<(usize, String)>,
    depth: usize,
    /// A hash of the name of the innermost field that has it.
    name: u64,
    /// A hash of all names in the object with that field.
    neighbors: u64,
    /// A hash of `name` and of the value, but not of the nodes within it. It includes no position, because each `HashSet` has
    /// its own order.
    content: u64,
}

impl<'a> Node<'a> {
    fn new(
        value: &'a RawValue,
        parent: Option<(usize, String)>,
        depth: usize,
        name: u64,
        neighbors: u64,
    ) -> Self {
        let text = value.get();
        let own_text = if text.starts_with(['{', '[']) { &text[..1] } else { text };
        let content = FixedState::default().hash_one((name, own_text));
        Self { text, parent, depth, name, neighbors, content }
    }

    /// `position` is its own.
    fn children(&self, position: usize) -> Vec<Self> {
        let hasher = FixedState::default();
        let depth = self.depth + 1;
        let mut children = Vec::new();

        if self.text.starts_with('[') {
            let elements: Vec<&RawValue> = serde_json::from_str(self.text).unwrap_or_default();
            for (index, element) in elements.into_iter().enumerate() {
                let parent = Some((position, format!("{index}")));
                children.push(Self::new(element, parent, depth, self.name, self.neighbors));
            }
        }

        if self.text.starts_with('{') {
            let fields: BTreeMap<String, &RawValue> = serde_json::from_str(self.text).unwrap_or_default();
            let neighbors = hasher.hash_one(fields.keys().collect::<Vec<_>>());
            for (key, field) in fields {
                let name = hasher.hash_one(&key);
                children.push(Self::new(field, Some((position, key)), depth, name, neighbors));
            }
        }
        children
    }
}

/// Outer values come first.
fn nodes_of(text: &[u8]) -> Vec<Node<'_>> {
    let Ok(root) = serde_json::from_slice(text) else { return Vec::new() };
    let mut nodes = vec![Node::new(root, None, 0, 0, 0)];

    let mut position = 0;
    while let Some(node) = nodes.get(position) {
        if node.depth < DEPTH_MAX {
            let children = node.children(position);
            nodes.extend(children);
        }
        position += 1;
    }
    nodes
}

/// How often each content occurs.
fn counts(nodes: &[Node<'_>]) -> BTreeMap<u64, usize> {
    let mut counts = BTreeMap::new();
    for node in nodes {
        *counts.entry(node.content).or_default() += 1;
    }
    counts
}

/// Returns `text` with the replacement in the place of `part`.
fn replace(text: &[u8], part: &str) -> Vec<u8> {
    let start = part.as_ptr().addr() - text.as_ptr().addr();
    [&text[..start], REPLACEMENT, &text[start + part.len()..]].concat()
}

/// Names a node by its path, such as `items.0.coupon`.
fn describe(nodes: &[Node<'_>], node: &Node<'_>) -> String {
    let mut path = Vec::new();
    let mut parent = &node.parent;
    while let Some((position, key)) = parent {
        path.push(key.as_str());
        parent = &nodes[*position].parent;
    }
    path.reverse();

    if path.is_empty() { "the stored value".into() } else { format!("the field `{}`", path.join(".")) }
}
