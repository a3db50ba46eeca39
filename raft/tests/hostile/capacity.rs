//! An independent count of a node's commands and bytes. Each immediate `Busy` must be due by it.
//!
//! It omits the rejections that a follower gets from its leader, or reports after queueing.

use quorate_machine::{Effect, Input, Machine as _, Outbox, Tag, Time};
use quorate_raft::{Command, Event, Refusal};

use super::node::Node;

/// What a proposal needs besides its payload: the overhead of its entry, and its length in a forwarded batch.
const PROPOSAL_BYTES: usize = 32 + 10;

/// The capacity that a command needs in the log, or `None` if it takes no slot. For a membership change,
/// that is an upper bound.
fn bytes_of(node: &Node, command: &Command) -> Option<usize> {
    match command {
        Command::Propose(payload) => Some(PROPOSAL_BYTES + payload.len()),
        Command::ProposeAll(payloads) => {
            Some(payloads.iter().map(|payload| PROPOSAL_BYTES + payload.len()).sum())
        }
        Command::ChangeMembership(_) => Some(node.config.batch_bytes_max),
        Command::Read => Some(0),
        _ => None,
    }
}

/// The sizes of the commands that take a slot.
fn open(node: &Node) -> impl Iterator<Item = usize> {
    node.pending.values().filter_map(|pending| bytes_of(node, &pending.command))
}

/// The size of the entries that the snapshot does not include.
fn logged_bytes(node: &Node) -> usize {
    let snapshot = node.raft.status().snapshot.index;
    node.raft.entries().filter(|(index, _)| *index > snapshot).map(|(_, entry)| entry.bytes_bound()).sum()
}

/// Checks an event in the step that has submitted the command with this tag, while that is still pending.
pub(super) fn check_busy(node: &Node, submitted: Tag, event: &Event) {
    let Event::Rejected { tag, error } = event else { return };
    if *tag != submitted || error.reason != Refusal::Busy {
        return;
    }

    let is_due = if let Some(bytes) = bytes_of(node, &error.command) {
        // An open command counts twice if it is in the log already. `check_free_bytes` is exact.
        let lacks_bytes = logged_bytes(node) + open(node).sum::<usize>() > node.config.log_bytes_max;
        open(node).count() > node.config.outstanding_max || (bytes > 0 && lacks_bytes)
    } else {
        let commands = node.pending.values().map(|pending| &pending.command);
        commands.filter(|command| matches!(command, Command::TransferLeadership(_))).count() > 1
    };
    assert!(is_due, "a node with capacity rejects {:?}: {:?}", error.command, node.raft.status());
}

/// In particular, a node without commands has all its slots again.
pub(super) fn check_count(node: &Node) {
    let status = node.raft.status();
    assert_eq!(status.outstanding, open(node).count(), "a node miscounts its commands: {status:?}");
}

/// After a wake, no read has outlasted its timeout. A proposal that was overtaken may take one more heartbeat.
pub(super) fn check_timeouts(node: &Node, now: Time) {
    for pending in node.pending.values() {
        let timeout = match pending.command {
            Command::Read => node.config.outcome_timeout,
            Command::Propose(_) | Command::ProposeAll(_) => {
                node.config.outcome_timeout + node.config.heartbeat
            }
            _ => continue,
        };
        assert!(now < pending.since + timeout, "{:?} outlasts its timeout", pending.command);
    }
}

/// Whether all commands have their outcome, and a leader has nothing in flight.
pub(super) fn is_at_rest(node: &Node) -> bool {
    let last = node.raft.status().last.index;
    node.pending.is_empty()
        && node.raft.progress().all(|peer| peer.matched == last && !peer.is_receiving_snapshot)
}

/// A copy of an idle node must accept a proposal that fills its log exactly, or else the largest proposal.
pub(super) fn check_free_bytes(node: &Node, now: Time) {
    let Some(free) = node.config.log_bytes_max.checked_sub(logged_bytes(node) + PROPOSAL_BYTES) else {
        return;
    };
    if open(node).count() > 0 {
        return;
    }

    let command = Command::Propose(vec![0; free.min(node.config.proposal_bytes_max)].into());
    let mut out = Outbox::new();
    node.raft.clone().step(now, Input::Submit { tag: Tag(u64::MAX), command }, &mut out);
    let is_rejected = out.drain().any(|effect| matches!(effect, Effect::Emit(Event::Rejected { .. })));
    assert!(!is_rejected, "a node has lost capacity: {:?}", node.raft.status());
}
