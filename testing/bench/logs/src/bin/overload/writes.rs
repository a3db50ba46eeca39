//! The application of all entrants. It numbers its writes, and checks that all nodes apply the same ones.

use std::{collections::BTreeMap, marker::PhantomData};

use bytes::Bytes;
use quorate_machine::{Durable, Lab, NodeId, Tag};
use quorate_sim::overload::{Ended, Workload};
use serde::Serialize;

/// A node of a replicated log.
pub(crate) trait Entrant: Durable<Message: Clone + Serialize> {
    /// What the cases may adjust.
    type Settings: Copy + Default;

    fn start(lab: &mut Lab<Self>, id: NodeId, settings: Self::Settings);

    /// The command that creates the cluster, if the entrant needs one.
    fn new_cluster() -> Option<Self::Command> {
        None
    }

    fn propose(payload: Bytes) -> Self::Command;

    /// The writes that this event delivers, with their indices.
    fn delivered(event: Self::Event) -> Vec<(u64, Bytes)>;

    fn is_leader(&self) -> bool;

    fn commit_index(&self) -> u64;
}

/// A write succeeds when the node to which it was submitted applies it. It is never submitted again.
pub(crate) struct Writes<E: Entrant> {
    pub(crate) settings: E::Settings,
    /// Only the first start of the first node submits it.
    new_cluster: Option<E::Command>,
    ledger: Ledger,
    /// The node and the tag of each outstanding write, by its number.
    outstanding: BTreeMap<u64, (NodeId, Tag)>,
    entrant: PhantomData<E>,
}

impl<E: Entrant> Default for Writes<E> {
    fn default() -> Self {
        Self {
            settings: E::Settings::default(),
            new_cluster: E::new_cluster(),
            ledger: Ledger::default(),
            outstanding: BTreeMap::new(),
            entrant: PhantomData,
        }
    }
}

impl<E: Entrant> Workload for Writes<E> {
    type Node = E;

    fn start(&mut self, lab: &mut Lab<E>, id: NodeId) {
        E::start(lab, id, self.settings);
        if let Some(command) = self.new_cluster.take() {
            lab.submit(id, command);
        }
    }

    fn write(&mut self, lab: &mut Lab<E>, id: NodeId, nth: usize, payload: Bytes) -> Option<Tag> {
        let number = nth as u64;
        let mut numbered = payload.to_vec();
        numbered[..size_of::<u64>()].copy_from_slice(&number.to_le_bytes());

        let tag = lab.submit(id, E::propose(numbered.into()));
        self.outstanding.insert(number, (id, tag));
        Some(tag)
    }

    fn on_event(&mut self, _: &mut Lab<E>, id: NodeId, event: E::Event, ended: &mut Ended) {
        for (index, payload) in E::delivered(event) {
            let number = u64::from_le_bytes(*payload.first_chunk().expect("a write begins with its number"));
            self.ledger.check(index, number);

            let Some(&(node, tag)) = self.outstanding.get(&number) else { continue };
            if node == id {
                self.outstanding.remove(&number);
                ended.push((tag, true));
            }
        }
    }

    fn is_leader(node: &E) -> bool {
        node.is_leader()
    }

    fn progress(node: &E) -> u64 {
        node.commit_index()
    }
}

/// The number of the write at each index that some node has applied.
#[derive(Default)]
struct Ledger(BTreeMap<u64, u64>);

impl Ledger {
    fn check(&mut self, index: u64, number: u64) {
        let first = *self.0.entry(index).or_insert(number);
        assert_eq!(first, number, "two nodes have applied different writes at index {index}");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[should_panic(expected = "different writes at index 2")]
    fn an_entrant_whose_nodes_disagree_is_rejected() {
        let mut ledger = Ledger::default();
        for (index, number) in [(1, 7), (2, 8), (1, 7), (2, 9)] {
            ledger.check(index, number);
        }
    }
}
