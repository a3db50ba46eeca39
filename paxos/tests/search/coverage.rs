//! Counts the situations for which the search exists, so that a change of timing cannot lose them unnoticed.

use std::collections::BTreeMap;

use quorate_paxos::log::{Body, Event, Index, LogId, Refusal, Role, Status, Vote};

use super::{network::Envelope, node::Node};

/// How often a node has been in each situation.
pub(super) type Coverage = BTreeMap<&'static str, u64>;

const KEEPALIVE: &str = "responds to a partial message";
const EMPTY_STATE: &str = "restores an empty state";
const NOT_READY: &str = "rejects a change whose voters are not ready";
const CHANGED: &str = "completes a change";
const FILLED: &str = "has exactly the free bytes that it should have";
const IMPORTED: &str = "fetches the state of a bootstrap";
const REGROWN: &str = "completes a command after it has joined a bootstrapped cluster";
const IN_DOUBT: &str = "completes a command while it doubts its initial voters";
const CONFIRMED: &str = "completes a command while it ignores an edited list";

/// The situations that the runs with all inputs must reach.
pub(super) const OF_INPUTS: [&str; 9] =
    [KEEPALIVE, EMPTY_STATE, NOT_READY, CHANGED, FILLED, IMPORTED, REGROWN, IN_DOUBT, CONFIRMED];

/// A node has been notified of a partial message.
pub(super) fn count_keepalive(coverage: &mut Coverage, responds: bool) {
    add(coverage, &[(KEEPALIVE, responds)]);
}

/// A node's free bytes have been checked.
pub(super) fn count_filled(coverage: &mut Coverage) {
    add(coverage, &[(FILLED, true)]);
}

/// A node of a run with all inputs has emitted an event. `imported` is where the latest bootstrap has started.
pub(super) fn count_event(coverage: &mut Coverage, node: &Node, event: &Event, imported: Option<LogId>) {
    let has_joined = imported.is_some() && !node.load.config.voters.contains(node.id);
    let restored = if let Event::Restore { snapshot } = event { Some(snapshot.last) } else { None };
    let log = node.log.machine();
    let completes_at_first = matches!(event, Event::Proposed { .. }) && log.status().epoch == Index::ZERO;
    let is_in_doubt = log.voters().is_joint();
    let situations = [
        (IN_DOUBT, completes_at_first && is_in_doubt),
        (CONFIRMED, completes_at_first && !is_in_doubt && *log.voters() != node.load.config.voters),
        (IMPORTED, has_joined && restored == imported),
        (REGROWN, has_joined && matches!(event, Event::Proposed { .. })),
        (EMPTY_STATE, matches!(event, Event::Restore { snapshot } if snapshot.bytes() == 0)),
        (NOT_READY, matches!(event, Event::Refused { refusal: Refusal::NotReady, .. })),
        (CHANGED, matches!(event, Event::Proposed { tag, .. } if !node.writes.contains_key(tag))),
    ];
    add(coverage, &situations);
}

/// A candidate has handled a message. `latest` is the epoch and the ballot of the cluster's latest commit.
pub(super) fn count_candidate(
    coverage: &mut Coverage,
    envelope: &Envelope,
    before: &Status,
    after: &Status,
    latest: Vote,
) {
    let message = &envelope.message;
    let is_promise = matches!(message.body, Body::Promised { .. });
    let has_old_vote = matches!(message.body, Body::Promised { vote, .. } if vote.epoch < before.epoch);
    let has_uncommitted = matches!(&message.body, Body::Fetched { prev, entries }
            if prev.index.plus(entries.len() as u64) > message.committed);

    let is_current = message.epoch == before.epoch && message.ballot == before.ballot;
    let is_earlier = message.epoch == before.epoch && message.ballot < before.ballot;
    let is_replaced = latest > Vote { epoch: before.epoch, ballot: before.ballot };
    let stays = after.role == Role::Candidate;
    let wins = after.role == Role::Leader;
    let learns = stays && after.committed > before.committed && message.ballot > before.ballot;
    let is_ignored = after.counters.stale > before.counters.stale;

    let situations = [
        ("gets a promise for an earlier ballot", is_promise && is_earlier),
        ("gets a log for an earlier ballot", has_uncommitted && is_earlier),
        ("gets a promise from before a crash", is_promise && is_current && envelope.has_sender_crashed),
        ("gets a log from before a crash", has_uncommitted && is_current && envelope.has_sender_crashed),
        ("gets a replaced log", has_uncommitted && is_current && is_replaced && is_ignored),
        ("learns of a commit in a higher ballot", learns),
        ("installs a snapshot", stays && after.counters.installs > before.counters.installs),
        ("wins after a commit in a higher ballot", wins && is_replaced && latest.epoch == before.epoch),
        ("wins after its epoch has ended", wins && latest.epoch > before.epoch),
        ("gets a promise with a vote of an earlier epoch", has_old_vote && is_current),
        ("gets a promise of an earlier epoch", is_promise && message.epoch < before.epoch),
        ("gets a log of an earlier epoch", has_uncommitted && message.epoch < before.epoch),
        ("gets a response of a later epoch", envelope.is_response() && message.epoch > before.epoch),
        ("enters a later epoch", after.epoch > before.epoch),
    ];
    add(coverage, &situations);
}

/// A node with tight limits has handled a message.
pub(super) fn count_limits(coverage: &mut Coverage, before: &Status, after: &Status) {
    let is_full = after.counters.full > before.counters.full;
    let situations = [
        ("ignores entries because its log is full", is_full),
        ("learns of a commit from ignored entries", is_full && after.committed > before.committed),
    ];
    add(coverage, &situations);
}

/// A node with tight limits crashes.
pub(super) fn count_crash(coverage: &mut Coverage, node: &Node) {
    let situations = [
        ("crashes with a full log", node.log.machine().needs_snapshot()),
        ("crashes after a checkpoint", node.has_checkpoint),
        ("crashes after a checkpoint, in mid-snapshot", node.has_checkpoint && !node.disk.parts.is_empty()),
    ];
    add(coverage, &situations);
}

fn add(coverage: &mut Coverage, situations: &[(&'static str, bool)]) {
    for &(name, is_reached) in situations {
        *coverage.entry(name).or_default() += u64::from(is_reached);
    }
}
