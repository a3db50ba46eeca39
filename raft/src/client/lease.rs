//! Leader leases: reads without a quorum round trip (thesis §6.4.1). A follower votes for no other node
//! within an election timeout of the leader's last message. So a leader that a quorum has just confirmed is
//! the only leader for nearly that long, provided that the nodes' clocks run at about the same speed.

use quorate_machine::Time;

use crate::{effects::Effects, state::Raft};

impl Raft {
    /// Enables lease reads: a leader serves reads without a round trip for three quarters of an election
    /// timeout after a quorum has confirmed it. Call it on **all** nodes, right after each start, and give
    /// all the same `election_timeout`. A node then does not vote for an election timeout after its start,
    /// which delays a leadership transfer that needs its vote.
    ///
    /// **Reads can then be stale if clocks are wrong**: if one node's clock runs a third faster than
    /// another's, or stands still while a virtual machine is suspended or migrated. Without leases, clocks
    /// cannot make a read wrong.
    ///
    /// This is the low-level form of [`Builder::lease_reads`](crate::node::Builder::lease_reads), which cannot
    /// be forgotten at a restart.
    pub fn use_leases(&mut self, now: Time) {
        self.leadership.enable_leases(now + self.config.election_timeout);
    }

    pub(crate) const fn uses_leases(&self) -> bool {
        self.leadership.uses_leases()
    }

    /// Whether a leader may hold a lease that counts on this node not to vote: the node has received its
    /// message within an election timeout, or may have just before a restart. A higher term changes nothing,
    /// since that leader may not know of it.
    pub(crate) fn is_bound_by_lease(&self, now: Time) -> bool {
        self.uses_leases() && (now < self.leadership.quiet_until() || self.has_leader_contact(now))
    }

    /// Serves the pending read requests if the lease is valid.
    pub(crate) fn serve_reads_by_lease(&mut self, now: Time, out: &mut impl Effects) {
        let lease = self.config.election_timeout / 4 * 3;
        let confirmed_at = self.leading().and_then(|leading| leading.rounds.confirmed_at());
        if self.uses_leases() && confirmed_at.is_some_and(|at| now < at + lease) {
            self.confirm_pending_reads(out);
        }
    }
}
