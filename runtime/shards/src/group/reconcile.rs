//! At each heartbeat, a leader compares its group with the directory and takes the next step toward the
//! desired state. It keeps no state for that, so its successor continues where it stopped, and a lost message
//! is simply sent again.

use std::mem;

use bytes::Bytes;
use quorate_machine::{NodeId, Tag, Time};
use quorate_raft::{Change, Command as RaftCommand, Index, identity::ClusterId};
use quorate_replica::{Encoding, Unreadable};

use super::{Event, Group, Out};
use crate::{
    Settings,
    directory::{Edit, Stage, Table},
    id::{DIRECTORY, GroupId, Member},
    replicated_state::{Entry, Target},
    request::Request,
    state::encode,
};

/// How many election timeouts pass between two attempts to transfer leadership.
const TRANSFER_INTERVAL_TIMEOUTS: u32 = 5;

/// A step toward the desired state.
pub(super) enum Action {
    Propose(Entry),
    Send(GroupId, Request),
    /// Starts a membership change.
    ChangeVoters(Vec<NodeId>),
    TransferLeadership(Member),
}

#[derive(Clone)]
pub(super) struct Schedule {
    pub(super) due_at: Time,
    /// The next actions wait until this entry is applied, so that none is proposed twice, and a successor
    /// must have it. It is the end of the log after the latest actions, or `applied_before` if that is later.
    barrier: Index,
    /// What was applied at the previous heartbeat. A follower that lacks it is too far behind to lead.
    applied_before: Index,
    /// The earliest time for the next leadership transfer. Writes block during one, so attempts are rare.
    next_transfer_at: Time,
}

impl Schedule {
    pub(super) fn new(now: Time, settings: &Settings) -> Self {
        Self {
            due_at: now,
            barrier: Index::ZERO,
            applied_before: Index::ZERO,
            next_transfer_at: now + settings.election_timeout,
        }
    }
}

impl Group {
    pub(super) fn wake_leader(&mut self, out: &mut Out) -> Result<(), Unreadable> {
        self.wake_transactions(out)?;
        self.append_proposed();
        let now = self.clock.now();
        let Some(leader) = &mut self.leader else { return Ok(()) };
        if now < leader.schedule.due_at {
            return Ok(());
        }

        leader.schedule.due_at = now + self.view.config.settings.heartbeat;
        let applied_before = mem::replace(&mut leader.schedule.applied_before, self.applied);
        leader.schedule.barrier = leader.schedule.barrier.max(applied_before);
        if self.applied < leader.schedule.barrier
            || leader.has_proposed()
            || self.raft.status().is_transferring
        {
            return Ok(());
        }

        let actions = self.actions();
        if actions.is_empty() {
            self.quiesce_if_idle(out);
            return Ok(());
        }

        for action in actions {
            self.perform(action, out);
            self.append_proposed();
        }

        if let Some(leader) = &mut self.leader {
            leader.work.has_served = true;
            leader.schedule.barrier = self.raft.status().last.index;
        }
        Ok(())
    }

    /// The next steps toward the desired state, for the directory or for a shard.
    pub(super) fn actions(&self) -> Vec<Action> {
        let actions = match self.table() {
            Some(table) => {
                [self.reconcile_plan(table), self.reconcile_stage(table), self.reconcile_voters(table)]
            }
            None => [
                self.reconcile_move(),
                self.reconcile_load(),
                self.reconcile_release().or_else(|| self.reconcile_sessions()),
            ],
        };
        actions.into_iter().chain([self.reconcile_leader()]).flatten().collect()
    }

    fn reconcile_plan(&self, table: &Table) -> Option<Action> {
        let config = &self.view.config;
        let with_address = |node: &NodeId| (*node, config.nodes.get(node).cloned().unwrap_or_default());
        // A cluster with the id zero stores its values by position.
        let is_old = self.raft.identity().cluster == ClusterId::ZERO;
        let encoding = if is_old { Encoding::Positions } else { config.encoding };

        let edit = table
            .note_unreachable(|node| !self.view.reaches(*node))
            .or_else(|| {
                table.plan(&config.settings, &self.founders.iter().map(with_address).collect(), encoding)
            })
            .or_else(|| table.revert_blocking_moves(|node| self.view.is_healthy(node)))?;
        Some(Action::Propose(Entry::Edit(encode(&edit))))
    }

    /// A node has joined or left once Raft has committed the membership change.
    fn reconcile_stage(&self, table: &Table) -> Option<Action> {
        if !self.raft.are_members_settled() {
            return None;
        }

        let is_voter = |node: &NodeId| self.raft.members().voters().contains(*node);
        let joined = table.nodes_in(Stage::Joining).find(is_voter).map(Edit::Joined);
        let left = table.nodes_in(Stage::Drained).find(|node| !is_voter(node)).map(Edit::Left);
        let edit = joined.or(left)?;
        Some(Action::Propose(Entry::Edit(encode(&edit))))
    }

    /// All nodes vote in the directory, except unreachable joining nodes: Raft would wait for them.
    fn reconcile_voters(&self, table: &Table) -> Option<Action> {
        table.layout?; // the cluster is not bootstrapped yet

        let voters = table.nodes.iter().filter(|(node, record)| match record.stage {
            Stage::Joining => self.view.reaches(**node) || self.raft.members().voters().contains(**node),
            Stage::Active | Stage::Leaving => true,
            Stage::Drained => false,
        });
        self.change_voters_to(voters.map(|(node, _)| *node).collect())
    }

    /// The target goes through the group's own log first. Otherwise a leader with an outdated table could
    /// move the group back to replicas that are being deleted.
    fn reconcile_move(&self) -> Option<Action> {
        let wanted = self.view.table.parts.get(&self.id)?;
        let Target { generation, replicas: target } = &self.replicated.target;
        if wanted.generation > *generation {
            return Some(Action::Propose(Entry::Move(wanted.generation, wanted.target.clone())));
        }
        if wanted.generation < *generation || wanted.outgoing.is_none() {
            return None;
        }

        let voters = target.iter().map(|replica| replica.in_raft()).collect();
        if let Some(change) = self.change_voters_to(voters) {
            return Some(change);
        }
        Some(report(&Edit::Moved { part: self.id, generation: *generation }))
    }

    /// Returns `None` once a membership with exactly these voters is committed.
    fn change_voters_to(&self, mut voters: Vec<NodeId>) -> Option<Action> {
        voters.sort();
        let is_done = self.raft.members().target() == voters && self.raft.are_members_settled();
        (!is_done).then_some(Action::ChangeVoters(voters))
    }

    /// A new shard fetches its next chunk, or reports that it has loaded all.
    pub(super) fn reconcile_load(&self) -> Option<Action> {
        let (source, at) = self.view.table.parts.get(&self.id)?.source.as_ref()?;
        Some(match self.replicated.range.fetch(self.id, at) {
            Some(fetch) => Action::Send(*source, Request::Fetch(fetch)),
            None => report(&Edit::Loaded(self.id)),
        })
    }

    /// Drops the data that was set aside for a new shard, once that has loaded it.
    fn reconcile_release(&self) -> Option<Action> {
        let is_loaded = |new: &GroupId| {
            self.view.table.parts.get(new).is_some_and(|placement| placement.source.is_none())
        };
        self.replicated.range.outgoing().find(is_loaded).map(|new| Action::Propose(Entry::Release(new)))
    }

    /// Ends the sessions of removed nodes, which never confirm that they have received their last replies.
    fn reconcile_sessions(&self) -> Option<Action> {
        let removed = self.view.table.removed.iter();
        let ends: Vec<_> = removed.filter_map(|node| self.replicated.sessions.end_of(*node)).collect();
        (!ends.is_empty()).then_some(Action::Propose(Entry::Forget(ends)))
    }

    /// Transfers the leadership to the preferred leader.
    fn reconcile_leader(&self) -> Option<Action> {
        let wanted = self.view.leader_of(self.id).filter(|node| *node != self.member.node)?;
        // Writes would block while the transfer waits in a full link. A node that is stopping cannot wait.
        if self.view.is_congested(wanted) && !self.view.is_stopping() {
            return None;
        }

        let is_voter = |other: &Member| self.raft.members().voters().contains(other.in_raft());
        self.others().filter(is_voter).find(|other| other.node == wanted).map(Action::TransferLeadership)
    }

    pub(super) fn perform(&mut self, action: Action, out: &mut Out) {
        self.clock.resume();
        match action {
            Action::Propose(entry) => self.propose(&entry),
            Action::Send(to, request) => out.emit(Event::Request(to, request)),
            Action::ChangeVoters(voters) => self.start_membership_change(&voters),
            Action::TransferLeadership(successor) => self.transfer_leadership(successor.in_raft()),
        }
    }

    /// If Raft is busy with this change or an earlier one, the next heartbeat tries again.
    fn start_membership_change(&mut self, voters: &[NodeId]) {
        let before = self.raft.members().target();
        if before == voters {
            return;
        }

        let added = voters.iter().map(|&id| Change::AddVoter { id, address: Bytes::new() });
        let removed = before.into_iter().filter(|id| !voters.contains(id)).map(|id| Change::Remove { id });
        self.submit(Tag(0), RaftCommand::ChangeMembership(added.chain(removed).collect()));
    }

    fn transfer_leadership(&mut self, successor: NodeId) {
        let progress = self.progress_of(successor);
        let Some(leader) = &mut self.leader else { return };
        let Schedule { barrier, next_transfer_at, .. } = &mut leader.schedule;
        let now = self.clock.now();
        let keeps_up = progress.is_some_and(|peer| peer.is_responsive && peer.matched >= *barrier);
        if keeps_up && (*next_transfer_at <= now || self.view.is_stopping()) {
            *next_transfer_at = now + self.view.config.settings.election_timeout * TRANSFER_INTERVAL_TIMEOUTS;
            self.submit(Tag(0), RaftCommand::TransferLeadership(Some(successor)));
        }
    }
}

fn report(edit: &Edit) -> Action {
    Action::Send(DIRECTORY, Request::Report(encode(edit)))
}
