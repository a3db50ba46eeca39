//! At each heartbeat, a leader compares its group with the directory and takes the next step toward the
//! desired state. It keeps no state for that, so its successor continues where it stopped, and a lost message
//! is simply sent again.

use std::mem;

use bytes::Bytes;
use quorate_machine::{NodeId, Tag, Time};
use quorate_raft::Index;
use quorate_replica::Unreadable;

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
    /// Changes Raft's voters to these.
    Change(Vec<NodeId>),
    TransferLeadership(Member),
}

#[derive(Clone)]
pub(super) struct Schedule {
    pub(super) due_at: Time,
    /// The end of the log after the latest actions. The next actions wait until it is applied, so that none
    /// is proposed twice.
    done_upto: Index,
    /// What was applied at the previous heartbeat. A follower that lacks it is too far behind to lead.
    applied_before: Index,
    /// The earliest time for the next leadership transfer. Writes block during one, so attempts are rare.
    transfers_at: Time,
}

impl Schedule {
    pub(super) fn new(now: Time, settings: &Settings) -> Self {
        Self {
            due_at: now,
            done_upto: Index::ZERO,
            applied_before: Index::ZERO,
            transfers_at: now + settings.election_timeout,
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
        leader.schedule.done_upto = leader.schedule.done_upto.max(applied_before);
        if self.applied < leader.schedule.done_upto || leader.has_proposed() || self.raft.is_handing_over() {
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
            leader.schedule.done_upto = self.raft.status().last.index;
        }
        Ok(())
    }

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
        let address = |node: &NodeId| (*node, config.nodes.get(node).cloned().unwrap_or_default());
        let edit = table
            .note_unreachable(|node| !self.view.reaches(*node))
            .or_else(|| table.plan(&config.settings, &self.founders.iter().map(address).collect()))
            .or_else(|| table.revert_blocking_moves(|node| self.view.is_healthy(node)))?;
        Some(Action::Propose(Entry::Edit(encode(&edit))))
    }

    /// A node has joined or left once Raft has committed the membership change.
    fn reconcile_stage(&self, table: &Table) -> Option<Action> {
        let is_voter = |node: &NodeId| self.raft.members().voters().contains(*node);
        let joined = table.nodes_in(Stage::Joining).find(is_voter).map(Edit::Joined);
        let edit = joined.or(table.nodes_in(Stage::Drained).find(|node| !is_voter(node)).map(Edit::Left))?;
        self.raft.are_members_settled().then(|| Action::Propose(Entry::Edit(encode(&edit))))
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
        let moved = || Some(report(&Edit::Moved { part: self.id, generation: *generation }));
        self.change_voters_to(target.iter().map(|replica| replica.in_raft()).collect()).or_else(moved)
    }

    /// Returns `None` once a membership with exactly these voters is committed.
    fn change_voters_to(&self, mut voters: Vec<NodeId>) -> Option<Action> {
        voters.sort();
        let is_done = self.raft.members().target() == voters && self.raft.are_members_settled();
        (!is_done).then_some(Action::Change(voters))
    }

    pub(super) fn reconcile_load(&self) -> Option<Action> {
        let (source, at) = self.view.table.parts.get(&self.id)?.source.as_ref()?;
        Some(match self.replicated.range.fetch(self.id, at) {
            Some(fetch) => Action::Send(*source, Request::Fetch(fetch)),
            None => report(&Edit::Loaded(self.id)),
        })
    }

    fn reconcile_release(&self) -> Option<Action> {
        let is_loaded = |new: &GroupId| {
            self.view.table.parts.get(new).is_some_and(|placement| placement.source.is_none())
        };
        self.replicated.range.outgoing().find(is_loaded).map(|new| Action::Propose(Entry::Release(new)))
    }

    /// A removed node never confirms that it has received its last replies.
    fn reconcile_sessions(&self) -> Option<Action> {
        let removed = self.view.table.removed.iter();
        let ends: Vec<_> = removed.filter_map(|node| self.replicated.sessions.end_of(*node)).collect();
        (!ends.is_empty()).then_some(Action::Propose(Entry::Forget(ends)))
    }

    fn reconcile_leader(&self) -> Option<Action> {
        let wanted = self.view.leader_of(self.id).filter(|node| *node != self.member.node)?;
        let is_voter = |other: &Member| self.raft.members().voters().contains(other.in_raft());
        self.others().filter(is_voter).find(|other| other.node == wanted).map(Action::TransferLeadership)
    }

    pub(super) fn perform(&mut self, action: Action, out: &mut Out) {
        self.clock.resume();
        match action {
            Action::Propose(entry) => self.propose(&entry),
            Action::Send(to, request) => out.emit(Event::Request(to, request)),
            Action::Change(voters) => drop(self.change(&voters)),
            Action::TransferLeadership(successor) => self.transfer_leadership(successor.in_raft()),
        }
    }

    /// Starts a membership change. Returns `None` if Raft is busy with this change or an earlier one.
    fn change(&mut self, voters: &[NodeId]) -> Option<()> {
        let mut members = self.raft.members().clone();
        let before = members.target();
        if before == voters {
            return None;
        }

        for new in voters {
            members = members.add(*new, Bytes::new()).ok()?;
        }
        for old in before.into_iter().filter(|old| !voters.contains(old)) {
            members = members.remove(old).ok()?;
        }
        self.raft.change(self.clock.now(), Tag(0), members).ok()
    }

    fn transfer_leadership(&mut self, successor: NodeId) {
        let Some(leader) = &mut self.leader else { return };
        let Schedule { done_upto, transfers_at, .. } = &mut leader.schedule;
        let now = self.clock.now();
        let keeps_up = self.raft.hears(successor) && self.raft.copied_by(successor) >= Some(*done_upto);
        if keeps_up && (*transfers_at <= now || self.view.is_stopping()) {
            *transfers_at = now + self.view.config.settings.election_timeout * TRANSFER_INTERVAL_TIMEOUTS;
            self.raft.hand_over_to(now, successor);
        }
    }
}

fn report(edit: &Edit) -> Action {
    Action::Send(DIRECTORY, Request::Report(encode(edit)))
}
