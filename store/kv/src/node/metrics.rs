//! The node's own metrics in the Prometheus text format. The host and the server add theirs.

use quorate_host::Sample;
use quorate_replica::Member;

use crate::{
    server::{Gauges, Progress, RoleView},
    store::Usage,
};

pub(super) fn role(view: &RoleView, is_waiting: bool) -> String {
    let leads = u64::from(view.role == quorate_raft::Role::Leader);
    let leader = view.leader.map_or(0, |id| id.0);
    Sample::page([
        Sample::new("quorate_leads", "gauge", "1 if this node is the leader.", leads),
        Sample::new("quorate_leader", "gauge", "The leader's id, 0 if unknown.", leader),
        Sample::new(
            "quorate_has_leader",
            "gauge",
            "1 if this node knows a leader.",
            view.leader.is_some().into(),
        ),
        Sample::new("quorate_term", "gauge", "The current Raft term.", view.term.0),
        Sample::new(
            "quorate_waits_for_operator",
            "gauge",
            "1 while this node has no leader because of a data directory; /ready says what to do.",
            is_waiting.into(),
        ),
    ])
}

pub(super) fn progress(progress: &Progress) -> String {
    let Progress { committed, applied, first, last, snapshot, is_catching_up, ref members } = *progress;
    let gauge = |family, help, value| Sample::new(family, "gauge", help, value);
    let page = Sample::page([
        gauge("quorate_committed_index", "The commit index, as far as this node knows.", committed),
        gauge("quorate_applied_index", "This node's applied index.", applied),
        gauge("quorate_first_index", "The first index in this node's log.", first),
        gauge("quorate_last_index", "The last index in this node's log.", last),
        gauge("quorate_snapshot_index", "The last index that the snapshot covers.", snapshot),
        gauge("quorate_catching_up", "1 while this node is catching up.", is_catching_up.into()),
    ]);
    page + &Member::prometheus(members)
}

pub(super) fn store(gauges: Gauges) -> String {
    let Gauges { usage: Usage { keys, keys_with_end, bytes }, is_disk_full } = gauges;
    Sample::page([
        Sample::new("quorate_keys", "gauge", "Keys in the store.", keys),
        Sample::new("quorate_keys_expiring", "gauge", "Keys that will expire.", keys_with_end),
        Sample::new("quorate_memory_bytes", "gauge", "Memory counted against the limit.", bytes),
        Sample::new(
            "quorate_disk_full",
            "gauge",
            "Whether writes that add data are rejected for lack of disk space.",
            is_disk_full.into(),
        ),
    ])
}
