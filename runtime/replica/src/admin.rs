//! An operator's commands: a new cluster, the replacement of a lost write-ahead log (WAL), leadership transfer, the check
//! before a node is stopped, and log compaction.

use alloc::{
    collections::{BTreeMap, VecDeque},
    vec::Vec,
};

use quorate_machine::{Input, NodeId, Tag, Time};
use quorate_raft::{Command as RaftCommand, Index, Members, RaftNode, Refusal, Role};

use crate::{
    Event, Failure, Query, Replicated,
    compaction::deliverable,
    protocol::{Out, Protocol, earlier},
    ready::ReadyCheck,
    replacement::{Lost, Replacements, Step},
};

/// The commands that have no outcome yet.
#[derive(Clone, Debug, Default)]
pub(crate) struct Admin {
    /// The callers of [`Command::NewCluster`](crate::Command::NewCluster), by the tag of the command to Raft.
    pub(crate) new_clusters: BTreeMap<Tag, Tag>,
    pub(crate) replacements: Replacements,
    transfer: Option<Transfer>,
    /// In the order of their deadlines.
    checks: Vec<StopCheck>,
    /// In the order of their deadlines, and of their requests to Raft.
    pub(crate) ready_checks: VecDeque<ReadyCheck>,
    /// Callers that wait for a compaction, each with the index that Raft's snapshot must reach.
    compactions: Vec<(Tag, Index)>,
    /// The tag of the latest transfer to a successor that this node has chosen itself.
    own_transfer: Option<Tag>,
}

/// A caller's leadership transfer.
#[derive(Clone, Copy, Debug)]
struct Transfer {
    tag: Tag,
    /// The tag of the command to Raft.
    number: Tag,
}

#[derive(Clone, Copy, Debug)]
struct StopCheck {
    tag: Tag,
    node: NodeId,
    /// The end of the leader's log at the time of the command.
    last: Index,
    /// Only responses from then on count. An earlier one may come from a node that has just been stopped.
    since: Time,
    until: Time,
}

impl Admin {
    #[inline]
    pub(crate) fn deadline(&self) -> Option<Time> {
        let stop = self.checks.first().map(|check| check.until);
        let ready = self.ready_checks.front().map(|check| check.until);
        earlier(stop, ready)
    }

    pub(crate) fn is_transfer(&self, number: Tag) -> bool {
        self.transfer.is_some_and(|transfer| transfer.number == number) || self.own_transfer == Some(number)
    }

    pub(crate) fn has_compactions(&self) -> bool {
        !self.compactions.is_empty()
    }

    /// The tags of all callers.
    pub(crate) fn into_tags(self) -> impl Iterator<Item = Tag> {
        let stop_checks = self.checks.into_iter().map(|check| check.tag);
        let ready_checks = self.ready_checks.into_iter().map(|check| check.tag);
        let transfer = self.transfer.map(|transfer| transfer.tag);
        let compactions = self.compactions.into_iter().map(|(tag, _)| tag);
        stop_checks.chain(ready_checks).chain(transfer).chain(compactions)
    }
}

impl StopCheck {
    fn outcome(&self, now: Time, raft: &RaftNode) -> Option<Result<(), Failure>> {
        let status = raft.status();
        if status.role != Role::Leader {
            return Some(Err(rejection(Refusal::NotLeader { leader: status.leader })));
        }

        let is_ready = |id| {
            if id == status.id {
                return status.durable >= self.last;
            }
            let mut fresh = raft.progress().filter(|peer| peer.last_contact >= Some(self.since));
            fresh.any(|peer| peer.id == id && peer.matched >= self.last)
        };
        if self.leaves_quorum(raft.members(), is_ready) {
            return Some(Ok(()));
        }

        let is_hopeless = self.until <= now || !self.leaves_quorum(raft.members(), |_| true);
        if is_hopeless {
            return Some(Err(Failure::NeededForQuorum { node: self.node.0 }));
        }
        None
    }

    /// Whether the other ready nodes are a quorum, both now and after the membership change in progress.
    /// Joining nodes count for the latter, because the change waits until they are ready.
    fn leaves_quorum(&self, members: &Members, is_ready: impl Fn(NodeId) -> bool) -> bool {
        let voters = members.voters();
        let counts = |id| id != self.node && (is_ready(id) || !voters.contains(id));
        let target = members.target();
        let remaining = target.iter().filter(|id| counts(**id)).count();
        voters.has_quorum(counts) && remaining > target.len() / 2
    }
}

#[expect(clippy::wildcard_enum_match_arm, reason = "all other reasons are passed on")]
pub(crate) const fn rejection(refusal: Refusal) -> Failure {
    match refusal {
        Refusal::NotLeader { leader: Some(leader) } => Failure::NotLeader { leader: leader.0 },
        Refusal::NotLeader { leader: None } => Failure::NoLeader,
        Refusal::Busy => Failure::Busy,
        _ => Failure::Refused(refusal),
    }
}

fn outcome_event<R, A>(tag: Tag, outcome: Result<(), Failure>) -> Event<R, A> {
    match outcome {
        Ok(()) => Event::Done { tag },
        Err(failure) => Event::Failed { tag, failure },
    }
}

impl<S: Replicated, Q: Query<S::State>> Protocol<S, Q> {
    pub(crate) fn on_new_cluster(&mut self, now: Time, tag: Tag, out: &mut Out<S, Q>) {
        if self.admin.new_clusters.len() >= self.config.commands_max {
            out.emit(Event::Failed { tag, failure: Failure::Busy });
            return;
        }

        let number = self.next_number();
        self.admin.new_clusters.insert(number, tag);
        self.feed(now, Input::Submit { tag: number, command: RaftCommand::NewCluster }, out);
    }

    pub(crate) fn end_new_cluster(&mut self, number: Tag, outcome: Result<(), Failure>, out: &mut Out<S, Q>) {
        if let Some(tag) = self.admin.new_clusters.remove(&number) {
            out.emit(outcome_event(tag, outcome));
        }
    }

    pub(crate) fn on_replace_wal(&mut self, now: Time, tag: Tag, lost: Lost, out: &mut Out<S, Q>) {
        if self.admin.replacements.len() >= self.config.commands_max {
            out.emit(Event::Failed { tag, failure: Failure::Busy });
            return;
        }

        if let Err(failure) = self.admin.replacements.begin(now, tag, lost, &self.raft, &self.config.raft) {
            out.emit(Event::Failed { tag, failure });
        }
    }

    #[inline]
    pub(crate) fn advance_replacements(&mut self, now: Time, out: &mut Out<S, Q>) {
        while self.admin.replacements.deadline().is_some_and(|at| at <= now) {
            let number = self.next_number();
            match self.admin.replacements.next_step(now, number, &mut self.raft, &self.config.raft) {
                Step::Submit(command) => self.feed(now, Input::Submit { tag: number, command }, out),
                Step::End(tag, outcome) => out.emit(outcome_event(tag, outcome)),
                Step::Wait => {}
            }
        }
    }

    pub(crate) fn on_transfer(&mut self, now: Time, tag: Tag, to: Option<NodeId>, out: &mut Out<S, Q>) {
        let number = self.next_number();
        if self.admin.transfer.is_some() {
            let status = self.raft.status();
            let is_leader = status.role == Role::Leader;
            let refusal =
                if is_leader { Refusal::Busy } else { Refusal::NotLeader { leader: status.leader } };
            out.emit(Event::Failed { tag, failure: rejection(refusal) });
            return;
        }

        self.admin.transfer = Some(Transfer { tag, number });
        self.submit(now, number, RaftCommand::TransferLeadership(to), out);
    }

    /// Begins a leadership transfer whose outcome no caller waits for. Raft rejects it if this node does not lead, or
    /// another transfer is in progress.
    pub(crate) fn give_up_leadership(&mut self, now: Time, to: Option<NodeId>, out: &mut Out<S, Q>) {
        let number = self.next_number();
        if to.is_some() {
            self.admin.own_transfer = Some(number);
        }
        self.submit(now, number, RaftCommand::TransferLeadership(to), out);
    }

    /// A node that was asked to step down meanwhile now looks for any successor.
    pub(crate) fn on_transfer_timeout(&mut self, now: Time, number: Tag, out: &mut Out<S, Q>) {
        self.end_transfer(number, Err(Failure::TransferTimedOut), out);
        if self.changes.is_stepping_down() {
            self.give_up_leadership(now, None, out);
        }
    }

    pub(crate) fn end_transfer(&mut self, number: Tag, outcome: Result<(), Failure>, out: &mut Out<S, Q>) {
        if let Some(transfer) = self.admin.transfer.take_if(|transfer| transfer.number == number) {
            out.emit(outcome_event(transfer.tag, outcome));
        }
    }

    pub(crate) fn on_stop_check(&mut self, now: Time, tag: Tag, node: NodeId, out: &mut Out<S, Q>) {
        if self.admin.checks.len() >= self.config.commands_max {
            out.emit(Event::Failed { tag, failure: Failure::Busy });
            return;
        }
        if self.raft.role() == Role::Leader && !self.raft.members().addresses().contains_key(&node) {
            out.emit(Event::Failed { tag, failure: Failure::Refused(Refusal::NotAMember { node }) });
            return;
        }

        let since = now + self.config.raft.heartbeat;
        let last = self.raft.status().last.index;
        let until = since + self.config.raft.election_timeout;
        self.admin.checks.push(StopCheck { tag, node, last, since, until });
        self.report_admin(now, out);
    }

    /// Ends the checks that have an outcome.
    #[inline]
    pub(crate) fn report_admin(&mut self, now: Time, out: &mut Out<S, Q>) {
        if self.admin.deadline().is_some() {
            self.report_outcomes(now, out);
        }
    }

    #[cold]
    fn report_outcomes(&mut self, now: Time, out: &mut Out<S, Q>) {
        self.report_ready_checks(now, out);

        let Self { admin: Admin { checks, .. }, raft, .. } = self;
        checks.retain(|check| {
            let Some(outcome) = check.outcome(now, raft) else { return true };
            out.emit(outcome_event(check.tag, outcome));
            false
        });
    }

    pub(crate) fn on_compact(&mut self, tag: Tag, out: &mut Out<S, Q>) {
        if self.admin.compactions.len() >= self.config.commands_max {
            out.emit(Event::Failed { tag, failure: Failure::Busy });
            return;
        }

        if self.precedes_initial_state(deliverable(&self.raft)) {
            out.emit(outcome_event(tag, Ok(())));
            return;
        }

        // Raft removes all entries up to the marker of a persistent state machine.
        let limit = if self.kind.is_database() { self.replicated() } else { Index(u64::MAX) };
        self.admin.compactions.push((tag, deliverable(&self.raft).min(limit)));
        self.release_compactions(out);
        self.write_snapshot_if_due();
    }

    /// The index up to which no follower needs this node's log. It is of no use to one that is down and known
    /// to need a snapshot. A match index of zero is unknown.
    fn replicated(&self) -> Index {
        let first = self.raft.status().first;
        let needs_snapshot = |matched: Index| Index::ZERO < matched && matched.next() < first;
        let served = self.raft.progress().filter(|peer| peer.is_responsive || !needs_snapshot(peer.matched));
        served.map(|peer| peer.matched).min().unwrap_or(Index(u64::MAX))
    }

    /// The highest index that a caller wants compacted, and that a state with the log up to `applied` covers.
    pub(crate) fn compaction_due(&self, applied: Index) -> Option<Index> {
        if self.snapshots.is_compacting() {
            return None;
        }

        let is_due = |index: &Index| {
            let status = self.raft.status();
            status.snapshot.index < *index && *index <= applied.min(status.delivered)
        };
        let wanted = self.admin.compactions.iter().map(|(_, index)| *index);
        wanted.chain(self.migration.wanted_compaction()).filter(is_due).max()
    }

    /// Ends the compactions that Raft's snapshot covers.
    pub(crate) fn release_compactions(&mut self, out: &mut Out<S, Q>) {
        if self.admin.compactions.is_empty() || self.snapshots.is_compacting() {
            return;
        }

        let snapshot = self.raft.status().snapshot.index;
        let has_ended_any = self.end_compactions(snapshot, Ok(()), out);
        if has_ended_any {
            self.raft.trim_log(self.replicated());
        }
    }

    /// Ends the compactions up to this index, and returns whether there were any.
    pub(crate) fn end_compactions(
        &mut self,
        upto: Index,
        outcome: Result<(), Failure>,
        out: &mut Out<S, Q>,
    ) -> bool {
        let before = self.admin.compactions.len();
        self.admin.compactions.retain(|&(tag, index)| {
            if index <= upto {
                out.emit(outcome_event(tag, outcome));
            }
            index > upto
        });
        self.admin.compactions.len() < before
    }
}
