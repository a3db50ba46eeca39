//! Leader election (§5.2, §5.4.1).

use quorate_machine::NodeId;
use quorate_raft::{Body, Image, Message, Peer, Record, Term};

use super::{Checked, InTerm, Node, Output, Spec, Step, rule};

impl InTerm {
    pub(super) fn count_vote(&mut self, from: Peer, body: &Body) {
        if matches!(body, Body::Voted { granted: true }) {
            self.votes.push(from);
        }
    }
}

impl Spec {
    /// A candidate becomes the leader.
    pub(super) fn elect(&mut self, node: &Node, step: &Step<'_>) -> Checked {
        let own_id = step.status.id;
        let term = node.term;
        rule("a leader's own vote is on disk", has_vote(step.disk, term, own_id))?;

        let has_voted = |voter| voter == step.own || node.in_term.votes.contains(&voter);
        rule("a leader has the votes of a quorum", self.has_quorum(node.log, has_voted))?;
        rule("Election Safety", !self.logs.terms.contains_key(&term))?;

        let mut earlier = self.logs.terms.range(..term);
        rule(
            "Leader Completeness",
            earlier.all(|(_, branch)| self.logs.contains(node.log, branch.committed)),
        )?;
        self.logs.begin_term(term, step.own, node.log);
        Ok(())
    }

    pub(super) fn election_output(&mut self, node: &Node, step: &Step<'_>, output: &Output<'_>) -> Checked {
        match *output {
            Output::Persist(Record::Vote { term, vote: Some(candidate) }) if *candidate != step.status.id => {
                let is_up_to_date = step.received.is_some_and(|(from, request)| {
                    from.node == *candidate
                        && request.term == *term
                        && matches!(request.body, Body::Vote { last } if last >= node.log)
                });
                rule("a vote goes to a candidate whose log is at least as up to date", is_up_to_date)
            }
            Output::Send(_, Message { term, body: Body::Vote { last }, .. }) => {
                rule("a candidate names its last entry", *last == node.log)?;
                self.vote(step, *term, step.own)
            }
            Output::Send(to, Message { term, body: Body::Voted { granted: true }, .. }) => {
                self.vote(step, *term, to)
            }
            _ => Ok(()),
        }
    }

    fn vote(&mut self, step: &Step<'_>, term: Term, candidate: Peer) -> Checked {
        let first = *self.votes.entry((term, step.own)).or_insert(candidate);
        rule("a node votes once per term", first == candidate)
    }
}

/// Whether a node with this disk can vote for no other candidate in this term.
pub(crate) fn has_vote(disk: &Image, term: Term, candidate: NodeId) -> bool {
    let has_voted = disk.term == term && disk.vote == Some(candidate);
    has_voted || disk.term > term
}
