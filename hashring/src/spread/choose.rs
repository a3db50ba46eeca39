//! Selects the nodes for the replicas of one key.
//!
//! Replicas are spread over failure domains level by level. A single greedy pass over all levels would miss
//! valid placements.

use smallvec::SmallVec;

use super::domains::Share;
use crate::{hash::KeyHash, nodes::NodeIx, place::Place, walk::Walk};

/// A short list of nodes that have a replica.
pub(super) type Preset = SmallVec<NodeIx, 8>;

/// The failure domains of a level that a rule names. The parent of the widest level's domains is 0.
pub(super) trait DomainLevel: Copy {
    /// The domain that a node is in.
    fn domain(self, node: NodeIx) -> u32;

    /// The domain that contains this one, at the rule's previous level.
    fn parent(self, domain: u32) -> u32;

    /// The number of replicas that a domain can take.
    fn capacity(self, domain: u32) -> u32;

    /// Divides `copies` among the domains within `parent`. If their capacity is lower, each takes what it
    /// can.
    fn share(self, parent: u32, copies: u32) -> Share;
}

/// The preferences of a key, computed on demand.
pub(super) struct CachedPreferences<'a, P> {
    place: &'a P,
    hash: KeyHash,
    walk: Walk,
    walked: SmallVec<NodeIx, 16>,
}

impl<'a, P: Place> CachedPreferences<'a, P> {
    pub(super) fn new(place: &'a P, hash: KeyHash) -> Self {
        Self { place, hash, walk: Walk::new(), walked: SmallVec::new() }
    }

    fn get(&mut self, rank: usize) -> Option<NodeIx> {
        if rank == self.walked.len() {
            self.walked.push(self.place.follow(self.hash, &mut self.walk)?);
        }
        self.walked.get(rank).copied()
    }
}

/// Selects nodes for those of the `copies` that are not already on `preset` nodes. Goes level by level and
/// takes the most preferred nodes that fit into the shares of their domains. The next level divides what each
/// domain got at this one.
pub(super) fn choose<P: Place>(
    levels: impl IntoIterator<Item = impl DomainLevel>,
    preferences: &mut CachedPreferences<'_, P>,
    is_up: impl Fn(NodeIx) -> bool,
    preset: &Preset,
    copies: u16,
) -> Preset {
    let mut chosen = Preset::new();
    let mut per_parent = Counts::of_all(u32::from(copies));
    for level in levels {
        let mut round = Round::new(level, &per_parent, preset);
        chosen.clear();

        let mut rank = 0;
        while chosen.len() + preset.len() < usize::from(copies) {
            let Some(node) = preferences.get(rank) else { break };
            rank += 1;
            if !is_up(node) || preset.contains(&node) {
                continue;
            }
            let fits = round.take(node);
            if fits {
                chosen.push(node);
            }
        }
        per_parent = round.taken;
    }
    chosen
}

/// Number of replicas in each domain, for domains that have any.
#[derive(Default)]
struct Counts {
    /// Pairs of a domain and its count.
    by_domain: SmallVec<(u32, u32), 8>,
}

impl Counts {
    /// All replicas in the single root domain.
    fn of_all(copies: u32) -> Self {
        Self { by_domain: SmallVec::from_iter([(0, copies)]) }
    }

    fn get(&self, domain: u32) -> u32 {
        self.by_domain.iter().find(|(other, _)| *other == domain).map_or(0, |(_, count)| *count)
    }

    fn increment(&mut self, domain: u32) {
        match self.by_domain.iter_mut().find(|(other, _)| *other == domain) {
            Some((_, count)) => *count += 1,
            None => self.by_domain.push((domain, 1)),
        }
    }
}

/// The state of one level: what its domains may take, and what they have taken.
struct Round<L> {
    level: L,
    /// For each parent domain that has replicas: the shares of its domains.
    shares: SmallVec<(u32, Share), 4>,
    taken: Counts,
}

impl<L: DomainLevel> Round<L> {
    fn new(level: L, per_parent: &Counts, preset: &Preset) -> Self {
        let parents = per_parent.by_domain.iter();
        let shares = parents.map(|&(parent, copies)| (parent, level.share(parent, copies))).collect();
        let mut round = Self { level, shares, taken: Counts::default() };
        for &node in preset {
            let domain = level.domain(node);
            round.spend(domain);
            round.taken.increment(domain);
        }
        round
    }

    /// Counts a replica on a node if it fits into the share of the node's domain, and returns whether it did.
    fn take(&mut self, node: NodeIx) -> bool {
        let domain = self.level.domain(node);
        if self.taken.get(domain) >= self.level.capacity(domain) {
            return false;
        }

        let fits = self.spend(domain);
        if fits {
            self.taken.increment(domain);
        }
        fits
    }

    /// Whether the domain may take one more replica. Uses up one of the `extras` if this exceeds `base`.
    fn spend(&mut self, domain: u32) -> bool {
        let parent = self.level.parent(domain);
        let Some((_, share)) = self.shares.iter_mut().find(|(other, _)| *other == parent) else {
            return false;
        };

        let taken = self.taken.get(domain);
        if taken < share.base {
            return true;
        }
        let takes_extra = taken == share.base && share.extras > 0;
        if takes_extra {
            share.extras -= 1;
        }
        takes_extra
    }
}
