//! The invariants of every run.

use std::collections::BTreeMap;

use quorate_consistency::txn::{HistoryBuilder, ListOp, Model, Options, check_list_append};
use quorate_shards::{
    PartStatus,
    machine::{Event, Node},
};
use quorate_sim::{Effect, Invariant, Kind, NodeId, Objection, StepKind, View, invariant};

use super::{
    Cluster,
    lasting::KEYS,
    lists::{Lists, Values},
    process::{Ops, begins_with},
};

/// The process that reads the final state in the history.
const FINAL_READER: u64 = u64::MAX;

type BoxedInvariant = Box<dyn Invariant<Cluster>>;

pub(super) fn invariants() -> Vec<BoxedInvariant> {
    vec![no_node_breaks(), replicas_agree(), replicas_are_created_once(), Box::new(StrictlySerializable)]
}

/// This includes the assertions in `Lists::apply`.
fn no_node_breaks() -> BoxedInvariant {
    invariant("no node breaks", |_, step| {
        for effect in step.effects {
            if let Effect::Emit(Event::Broken(why)) = effect {
                return Err(why.to_string());
            }
        }
        Ok(())
    })
}

fn replicas_agree() -> BoxedInvariant {
    // The values and whether keys are locked, by shard and applied index.
    let mut first_states = BTreeMap::new();
    invariant::<Cluster>("same state at the same index", move |view, step| {
        if step.kind != StepKind::Wake {
            return Ok(());
        }
        let Some(process) = view.node(step.node).and_then(|node| node.machine()) else { return Ok(()) };
        for part in process.status.parts.iter().filter(|part| !process.previous_status.parts.contains(part)) {
            let Some(Lists { values, .. }) = Lists::on(&process.node, part.id) else { continue };
            let state = (values.clone(), part.has_locks);
            let first = first_states.entry((part.id, part.applied)).or_insert_with(|| state.clone());
            if *first != state {
                return Err(format!(
                    "{} has {values:?} in {part:?}, another replica had {first:?}",
                    step.node
                ));
            }
        }
        Ok(())
    })
}

/// A replica that restarts with an empty log could vote twice.
fn replicas_are_created_once() -> BoxedInvariant {
    // The records that create a replica, each with its node.
    let mut unsynced = Vec::<(NodeId, String)>::new();
    let mut synced = Vec::new();
    invariant::<Cluster>("a replica is created once", move |view, step| {
        if step.kind == StepKind::Started {
            // A restart loses the unsynced records.
            unsynced.retain(|(node, _)| *node != step.node);
        } else if view.node(step.node).is_some_and(|node| node.unsynced().next().is_none()) {
            synced.extend(unsynced.iter().filter(|(node, _)| *node == step.node).cloned());
            unsynced.retain(|(node, _)| *node != step.node);
        }

        for effect in step.effects {
            let Effect::Persist { record, .. } = effect else { continue };
            if !begins_with(record, b"Record(Created") {
                continue;
            }
            let created = (step.node, format!("{record:?}"));
            if synced.contains(&created) {
                return Err(format!("{created:?} is written again"));
            }
            unsynced.push(created);
        }
        Ok(())
    })
}

/// The history ends with a read of the replicas' final state. That reveals a lost write, and a failed write
/// that had an effect.
struct StrictlySerializable;

impl Invariant<Cluster> for StrictlySerializable {
    fn name(&self) -> &'static str {
        "strictly serializable"
    }

    fn at_end(&mut self, view: &View<'_, Cluster>) -> Result<(), Objection> {
        let mut history = HistoryBuilder::new();
        for entry in view.history().entries() {
            match entry.kind {
                Kind::Invoke => history.invoke(entry.process.0, entry.op.clone()).unwrap(),
                Kind::Ok => history.ok(entry.process.0, entry.op.clone()).unwrap(),
                Kind::Fail => history.fail(entry.process.0).unwrap(),
                Kind::Info => history.info(entry.process.0).unwrap(),
            };
        }

        if let Ok(values) = quiescent_values(view) {
            for entry in view.history().entries() {
                check_atomicity(&entry.op, &values)?;
            }

            let read = |key| ListOp::Read(key, values.get(&key).cloned().unwrap_or_default());
            history.invoke(FINAL_READER, (0..KEYS).map(read).collect()).unwrap();
            history.ok(FINAL_READER, (0..KEYS).map(read).collect()).unwrap();
        }

        let report = check_list_append(&history.finish(), Options::default()).unwrap();
        if report.holds(Model::StrictSerializable) == Some(true) {
            return Ok(());
        }
        Err(report.findings.first().map_or_default(ToString::to_string).into())
    }
}

/// Either all appends of a transaction are applied, or none. This also holds for requests with an unknown
/// outcome.
fn check_atomicity(ops: &Ops, values: &Values) -> Result<(), String> {
    let mut has_applied = false;
    let mut has_missing = false;
    for op in ops {
        let ListOp::Append(key, value) = op else { continue };
        if values.get(key).is_some_and(|list| list.contains(value)) {
            has_applied = true;
        } else {
            has_missing = true;
        }
    }

    if has_applied && has_missing {
        return Err(format!("{values:?} has only a part of {ops:?}"));
    }
    Ok(())
}

/// All lists, if every request has ended and the members agree that every shard is in place, unlocked and
/// quiescent.
pub(super) fn quiescent_values(view: &View<'_, Cluster>) -> Result<Values, String> {
    let members = settled_members(view)?;

    let mut values = Values::new();
    let (_, first) = members[0];

    for part in first.status().parts {
        for (key, list) in quiescent_shard(&part, &members)? {
            if first.part_of(key) != Some(part.id) {
                return Err(format!("key {key} is in {part:?}"));
            }
            values.insert(*key, list.clone());
        }
    }

    // No status shows whether the directory is quiescent.
    let sends_traffic =
        |id| view.node(NodeId(id)).and_then(|node| node.machine()).is_some_and(|process| !process.is_quiet);
    if let Some((id, _)) = members.iter().find(|(id, _)| sends_traffic(*id)) {
        return Err(format!("node {id} sends more than heartbeats"));
    }

    for node in view.nodes() {
        if let Some(request) = node.app().waiting() {
            return Err(format!("{request:?} waits on {}", node.id()));
        }
    }
    Ok(values)
}

/// The members with their ids, if all of them are running, settled, and agree on the membership.
fn settled_members<'a>(view: &'a View<'_, Cluster>) -> Result<Vec<(u64, &'a Node)>, String> {
    let running = |id: u64| Some(&view.node(NodeId(id))?.machine()?.node);
    let nodes: Vec<&Node> = view.nodes().iter().filter_map(|node| running(node.id().0)).collect();

    // A removed node may never learn of its removal, so the membership of any node will do.
    for node in &nodes {
        let ids = node.status().nodes;
        let agrees = |other: &&Node| other.status().is_settled && other.status().nodes == ids;
        let members: Vec<_> = ids.iter().filter_map(|&id| Some((id, running(id).filter(agrees)?))).collect();
        if !members.is_empty() && members.len() == ids.len() {
            return Ok(members);
        }
    }
    Err(format!("not settled: {nodes:?}"))
}

/// The lists of a shard, if all its replicas are quiescent and unlocked, and have the same status and leader.
fn quiescent_shard<'a>(part: &PartStatus, members: &[(u64, &'a Node)]) -> Result<&'a Values, String> {
    let replica_on = |node: &Node| {
        node.status().parts.into_iter().find(|shard| shard.id == part.id && shard.applied.is_some())
    };
    let replicas: Vec<_> = members.iter().filter_map(|(id, node)| Some((*id, replica_on(node)?))).collect();
    let not_at_rest = || format!("not at rest: {replicas:?}");
    let Some((_, first)) = replicas.first() else { return Err(not_at_rest()) };
    if replicas.len() != part.nodes.len() || !first.is_resting || first.has_locks {
        return Err(not_at_rest());
    }

    for (id, replica) in &replicas {
        // Sizes may differ, since replicas take their snapshots at different times.
        let mut expected = first.clone();
        expected.bytes = replica.bytes;
        if !part.nodes.contains(id) || *replica != expected {
            return Err(not_at_rest());
        }
    }

    let (_, leader) = members.iter().find(|(id, _)| first.leader == Some(*id)).ok_or_else(not_at_rest)?;
    let lists = Lists::on(leader, part.id).ok_or_else(not_at_rest)?;
    Ok(&lists.values)
}
