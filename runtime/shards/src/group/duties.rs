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
    content::{Entry, Target},
    directory::{Edit, Stage, Table},
    id::{DIRECTORY, GroupId, Member},
    request::Request,
    state::encode,
};

pub(super) enum Duty {
    Propose(Entry),
    Send(GroupId, Request),
    /// Change Raft's voters to these.
    Change(Vec<NodeId>),
    HandOver(Member),
}

#[derive(Clone)]
pub(super) struct Schedule {
    pub(super) due_at: Time,
    /// The end of the log after the latest duties. The next duties wait until it is applied, so that none is
    /// proposed twice.
    done_upto: Index,
    /// What was applied at the previous heartbeat. A follower that lacks it is too far behind to lead.
    applied_before: Index,
    /// The earliest time for the next leadership transfer. Writes block during one, so attempts are rare.
    hands_over_at: Time,
}

impl Schedule {
    pub(super) fn new(now: Time, settings: &Settings) -> Self {
        Self {
            due_at: now,
            done_upto: Index::ZERO,
            applied_before: Index::ZERO,
            hands_over_at: now + settings.election_timeout,
        }
    }
}

impl Group {
    pub(super) fn wake_leader(&mut self, out: &mut Out) -> Result<(), Unreadable> {
        self.wake_transactions(out)?;
        self.append_proposed();
        let now = self.pace.now();
        let Some(leader) = self.leader.as_mut().filter(|it| it.schedule.due_at <= now) else { return Ok(()) };
        leader.schedule.due_at = now + self.view.config.settings.heartbeat;
        let applied_before = mem::replace(&mut leader.schedule.applied_before, self.applied);
        leader.schedule.done_upto = leader.schedule.done_upto.max(applied_before);
        if self.applied < leader.schedule.done_upto || leader.has_proposed() || self.raft.is_handing_over() {
            return Ok(());
        }
        let duties = self.duties();
        if duties.is_empty() {
            self.rest_if_idle(out);
            return Ok(());
        }
        for duty in duties {
            self.perform(duty, out);
            self.append_proposed();
        }
        if let Some(leader) = &mut self.leader {
            leader.work.has_served = true;
            leader.schedule.done_upto = self.raft.status().last.index;
        }
        Ok(())
    }

    pub(super) fn duties(&self) -> Vec<Duty> {
        let duties = match self.table() {
            Some(table) => [self.plan_duty(table), self.stage_duty(table), self.voters_duty(table)],
            None => [self.move_duty(), self.load_duty(), self.release_duty().or_else(|| self.forget_duty())],
        };
        duties.into_iter().chain([self.hand_over_duty()]).flatten().collect()
    }

    fn plan_duty(&self, table: &Table) -> Option<Duty> {
        let config = &self.view.config;
        let address = |node: &NodeId| (*node, config.nodes.get(node).cloned().unwrap_or_default());
        let edit = table
            .note_silent(|node| !self.view.reaches(*node))
            .or_else(|| table.plan(&config.settings, &self.founders.iter().map(address).collect()))
            .or_else(|| table.revert_blocking_moves(|node| self.view.is_healthy(node)))?;
        Some(Duty::Propose(Entry::Edit(encode(&edit))))
    }

    /// A node has joined or left once Raft has committed the membership change.
    fn stage_duty(&self, table: &Table) -> Option<Duty> {
        let votes = |node: &NodeId| self.raft.members().voters().contains(*node);
        let joined = table.nodes_in(Stage::Joining).find(votes).map(Edit::Joined);
        let edit = joined.or(table.nodes_in(Stage::Drained).find(|node| !votes(node)).map(Edit::Left))?;
        self.raft.are_members_settled().then(|| Duty::Propose(Entry::Edit(encode(&edit))))
    }

    /// All nodes vote in the directory, except unreachable joining nodes: Raft would wait for them.
    fn voters_duty(&self, table: &Table) -> Option<Duty> {
        table.layout?;
        let voters = table.nodes.iter().filter(|(node, listed)| match listed.stage {
            Stage::Joining => self.view.reaches(**node) || self.raft.members().voters().contains(**node),
            Stage::Active | Stage::Leaving => true,
            Stage::Drained => false,
        });
        self.change_duty(voters.map(|(node, _)| *node).collect())
    }

    /// The target goes through the group's own log first. Otherwise a leader with an outdated table could
    /// move the group back to replicas that are being deleted.
    fn move_duty(&self) -> Option<Duty> {
        let (wanted, Target { generation, replicas: target }) =
            (self.view.table.parts.get(&self.id)?, &self.content.target);
        if wanted.generation > *generation {
            return Some(Duty::Propose(Entry::Move(wanted.generation, wanted.target.clone())));
        }
        if wanted.generation < *generation || wanted.outgoing.is_none() {
            return None;
        }
        let moved = || Some(report(&Edit::Moved { part: self.id, generation: *generation }));
        self.change_duty(target.iter().map(|copy| copy.in_raft()).collect()).or_else(moved)
    }

    /// `None` once a membership with exactly these voters is committed.
    fn change_duty(&self, mut voters: Vec<NodeId>) -> Option<Duty> {
        voters.sort();
        let is_done = self.raft.members().target() == voters && self.raft.are_members_settled();
        (!is_done).then_some(Duty::Change(voters))
    }

    pub(super) fn load_duty(&self) -> Option<Duty> {
        let (source, at) = self.view.table.parts.get(&self.id)?.source.as_ref()?;
        Some(match self.content.range.fetch(self.id, at) {
            Some(fetch) => Duty::Send(*source, Request::Fetch(fetch)),
            None => report(&Edit::Loaded(self.id)),
        })
    }

    fn release_duty(&self) -> Option<Duty> {
        let is_loaded = |new: &GroupId| self.view.table.parts.get(new).is_some_and(|it| it.source.is_none());
        self.content.range.outgoing().find(is_loaded).map(|new| Duty::Propose(Entry::Release(new)))
    }

    /// A removed node never confirms that it has received its last replies.
    fn forget_duty(&self) -> Option<Duty> {
        let removed = self.view.table.removed.iter();
        let ends: Vec<_> = removed.filter_map(|node| self.content.sessions.end_of(*node)).collect();
        (!ends.is_empty()).then_some(Duty::Propose(Entry::Forget(ends)))
    }

    fn hand_over_duty(&self) -> Option<Duty> {
        let wanted = self.view.leader_of(self.id).filter(|node| *node != self.member.node)?;
        let votes = |other: &Member| self.raft.members().voters().contains(other.in_raft());
        self.others().filter(votes).find(|other| other.node == wanted).map(Duty::HandOver)
    }

    pub(super) fn perform(&mut self, duty: Duty, out: &mut Out) {
        self.pace.resume();
        match duty {
            Duty::Propose(entry) => self.propose(&entry),
            Duty::Send(to, request) => out.emit(Event::Request(to, request)),
            Duty::Change(voters) => drop(self.change(&voters)),
            Duty::HandOver(successor) => self.hand_over(successor.in_raft()),
        }
    }

    /// `None` if Raft is busy with this change or an earlier one.
    fn change(&mut self, voters: &[NodeId]) -> Option<()> {
        let mut members = self.raft.members().clone();
        let before = Some(members.target()).filter(|before| before != voters)?;
        for new in voters {
            members = members.add(*new, Bytes::new()).ok()?;
        }
        for old in before.into_iter().filter(|old| !voters.contains(old)) {
            members = members.remove(old).ok()?;
        }
        self.raft.change(self.pace.now(), Tag(0), members).ok()
    }

    fn hand_over(&mut self, successor: NodeId) {
        let Some(Schedule { done_upto, hands_over_at, .. }) = self.leader.as_mut().map(|it| &mut it.schedule)
        else {
            return;
        };
        let now = self.pace.now();
        let keeps_up = self.raft.hears(successor) && self.raft.copied_by(successor) >= Some(*done_upto);
        if keeps_up && (*hands_over_at <= now || self.view.is_stopping()) {
            *hands_over_at = now + self.view.config.settings.election_timeout * 5;
            self.raft.hand_over_to(now, successor);
        }
    }
}

fn report(edit: &Edit) -> Duty {
    Duty::Send(DIRECTORY, Request::Report(encode(edit)))
}
