//! The node's metrics in the Prometheus text format. `docs/operations.md` lists them.

use std::fmt::Write as _;

use quorate_host::Sample;

use crate::{Error, PartStatus, Status};

pub(super) fn page(id: u64, status: &Status, failures: &Failures) -> String {
    let gauge = |family, help, value: usize| Sample::new(family, "gauge", help, value as u64);
    let replicas = || status.parts.iter().filter(|shard| shard.applied.is_some());
    let count_replicas =
        |holds: &dyn Fn(&PartStatus) -> bool| replicas().filter(|shard| holds(shard)).count();
    let blocked = status.pending.iter().filter(|pending| pending.is_blocked).count();
    let failed = |labels, value| Sample {
        labels,
        ..Sample::new("quorate_calls_failed_total", "counter", "Calls on this node that failed.", value)
    };

    let mut page = Sample::page([
        gauge("quorate_nodes", "Nodes in the cluster.", status.nodes.len()),
        gauge("quorate_nodes_unreachable", "Nodes that this node cannot reach.", status.unreachable.len()),
        gauge(
            "quorate_cluster_upgraded",
            "1 once all nodes run this release of quorate.",
            status.is_upgraded.into(),
        ),
        gauge("quorate_shards", "Shards in the cluster.", status.parts.len()),
        gauge("quorate_replicas", "Replicas on this node.", replicas().count()),
        gauge(
            "quorate_replicas_leading",
            "Replicas that lead.",
            count_replicas(&|shard| shard.leader == Some(id)),
        ),
        gauge(
            "quorate_replicas_leaderless",
            "Replicas that know no leader.",
            count_replicas(&|shard| shard.leader.is_none()),
        ),
        gauge(
            "quorate_replicas_quiescent",
            "Replicas that are quiescent.",
            count_replicas(&|shard| shard.is_resting),
        ),
        gauge(
            "quorate_replicas_locked",
            "Replicas with locked keys.",
            count_replicas(&|shard| shard.has_locks),
        ),
        gauge("quorate_changes_pending", "Membership changes, splits and moves.", status.pending.len()),
        gauge("quorate_changes_blocked", "Pending changes that need an unreachable node.", blocked),
        gauge("quorate_commands_waiting", "Calls that are pending on this node.", status.waiting),
        failed(r#"{reason="timeout"}"#, failures.timeouts),
        failed(r#"{reason="busy"}"#, failures.busy),
    ]);

    let mut add_gauge_per_shard = |family, help, value: fn(&PartStatus) -> Option<u64>| {
        // Writing to a string cannot fail.
        let _ = writeln!(page, "# HELP {family} {help}\n# TYPE {family} gauge");
        for shard in replicas() {
            let _ = writeln!(page, "{family}{{shard=\"{}\"}} {}", shard.id, value(shard).unwrap_or(0));
        }
    };
    add_gauge_per_shard("quorate_shard_bytes", "The size of the replica's snapshot and log.", |shard| {
        shard.bytes
    });
    add_gauge_per_shard("quorate_shard_leader", "The node that leads, 0 if unknown.", |shard| shard.leader);
    add_gauge_per_shard("quorate_shard_applied_index", "The last applied log entry.", |shard| shard.applied);

    page += "# HELP quorate_shard_unstorable 1 while the value at the path cannot be stored.\n";
    page += "# TYPE quorate_shard_unstorable gauge\n";
    for shard in replicas() {
        let Some(why) = &shard.snapshot_error else { continue };
        let path = why.path().unwrap_or_default().label();
        let _ = writeln!(page, "quorate_shard_unstorable{{shard=\"{}\",path=\"{path}\"}} 1", shard.id);
    }
    page
}

/// How many calls on this node have failed, by reason.
#[derive(Clone, Copy, Default)]
pub(super) struct Failures {
    timeouts: u64,
    busy: u64,
}

impl Failures {
    pub(super) const fn count<T>(&mut self, result: &Result<T, Error>) {
        match result {
            Err(Error::Unknown | Error::Unavailable) => self.timeouts += 1,
            Err(Error::Busy) => self.busy += 1,
            _ => {}
        }
    }
}
