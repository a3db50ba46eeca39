//! Coverage marks: rare situations that the simulation must reach for the tests to cover them.

use quorate_machine::Effect;
use quorate_raft::{Body, Event, Message, Record, Refusal, Role, Status};
use quorate_sim::{EffectOf, Marks, Step, StepKind, View};

use super::{Cluster, cluster::entry_on_disk};
use crate::observe::marks;

marks! {
    LATE_TERM_LEADER = "a leader of the fifth term or a later one";
    REFUSED_PRE_VOTE = "a pre-vote was refused";
    REFUSED_VOTE = "a vote was refused";
    STALE_PEER_NOTIFIED = "a peer that lives in the past was told";
    REPLACED = "durable entries were replaced by others";
    REJECTED = "an append did not fit";
    OLDER_TERM = "entries of an earlier and of the current term were delivered";
    SNAPSHOT_CHUNK_SENT = "a part of a snapshot was sent";
    INSTALLED = "a snapshot was installed from a leader";
    RESTORED = "a node started from a snapshot";
    PARTIAL_SNAPSHOT = "a node started with half a snapshot on disk";
    CRASHED_RECORDING = "a node crashed while it recorded its own snapshot";
    RECORDED_AGAIN = "a new term began while a node recorded its own snapshot";
    SECOND_SNAPSHOT = "a node took a snapshot while it recorded another";
    LEADERS_SNAPSHOT = "a leader's snapshot arrived while a node recorded its own";
    FORWARDED = "proposals were forwarded";
    FORWARD_REJECTED = "a leader had no room for forwarded proposals";
    READ_AT_FOLLOWER = "a follower answered a read";
    UNKNOWN = "the outcome of a proposal is unknown";
    SUPERSEDED = "a proposal was superseded";
    UNCONFIRMED = "a read could not be confirmed";
    NO_LEADER = "a command found no leader in time";
    BUSY = "a window or the log was full";
    NEEDS_SNAPSHOT = "only a snapshot could make room in the log";
    MANY_PARTS = "a leader sent a snapshot of more parts than `snapshot_parts_max`";
    DISK_BEHIND = "a commit is known before its entries are on disk";
}

pub(super) fn mark(view: &View<'_, Cluster>, step: &Step<'_, Cluster>, marks: &mut Marks) {
    let Some(node) = view.node(step.node) else { return };
    if step.kind == StepKind::Started {
        if node.image().snapshot.is_some() {
            marks.hit(RESTORED);
        }
        if let Some((last, _)) = &node.image().partial {
            marks.hit(PARTIAL_SNAPSHOT);
            if node.machine().and_then(|raft| raft.term_at(last.index)) == Some(last.term) {
                // No leader sends a snapshot of entries that the node has, so this is the node's own.
                marks.hit(CRASHED_RECORDING);
            }
        }
    }

    if let Some(name) = interruption(step) {
        marks.hit(name);
    }
    if node.machine().is_some_and(quorate_raft::RaftNode::needs_snapshot) {
        marks.hit(NEEDS_SNAPSHOT);
    }

    let Some(status) = node.machine().map(quorate_raft::RaftNode::status) else { return };
    if status.delivered < status.committed {
        marks.hit(DISK_BEHIND);
    }

    let replaces = |record: &Record| match record {
        Record::Append { first, entries, .. } => {
            let kept = entry_on_disk(node.image(), *first);
            kept.is_some_and(|kept| entries.iter().next().is_some_and(|new| new.term != kept.term))
        }
        _ => false,
    };

    for effect in step.effects {
        match effect {
            Effect::Persist { record, .. } if replaces(record) => marks.hit(REPLACED),
            effect => {
                if let Some(name) = effect_mark(effect, &status, step) {
                    marks.hit(name);
                }
            }
        }
    }
}

/// The mark for a step that interrupts a node while it writes its own snapshot in chunks. The node then
/// begins again with the first chunk, or completes that snapshot and begins another.
fn interruption(step: &Step<'_, Cluster>) -> Option<&'static str> {
    let mut records = step.effects.iter().filter_map(|effect| match effect {
        Effect::Persist { record, .. } => Some(record),
        Effect::Send { .. } | Effect::Emit(_) => None,
    });
    let is_first_chunk = |record: &Record| matches!(record, Record::Part { part: 0, .. });

    match step.kind {
        StepKind::Persisted(_) => records.any(is_first_chunk).then_some(RECORDED_AGAIN),
        StepKind::Submit(_) | StepKind::Receive(_) => {
            // This skips the records up to the one that completes a snapshot.
            records.find(|record| matches!(record, Record::Snapshot { .. }))?;
            let name =
                if matches!(step.kind, StepKind::Submit(_)) { SECOND_SNAPSHOT } else { LEADERS_SNAPSHOT };
            records.any(is_first_chunk).then_some(name)
        }
        StepKind::Started | StepKind::Wake => None,
    }
}

/// The mark that this effect hits, if any. `status` is that of the node after the step.
fn effect_mark(
    effect: &EffectOf<Cluster>,
    status: &Status,
    step: &Step<'_, Cluster>,
) -> Option<&'static str> {
    match effect {
        Effect::Send { message: Message { body, .. }, .. } => match body {
            Body::PreVoted { granted: false, .. } => Some(REFUSED_PRE_VOTE),
            Body::Voted { granted: false } => Some(REFUSED_VOTE),
            Body::Nudge => Some(STALE_PEER_NOTIFIED),
            Body::Rejected { .. } | Body::RejectedWithRanges { .. } => Some(REJECTED),
            Body::Snapshot { parts, .. } if *parts > super::CHUNKS_MAX => Some(MANY_PARTS),
            Body::Snapshot { .. } => Some(SNAPSHOT_CHUNK_SENT),
            Body::Forward { .. } => Some(FORWARDED),
            Body::Forwarded { first: None, .. } => Some(FORWARD_REJECTED),
            _ => None,
        },
        Effect::Emit(event) => match event {
            Event::Role { role: Role::Leader, term, .. } if term.0 >= 5 => Some(LATE_TERM_LEADER),
            Event::Committed { entries, .. } => {
                let mut terms = entries.iter().map(|entry| entry.term);
                let first = terms.next()?;
                (first < status.term && terms.any(|term| term == status.term)).then_some(OLDER_TERM)
            }
            Event::Restore { .. } if step.kind != StepKind::Started && step.kind != StepKind::Wake => {
                Some(INSTALLED)
            }
            Event::Readable { .. } if status.role != Role::Leader => Some(READ_AT_FOLLOWER),
            Event::Unknown { .. } => Some(UNKNOWN),
            Event::Rejected { error, .. } => match error.reason {
                Refusal::NoLeader => Some(NO_LEADER),
                Refusal::Unconfirmed => Some(UNCONFIRMED),
                Refusal::Superseded => Some(SUPERSEDED),
                Refusal::Busy => Some(BUSY),
                _ => None,
            },
            _ => None,
        },
        Effect::Persist { .. } => None,
    }
}
