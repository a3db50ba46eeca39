//! Emits `tracing` events. The state machine does no I/O, so they come from comparing its status over time.

use std::{collections::BTreeMap, time::Duration};

use quorate_machine::Time;
use tracing::{debug, error, info, warn};

use crate::{Operation, PartStatus, Status, machine::Node};

const COMPARE_EVERY: Duration = Duration::from_secs(1);
/// How often a warning is repeated while its cause lasts.
const REMIND_EVERY: Duration = Duration::from_secs(30);
/// How many blocked changes other than moves, or shards that cannot be stored, are named at a time.
const WARNINGS_MAX: usize = 8;

#[derive(Default)]
pub(super) struct Events {
    /// The status at the previous comparison.
    before: Option<Status>,
    next_comparison_at: Time,
    next_warning_at: Time,
    /// What the node waited for at the previous comparison, and when to log that again.
    waiting: Option<String>,
    next_reminder_at: Time,
    has_warned_of_positions: bool,
}

impl Events {
    pub(super) fn on_turn(&mut self, now: Time, id: u64, node: &Node) {
        if now < self.next_comparison_at {
            return;
        }

        self.next_comparison_at = now + COMPARE_EVERY;
        if !self.has_warned_of_positions && node.needs_conversion() {
            self.has_warned_of_positions = true;
            warn!(
                node = id,
                "this cluster stores values by position, as quorate 0.1 did: before you change a stored type, follow \
                 \"A cluster that stores positions\" in the operations guide of quorate-shards"
            );
        }

        let mut status = node.status();
        let Some(before) = self.before.take() else {
            status.unreachable.clear(); // no heartbeat can have arrived yet
            self.before = Some(status);
            return;
        };

        self.warn_of_waiting(now, id, node.waiting());
        compare_nodes(id, &before, &status);
        compare_shards(id, &before, &status);
        if status.is_settled && !before.is_settled {
            info!(node = id, "the cluster is settled");
        }

        if self.next_warning_at <= now && warn_of_stalls(id, &before, &status) {
            self.next_warning_at = now + REMIND_EVERY;
        }
        self.before = Some(status);
    }

    fn warn_of_waiting(&mut self, now: Time, node: u64, waiting: Option<String>) {
        if waiting == self.waiting && now < self.next_reminder_at {
            return;
        }

        if let Some(reason) = &waiting {
            warn!(node, "{reason}");
        }
        self.waiting = waiting;
        self.next_reminder_at = now + REMIND_EVERY;
    }
}

fn compare_nodes(node: u64, before: &Status, now: &Status) {
    let only_in = |these: &[u64], others: &[u64]| -> Vec<u64> {
        these.iter().copied().filter(|peer| !others.contains(peer)).collect()
    };
    if before.nodes != now.nodes {
        info!(node, members = ?now.nodes, "membership changed");
    }

    for peer in only_in(&now.unreachable, &before.unreachable) {
        warn!(node, peer, "node is unreachable");
    }

    for peer in only_in(&before.unreachable, &now.unreachable) {
        if now.nodes.contains(&peer) {
            info!(node, peer, "node is reachable again");
        }
    }
}

fn compare_shards(node: u64, before: &Status, now: &Status) {
    let before: BTreeMap<_, _> = before.parts.iter().map(|shard| (shard.id, shard)).collect();
    if before.is_empty() {
        return;
    }

    for current in &now.parts {
        let shard = current.id;
        let old = before.get(&shard);
        // A new shard gets its first key when the split is complete.
        if current.first.is_some() && old.is_none_or(|old| old.first.is_none()) {
            info!(node, shard, "split complete");
        }

        let Some(old) = old else { continue };

        // A shard has an applied index exactly if this node has a replica of it.
        match (old.applied, current.applied) {
            (None, Some(_)) => info!(node, shard, "replica created"),
            (Some(_), None) => info!(node, shard, "replica deleted"),
            _ if old.leader != current.leader => {
                debug!(node, shard, leader = current.leader, "leader changed");
            }
            _ => {}
        }
    }
}

/// Returns whether there was anything to warn of. There can be thousands of moves, so only one is named.
fn warn_of_stalls(node: u64, before: &Status, now: &Status) -> bool {
    let blocked = || now.pending.iter().filter(|pending| pending.is_blocked);
    let (moves, others): (Vec<_>, Vec<_>) =
        blocked().partition(|pending| matches!(pending.operation, Operation::Move(_)));
    for pending in others.iter().take(WARNINGS_MAX).chain(moves.first()) {
        warn!(node, blocked = moves.len() + others.len(), "{pending}");
    }

    let is_leaderless = |shard: &PartStatus| shard.applied.is_some() && shard.leader.is_none();
    let before_and_now = before.parts.iter().zip(&now.parts);
    let leaderless: Vec<_> =
        before_and_now.filter(|(old, new)| is_leaderless(old) && is_leaderless(new)).collect();
    if let Some((first, _)) = leaderless.first() {
        warn!(node, shards = leaderless.len(), first = first.id, "shards have no leader");
    }

    let unstorable = || now.parts.iter().filter_map(|shard| Some((shard.id, shard.snapshot_error.as_ref()?)));
    for (shard, why) in unstorable().take(WARNINGS_MAX) {
        error!(
            node,
            shard,
            %why,
            "the state cannot be stored, so the log is not compacted: remove the value with a write. If the log is full, first \
             restart each node with a larger `log_bytes_max`"
        );
    }
    blocked().next().is_some() || !leaderless.is_empty() || unstorable().next().is_some()
}
