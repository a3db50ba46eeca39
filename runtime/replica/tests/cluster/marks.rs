//! The coverage marks: situations that some of the runs must reach.

use quorate_machine::{Effect, NodeId};
use quorate_raft::{Index, Record, Role};
use quorate_replica::{Event, Failure};
use quorate_sim::{Marks, Step, StepKind, View};

use super::{Clients, Cluster, Kind, NodeEvent, options::Options};

const SNAPSHOT: &str = "wrote a snapshot";
const RESTORED: &str = "restored a snapshot";
const RESUBMITTED: &str = "submitted a rejected command to Raft again";
const RETRIED: &str = "retried a command with an unknown outcome";
const READ_SNAPSHOT: &str = "read the state from a snapshot";
const SESSION_LOST: &str = "lost a session";
const REPLACED: &str = "replaced a member";
const LEARNED: &str = "answered a query without a vote";
const IN_BATCHES: &str = "recorded a snapshot in several batches";
const FULL: &str = "rejected a command because the log was full";
const IN_CHECKPOINT: &str = "restarted from a snapshot that only a checkpoint had";
const ELECTED_IN_REPLAY: &str = "was elected while it replayed its log";
const OWN_STATE: &str = "restarted with a state of its own";
const ONE_CONTACT: &str = "became a voter with a contact list of one member";
const TRANSFERRED: &str = "completed a leadership transfer";
const NEW_DISK: &str = "voted with a disk that has replaced a lost one";
/// Only the wrapper of a detached node observes this.
pub(crate) const BY_LEASE: &str = "answered a read under a lease";
const REPLAYED: &str = "compacted a long log before its start";
const UNSTORABLE: &str = "failed a caller because the state could not be stored";
const STAYED_FULL: &str = "failed a write because its full log could not be compacted";

pub(super) const WITH_LARGE_STATE: &[&str] = &[REPLAYED];
pub(super) const WITH_FRAGILE_STATE: &[&str] = &[SNAPSHOT, RESTORED, UNSTORABLE, STAYED_FULL];

pub(super) const fn of(clients: Clients) -> &'static [&'static str] {
    macro_rules! common_and {
        ($($mark:ident),*) => {
            &[SNAPSHOT, RESTORED, RESUBMITTED, READ_SNAPSHOT, IN_CHECKPOINT, ELECTED_IN_REPLAY, OWN_STATE, BY_LEASE, $($mark),*]
        };
    }

    match clients {
        Clients::InFewSessions => common_and![RETRIED, SESSION_LOST],
        Clients::InSession => common_and![RETRIED, IN_BATCHES, FULL],
        Clients::Reconfiguring => common_and![REPLACED, LEARNED, ONE_CONTACT, TRANSFERRED],
        Clients::ReplacingDisks => &[SNAPSHOT, RESTORED, NEW_DISK],
        Clients::Plain | Clients::RetryingWithoutSession | Clients::LosingToken => common_and![],
    }
}

pub(super) fn mark<K: Kind>(view: &View<'_, Cluster<K>>, step: &Step<'_, Cluster<K>>, marks: &mut Marks) {
    let Some(node) = view.node(step.node) else { return };
    let Some(machine) = node.machine() else { return };
    let client = node.app();
    let counters = machine.counters();
    let raft = machine.raft();
    let options = Options::of(view.plan());
    let status = raft.status();

    let emits = |is_wanted: &dyn Fn(&NodeEvent) -> bool| {
        step.effects.iter().any(|effect| matches!(effect, Effect::Emit(event) if is_wanted(event)))
    };
    let persists_chunk = |effect: &_| matches!(effect, &Effect::Persist { record: Record::Part { .. }, .. });
    let has_started = step.kind == StepKind::Started;
    let is_elected = emits(&|event| matches!(event, Event::Role { role: Role::Leader, .. }));
    let steps_down = emits(&|event| matches!(event, Event::Role { role: Role::Follower, leader: None, .. }));
    let removes_node_1 = |event: &NodeEvent| match event {
        Event::Members { members, are_settled: true } => !members.voters().contains(NodeId(1)),
        _ => false,
    };

    let is_learner = raft.members().learners().contains(&step.node);
    let has_joined = step.node.0 > 3 && raft.members().voters().contains(step.node);
    let own = raft.identity().own;
    let votes = raft.members().wal(own.node) == Some(own.wal) && raft.members().voters().contains(own.node);

    let reached = [
        (NEW_DISK, votes && raft.identity().initial.is_empty()),
        (SNAPSHOT, counters.compactions > 0),
        (RESTORED, counters.restores > 0),
        (RESUBMITTED, counters.retries > 0),
        (RETRIED, client.has_pending_retry()),
        (READ_SNAPSHOT, client.read_snapshot),
        (SESSION_LOST, client.lost_session),
        (
            UNSTORABLE,
            emits(&|event| matches!(event, Event::Failed { failure: Failure::Unstorable { .. }, .. })),
        ),
        (
            STAYED_FULL,
            emits(&|event| matches!(event, Event::Failed { failure: Failure::LogFull { .. }, .. })),
        ),
        (FULL, raft.needs_snapshot()),
        (IN_BATCHES, matches!(step.kind, StepKind::Persisted(_)) && step.effects.iter().any(persists_chunk)),
        (REPLACED, emits(&removes_node_1)),
        (LEARNED, is_learner && emits(&|event| matches!(event, Event::Answered { .. }))),
        (ONE_CONTACT, client.clients == Clients::Reconfiguring && options.has_one_contact && has_joined),
        // A transfer is the only command that ends with `Done` because its node steps down.
        (TRANSFERRED, steps_down && emits(&|event| matches!(event, Event::Done { .. }))),
        (ELECTED_IN_REPLAY, is_elected && node.incarnation() > 0 && status.delivered < status.committed),
        (OWN_STATE, has_started && status.delivered > Index::ZERO),
        (REPLAYED, machine.has_replayed_before_start()),
        (BY_LEASE, machine.has_read_by_lease()),
        (IN_CHECKPOINT, has_started && is_from_checkpoint(options, &status)),
    ];

    for (mark, is_reached) in reached {
        if is_reached {
            marks.hit(mark);
        }
    }
}

/// Whether a node that has just started got its snapshot from a checkpoint. A node that expects checkpoints
/// records only the snapshots of its leader, and keeps no entries that these cover.
pub(crate) fn is_from_checkpoint(options: Options, status: &quorate_raft::Status) -> bool {
    options.expects_checkpoints && status.first <= status.snapshot.index
}
