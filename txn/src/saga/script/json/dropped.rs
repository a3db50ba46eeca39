//! Finds a stored field that a type would drop.
//!
//! serde does not say which fields it ignores, least of all inside `tag`, `untagged` and `flatten`. So the stored text is
//! compared with what the type writes after reading it. A value that is missing there may still have been read, for example
//! through an alias. To find out, it is replaced in the stored text: a type that gives the same result has not read it.

use alloc::{collections::BTreeMap, format, string::String, vec, vec::Vec};

use quorate_machine::stored_value::hash;
use serde_json::value::RawValue;

/// Replaces a value that is written differently. An enum with `serde(other)` reads it like any variant that it lacks.
const STRING: &[u8] = br#""\u0000?""#;

/// These replace a field that is not written again. Only a type that takes any JSON accepts both.
const TWO_TYPES: &[&[u8]] = &[b"true", STRING];

/// Each test reads the text again. This limits the bytes of all of them.
const WORK_MAX: usize = 1 << 30;

/// No type reads deeper levels, except as raw text.
const DEPTH_MAX: usize = 128;

/// Checks that each value in `stored` matters to `read`, which returns a digest of what a type makes of a text. `rewritten` is
/// what that type writes after reading `stored`.
pub(super) fn check(stored: &[u8], rewritten: &[u8], read: fn(&[u8]) -> Option<u64>) -> Result<(), String> {
    let nodes = nodes_of(stored);
    let before = Counts::of(&nodes);
    let after = Counts::of(&nodes_of(rewritten));

    let is_missing = |node: &Node<'_>| after.contents.get(&node.content) < before.contents.get(&node.content);
    let is_written = |node: &Node<'_>| after.names.get(&node.name) >= before.names.get(&node.name);

    // If the name of a list is gone, the test of the list stands for its elements.
    let needs_test =
        |node: &&Node<'_>| node.text != "null" && is_missing(node) && (is_written(node) || !node.is_element);
    let suspects: Vec<_> = nodes.iter().filter(needs_test).collect();
    if suspects.len().saturating_mul(stored.len()) > WORK_MAX {
        let first = describe(&nodes, suspects[0]);
        return Err(format!(
            "the type writes too many values differently to check them all, such as {first}"
        ));
    }

    // With a random default or order, each reading differs. A field that is still written then counts as read.
    let original = read(stored);
    let is_repeatable = read(stored) == original;

    for node in suspects {
        let is_ignored = |replacement: &&[u8]| match read(&replace(stored, node.text, replacement)) {
            Some(digest) if is_repeatable => Some(digest) == original,
            Some(_) => !is_written(node),
            None => false,
        };
        let replacements = if is_written(node) { &[STRING] } else { TWO_TYPES };
        if replacements.iter().all(is_ignored) {
            return Err(format!("the type would drop {}", describe(&nodes, node)));
        }
    }
    Ok(())
}

/// A value at any level of a text.
struct Node<'a> {
    /// A part of the whole text.
    text: &'a str,
    /// The position of the array or object that has it, and its index or key there.
    parent: Option<(usize, String)>,
    is_element: bool,
    depth: usize,
    /// A hash of the name of the innermost field that has it.
    name: u64,
    /// A hash of `name` and of the value, but not of the nodes within it. It includes no position, because each `HashSet` has
    /// its own order.
    content: u64,
}

impl<'a> Node<'a> {
    fn new(value: &'a RawValue, parent: Option<(usize, String)>, depth: usize, name: u64) -> Self {
        let text = value.get();
        // An integer that has become a float is the same value.
        let own_text = if text.starts_with(['{', '[']) { &text[..1] } else { text.trim_end_matches(".0") };
        Self { text, parent, is_element: false, depth, name, content: hash((name, own_text)) }
    }

    /// `position` is its own.
    fn children(&self, position: usize) -> Vec<Self> {
        let depth = self.depth + 1;
        let mut children = Vec::new();

        if self.text.starts_with('[') {
            let elements: Vec<&RawValue> = serde_json::from_str(self.text).unwrap_or_default();
            for (index, element) in elements.into_iter().enumerate() {
                let child = Self::new(element, Some((position, format!("{index}"))), depth, self.name);
                children.push(Self { is_element: true, ..child });
            }
        }

        if self.text.starts_with('{') {
            let fields: BTreeMap<String, &RawValue> = serde_json::from_str(self.text).unwrap_or_default();
            for (key, field) in fields {
                let name = hash(&key);
                children.push(Self::new(field, Some((position, key)), depth, name));
            }
        }
        children
    }
}

/// Outer values come first.
fn nodes_of(text: &[u8]) -> Vec<Node<'_>> {
    let Ok(root) = serde_json::from_slice(text) else { return Vec::new() };
    let mut nodes = vec![Node::new(root, None, 0, 0)];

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

/// How many nodes have each name, and each content.
#[derive(Default)]
struct Counts {
    names: BTreeMap<u64, usize>,
    contents: BTreeMap<u64, usize>,
}

impl Counts {
    fn of(nodes: &[Node<'_>]) -> Self {
        let mut counts = Self::default();
        for node in nodes {
            *counts.names.entry(node.name).or_default() += 1;
            *counts.contents.entry(node.content).or_default() += 1;
        }
        counts
    }
}

/// `part` must be a slice of `text`.
fn replace(text: &[u8], part: &str, replacement: &[u8]) -> Vec<u8> {
    let start = part.as_ptr().addr() - text.as_ptr().addr();
    [&text[..start], replacement, &text[start + part.len()..]].concat()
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
