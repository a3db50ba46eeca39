//! Checks that each open command has a reason to wait. So a command times out only if it lacks something.

use quorate_machine::Time;
use quorate_replication::{Dot, store::Refusal};
use quorate_sim::StepKind;

use super::{Checked, outcomes::Request, replica::Replica, require};

impl Request {
    /// Checks a command that is open after a step. The node has asked to be woken at `wake_at`.
    pub(super) fn check_waiting(&self, replica: &Replica, step: StepKind, wake_at: Option<Time>) -> Checked {
        require(self.refusal_at_submission.is_none(), "it exceeds a limit")?;
        require(wake_at.is_some_and(|at| at <= self.deadline), "the node sleeps beyond its timeout")?;
        if self.deadline <= replica.now {
            return require(step != StepKind::Wake, "it has timed out");
        }

        let awaits_session = !replica.state().writes.includes(&self.token.writes);
        let awaits_origin = !self.is_read() && replica.origin.is_none();
        let awaits_sync = self.dots.iter().any(|dot| !self.is_acknowledged(replica, *dot));
        let awaits_read = !self.is_recorded && self.awaits_read(replica);
        require(awaits_session || awaits_origin || awaits_sync || awaits_read, "it has nothing to wait for")
    }

    fn is_acknowledged(&self, replica: &Replica, dot: Dot) -> bool {
        replica.state().writes.contains(dot) && 1 + replica.peers.count_storing(dot) >= self.quorum
    }

    /// Whether the command must read its key, and may still lack the responses for that.
    fn awaits_read(&self, replica: &Replica) -> bool {
        let key = self.command.key();
        let state = replica.state();
        let is_deletion = self.writes(key, None);
        let has_values = state.values(key).next().is_some();
        let refusal = replica.refusal_of_write(self);

        // An outcome that reveals the key's values needs a quorum that agrees on them.
        let is_rejected = matches!(refusal, Some(Refusal::Unread | Refusal::Siblings { .. }));
        let needs_agreement = self.is_read() || is_rejected || (is_deletion && !has_values);
        if !needs_agreement && !is_deletion {
            return false;
        }

        let mut dots = Vec::new();
        if needs_agreement {
            dots.extend(state.keys[key].iter().map(|version| version.dot));
        }
        1 + replica.peers.count_responding(self.began, &dots) < self.quorum
    }
}
