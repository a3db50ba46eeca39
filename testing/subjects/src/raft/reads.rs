//! Which leaders may answer a read, and when.

use litemap::LiteMap;
use quorate_machine::{Effect, NodeId, Tag, Time};
use quorate_quorum::Voters;
use quorate_raft::{Body, Event, Role, Term};
use quorate_sim::{Invariant, Node, Step, StepKind, Subject, View};

use super::{Cluster, api::uses_leases, cluster::events};
use crate::plans::ELECTION_TIMEOUT;

pub(super) fn all() -> Vec<Box<dyn Invariant<Cluster>>> {
    vec![Box::new(DeposedLeadersServeNoReads::default()), Box::new(ReadsAreConfirmed::default())]
}

/// No leader answers a read if it was replaced before the read was asked (thesis §6.4, step 3). The next
/// leader has rarely acknowledged a write by then, so that the clients rarely see the difference.
#[derive(Default)]
struct DeposedLeadersServeNoReads {
    latest: Term,
    /// The latest term when each unanswered command was submitted.
    pending: LiteMap<Tag, Term>,
}

impl Invariant<Cluster> for DeposedLeadersServeNoReads {
    fn name(&self) -> &'static str {
        "old leaders are silent"
    }

    fn after(&mut self, view: &View<'_, Cluster>, step: &Step<'_, Cluster>) -> Result<(), String> {
        if let StepKind::Submit(tag) = step.kind {
            self.pending.insert(tag, self.latest);
        }

        // The term of the leader that answered, or a later one.
        let term = view.node(step.node).and_then(Node::machine).map_or(Term(0), |raft| raft.status().term);
        for event in events(step) {
            if let Event::Role { role: Role::Leader, term, .. } = event {
                self.latest = self.latest.max(*term);
            }
            let Some(submitted_in) = Cluster.tag_of(event).and_then(|tag| self.pending.remove(&tag)) else {
                continue;
            };
            if matches!(event, Event::Readable { .. }) && term < submitted_in {
                return Err(format!("{} answers a read in {term:?}, asked in {submitted_in:?}", step.node));
            }
        }

        Ok(())
    }
}

/// A leader answers a read only after a quorum has answered a round of messages that began after the read
/// arrived (thesis §6.4, step 3), or with leases less than a lease before that. This checks the rule itself,
/// because an early answer is wrong only after many coincidences.
#[derive(Default)]
struct ReadsAreConfirmed {
    /// The rounds that each leader has announced, and when.
    opened: LiteMap<(NodeId, Term), Vec<(u64, Time)>>,
    /// The latest round that each other node has answered.
    answered: LiteMap<(NodeId, Term, NodeId), u64>,
    /// The latest round that a quorum of each leader's voters has answered, while they were its voters.
    confirmed: LiteMap<(NodeId, Term), Option<u64>>,
    /// The latest round that is too old for each read of a leader.
    pending: LiteMap<Tag, (Term, Option<u64>)>,
}

impl Invariant<Cluster> for ReadsAreConfirmed {
    fn name(&self) -> &'static str {
        "reads are confirmed"
    }

    fn after(&mut self, view: &View<'_, Cluster>, step: &Step<'_, Cluster>) -> Result<(), String> {
        let leader = step.node;
        let raft = view.node(leader).and_then(Node::machine).filter(|raft| raft.role() == Role::Leader);
        let term = raft.map(|raft| raft.status().term);
        if let (StepKind::Submit(tag), Some(term)) = (step.kind, term) {
            let has_leases = uses_leases(view.plan());
            let mut opened = self.opened.get(&(leader, term)).into_iter().flatten().rev();
            let too_old =
                opened.find(|(_, at)| !has_leases || step.local.since(*at) >= ELECTION_TIMEOUT / 4 * 3);
            self.pending.insert(tag, (term, too_old.map(|(round, _)| *round)));
        }

        self.record_rounds(step);
        if let Some((raft, term)) = raft.zip(term) {
            self.confirm(leader, term, raft.members().voters());
        }

        for event in events(step) {
            if let Event::Proposed { tag, .. }
            | Event::Refused { tag, .. }
            | Event::Unknown { tag }
            | Event::Compacted { tag, .. } = event
            {
                self.pending.remove(tag);
            }

            let Event::Readable { tag, .. } = event else { continue };
            let Some((read_term, before)) =
                self.pending.remove(tag).filter(|(read_term, _)| Some(*read_term) == term)
            else {
                continue;
            };

            if self.confirmed.get(&(leader, read_term)).copied().flatten() <= before {
                return Err(format!("{leader} answers {tag:?} with nothing newer than round {before:?}"));
            }
        }

        Ok(())
    }
}

impl ReadsAreConfirmed {
    fn confirm(&mut self, leader: NodeId, term: Term, voters: &Voters) {
        // The only voter confirms a round that it has not announced.
        let latest = self.opened.get(&(leader, term)).and_then(|opened| opened.last());
        let own = Some(latest.map_or(0, |(round, _)| round + 1));
        let answered = |id| if id == leader { own } else { self.answered.get(&(leader, term, id)).copied() };
        let round = voters.committed(answered);
        let confirmed = self.confirmed.entry((leader, term)).or_default();
        *confirmed = round.max(*confirmed);
    }

    fn record_rounds(&mut self, step: &Step<'_, Cluster>) {
        for effect in step.effects {
            let Effect::Send { to, message } = effect else { continue };
            match message.body {
                Body::Append { round, .. } | Body::Snapshot { round, .. } => {
                    let opened = self.opened.entry((step.node, message.term)).or_default();
                    if opened.last().is_none_or(|(latest, _)| *latest < round) {
                        let old = opened.partition_point(|(_, at)| step.local.since(*at) >= ELECTION_TIMEOUT);
                        opened.drain(..old.saturating_sub(1));
                        opened.push((round, step.local));
                    }
                }
                Body::Appended { round, .. }
                | Body::Rejected { round, .. }
                | Body::Received { round, .. } => {
                    let latest = self.answered.entry((*to, message.term, step.node)).or_default();
                    *latest = round.max(*latest);
                }
                _ => {}
            }
        }
    }
}
