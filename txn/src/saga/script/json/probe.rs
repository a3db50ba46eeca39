//! Finds out whether a node matters to a type: it is replaced in the text, and a type that gives the same result has not read it.

use alloc::{collections::BTreeMap, format, string::String};
use core::{ops::Range, ptr, slice};

use quorate_machine::stored_value::hash;

use super::{UNTYPED, tree::Node};

/// Returns what a type writes after reading a text.
pub(super) type Rewrite = fn(&str) -> serde_json::Result<String>;

/// A text that the type accepts, with one node to replace.
pub(super) struct Probe {
    rewrite: Rewrite,
    text: String,
    node: Range<usize>,
    /// What the type has written before any replacement.
    original: String,
}

impl Probe {
    /// Copies `root`, but only one child of each collection that `is_cut` selects: the one with `node`, or else the first. So the
    /// probes of all elements of a list take linear time. `None` if the type rejects that text.
    pub(super) fn new<'a>(
        root: &Node<'a>,
        node: &Node<'a>,
        is_cut: &dyn Fn(&Node<'_>) -> bool,
        rewrite: Rewrite,
    ) -> Option<Self> {
        let mut probe = Self { rewrite, text: String::new(), node: 0..0, original: String::new() };
        probe.copy(root, node, is_cut);
        probe.original = rewrite(&probe.text).ok()?;
        Some(probe)
    }

    fn copy<'a>(&mut self, from: &Node<'a>, node: &Node<'a>, is_cut: &dyn Fn(&Node<'_>) -> bool) {
        let text = from.text();
        if ptr::eq(from, node) {
            self.node = self.text.len()..self.text.len() + text.len();
            self.text.push_str(text);
            return;
        }
        if from.children.is_empty() {
            self.text.push_str(text);
            return;
        }

        let mut children = &from.children[..];
        if is_cut(from) {
            children = slice::from_ref(&children[from.position_of(node).unwrap_or(0)]);
        }

        self.text.push_str(&text[..1]);
        for (position, child) in children.iter().enumerate() {
            if position > 0 {
                self.text.push(',');
            }
            if let Some(key) = child.key {
                self.text.push_str(key.get());
                self.text.push(':');
            }
            self.copy(child, node, is_cut);
        }
        self.text.push_str(&text[text.len() - 1..]);
    }

    pub(super) fn bytes(&self) -> usize {
        self.text.len()
    }

    /// Whether the type has written a field with this key, which is in quotes.
    pub(super) fn writes(&self, key: &str) -> bool {
        self.original.contains(&[key, ":"].concat())
    }

    /// Whether the type gives the same result with this replacement, apart from fields that differ in each reading.
    pub(super) fn ignores(&self, replacement: &str) -> bool {
        self.rewrite_with(self.node.clone(), replacement)
            .is_some_and(|written| self.is_like_original(&written))
    }

    /// Whether the type takes an unknown key for this one, as a map does whose keys have a fallback. The node must be the only
    /// entry of its object.
    pub(super) fn ignores_key(&self, key: &str, unknown: &str) -> bool {
        let entry = self.node.start - ":".len() - key.len()..self.node.end;
        let ignores =
            |entries| self.rewrite_with(entry.clone(), entries).map(|text| self.is_like_original(&text));

        let value = &self.text[self.node.clone()];
        let renamed = format!("{unknown}:{value}");
        let doubled = format!("{key}:{value},{unknown}:{value}");

        // A map that is read as a list keeps both entries. A struct skips the unknown one, as if there were none.
        ignores(&renamed) == Some(true) && ignores(&doubled) == Some(true) && ignores("") == Some(false)
    }

    fn rewrite_with(&self, part: Range<usize>, replacement: &str) -> Option<String> {
        let replaced = [&self.text[..part.start], replacement, &self.text[part.end..]].concat();
        (self.rewrite)(&replaced).ok()
    }

    fn is_like_original(&self, written: &str) -> bool {
        if written == self.original {
            return true;
        }

        // An outline costs many readings, and usually no field varies.
        let again = self.read_again();
        let is_repeatable = UNTYPED.is_same(again.as_bytes(), self.original.as_bytes());
        if is_repeatable && written.len() != self.original.len() {
            return false;
        }

        let again = outline(&again);
        let written = outline(written);
        let is_unaffected = |(name, sum)| written.get(name) == Some(sum) || again.get(name) != Some(sum);
        outline(&self.original).iter().all(is_unaffected)
    }

    /// Whether the fields with this name differ in each reading, as a joined `HashSet` does.
    pub(super) fn varies(&self, name: u64) -> bool {
        outline(&self.read_again()).get(&name) != outline(&self.original).get(&name)
    }

    fn read_again(&self) -> String {
        (self.rewrite)(&self.text).unwrap_or_default()
    }
}

/// A hash of the values of each name. It ignores the order of collections, and of the bytes of a string, because that can be a
/// joined `HashSet`.
pub(super) fn outline(text: &str) -> BTreeMap<u64, u64> {
    let mut sums = BTreeMap::<u64, u64>::new();
    let Ok(root) = Node::parse(text) else { return sums };
    for node in root.all() {
        let mut value = node.value;
        if node.text().starts_with('"') {
            value = node.text().bytes().map(hash).fold(0, u64::wrapping_add);
        }

        let sum = sums.entry(node.name).or_default();
        *sum = sum.wrapping_add(hash((value, node.children.len())));
    }
    sums
}
