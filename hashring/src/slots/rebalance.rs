//! Computes the fewest moves that give each node its share.
//!
//! This is a minimum-cost flow problem. Each replica is one unit of flow, from its slot through a failure
//! domain to a node. The edge from a slot to a domain has capacity 1, and the edge from a node to the sink
//! has the node's share as capacity. A replica on a node that did not have the slot before costs 1. The
//! current table is a flow of cost 0 with an excess at some nodes and a deficit at others. Sending the excess
//! along shortest paths keeps the cost minimal (Ahuja, Magnanti and Orlin 1993, section 9.7), so the result
//! gives each node its share with the fewest moves.

mod assignment;
mod augment;
mod owners;

use alloc::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    vec,
    vec::Vec,
};

use self::assignment::Assignment;
use super::{
    Slots,
    apportion::{Claim, apportion},
    assign::domain,
};
use crate::{
    hash::mix,
    node::Node,
    nodes::{NodeIx, Nodes},
};

/// The nodes cannot be drained; nothing has changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("node {position} of the list cannot be drained: {reason}")]
pub struct DrainError {
    /// The position in the list of names.
    pub position: usize,
    /// The reason.
    pub reason: DrainReason,
}

/// Why a node cannot be drained.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum DrainReason {
    /// No node has that name.
    #[error("there is no node of that name")]
    Unknown,
    /// The node has a pinned slot.
    #[error("it has slot {slot}, which is pinned")]
    Pinned {
        /// The first such slot.
        slot: u32,
    },
    /// No node would remain.
    #[error("no other node would remain")]
    NobodyLeft,
}

/// Why the table cannot be rebalanced for a new list of nodes; nothing has changed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum RetargetError {
    /// A node's failure domain has changed. Give a node that has moved a new name.
    #[error("the node {name:?} is in another failure domain than before")]
    OtherDomain {
        /// Its name.
        name: Arc<str>,
    },
    /// A node that is missing from the new list cannot be drained.
    #[error("the node {name:?} cannot be drained: {reason}")]
    Drain {
        /// Its name.
        name: Arc<str>,
        /// The reason.
        reason: DrainReason,
    },
}

impl Slots {
    /// Computes the balanced table: each node has its share of all replicas by weight, to within one slot,
    /// and no other such table needs fewer moves.
    ///
    /// With one replica the result is optimal: only the excess of overloaded nodes moves. If shares are not
    /// whole numbers, the extra slots go first to nodes that already have them, then by largest remainder,
    /// then by name. With several replicas, the number per node is first chosen in the same way. The moves
    /// are then minimal for these numbers, although other numbers might need fewer.
    ///
    /// A node cannot have two replicas of a slot, whatever its weight. With
    /// [`SlotSpec::apart`](crate::SlotSpec::apart), neither can a failure domain. Shares are then divided
    /// among domains first: each domain is within one of its share, and each node within one of its share of
    /// the domain's replicas. Pinned slots do not move but count, so they can keep a node from reaching its
    /// share.
    ///
    /// The owner of each slot is chosen among its replicas so that each node owns a number of slots in
    /// proportion to its weight, as closely as the replicas permit. Most slots keep their owner.
    ///
    /// Returns an equal table if nothing has to move; otherwise the epoch increases by one. Takes O(slots ·
    /// replicas · log nodes). A replica that no direct move can place needs a chain of moves, each of which
    /// scans all slots. That is rare unless there are hardly more nodes or domains than replicas.
    #[must_use]
    pub fn rebalanced(&self) -> Self {
        let mut new = self.clone();
        new.rewrite(Rebalancer::new(self, &BTreeSet::new()).run());
        new
    }

    /// Drains nodes: like [`Slots::rebalanced`], but the named nodes get no slots, so that you can remove
    /// them.
    ///
    /// # Errors
    ///
    /// See [`DrainReason`].
    #[doc(alias = "decommission")]
    pub fn drained(&self, names: &[&str]) -> Result<Self, DrainError> {
        let mut leaving = BTreeSet::new();
        for (position, name) in names.iter().enumerate() {
            let failed = |reason| DrainError { position, reason };
            let node = self.nodes.find(name).ok_or(failed(DrainReason::Unknown))?;
            if let Some(slot) = self.pinned().find(|&slot| self.replicas(slot).contains(&node)) {
                return Err(failed(DrainReason::Pinned { slot }));
            }
            leaving.insert(node);
            if leaving.len() == self.nodes.len() {
                return Err(failed(DrainReason::NobodyLeft));
            }
        }
        let mut new = self.clone();
        new.rewrite(Rebalancer::new(self, &leaving).run());
        Ok(new)
    }

    /// Computes the balanced table for another list of nodes. New nodes get their share, and weights are
    /// those of the list. Nodes that are missing from the list get no slots; remove them when everything has
    /// moved.
    ///
    /// # Errors
    ///
    /// See [`RetargetError`].
    pub fn retargeted(&self, nodes: &Nodes) -> Result<Self, RetargetError> {
        let mut new = self.clone();
        if self.nodes.is_empty() {
            return Ok(new.with_nodes(nodes.clone()));
        }
        for (_, node) in nodes.by_name() {
            match self.nodes.find(node.name()).and_then(|index| self.nodes.get(index)) {
                Some(known) if known.path() != node.path() => {
                    return Err(RetargetError::OtherDomain { name: node.name().into() });
                }
                Some(_) => drop(new.set_weight(node.name(), node.weight())),
                None => drop(new.add(node.clone())),
            }
        }
        let gone = self.nodes.by_name().map(|(_, node)| node.name());
        let gone: Vec<&str> = gone.filter(|name| nodes.find(name).is_none()).collect();
        match new.drained(&gone) {
            Ok(new) => Ok(new),
            Err(DrainError { position, reason }) => {
                let name = gone.get(position).copied().unwrap_or_default().into();
                Err(RetargetError::Drain { name, reason })
            }
        }
    }

    /// Gives each node its share of a new table.
    pub(super) fn settle(&mut self) {
        let epoch = self.epoch;
        let replicas = Rebalancer::new(self, &BTreeSet::new()).run();
        self.rewrite(replicas);
        self.epoch = epoch;
    }
}

/// The rank of a node by name. Comparing ranks breaks ties by name.
type Rank = u32;

struct Rebalancer {
    /// The index of each node.
    indexes: Vec<NodeIx>,
    seeds: Vec<u64>,
    /// 0 for nodes that are to have no slots.
    weights: Vec<u64>,
    /// The failure domain of each node.
    group: Vec<u32>,
    have: Vec<u64>,
    want: Vec<u64>,
    /// The number of replicas of each slot that is not pinned.
    copies: usize,
    /// The nodes of each slot, now and before.
    slots: Assignment,
    before: Assignment,
    pinned: BTreeSet<u32>,
    deficits: Deficits,
}

impl Rebalancer {
    fn new(table: &Slots, leaving: &BTreeSet<NodeIx>) -> Self {
        let nodes: Vec<(NodeIx, &Node)> = table.nodes.by_name().collect();
        let group = groups(&nodes, table.spec.apart);
        let staying = |rank: usize| nodes.get(rank).is_some_and(|(index, _)| !leaving.contains(index));
        let open: BTreeSet<u32> =
            group.iter().enumerate().filter(|&(rank, _)| staying(rank)).map(|(_, &group)| group).collect();
        let copies = open.len().min(table.spec.copies as usize);
        let ranks: BTreeMap<NodeIx, Rank> =
            nodes.iter().zip(0..).map(|(&(index, _), rank)| (index, rank)).collect();
        let list = |slot| -> Vec<Rank> {
            let has: Vec<_> =
                table.replicas(slot).iter().filter_map(|node| ranks.get(node).copied()).collect();
            shortened(has, copies, table.pinned.contains(&slot), |rank| staying(rank as usize))
        };
        let mut slots = Assignment::new(table.count() as usize, table.spec.copies as usize);
        for slot in 0..table.count() {
            for rank in list(slot) {
                slots.put(slot as usize, None, rank);
            }
        }
        let mut have = vec![0; nodes.len()];
        let mut fixed = vec![0; nodes.len()];
        for (slot, replicas) in (0..).zip(slots.iter()) {
            for &rank in replicas {
                add(&mut have, rank, 1);
                add(&mut fixed, rank, u64::from(table.pinned.contains(&slot)));
            }
        }
        let free = u64::from(table.count()) - table.pinned.len() as u64;
        let total = free * copies as u64 + fixed.iter().sum::<u64>();
        let weight = |(rank, (_, node)): (usize, &(NodeIx, &Node))| {
            if staying(rank) { u64::from(node.weight().get()) } else { 0 }
        };
        let weights: Vec<u64> = nodes.iter().enumerate().map(weight).collect();
        let claims = weights.iter().zip(&fixed).zip(&have).map(|((&weight, &fixed), &have)| {
            let free = if weight > 0 { free } else { 0 };
            Claim { weight, min: fixed, max: fixed + free, have }
        });
        let want = wanted(total, free, &claims.collect::<Vec<_>>(), &group);
        let mut balance = Self {
            seeds: nodes.iter().map(|(_, node)| table.spec.hashing.seed(node)).collect(),
            indexes: nodes.iter().map(|&(index, _)| index).collect(),
            deficits: Deficits::default(),
            before: slots.clone(),
            pinned: table.pinned.clone(),
            weights,
            group,
            have,
            want,
            copies,
            slots,
        };
        balance.deficits = Deficits::new(&balance);
        balance
    }

    /// The replicas of each slot.
    fn run(mut self) -> impl Iterator<Item = Vec<NodeIx>> {
        if !self.indexes.is_empty() {
            self.direct();
            self.chains();
            self.owners();
        }
        (0..self.slots.len()).map(move |slot| {
            let index = |rank: &Rank| self.indexes.get(*rank as usize).copied();
            self.slots.of(slot).iter().filter_map(index).collect()
        })
    }

    /// Moves each excess or missing replica directly to the node with the largest deficit. While such a move
    /// exists, no path is shorter.
    fn direct(&mut self) {
        for slot in 0..self.slots.len() {
            if self.is_pinned(slot) {
                continue;
            }
            for place in 0..self.copies {
                let from = self.at(slot, place);
                if from.is_some_and(|rank| !self.has_excess(rank)) {
                    continue;
                }
                if let Some(to) = self.deficits.pick(|group| self.has_group(slot, group, from)) {
                    self.slots.put(slot, from, to);
                    if let Some(from) = from {
                        self.adjust(from, -1);
                    }
                    self.adjust(to, 1);
                }
            }
        }
    }

    fn at(&self, slot: usize, place: usize) -> Option<Rank> {
        self.slots.of(slot).get(place).copied()
    }

    fn is_pinned(&self, slot: usize) -> bool {
        u32::try_from(slot).is_ok_and(|slot| self.pinned.contains(&slot))
    }

    fn has_excess(&self, rank: Rank) -> bool {
        get(&self.have, rank) > get(&self.want, rank)
    }

    /// Whether a slot has a replica in a failure domain, ignoring the replica on `but`.
    fn has_group(&self, slot: usize, group: u32, but: Option<Rank>) -> bool {
        self.slots.of(slot).iter().any(|&rank| Some(rank) != but && self.group_of(rank) == group)
    }

    fn group_of(&self, rank: Rank) -> u32 {
        self.group.get(rank as usize).copied().unwrap_or(u32::MAX)
    }

    /// Updates the balance of a node after it has gained or lost replicas.
    fn adjust(&mut self, rank: Rank, by: i64) {
        let old_deficit = self.deficit_of(rank);
        add_signed(&mut self.have, rank, by);
        let new_deficit = self.deficit_of(rank);
        self.deficits.update(rank, self.group_of(rank), get(&self.seeds, rank), old_deficit, new_deficit);
    }

    fn deficit_of(&self, rank: Rank) -> u64 {
        get(&self.want, rank).saturating_sub(get(&self.have, rank))
    }
}

/// The nodes with a deficit, ordered by the deficit of their failure domain and then by their own. Giving
/// each slot to the neediest nodes never leaves a node with a larger deficit than there are slots (Gale 1957;
/// Ryser 1957). Ties are broken by a number that changes with the deficit, so that each node shares slots
/// with all others equally.
#[derive(Default)]
struct Deficits {
    groups: BTreeSet<(u64, u64, u32)>,
    members: Vec<Members>,
}

#[derive(Clone, Default)]
struct Members {
    deficit: u64,
    nodes: BTreeSet<(u64, u64, Rank)>,
}

impl Deficits {
    fn new(balance: &Rebalancer) -> Self {
        let groups = balance.group.iter().max().map_or(0, |&last| last as usize + 1);
        let mut deficits = Self { groups: BTreeSet::new(), members: vec![Members::default(); groups] };
        for (rank, &seed) in (0..).zip(&balance.seeds) {
            deficits.update(rank, balance.group_of(rank), seed, 0, balance.deficit_of(rank));
        }
        deficits
    }

    fn update(&mut self, rank: Rank, group: u32, seed: u64, old_deficit: u64, new_deficit: u64) {
        let Some(members) = self.members.get_mut(group as usize) else { return };
        let key = |deficit: u64, seed: u64| mix(seed ^ mix(deficit));
        let group_seed = u64::from(group);
        self.groups.remove(&(members.deficit, key(members.deficit, group_seed), group));
        members.nodes.remove(&(old_deficit, key(old_deficit, seed), rank));
        members.deficit = members.deficit - old_deficit + new_deficit;
        if new_deficit > 0 {
            members.nodes.insert((new_deficit, key(new_deficit, seed), rank));
        }
        if members.deficit > 0 {
            self.groups.insert((members.deficit, key(members.deficit, group_seed), group));
        }
    }

    /// The neediest node outside of the failure domains that are taken.
    fn pick(&self, is_taken: impl Fn(u32) -> bool) -> Option<Rank> {
        let &(_, _, group) = self.groups.iter().rev().find(|&&(_, _, group)| !is_taken(group))?;
        self.members.get(group as usize)?.nodes.last().map(|&(_, _, rank)| rank)
    }
}

/// The failure domain of each node, numbered by the first name in it.
fn groups(nodes: &[(NodeIx, &Node)], apart: Option<u32>) -> Vec<u32> {
    let mut known = BTreeMap::new();
    let mut next = 0;
    let mut fresh = || {
        next += 1;
        next - 1
    };
    let number = |(_, node): &(NodeIx, &Node)| match domain(node, apart) {
        None => fresh(),
        Some(path) => *known.entry(path.to_vec()).or_insert_with(&mut fresh),
    };
    nodes.iter().map(number).collect()
}

/// The number of replicas for each node: first divides them among failure domains, then among the nodes of
/// each.
fn wanted(total: u64, free: u64, claims: &[Claim], group: &[u32]) -> Vec<u64> {
    let mut of_group: BTreeMap<u32, Vec<usize>> = BTreeMap::new();
    for (i, &group) in group.iter().enumerate() {
        of_group.entry(group).or_default().push(i);
    }
    let members =
        |list: &[usize]| -> Vec<Claim> { list.iter().filter_map(|&i| claims.get(i).copied()).collect() };
    let together = |list: &Vec<usize>| {
        let claims = members(list);
        let sum = |of: fn(&Claim) -> u64| claims.iter().map(of).sum::<u64>();
        let min = sum(|claim| claim.min);
        Claim { weight: sum(|c| c.weight), min, max: sum(|c| c.max).min(min + free), have: sum(|c| c.have) }
    };
    let shares = apportion(total, &of_group.values().map(together).collect::<Vec<_>>());
    let mut want = vec![0; claims.len()];
    for (list, share) in of_group.values().zip(shares) {
        for (&i, given) in list.iter().zip(apportion(share, &members(list))) {
            want.get_mut(i).into_iter().for_each(|want| *want = given);
        }
    }
    want
}

/// Drops replicas that no other node can take, because fewer failure domains remain than replicas.
fn shortened(has: Vec<Rank>, copies: usize, is_pinned: bool, stays: impl Fn(Rank) -> bool) -> Vec<Rank> {
    let mut spare = if is_pinned { 0 } else { has.len().saturating_sub(copies) };
    let mut keeps = |&rank: &Rank| {
        let goes = spare > 0 && !stays(rank);
        spare -= usize::from(goes);
        !goes
    };
    has.into_iter().filter(|rank| keeps(rank)).collect()
}

fn get(list: &[u64], rank: Rank) -> u64 {
    list.get(rank as usize).copied().unwrap_or(0)
}

fn add(list: &mut [u64], rank: Rank, by: u64) {
    list.get_mut(rank as usize).into_iter().for_each(|count| *count += by);
}

fn add_signed(list: &mut [u64], rank: Rank, by: i64) {
    list.get_mut(rank as usize).into_iter().for_each(|count| *count = count.saturating_add_signed(by));
}
