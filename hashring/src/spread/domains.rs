//! The failure domains of a table's nodes, and the number of replicas that each can take.

use alloc::{collections::BTreeMap, vec, vec::Vec};

use super::{
    choose::DomainLevel,
    rule::{Limit, Rule, RuleError},
};
use crate::nodes::{NodeIx, Nodes};

/// The domains of all levels that a rule names, the widest first. A rule without limits has one level with
/// one domain.
#[derive(Clone, Debug)]
pub(super) struct Domains {
    pub(super) levels: Vec<Level>,
}

/// The domains of a level.
#[derive(Clone, Debug)]
pub(super) struct Level {
    /// The domain that each node is in, by index.
    domain: Vec<u32>,
    /// The parent of each domain at the level above; 0, the root, at the first level.
    parent: Vec<u32>,
    /// The number of replicas that each domain can take.
    capacity: Vec<u32>,
    /// For each parent domain: the number of its domains that can take at least 1 replica, 2 replicas, and so
    /// on.
    domains_with_capacity: Vec<Vec<u32>>,
}

/// The shares of domains with the same parent: each takes up to `base` replicas, and `extras` of them take
/// one more.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Share {
    pub(super) base: u32,
    pub(super) extras: u32,
}

/// A node or a narrower domain within `domain`, and the number of replicas that it can take.
struct Content {
    domain: u32,
    capacity: u32,
}

impl Domains {
    pub(super) fn new(nodes: &Nodes, rule: &Rule, is_up: impl Fn(NodeIx) -> bool) -> Result<Self, RuleError> {
        rule.check()?;

        let mut levels: Vec<Level> = vec![];
        let mut limits = vec![];
        for &(depth, limit) in &rule.limits {
            levels.push(Level::within(levels.last(), nodes, depth)?);
            limits.push(limit);
        }
        if levels.is_empty() {
            levels.push(Level::of_all(nodes));
            limits.push(Limit::Even);
        }

        // From the narrowest level to the widest: sum up the capacities.
        let narrowest = levels.last().map_or(&[][..], |level| level.domain.as_slice());
        let up = nodes.iter().map(|(node, _)| node).filter(|&node| is_up(node));
        let mut contents: Vec<_> =
            up.map(|node| Content { domain: lookup(narrowest, node.get()), capacity: 1 }).collect();
        for (level, limit) in levels.iter_mut().zip(limits).rev() {
            contents = level.fill(&contents, limit, u32::from(rule.copies));
        }
        Ok(Self { levels })
    }
}

impl Level {
    /// A single domain that contains all nodes.
    fn of_all(nodes: &Nodes) -> Self {
        Self {
            domain: vec![0; nodes.span()],
            parent: vec![0],
            capacity: vec![],
            domains_with_capacity: vec![],
        }
    }

    /// The domains at `depth`, each with its parent at the level above.
    fn within(above: Option<&Self>, nodes: &Nodes, depth: usize) -> Result<Self, RuleError> {
        let mut ids = BTreeMap::new();
        let mut parent = vec![];
        let mut domain = vec![0; nodes.span()];

        for (index, node) in nodes.by_name() {
            let Some(path) = node.path().get(..=depth) else {
                return Err(RuleError::NoSuchLevel { node: node.shared_name(), level: depth });
            };
            let id = *ids.entry(path).or_insert_with(|| {
                parent.push(above.map_or(0, |above| above.domain(index)));
                u32::try_from(parent.len() - 1).unwrap_or(u32::MAX)
            });
            if let Some(domain) = domain.get_mut(index.index()) {
                *domain = id;
            }
        }
        Ok(Self { domain, parent, capacity: vec![], domains_with_capacity: vec![] })
    }

    /// Computes the capacity of each domain from its contents, and returns the contents of the level above.
    fn fill(&mut self, contents: &[Content], limit: Limit, copies: u32) -> Vec<Content> {
        let most = if limit == Limit::Strict { 1 } else { copies };
        self.capacity = vec![0; self.parent.len()];
        for &Content { domain, capacity } in contents {
            if let Some(sum) = self.capacity.get_mut(domain as usize) {
                *sum = most.min(*sum + capacity);
            }
        }

        // A domain of capacity `c` counts towards the first `c` entries of its parent.
        let parents = self.parent.iter().max().map_or(1, |&parent| parent as usize + 1);
        self.domains_with_capacity = vec![vec![]; parents];
        for (&parent, &capacity) in self.parent.iter().zip(&self.capacity) {
            let Some(counts) = self.domains_with_capacity.get_mut(parent as usize) else { continue };
            counts.resize(counts.len().max(capacity as usize), 0);
            for count in counts.iter_mut().take(capacity as usize) {
                *count += 1;
            }
        }

        let domains = self.parent.iter().zip(&self.capacity);
        domains.map(|(&parent, &capacity)| Content { domain: parent, capacity }).collect()
    }
}

impl DomainLevel for &Level {
    #[inline]
    fn domain(self, node: NodeIx) -> u32 {
        lookup(&self.domain, node.get())
    }

    #[inline]
    fn parent(self, domain: u32) -> u32 {
        lookup(&self.parent, domain)
    }

    #[inline]
    fn capacity(self, domain: u32) -> u32 {
        lookup(&self.capacity, domain)
    }

    fn share(self, parent: u32, copies: u32) -> Share {
        let domains_with_capacity =
            self.domains_with_capacity.get(parent as usize).map_or(&[][..], Vec::as_slice);

        // Deal out one replica per round to each domain that has capacity left. The last round is the extras.
        let mut share = Share { base: 0, extras: copies };
        for &count in domains_with_capacity {
            if count >= share.extras {
                break;
            }
            share = Share { base: share.base + 1, extras: share.extras - count };
        }
        share
    }
}

fn lookup(table: &[u32], index: u32) -> u32 {
    table.get(index as usize).copied().unwrap_or(0)
}
