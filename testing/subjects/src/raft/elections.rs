//! How terms begin, and which votes are allowed.

use std::collections::BTreeSet;

use litemap::LiteMap;
use quorate_machine::{Effect, NodeId};
use quorate_raft::{Body, Event, LogId, Record, Role, Term};
use quorate_sim::{Invariant, Step, View};

use super::{Cluster, cluster::events};

pub(super) fn all() -> Vec<Box<dyn Invariant<Cluster>>> {
    vec![Box::new(VotesNeedCurrentLogs::default()), Box::new(TermsHaveCandidates::default())]
}

/// A node votes only for a candidate that has asked for it and whose log is at least as up to date as its own
/// (Raft §5.4.1). The same holds for a PreVote (thesis §9.6).
#[derive(Default)]
struct VotesNeedCurrentLogs(
    /// The last log entry that each candidate has named in its requests, by kind, candidate and term.
    LiteMap<(RequestKind, NodeId, Term), LogId>,
);

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum RequestKind {
    PreVote,
    Vote,
}

impl Invariant<Cluster> for VotesNeedCurrentLogs {
    fn name(&self) -> &'static str {
        "votes are deserved"
    }

    fn after(&mut self, view: &View<'_, Cluster>, step: &Step<'_, Cluster>) -> Result<(), String> {
        for effect in step.effects {
            // Note the requests, and continue below only with the votes that this node grants.
            let (kind, candidate, term) = match effect {
                Effect::Send { message, to } => match message.body {
                    Body::PreVote { last } => {
                        self.record_request(RequestKind::PreVote, step.node, message.term, last);
                        continue;
                    }
                    Body::Vote { last } => {
                        self.record_request(RequestKind::Vote, step.node, message.term, last);
                        continue;
                    }
                    Body::PreVoted { granted: true, .. } => (RequestKind::PreVote, *to, message.term),
                    _ => continue,
                },
                // Check this when the node decides. By the time it sends the vote, its log may have grown.
                Effect::Persist { record: Record::Vote { term, vote: Some(candidate) }, .. }
                    if *candidate != step.node =>
                {
                    (RequestKind::Vote, *candidate, *term)
                }
                Effect::Persist { .. } | Effect::Emit(_) => continue,
            };

            let own_last =
                view.node(step.node).and_then(|node| node.machine()).map(|raft| raft.status().last);
            let candidate_last = self.0.get(&(kind, candidate, term)).copied();
            if candidate_last < own_last {
                let node = step.node;
                return Err(format!(
                    "{node}, at {own_last:?}, is for {candidate}, at {candidate_last:?}, in {term:?}"
                ));
            }
        }
        Ok(())
    }
}

impl VotesNeedCurrentLogs {
    fn record_request(&mut self, kind: RequestKind, candidate: NodeId, term: Term, last: LogId) {
        let latest = self.0.entry((kind, candidate, term)).or_insert(last);
        *latest = last.max(*latest);
    }
}

/// Every term was started by a candidate whose PreVote a quorum had granted (thesis §9.6). Nothing else
/// increases the term.
#[derive(Default)]
struct TermsHaveCandidates(
    /// The terms in which some node was a candidate.
    BTreeSet<Term>,
);

impl Invariant<Cluster> for TermsHaveCandidates {
    fn name(&self) -> &'static str {
        "terms have candidates"
    }

    fn after(&mut self, view: &View<'_, Cluster>, step: &Step<'_, Cluster>) -> Result<(), String> {
        for event in events(step) {
            if let Event::Role { role: Role::Candidate, term, .. } = event {
                self.0.insert(*term);
            }
        }

        let Some(raft) = view.node(step.node).and_then(|node| node.machine()) else { return Ok(()) };
        let term = raft.status().term;
        if term == Term(0) || self.0.contains(&term) {
            return Ok(());
        }
        Err(format!("{} is in {term:?}, in which nobody stood", step.node))
    }
}
