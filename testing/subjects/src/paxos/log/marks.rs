//! Coverage marks: rare situations that the simulation must reach for the tests to cover them.

use quorate_machine::Effect;
use quorate_paxos::log::{Body, Event, Index, Log, Message, Record, Refusal, Role, Status};
use quorate_sim::{EffectOf, Marks, Step, StepKind, View};

use super::{Cluster, cluster::has_wrong_voter_list};
use crate::observe::marks;

marks! {
    LATE_TERM_LEADER = "a leader of the fifth round or a later one";
    HAS_LIVE_LEADER = "a node said that it hears a leader";
    STALE_PEER_NOTIFIED = "a node was told of a higher ballot";
    LOG_ADOPTED = "a candidate fetched the log of another node's vote";
    REPLACED = "entries were replaced by others";
    FETCHED_MISSING = "a follower fetched what it lacks";
    OLDER_BALLOT = "entries of an earlier and of the current ballot were delivered";
    SNAPSHOT_CHUNK_SENT = "a part of a snapshot was sent";
    INSTALLED = "a snapshot was installed from another node";
    RESTORED = "a node started from a snapshot";
    FORWARDED = "proposals were forwarded";
    FORWARD_REJECTED = "a leader had no room for forwarded proposals";
    READ_AT_FOLLOWER = "a follower answered a read";
    UNKNOWN = "the outcome of a proposal is unknown";
    UNCONFIRMED = "a read could not be confirmed";
    NO_LEADER = "a command found no leader in time";
    BUSY = "a window or the log was full";
    NEEDS_SNAPSHOT = "only a snapshot could make room in the log";
    SNAPSHOT_REQUESTED = "a node asked its application for a snapshot";
    MANY_PARTS = "a node sent a snapshot of more parts than `snapshot_parts_max`";
    DISK_BEHIND = "a commit is known before its entries are on disk";
    WRONG_VOTER_LIST = "a node was restarted with another list of voters";
}

const OUTDATED: &str = "a change came after another one";
const REPORTED_BY_REMOVED: &str = "a node that is no longer a voter reported its change";
const LATE_FORWARD: &str = "a former leader rejected forwarded proposals";
const FROM_JOINED: &str = "an initial member installed a joined node's snapshot from before the first change";
const BETWEEN_JOINING: &str = "a joining node installed another one's snapshot from before the first change";
const NOT_READY: &str = "a change was rejected because its voters were not ready";
const READY: &str = "a change has waited for its voters, and succeeded";

/// The marks that clusters with membership changes must reach.
pub(super) const OF_CHANGES: &[&str] =
    &[OUTDATED, REPORTED_BY_REMOVED, LATE_FORWARD, FROM_JOINED, BETWEEN_JOINING, NOT_READY, READY];

pub(super) fn mark(view: &View<'_, Cluster>, step: &Step<'_, Cluster>, marks: &mut Marks) {
    let Some(node) = view.node(step.node) else { return };
    if step.kind == StepKind::Started {
        if node.image().snapshot.as_ref().is_some_and(|snapshot| snapshot.last.index > Index::ZERO) {
            marks.hit(RESTORED);
        }
        if has_wrong_voter_list(view.plan(), node.app()) {
            marks.hit(WRONG_VOTER_LIST);
        }
    }

    if node.machine().is_some_and(Log::needs_snapshot) {
        marks.hit(NEEDS_SNAPSHOT);
    }

    let Some(status) = node.machine().map(Log::status) else { return };
    if status.delivered < status.committed {
        marks.hit(DISK_BEHIND);
    }

    let replaces = |record: &Record| match record {
        Record::Append { first, .. } => *first <= node.image().last(),
        _ => false,
    };

    for effect in step.effects {
        if let Effect::Emit(Event::Proposed { at, .. }) = effect {
            let is_latest_change = at.index == status.epoch;
            let is_voter = node.machine().is_some_and(|log| log.voters().contains(status.id));
            if is_latest_change && !is_voter {
                marks.hit(REPORTED_BY_REMOVED);
            }
            if is_latest_change {
                marks.hit(READY);
            }
        }
        match effect {
            Effect::Persist { record, .. } if replaces(record) => marks.hit(REPLACED),
            // This is a snapshot of some entries, from before the first membership change.
            Effect::Persist { record: Record::Snapshot { last, epoch, .. }, .. }
                if last.index > Index::ZERO && epoch.since == Index::ZERO =>
            {
                let initial = Cluster { changes_voters: true }.first_voters(view.plan());
                if matches!(step.kind, StepKind::Receive(from) if !initial.contains(from)) {
                    marks.hit(if initial.contains(step.node) { FROM_JOINED } else { BETWEEN_JOINING });
                }
            }
            effect => {
                if let Some(name) = effect_mark(effect, &status, step) {
                    marks.hit(name);
                }
            }
        }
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
            Body::PreVoted { free: false } => Some(HAS_LIVE_LEADER),
            Body::Nudge => Some(STALE_PEER_NOTIFIED),
            Body::Fetch { .. } if status.role == Role::Candidate => Some(LOG_ADOPTED),
            Body::Fetch { .. } | Body::FetchWithRanges { .. } if status.leader.is_some() => {
                Some(FETCHED_MISSING)
            }
            Body::Part(chunk) if chunk.parts > super::CHUNKS_MAX => Some(MANY_PARTS),
            Body::Part(_) => Some(SNAPSHOT_CHUNK_SENT),
            Body::Forward { .. } => Some(FORWARDED),
            Body::Forwarded { first: None, .. } if status.role != Role::Leader => Some(LATE_FORWARD),
            Body::Forwarded { first: None, .. } => Some(FORWARD_REJECTED),
            _ => None,
        },
        Effect::Emit(event) => match event {
            Event::Role { role: Role::Leader, ballot, .. } if ballot.round >= 5 => Some(LATE_TERM_LEADER),
            Event::Committed { entries, .. } => {
                let mut ballots = entries.iter().map(|entry| entry.ballot);
                let first = ballots.next()?;
                (first < status.ballot && ballots.any(|ballot| ballot == status.ballot))
                    .then_some(OLDER_BALLOT)
            }
            Event::Restore { .. } if step.kind != StepKind::Started && step.kind != StepKind::Wake => {
                Some(INSTALLED)
            }
            Event::Readable { .. } if status.role != Role::Leader => Some(READ_AT_FOLLOWER),
            Event::SnapshotNeeded { .. } => Some(SNAPSHOT_REQUESTED),
            Event::Unknown { .. } => Some(UNKNOWN),
            Event::Refused { refusal, .. } => match refusal {
                Refusal::NoLeader => Some(NO_LEADER),
                Refusal::Unconfirmed => Some(UNCONFIRMED),
                Refusal::Busy => Some(BUSY),
                Refusal::Outdated => Some(OUTDATED),
                Refusal::NotReady => Some(NOT_READY),
                _ => None,
            },
            _ => None,
        },
        Effect::Persist { .. } => None,
    }
}
