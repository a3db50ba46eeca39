//! The invariants of all runs, and the coverage marks that some runs must reach.

use quorate_consistency::spec;
use quorate_machine::{Effect, NodeId};
use quorate_replica::Event;
use quorate_sim::{Invariant, Linearizable, Marks, Node, Step, StepKind, View, invariant};

use super::{Cluster, node::NodeEvent, rescues};
use crate::cluster::{no_warnings, same_states};

pub(super) fn invariants(cluster: Cluster) -> Vec<Box<dyn Invariant<Cluster>>> {
    let marker = invariant("the database has synced up to the marker", |view: &View<'_, Cluster>, step| {
        let Some(node) = view.node(step.node) else { return Ok(()) };
        let synced = node.app().database.disk.borrow().synced.applied;
        // The marker is Raft's snapshot, which holds no data: it says up to which index the database replaces
        // the log. It is in the WAL, or on its way there.
        match node.machine().map(|machine| machine.inner.raft().status().snapshot.index.0) {
            Some(marker) if synced < marker => Err(format!("{}: {synced} is before {marker}", step.node)),
            _ => Ok(()),
        }
    });
    let states = same_states::<Cluster, _>(|node| {
        let state = &node.app().database.disk.borrow().visible;
        Some((state.applied, state.cells))
    });
    let no_stop = invariant("no node stops", |_: &View<'_, Cluster>, step| {
        for effect in step.effects {
            if let Effect::Emit(Event::Broken(why)) = effect {
                return Err(format!("{}: {why}", step.node));
            }
        }
        Ok(())
    });
    let sessions = invariant("sessions expire only at their limit", move |view: &View<'_, Cluster>, step| {
        let has_lost = view.node(step.node).is_some_and(|node| node.app().lost_session);
        if has_lost && !cluster.sessions_expire(view.plan()) { Err(step.node.to_string()) } else { Ok(()) }
    });
    let linearizable = Box::new(Linearizable::new(spec::Counter { initial: 0 }));
    let no_warnings = no_warnings::<Cluster>(|machine| machine.inner.raft());
    vec![marker, no_stop, no_warnings, sessions, states, rescues::have_all_writes(), linearizable]
}

/// Checks that no member's database is more than `lag_max` entries behind the most advanced one.
pub(super) fn have_caught_up(view: &View<'_, Cluster>, lag_max: u64) -> Result<(), String> {
    let applied = |node: &Node<Cluster>| node.app().database.disk.borrow().visible.applied;
    let core = || view.core().iter().filter_map(|id| view.node(id));
    let rafts = core().filter_map(|node| Some(node.machine()?.inner.raft()));
    let Some(raft) = rafts.max_by_key(|raft| (raft.status().term, raft.status().committed)) else {
        return Ok(());
    };
    if raft.members().are_changing() {
        return Err(format!("the members are still changing: {:?}", raft.members()));
    }

    let members = raft.members().target();
    let latest = core().map(applied).max().unwrap_or(0);
    match core().find(|node| members.contains(&node.id()) && latest - applied(node) > lag_max) {
        Some(node) => Err(format!("{} has applied {} of {latest} entries", node.id(), applied(node))),
        None => Ok(()),
    }
}

const OPENED: &str = "opened a snapshot stream";
const INSTALLED: &str = "installed a snapshot";
const BACKLOG: &str = "applied entries of a backlog";
const ARCHIVED: &str = "applied archived entries";
const FAILED: &str = "a snapshot stream failed";
const INTERRUPTED: &str = "crashed with a staged snapshot";
const LOST: &str = "lost transactions in a power failure";
const KEPT: &str = "kept unsynced transactions after a kill";
const AHEAD: &str = "restarted with a database ahead of the WAL";
const STORED_REPLY: &str = "answered a retry with its stored reply";
const EXPIRED: &str = "lost a session";
const BARRIER: &str = "read after a barrier";
const JOINED: &str = "became a voter after a snapshot";

pub(super) const fn marks(cluster: Cluster) -> &'static [&'static str] {
    macro_rules! common_and {
        ($($mark:expr),*) => {
            &[OPENED, INSTALLED, BACKLOG, INTERRUPTED, LOST, KEPT, BARRIER, STORED_REPLY, $($mark),*]
        };
    }

    match cluster {
        Cluster::Fixed => common_and![ARCHIVED, FAILED, AHEAD, EXPIRED],
        Cluster::Changing => common_and![ARCHIVED, FAILED, AHEAD, EXPIRED, JOINED],
        Cluster::Enduring => common_and![
            JOINED,
            "down",
            "crash loop",
            "hung process",
            "slow disk",
            "hung disk",
            "send only",
            "receive only"
        ],
    }
}

pub(super) fn mark(view: &View<'_, Cluster>, step: &Step<'_, Cluster>, declared: &[&str], marks: &mut Marks) {
    for fault in view.nodes().iter().filter_map(Node::lasting_fault) {
        marks.hit(fault.name());
    }

    let Some(node) = view.node(step.node) else { return };
    let Some(machine) = node.machine() else { return };
    let clients = node.app();
    let raft = machine.inner.raft();
    let disk = clients.database.disk.borrow();
    let streams = machine.inner.stream_counters().unwrap();
    let is_barrier =
        |effect: &Effect<_, _, NodeEvent>| matches!(effect, Effect::Emit(Event::Readable { .. }));
    let has_joined = step.node > NodeId(3) && raft.members().voters().contains(step.node);
    let is_streamed = disk.reached.ends_with_batch && disk.visible.applied > raft.status().delivered.0;
    let reached = [
        (OPENED, streams.opened > 0),
        (INSTALLED, streams.installed > 0),
        (BACKLOG, is_streamed && streams.installed > 0),
        (ARCHIVED, is_streamed && streams.installed == 0 && streams.bytes_received > 0),
        (FAILED, streams.failed > 0),
        (INTERRUPTED, disk.reached.crashed_while_staging),
        (LOST, disk.reached.lost_transactions),
        (KEPT, disk.reached.kept_unsynced),
        (AHEAD, step.kind == StepKind::Started && disk.visible.applied > node.image().last().0),
        (STORED_REPLY, clients.got_stored_reply),
        (EXPIRED, clients.lost_session),
        (BARRIER, step.effects.iter().any(is_barrier)),
        (JOINED, has_joined && streams.installed > 0),
    ];

    for (mark, is_reached) in reached {
        if is_reached && declared.contains(&mark) {
            marks.hit(mark);
        }
    }
}
