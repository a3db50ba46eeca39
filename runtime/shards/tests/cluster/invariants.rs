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

type Rule = Box<dyn Invariant<Cluster>>;

pub(super) fn invariants() -> Vec<Rule> {
    vec![no_node_breaks(), replicas_agree(), replicas_are_created_once(), Box::new(StrictlySerializable)]
}

/// This includes the assertions in `Lists::apply`.
fn no_node_breaks() -> Rule {
    invariant("no node breaks", |_, step| {
        step.effects.iter().try_for_each(|effect| {
            if let Effect::Emit(Event::Broken(why)) = effect { Err(why.to_string()) } else { Ok(()) }
        })
    })
}

fn replicas_agree() -> Rule {
    let mut seen = BTreeMap::new();
    invariant::<Cluster>("same state at the same index", move |view, step| {
        let process = view.node(step.node).and_then(|node| node.machine());
        let Some(process) = process.filter(|_| step.kind == StepKind::Wake) else { return Ok(()) };
        for part in process.status.parts.iter().filter(|part| !process.before.parts.contains(part)) {
            let Some(Lists { values, .. }) = process.node.state(part.id) else { continue };
            let first =
                seen.entry((part.id, part.applied)).or_insert_with(|| (values.clone(), part.has_locks));
            if (&first.0, first.1) != (values, part.has_locks) {
                return Err(format!("{} has {values:?} in {part:?}, another copy had {first:?}", step.node));
            }
        }
        Ok(())
    })
}

/// A replica that restarts with an empty log could vote twice.
fn replicas_are_created_once() -> Rule {
    let (mut unsynced, mut synced) = (Vec::<(NodeId, String)>::new(), Vec::new());
    invariant::<Cluster>("a copy is created once", move |view, step| {
        let has_started = step.kind == StepKind::Started;
        if has_started || view.node(step.node).is_some_and(|node| node.unsynced().next().is_none()) {
            synced.extend(unsynced.iter().filter(|(node, _)| *node == step.node && !has_started).cloned());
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
            view.history().entries().iter().try_for_each(|entry| is_whole_or_absent(&entry.op, &values))?;
            let read = |key| ListOp::Read(key, values.get(&key).cloned().unwrap_or_default());
            history.invoke(u64::MAX, (0..KEYS).map(read).collect()).unwrap();
            history.ok(u64::MAX, (0..KEYS).map(read).collect()).unwrap();
        }
        let report = check_list_append(&history.finish(), Options::default()).unwrap();
        if report.holds(Model::StrictSerializable) == Some(true) {
            return Ok(());
        }
        Err(report.findings.first().map(ToString::to_string).unwrap_or_default().into())
    }
}

/// This also holds for requests with an unknown outcome.
fn is_whole_or_absent(ops: &Ops, values: &Values) -> Result<(), String> {
    let has = |key, value| values.get(key).is_some_and(|list| list.contains(value));
    let some = |are_there| {
        ops.iter().any(|op| matches!(op, ListOp::Append(key, value) if has(key, value) == are_there))
    };
    if some(true) && some(false) { Err(format!("{values:?} has only a part of {ops:?}")) } else { Ok(()) }
}

/// All lists, if every request has ended and the members agree that every shard is in place, unlocked and
/// quiescent.
pub(super) fn quiescent_values(view: &View<'_, Cluster>) -> Result<Values, String> {
    let running = |id: &u64| Some(&view.node(NodeId(*id))?.machine()?.node);
    let members_of = |node: &Node| {
        let ids = node.status().nodes;
        let agrees = |other: &&Node| other.status().is_settled && other.status().nodes == ids;
        let members: Option<Vec<_>> = ids.iter().map(|id| Some((*id, running(id).filter(agrees)?))).collect();
        members.filter(|members| !members.is_empty())
    };
    // A removed node may never learn of that.
    let all = || view.nodes().iter().filter_map(|node| running(&node.id().0));
    let members =
        all().find_map(members_of).ok_or_else(|| format!("not settled: {:?}", all().collect::<Vec<_>>()))?;
    let (mut values, first) = (Values::new(), members[0].1);
    for part in first.status().parts {
        for (key, list) in quiescent_shard(&part, &members)? {
            if first.part_of(key) != Some(part.id) {
                return Err(format!("key {key} is in {part:?}"));
            }
            values.insert(*key, list.clone());
        }
    }
    // No status shows whether the directory is quiescent.
    let talks = |id| view.node(NodeId(id)).and_then(|node| node.machine()).is_some_and(|it| !it.is_quiet);
    if let Some((id, _)) = members.iter().find(|(id, _)| talks(*id)) {
        return Err(format!("node {id} sends more than heartbeats"));
    }
    let waiting = view.nodes().iter().find_map(|node| Some((node.id(), node.app().waiting()?)));
    waiting.map_or(Ok(values), |(node, wish)| Err(format!("{wish:?} waits on {node}")))
}

fn quiescent_shard<'a>(part: &PartStatus, members: &[(u64, &'a Node)]) -> Result<&'a Values, String> {
    let copy_on =
        |node: &Node| node.status().parts.into_iter().find(|it| it.id == part.id && it.applied.is_some());
    let copies: Vec<_> = members.iter().filter_map(|(id, node)| Some((*id, copy_on(node)?))).collect();
    // Sizes may differ, since replicas take their snapshots at different times.
    let first_as = |copy: &PartStatus| {
        let mut first = copies[0].1.clone();
        first.bytes = copy.bytes;
        first
    };
    let rests = |(id, copy): &(u64, PartStatus)| {
        part.nodes.contains(id) && copy.is_resting && !copy.has_locks && *copy == first_as(copy)
    };
    let leader = members.iter().find(|(id, _)| copies.iter().all(|(_, copy)| copy.leader == Some(*id)));
    match leader.and_then(|(_, node)| node.state::<Lists>(part.id)) {
        Some(lists) if copies.len() == part.nodes.len() && copies.iter().all(rests) => Ok(&lists.values),
        _ => Err(format!("not at rest: {copies:?}")),
    }
}
