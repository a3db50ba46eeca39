//! What a debug build asserts after each step, besides the invariants of [`Raft`](crate::Raft): no timer is late,
//! and no change, transfer or request for a snapshot waits without a reason.

use quorate_machine::Time;

use super::RaftNode;

/// With less log, the threshold of a compaction does not depend on the snapshot, which `follow_up_bytes` may predate.
const SHORT_LOG_BYTES: usize = 32 << 20;

impl RaftNode {
    pub(super) fn check_node(&self) {
        let raft = &self.raft;
        raft.check();

        let transfer_timer = self.transfer.map_or(Time::MAX, |transfer| transfer.until);
        let request_timer = self.request.map_or(Time::MAX, |request| request.repeat_at);
        assert_eq!(self.timer, transfer_timer.min(request_timer), "the timer is outdated");

        // The methods of `Raft` accept a time that runs backwards, so this holds only here.
        if raft.outstanding() > 0 {
            let since = raft.reads.oldest().min(raft.clock.latest());
            assert!(raft.expire_at <= since + raft.config.outcome_timeout, "a command would time out late");
        }

        let is_waiting = self.transfer.is_some() || self.request.is_some() || !self.changes.is_empty();
        assert!(!is_waiting || self.follow_up_bytes == 0, "the next step would get no follow-up");
        assert!(self.changes.len() <= raft.proposals.len(), "a change is kept after its outcome");
        assert!(self.transfer.is_none_or(|transfer| !transfer.is_done(raft)), "a complete transfer waits");
        if self.request.is_none() && raft.log.bytes() < SHORT_LOG_BYTES {
            assert!(!raft.should_compact() || !raft.is_idle(), "no snapshot is requested");
        }
    }
}
