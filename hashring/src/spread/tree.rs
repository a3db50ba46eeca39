//! The failure domains of a changing set of nodes, for any rule.
//!
//! [`Domains`](super::domains::Domains) is computed for one rule and fixed nodes, some of which may be down. A
//! `NodeMap` gets its rule with each key, so it keeps this tree, which a change of one node updates in place.

use alloc::{collections::BTreeMap, sync::Arc, vec, vec::Vec};

use super::{
    choose::{CachedPreferences, DomainLevel, Preset, choose},
    domains::Share,
    rule::{Limit, Rule, RuleError},
};
use crate::{
    hash::KeyHash,
    node::Node,
    nodes::{NodeIx, Nodes},
    place::Place,
};

/// The domain that contains all nodes. Its depth is 0, and the domains of level `n` have depth `n + 1`.
const ROOT: u32 = 0;

/// Every domain that has a node, and the root.
#[derive(Clone)]
pub(crate) struct DomainTree {
    /// By id.
    domains: Vec<Domain>,
    /// The ids of removed domains, for reuse.
    vacant: Vec<u32>,
    /// The id of each domain, by its parent and its name.
    ids: BTreeMap<(u32, Arc<str>), u32>,
    /// The narrowest domain of each node, by index.
    of_node: Vec<u32>,
    /// The number of nodes that have each level.
    nodes_with_level: Vec<usize>,
}

#[derive(Clone, Default)]
struct Domain {
    /// By depth: the domains that contain this one, from the root to itself.
    ancestors: Vec<u32>,
    /// By depth: the domains within this one, including itself.
    descendants: Vec<Vec<u32>>,
    /// The number of nodes within this domain.
    nodes: usize,
}

impl DomainTree {
    pub(crate) fn of(nodes: &Nodes) -> Self {
        let root = Domain { ancestors: vec![ROOT], descendants: vec![vec![ROOT]], nodes: 0 };
        let mut tree = Self {
            domains: vec![root],
            vacant: Vec::new(),
            ids: BTreeMap::new(),
            of_node: vec![ROOT; nodes.span()],
            nodes_with_level: Vec::new(),
        };
        for (index, node) in nodes.iter() {
            tree.insert(index, node);
        }
        tree
    }

    pub(crate) fn insert(&mut self, index: NodeIx, node: &Node) {
        let mut id = ROOT;
        self.domain_mut(id).nodes += 1;
        for (level, name) in node.path().iter().enumerate() {
            id = self.find_or_create(id, name);
            self.domain_mut(id).nodes += 1;
            *grown(&mut self.nodes_with_level, level) += 1;
        }
        *grown(&mut self.of_node, index.index()) = id;
    }

    /// Removes a node that was inserted at this index.
    pub(crate) fn remove(&mut self, index: NodeIx, node: &Node) {
        self.domain_mut(ROOT).nodes -= 1;
        for (level, name) in node.path().iter().enumerate() {
            let id = self.domain_of(index, level + 1);
            self.domain_mut(id).nodes -= 1;
            *grown(&mut self.nodes_with_level, level) -= 1;
            if self.domain(id).nodes == 0 {
                self.delete(id, level + 1, name);
            }
        }
    }

    /// The nodes that [`Spread`](super::Spread) chooses for a hash, in a table that has this tree's nodes.
    pub(crate) fn replicas(
        &self,
        table: &impl Place,
        hash: KeyHash,
        rule: &Rule,
    ) -> Result<Preset, RuleError> {
        table.check_rule(rule)?;
        self.check(table.nodes(), rule)?;

        let levels = (0..rule.limits.len().max(1)).map(|position| self.level(rule, position));
        let mut preferences = CachedPreferences::new(table, hash);
        Ok(choose(levels, &mut preferences, |_| true, &Preset::new(), rule.copies))
    }

    fn check(&self, nodes: &Nodes, rule: &Rule) -> Result<(), RuleError> {
        rule.check()?;

        for &(level, _) in &rule.limits {
            if self.nodes_with_level.get(level) == Some(&nodes.len()) {
                continue;
            }
            if let Some((_, node)) = nodes.by_name().find(|(_, node)| node.domain(level).is_none()) {
                return Err(RuleError::NoSuchLevel { node: node.shared_name(), level });
            }
        }
        Ok(())
    }

    /// The level at this position of a rule. For a rule without limits, that is the root.
    fn level(&self, rule: &Rule, position: usize) -> TreeLevel<'_> {
        let depth = |&(level, _): &(usize, Limit)| level.saturating_add(1);
        let (wider, rest) = rule.limits.split_at(position);
        TreeLevel {
            tree: self,
            depth: rest.first().map_or(0, depth),
            parent_depth: wider.last().map_or(0, depth),
            strict_depth: rest.iter().find(|(_, limit)| *limit == Limit::Strict).map(depth),
        }
    }

    fn find_or_create(&mut self, parent: u32, name: &Arc<str>) -> u32 {
        let key = (parent, Arc::clone(name));
        if let Some(&id) = self.ids.get(&key) {
            return id;
        }

        let id = self.vacant.pop().unwrap_or_else(|| u32::try_from(self.domains.len()).unwrap_or(u32::MAX));
        let mut ancestors = self.domain(parent).ancestors.clone();
        let depth = ancestors.len();
        ancestors.push(id);

        self.ids.insert(key, id);
        *grown(&mut self.domains, id as usize) = Domain { ancestors: ancestors.clone(), ..Domain::default() };
        for ancestor in ancestors {
            grown(&mut self.domain_mut(ancestor).descendants, depth).push(id);
        }
        id
    }

    /// The domain keeps its ancestors until its id is reused, so that the narrower ones can be deleted next.
    fn delete(&mut self, id: u32, depth: usize, name: &Arc<str>) {
        let parent = self.ancestor(id, depth - 1);
        self.ids.remove(&(parent, Arc::clone(name)));
        self.vacant.push(id);

        for ancestor in self.domain(id).ancestors.clone() {
            grown(&mut self.domain_mut(ancestor).descendants, depth).retain(|other| *other != id);
        }
    }

    #[inline]
    fn domain(&self, id: u32) -> &Domain {
        &self.domains[id as usize]
    }

    fn domain_mut(&mut self, id: u32) -> &mut Domain {
        &mut self.domains[id as usize]
    }

    #[inline]
    fn domain_of(&self, node: NodeIx, depth: usize) -> u32 {
        self.of_node.get(node.index()).map_or(ROOT, |&narrowest| self.ancestor(narrowest, depth))
    }

    #[inline]
    fn ancestor(&self, id: u32, depth: usize) -> u32 {
        self.domain(id).ancestors.get(depth).copied().unwrap_or(ROOT)
    }

    #[inline]
    fn descendants(&self, id: u32, depth: usize) -> &[u32] {
        self.domain(id).descendants.get(depth).map_or(&[], Vec::as_slice)
    }
}

/// The entry at an index, after growing the list to have it.
fn grown<T: Default>(list: &mut Vec<T>, index: usize) -> &mut T {
    if list.len() <= index {
        list.resize_with(index + 1, T::default);
    }
    &mut list[index]
}

/// The domains of the tree at a level that a rule names.
#[derive(Clone, Copy)]
struct TreeLevel<'a> {
    tree: &'a DomainTree,
    depth: usize,
    /// The depth of the rule's previous level.
    parent_depth: usize,
    /// The depth of the widest strict level, from this one on.
    strict_depth: Option<usize>,
}

impl DomainLevel for TreeLevel<'_> {
    #[inline]
    fn domain(self, node: NodeIx) -> u32 {
        self.tree.domain_of(node, self.depth)
    }

    #[inline]
    fn parent(self, domain: u32) -> u32 {
        self.tree.ancestor(domain, self.parent_depth)
    }

    /// Each strict domain takes one replica. If there are none, each node does.
    #[inline]
    fn capacity(self, domain: u32) -> u32 {
        let capacity = match self.strict_depth {
            Some(depth) => self.tree.descendants(domain, depth).len(),
            None => self.tree.domain(domain).nodes,
        };
        u32::try_from(capacity).unwrap_or(u32::MAX)
    }

    /// This visits the domains only if there are fewer of them than `copies`.
    fn share(self, parent: u32, copies: u32) -> Share {
        let domains = self.tree.descendants(parent, self.depth);

        // Deal out one replica per round to each domain that has capacity left. All have some in the first.
        let mut share = Share { base: 0, extras: copies };
        let mut count = domains.len();
        while count > 0 && count < share.extras as usize {
            share.base += 1;
            share.extras -= u32::try_from(count).unwrap_or(share.extras);
            count = domains.iter().filter(|&&domain| self.capacity(domain) > share.base).count();
        }
        share
    }
}
