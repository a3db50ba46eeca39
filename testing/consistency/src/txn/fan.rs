use alloc::vec::Vec;

use super::{
    cycle::SAME,
    graph::Edge,
    intern::{NONE, number},
};

/// The transactions that come after each version, as groups whose inner order is unknown.
///
/// An edge from each earlier transaction to every member would be too many. So the members of a larger group
/// get a chain of additional nodes. Each of these leads to one member and to the next node. A second chain
/// runs in the opposite direction. A member that comes before all others leads to the node before its own,
/// and to the one after it.
#[derive(Debug)]
pub(super) struct Fans {
    /// The members with the causes of their edges. Each group is sorted by transaction, without duplicates.
    members: Vec<(u32, u32)>,
    /// The index of the first member of each group, and the end of the last group.
    starts: Vec<u32>,
    /// The first additional node of each group; `NONE` if it needs none.
    chains: Vec<u32>,
    nodes: u32,
}

impl Fans {
    /// Creates groups from triples of group, transaction and cause. Additional nodes are numbered from
    /// `nodes` on.
    pub(super) fn new(groups: usize, mut members: Vec<(u32, u32, u32)>, nodes: usize) -> Self {
        members.sort_unstable();
        let mut starts = Vec::with_capacity(groups + 1);
        let mut chains = Vec::with_capacity(groups);
        let (mut at, mut nodes) = (0, number(nodes));
        starts.push(0);
        for group in 0..number(groups) {
            let begin = at;
            while members.get(at).is_some_and(|(of, ..)| *of == group) {
                at += 1;
            }
            starts.push(number(at));
            chains.push(if at - begin > 1 { nodes } else { NONE });
            nodes += if at - begin > 1 { number(at - begin) * 2 } else { 0 };
        }
        let members = members.into_iter().map(|(_, txn, cause)| (txn, cause)).collect();
        Self { members, starts, chains, nodes }
    }

    fn of(&self, group: usize) -> &[(u32, u32)] {
        &self.members[self.starts[group] as usize..self.starts[group + 1] as usize]
    }

    /// Puts all members of a group, except this transaction itself, after it.
    pub(super) fn follow(&self, group: usize, from: u32, kind: u8, edges: &mut Vec<Edge>) {
        let members = self.of(group);
        if let [(to, cause)] = *members {
            if to != from {
                edges.push(Edge { from, to, cause, kind });
            }
            return;
        }
        let mut lead = |at: usize, is_forward: bool| {
            if let Some((_, cause)) = members.get(at) {
                edges.push(Edge { from, to: self.node(group, at, is_forward), cause: *cause, kind });
            }
        };
        match members.binary_search_by_key(&from, |(txn, _)| *txn) {
            Ok(own) => {
                if own > 0 {
                    lead(own - 1, false);
                }
                lead(own + 1, true);
            }
            Err(_) => lead(0, true),
        }
    }

    /// The node that leads to this member and all later ones, or to all earlier ones.
    fn node(&self, group: usize, at: usize, is_forward: bool) -> u32 {
        self.chains[group] + number(at) * 2 + u32::from(!is_forward)
    }

    /// Adds the edges of the chains. Returns the number of nodes.
    pub(super) fn finish(self, edges: &mut Vec<Edge>) -> usize {
        for group in (0..self.chains.len()).filter(|group| self.chains[*group] != NONE) {
            let members = self.of(group);
            for (at, (to, cause)) in members.iter().enumerate() {
                for is_forward in [true, false] {
                    let from = self.node(group, at, is_forward);
                    edges.push(Edge { from, to: *to, cause: *cause, kind: SAME });
                    let onward = if is_forward { Some(at + 1) } else { at.checked_sub(1) };
                    if let Some(onward) = onward.filter(|onward| *onward < members.len()) {
                        let to = self.node(group, onward, is_forward);
                        edges.push(Edge { from, to, cause: *cause, kind: SAME });
                    }
                }
            }
        }
        self.nodes as usize
    }
}
