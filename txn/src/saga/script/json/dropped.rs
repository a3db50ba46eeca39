//! Finds a stored value that a type would drop, where the rule for changed types has found that it is not written again.
//!
//! The stored text is compared with what the type writes after reading it. A value that is missing there may still have been
//! read, for example through an alias. Usually the way in which the type has asked for it shows that. Inside `tag`, `untagged` and
//! `flatten` it does not, and a conversion can discard what it has read. Then a [`Probe`] decides.

use alloc::{collections::BTreeSet, format, string::String, vec::Vec};
use core::ptr;

use quorate_machine::stored_value::{Reading, Scan};

use super::{
    probe::{Probe, Rewrite},
    tree::{Balance, Node},
};

/// An enum with `serde(other)` reads this like any variant that it lacks.
const STRING: &str = r#""\u0000?""#;

/// Only a type that takes any JSON accepts both this and [`STRING`].
const BOOL: &str = "true";

/// An enum with `serde(other)` accepts this as well as [`STRING`], but a string does not.
const VARIANT: &str = r#"{"\u0000?":null}"#;

/// A longer list is no tuple or array, so its type also reads a part of it.
const TUPLE_MAX: usize = 32;

/// An object with more fields is treated as a map, whose type also reads a part of it.
const STRUCT_MAX: usize = 128;

/// This limits the sum of the bytes of all probes.
const WORK_MAX: usize = 1 << 30;

/// A stored text, and what a type makes of it.
pub(super) struct Comparison<'a> {
    stored: Node<'a>,
    rewrite: Rewrite,
    contents: Balance,
    names: Balance,
    values: Balance,
    lengths: Balance,
    has_new_name: bool,
    written_names: BTreeSet<u64>,
}

/// Why a node does not count as read.
#[derive(Clone, Copy)]
enum Problem {
    Dropped,
    Overwritten,
    Fallback,
    FallbackKey,
    TooMany,
}

impl<'a> Comparison<'a> {
    /// `rewritten` is what `rewrite` has returned for `stored`, and `typed` reads with the same type.
    pub(super) fn new(
        stored: &'a str,
        rewritten: &str,
        typed: Scan,
        rewrite: Rewrite,
    ) -> serde_json::Result<Self> {
        let stored = Node::parse(stored)?;
        let rewritten = Node::parse(rewritten)?;
        stored.mark(typed);

        #[expect(clippy::redundant_closure_for_method_calls, reason = "the method is tied to one lifetime")]
        let contents = Balance::new(&stored, &rewritten, |node| node.content());
        let names = Balance::new(&stored, &rewritten, |node| node.name);
        let values = Balance::new(&stored, &rewritten, |node| node.value);
        let lengths = Balance::new(&stored, &rewritten, |node| node.children.len() as u64);
        let has_new_name = names.has_surplus();
        let written_names = rewritten.all().iter().map(|node| node.name).collect();
        Ok(Self { stored, rewrite, contents, names, values, lengths, has_new_name, written_names })
    }

    /// Checks that each stored value is written again, or matters to the type.
    pub(super) fn check_all_is_read(&self) -> Result<(), String> {
        let mut fields = Vec::new();
        let mut elements = Vec::new();
        for node in self.missing() {
            match node.reading.get() {
                Reading::Ignored => return Err(self.explain(Problem::Dropped, node)),
                Reading::Variant => {}
                Reading::Typed if self.values.is_kept(node) => {}
                _ if self.is_element(node) && !self.names.is_kept(node) => elements.push(node),
                Reading::Hidden | Reading::Typed | Reading::UnknownVariant => fields.push(node),
            }
        }

        // Usually each excerpt has about this size, so there is no need to reach the limit first.
        if fields.len().saturating_mul(self.excerpt_bytes(&self.stored)) > WORK_MAX {
            return Err(self.explain(Problem::TooMany, fields[0]));
        }

        let mut work = 0;
        for node in fields {
            self.probe_field(node, &mut work).map_err(|problem| self.explain(problem, node))?;
        }
        for node in elements {
            self.probe_element(node, &mut work).map_err(|problem| self.explain(problem, node))?;
        }
        self.check_keys_are_read()
    }

    /// Probes each key that is not written again, once.
    fn check_keys_are_read(&self) -> Result<(), String> {
        let mut probed = BTreeSet::new();
        let mut work = 0;
        for node in self.missing() {
            let Some(key) = node.key else { continue };
            if !self.names.is_kept(node) && probed.insert(node.name) {
                self.probe_key(node, key.get(), &mut work).map_err(|problem| self.explain(problem, node))?;
            }
        }
        Ok(())
    }

    /// Checks that no key has changed. With `flatten`, the fields of a struct are keys too, so a value could move to another field.
    pub(super) fn check_keys_are_kept(&self) -> Result<(), String> {
        let is_renamed = |node: &&Node<'_>| node.key.is_some() && !self.names.is_kept(node);
        let Some(node) = self.stored.all().into_iter().find(is_renamed) else { return Ok(()) };
        Err(format!("{} would get another name, but no key may be normalized", self.stored.describe(node)))
    }

    /// Checks that nothing has changed where serde hides what is read. A conversion there looks like an untagged variant that
    /// reads another.
    pub(super) fn check_changes_are_visible(&self) -> Result<(), String> {
        for node in self.missing() {
            if matches!(node.reading.get(), Reading::Hidden | Reading::UnknownVariant) {
                let field = self.stored.describe(node);
                return Err(format!(
                    "{field} would change, but inside `tag`, `untagged` or `flatten` no string may be normalized"
                ));
            }
        }
        Ok(())
    }

    /// The nodes that the type may not have written again under their name. Outer ones come first.
    fn missing(&self) -> Vec<&Node<'a>> {
        let mut nodes = self.stored.all();
        nodes.retain(|node| node.text() != "null" && !self.contents.is_kept(node));
        nodes
    }

    fn is_element(&self, node: &Node<'a>) -> bool {
        node.key.is_none() && !ptr::eq(node, &raw const self.stored)
    }

    /// Whether an excerpt has only one child of this node. A type that shortens a collection does not read each on its own.
    fn is_cut(&self, node: &Node<'_>) -> bool {
        is_collection(node) && self.lengths.is_kept(node)
    }

    /// The size of a node if each collection is cut to its first child.
    fn excerpt_bytes(&self, node: &Node<'_>) -> usize {
        match &node.children[..] {
            [] => node.text().len(),
            [first, ..] if self.is_cut(node) => self.excerpt_bytes(first),
            children => children.iter().map(|child| self.excerpt_bytes(child)).sum(),
        }
    }

    /// Probes a node in an excerpt, and in the whole text unless that shows it to be read.
    fn probe_field(&self, node: &Node<'a>, work: &mut usize) -> Result<(), Problem> {
        if let Some(excerpt) = Probe::new(&self.stored, node, &|node| self.is_cut(node), self.rewrite)
            && !self.is_read_differently(&excerpt, node)
            && self.check_is_read(&excerpt, node).is_ok()
        {
            return add_work(work, excerpt.bytes());
        }

        let whole = Probe::new(&self.stored, node, &|_| false, self.rewrite).ok_or(Problem::Dropped)?;
        self.check_is_read(&whole, node)?;
        add_work(work, whole.bytes())
    }

    /// Whether only the excerpt keeps this field. An element that it lacks can decide between `untagged` variants.
    fn is_read_differently(&self, excerpt: &Probe, node: &Node<'_>) -> bool {
        !self.written_names.contains(&node.name) && node.key.is_some_and(|key| excerpt.writes(key.get()))
    }

    /// Probes the key of a node without the other entries of its object, because a map merges keys that are read alike.
    fn probe_key(&self, node: &Node<'a>, key: &str, work: &mut usize) -> Result<(), Problem> {
        let is_cut = |outer: &Node<'_>| is_collection(outer) || outer.is_parent_of(node);
        let Some(excerpt) = Probe::new(&self.stored, node, &is_cut, self.rewrite) else {
            return add_work(work, self.excerpt_bytes(&self.stored));
        };
        if excerpt.ignores_key(key, STRING) {
            return Err(Problem::FallbackKey);
        }
        add_work(work, excerpt.bytes())
    }

    /// Probes an element of a list that is renamed, shorter or no longer written. The check of the list itself stands for its
    /// elements, except for a variant.
    fn probe_element(&self, node: &Node<'a>, work: &mut usize) -> Result<(), Problem> {
        if !self.may_be_fallback(node) {
            return Ok(());
        }

        let Some(excerpt) = Probe::new(&self.stored, node, &is_collection, self.rewrite) else {
            return add_work(work, self.stored.text().len());
        };
        if excerpt.ignores(STRING) && excerpt.ignores(VARIANT) && !excerpt.ignores(BOOL) {
            return Err(Problem::Fallback);
        }
        add_work(work, excerpt.bytes())
    }

    fn check_is_read(&self, probe: &Probe, node: &Node<'_>) -> Result<(), Problem> {
        // This is the cheapest way to accept an alias, because most types reject the replacement.
        let is_written = self.names.is_kept(node);
        if !is_written && !self.may_be_fallback(node) && !probe.ignores(BOOL) {
            return Ok(());
        }
        if !probe.ignores(STRING) {
            return Ok(());
        }

        if probe.ignores(BOOL) {
            return Err(Problem::Dropped);
        }
        if is_written && !probe.varies(node.name) {
            let is_hidden = node.reading.get() == Reading::Hidden;
            return Err(if is_hidden { Problem::Overwritten } else { Problem::Dropped });
        }
        if self.may_be_fallback(node) && probe.ignores(VARIANT) {
            return Err(Problem::Fallback);
        }
        Ok(())
    }

    /// Whether this can be a variant that is written as another one, although not under the same name. A hidden field that is no
    /// longer written looks the same, unless no name is new.
    fn may_be_fallback(&self, node: &Node<'_>) -> bool {
        match node.reading.get() {
            Reading::UnknownVariant => !self.values.is_kept(node),
            Reading::Hidden => !self.values.is_kept(node) && self.has_new_name,
            Reading::Typed | Reading::Variant | Reading::Ignored => false,
        }
    }

    fn explain(&self, problem: Problem, node: &Node<'a>) -> String {
        let field = self.stored.describe(node);
        match problem {
            Problem::Dropped => format!("the type would drop {field}"),
            Problem::Overwritten => format!(
                "the type would drop {field}; if the variant with `serde(other)` is renamed, keep its stored name, as \
                with `serde(other, rename = \"Old\")`"
            ),
            Problem::Fallback => format!(
                "the type would read {field} like an unknown variant; keep the stored variant under its stored name, in a \
                field without `skip_serializing`"
            ),
            Problem::FallbackKey => format!(
                "the type would read the key of {field} like an unknown one; keep the stored variant under its stored name"
            ),
            Problem::TooMany => format!(
                "the type writes too many values differently to check them all, such as {field}; write it as it is \
                stored, as with `serde(rename = \"old\", alias = \"new\")`"
            ),
        }
    }
}

fn is_collection(node: &Node<'_>) -> bool {
    let fixed_max = if node.is_list() { TUPLE_MAX } else { STRUCT_MAX };
    node.children.len() > fixed_max
}

fn add_work(work: &mut usize, bytes: usize) -> Result<(), Problem> {
    *work = work.saturating_add(bytes);
    if *work > WORK_MAX { Err(Problem::TooMany) } else { Ok(()) }
}
