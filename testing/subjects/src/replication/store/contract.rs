//! Checks each step against what the documentation promises about commands, events, tokens and the status.
//!
//! The model follows the inputs and records of each node. It relies on the store's `Image` for the versions of a
//! key, and `values.rs` checks those.

mod limits;
mod outcomes;
mod peers;
mod replica;
mod status;
mod tokens;
mod waiting;

use std::collections::BTreeMap;

use quorate_machine::{Effect, Input, InputOf, Machine as _, NodeId, Tag};
use quorate_replication::{
    Dot,
    store::{Command, Event, Record, Store},
};
use quorate_sim::{Invariant, Step, StepKind, Subject as _, View};

pub(super) use self::tokens::{drop_oldest_value, has_dropped_values};
use self::{
    outcomes::Request,
    replica::{Replica, State},
};
use super::{Cluster, durability::Disk};

type Checked = Result<(), String>;

fn require(holds: bool, otherwise: &str) -> Checked {
    if holds { Ok(()) } else { Err(otherwise.into()) }
}

/// A reference model of all nodes.
#[derive(Debug)]
pub(super) struct Contract {
    cluster: Cluster,
    /// The number of the current step. It orders the steps of all nodes.
    step: u64,
    /// The input of the current step, if that is a command.
    submitted: Option<(Tag, Command)>,
    replicas: BTreeMap<NodeId, Replica>,
}

impl Invariant<Cluster> for Contract {
    fn name(&self) -> &'static str {
        "each step keeps the contract"
    }

    fn before(&mut self, id: NodeId, input: &InputOf<Store>) {
        match input {
            Input::Submit { tag, command } => self.submitted = Some((*tag, command.clone())),
            Input::Receive { from, message } => self.replica_mut(id).on_message(*from, message),
            Input::Persisted(_) | Input::Wake => {}
        }
    }

    fn after(&mut self, view: &View<'_, Cluster>, step: &Step<'_, Cluster>) -> Checked {
        let Some(node) = view.node(step.node) else { return Ok(()) };
        let Some(store) = node.machine() else { return Ok(()) };
        let id = step.node;
        self.step += 1;

        let config = || self.cluster.config(id, view.plan(), node.app());
        let replica = self.replicas.entry(id).or_insert_with(|| Replica::new(config()));
        if step.kind == StepKind::Started {
            replica.restart(self.step, store, node.image(), &Disk::recover(view, node)?.seen);
        } else if let StepKind::Persisted(upto) = step.kind {
            replica.sync(self.step, store, upto);
        }
        replica.now = replica.now.max(step.local);

        if let Some((tag, command)) = self.submitted.take() {
            let request = Request::new(command, self.step, replica);
            replica.requests.insert(tag, request);
        }

        for effect in step.effects {
            let checked = match effect {
                Effect::Persist { ticket, record } => {
                    let checked = self.check_record(id, record);
                    let replica = self.replica_mut(id);
                    replica.unsynced.push_back((*ticket, record.clone()));
                    replica.peers.forget_readable();
                    checked
                }
                Effect::Emit(Event::DiskLost) => {
                    require(self.replicas[&id].has_lost_disk, "no disk was lost")
                }
                Effect::Emit(event) => self.check_outcome(id, event),
                Effect::Send { message, .. } => {
                    let number = self.step;
                    let replica = self.replica_mut(id);
                    replica.peers.on_send(number, message);
                    limits::check_message(&replica.config, message)
                }
            };
            checked.map_err(|why| format!("{id} has the effect {effect:?}, but {why}"))?;
        }

        // A message from a lost disk can hold up later ones, which are then completed without a record.
        if self.replicas.values().any(|replica| replica.has_lost_disk) {
            self.replica_mut(id).peers.forget_readable();
        }

        let replica = &self.replicas[&id];
        for request in replica.requests.values() {
            let checked = request.check_waiting(replica, step.kind, store.deadline());
            checked.map_err(|why| format!("{id} holds {:?}, but {why}", request.command))?;
        }

        let status = store.status();
        self.check_status(id, &status).map_err(|why| format!("{id} reports {status:?}, but {why}"))
    }

    /// Once all nodes are up and connected, each counts for reads, and no tombstone stays.
    fn at_rest(&mut self, view: &View<'_, Cluster>) -> Checked {
        if view.core().len() < view.nodes().len() {
            return Ok(());
        }

        for state in self.replicas.values().map(Replica::state) {
            require(state.vouches, "a node does not count for reads")?;
            require(state.tombstones().next().is_none(), "a tombstone is not purged")?;
        }
        Ok(())
    }
}

impl Contract {
    pub(super) const fn new(cluster: Cluster) -> Self {
        Self { cluster, step: 0, submitted: None, replicas: BTreeMap::new() }
    }

    fn replica_mut(&mut self, id: NodeId) -> &mut Replica {
        self.replicas.get_mut(&id).expect("the node has started")
    }

    /// Counts the nodes that have been in a matching state during this step or after it.
    fn nodes_since(&self, step: u64, matches: impl Fn(&State) -> bool) -> usize {
        self.replicas.values().filter(|replica| replica.states_since(step).iter().any(&matches)).count()
    }

    fn check_record(&mut self, id: NodeId, record: &Record) -> Checked {
        match record {
            Record::Write { key, value, replaces } => self.check_write(id, key, value.as_ref(), replaces),
            Record::Purged { upto } => self.check_purge(id, *upto),
            Record::Born { .. } => require(self.replicas[&id].origin.is_none(), "it has an origin"),
            Record::Margin { .. } => require(false, "the members have not changed"),
            Record::Learned { .. } => Ok(()),
        }
    }

    /// Every member has stored the tombstones, and this node has all writes that the member had then.
    fn check_purge(&self, id: NodeId, upto: Dot) -> Checked {
        let replica = &self.replicas[&id];
        let is_known = |state: &State| state.writes.contains(upto) && replica.state().includes(state);
        let nodes = self.nodes_since(0, is_known);
        require(
            nodes == replica.config.members.len(),
            "a node lacks the tombstone, or had other writes before it",
        )
    }
}
