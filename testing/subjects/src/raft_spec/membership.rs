//! Membership changes (§6; thesis §4). In joint consensus, a quorum is a majority of the old voters and a
//! majority of the new ones.

use quorate_machine::{NodeId, Seed, Time};
use quorate_raft::{
    Builder, ClusterId, Config, Identity, Image, Index, LogId, Members, Peer, Snapshot, Stage, WalId,
};

use super::{Checked, Node, Spec, Step, rule};

impl Spec {
    /// A leader appends a membership at `index`.
    pub(super) fn change_membership(&self, node: &Node, step: &Step<'_>, index: Index) -> Checked {
        let log = self.logs.of_leader(node.term);
        let new = step.raft.members();
        rule("a membership takes effect when it is appended", new.at() == index)?;

        let old = self.logs.members(log);
        let committed = self.logs.entry(log, step.status.committed).unwrap_or_default();
        rule(
            "a leader commits an entry of its term before a membership change",
            committed.term == node.term,
        )?;

        let is_last_committed = old.is_none_or(|old| old.at() <= committed.index);
        rule("a membership is committed before the next one is appended", is_last_committed)?;

        self.name_wals(log, new, step)?;

        let before = self.voters(log);
        let after = new.voters();
        let enters_joint = !before.is_joint() && after.is_joint();
        let leaves_joint = before.is_joint() && !after.is_joint();
        let is_allowed = if enters_joint {
            // The new voters must be those that the previous membership has announced as its target.
            let is_announced = old.is_some_and(|old| after.incoming().eq(old.target()));
            is_announced && after.outgoing().eq(before.incoming())
        } else if leaves_joint {
            after.incoming().eq(before.incoming())
        } else {
            after == before
        };

        rule("voters change only through joint consensus", is_allowed)
    }

    pub(super) fn check_membership(&self, node: &mut Node, step: &Step<'_>) -> Checked {
        let own_id = step.status.id;
        let members = step.raft.members();
        let is_initial = self.member(LogId::ZERO, own_id) == Some(step.own)
            && step.raft.identity().stage == Stage::Admitted;
        rule(
            "a node uses the last membership in its log",
            self.is_membership_of(node.log, members, is_initial),
        )?;

        let Some(snapshot) = &step.disk.snapshot else { return Ok(()) };
        let is_checked = snapshot.last == node.snapshot_on_disk;
        if is_checked {
            return Ok(());
        }

        node.snapshot_on_disk = snapshot.last;
        let is_right = self
            .members_in(snapshot, own_id)
            .is_some_and(|stored| self.is_membership_of(snapshot.last, &stored, is_initial));
        rule("a snapshot has the membership as of its last entry", is_right)
    }

    /// Whether `members` is the membership that a node must use with this log.
    fn is_membership_of(&self, log: LogId, members: &Members, is_initial: bool) -> bool {
        match self.logs.members(log) {
            Some(last) => members == last,
            // A joining node knows only its contacts.
            None if !is_initial => members.at() == Index::ZERO,
            None => members.at() == Index::ZERO && *members.voters() == self.initial_voters,
        }
    }

    /// The membership of a node that has only this snapshot.
    fn members_in(&self, snapshot: &Snapshot, node: NodeId) -> Option<Members> {
        let base = snapshot.last;
        let snapshot = Some(snapshot.clone());
        let own = Peer { node, wal: WalId::ZERO };
        let identity =
            Some(Identity { own, stage: Stage::Admitted, cluster: ClusterId::ZERO, initial: Vec::new() });
        let image =
            Image { identity, term: base.term, base, committed: base.index, snapshot, ..Image::default() };
        let config = Config::new(node, self.initial_voters.clone());
        Some(Builder::from(config).start(image, Seed::from_parts(0, 0), Time::ZERO).ok()?.members().clone())
    }
}
