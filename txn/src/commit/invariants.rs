//! What debug builds check after each step: the open transactions and branches agree with the image, the watermarks
//! equal their recount, and whatever waits for the disk or for a peer has an action in `after_sync` or a timer.
//!
//! These checks omit long queues and all timers but the first, and do not tell whether a retransmission is timed
//! well.

use alloc::vec::Vec;

use quorate_machine::{Input, InputOf, OutboxOf, Ticket, Time};

use super::{
    coordinator::{BEGUN_MAX, Stage},
    node::{AfterSync, Commit},
    participant::BranchState,
    record::is_cooperative,
    watermarks::Watermarks,
};

/// No more items than this are scanned, so that the cost of a step does not grow with the backlog.
const SCAN_MAX: usize = 32;

pub(super) fn confirmed_by(input: &InputOf<Commit>, out: &OutboxOf<Commit>) -> Option<Ticket> {
    let Input::Persisted(ticket) = *input else { return None };
    out.has_issued(ticket).then_some(ticket)
}

impl Commit {
    pub(super) fn check_invariants(&self, confirmed: Option<Ticket>) {
        assert!(self.begun <= BEGUN_MAX, "a transaction number has spilled into the count of starts");
        assert!(
            self.uncreated.is_none() || self.image.is_empty(),
            "a record precedes the creation of the WAL"
        );
        assert!(self.local.is_empty(), "a local message waits");
        assert!(self.outcomes.len() <= self.ends_max(), "too many outcomes are remembered");
        if let Some((ticket, _)) = self.after_sync.front() {
            assert!(Some(*ticket) > confirmed, "an action waits for a durable record");
        }
        if self.read_only_votes.len() <= SCAN_MAX {
            for txn in &self.read_only_votes {
                assert!(self.image.ended.contains_key(txn), "the read-only vote for {txn} has leaked");
            }
        }

        if self.open() + self.branches.len() + self.after_sync.len() <= SCAN_MAX {
            self.check_coordinator();
            self.check_watermarks();
            self.check_participant();
        }
    }

    fn check_coordinator(&self) {
        assert_eq!(self.is_start_unsynced, self.is_queued(AfterSync::Begin), "the wait for the start record");

        let mut commits = self.unacknowledged.len();
        for (&number, entry) in &self.undecided {
            let can_go_on = match &entry.stage {
                Stage::Waiting => self.is_start_unsynced && number >= self.number(1),
                Stage::Voting { missing, .. } => !missing.is_empty() && self.wakes_within_backoff(),
                Stage::OnePhase { .. } => self.wakes_within_backoff(),
                Stage::Committing => self.is_queued(AfterSync::Decide(number)),
            };
            assert!(can_go_on, "transaction {number} is stuck in {:?}", entry.stage);
            commits += usize::from(entry.stage == Stage::Committing);
        }
        assert_eq!(self.image.committed.len(), commits, "the recorded commits and the open ones");

        for (number, nodes) in &self.unacknowledged {
            let recorded = self.image.committed.get(number).expect("an announced commit has a record");
            assert_eq!(nodes.is_empty(), recorded.is_empty(), "commit {number} waits for no participant");
            assert!(self.wakes_within_backoff(), "commit {number} is not retransmitted");
        }
    }

    fn check_watermarks(&self) {
        let shares: usize = self.undecided.values().map(|entry| entry.shares.len()).sum();
        let missing_acks: usize = self.unacknowledged.values().map(Vec::len).sum();
        if shares + missing_acks > SCAN_MAX {
            return;
        }

        let mut recount = Watermarks::default();
        for (&number, entry) in &self.undecided {
            recount.hold(number, entry.shares.iter().map(|(node, _)| *node), entry.is_cooperative);
        }
        for (&number, nodes) in &self.unacknowledged {
            recount.hold(number, nodes.iter().copied(), is_cooperative(&self.image.committed[&number]));
        }
        assert_eq!(self.watermarks, recount, "the watermarks and their recount");
    }

    fn check_participant(&self) {
        let mut held = 0;
        for (&txn, branch) in &self.branches {
            let is_held = self.image.held.contains_key(&txn);
            let can_go_on = match branch {
                BranchState::Preparing { .. } => !is_held && !self.image.is_over(txn),
                BranchState::Voting => is_held && self.is_queued(AfterSync::Vote(txn)),
                BranchState::InDoubt => is_held && self.wakes_within_backoff(),
                BranchState::Aborting => !is_held && self.unsynced_ends.contains_key(&txn),
                BranchState::Finishing(_) => true,
            };
            assert!(can_go_on, "the branch of {txn} is stuck, or contradicts its records");
            held += usize::from(is_held);
        }
        assert_eq!(self.image.held.len(), held, "a prepared branch is not open");

        let mut announcements = 0;
        for (_, action) in &self.after_sync {
            let (AfterSync::Announce(txn) | AfterSync::ReadOnlyVote(txn)) = action else { continue };
            assert!(self.unsynced_ends.contains_key(txn), "the unsynced end of {txn} was dropped");
            announcements += 1;
        }
        assert_eq!(self.unsynced_ends.len(), announcements, "an end is never announced");
    }

    fn is_queued(&self, action: AfterSync) -> bool {
        self.after_sync.iter().any(|(_, queued)| *queued == action)
    }

    /// Only the first timer is visible, so a missing one shows once the others have run out.
    fn wakes_within_backoff(&self) -> bool {
        self.agenda.deadline().unwrap_or(Time::MAX) <= self.clock.latest() + self.backoff(u32::MAX)
    }
}
