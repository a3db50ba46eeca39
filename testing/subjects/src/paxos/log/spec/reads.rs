//! Quorum reads. Each chosen entry is durable on a quorum of its epoch, so the highest answer of any quorum
//! covers it. If that quorum's epoch has ended, the answer covers the membership change, and the node asks
//! the new voters.

use std::collections::BTreeMap;

use litemap::LiteMap;
use quorate_machine::{NodeId, Tag};
use quorate_paxos::{identity::Peer, log::Index, synod::Ballot};

use super::{Checked, NodeStep, rule};

#[derive(Default)]
pub(super) struct Reads(LiteMap<Peer, Reader>);

/// The reads of one node.
#[derive(Default)]
struct Reader {
    /// The commands without an outcome.
    open: BTreeMap<Tag, Submission>,
    queries: BTreeMap<QueryId, Query>,
}

#[derive(Clone, Copy)]
struct Submission {
    /// The number of the step that submitted the command.
    step: u64,
    /// The end of the chosen log at that time.
    chosen: Index,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct QueryId {
    pub(super) incarnation: u64,
    pub(super) sequence: u64,
}

/// A node's request to the voters for the index that a read must wait for.
struct Query {
    /// The step that first sent it.
    began: u64,
    epoch: Index,
    answers: Vec<Answer>,
}

pub(super) struct Answer {
    pub(super) from: NodeId,
    /// The ballot that the voter had promised.
    pub(super) promised: Ballot,
    /// The voter's [vote horizon](NodeStep::vote_horizon).
    pub(super) upto: Index,
}

impl NodeStep<'_> {
    fn reader(&mut self) -> &mut Reader {
        self.reads.0.entry(self.identity.own).or_default()
    }

    pub(super) fn forget_reads(&mut self) {
        *self.reader() = Reader::default();
    }

    pub(super) fn submit(&mut self, tag: Tag) {
        let submitted = Submission { step: self.now, chosen: self.history.chosen.index };
        self.reader().open.insert(tag, submitted);
    }

    /// A command has its outcome. Forgets the queries that no other one can use.
    pub(super) fn finish(&mut self, tag: Tag) {
        let Reader { open, queries } = self.reader();
        open.remove(&tag);
        if !queries.is_empty() {
            let oldest = open.values().map(|submission| submission.step).min().unwrap_or(u64::MAX);
            queries.retain(|_, query| query.began >= oldest);
        }
    }

    /// The last index at which this node may have helped to choose an entry.
    fn vote_horizon(&self) -> Index {
        self.durable().max(self.node.committed)
    }

    /// The node asks the voters, and gives the first answer itself.
    pub(super) fn query(&mut self, query_id: QueryId) -> Checked {
        self.use_incarnation(query_id.incarnation)?;
        let own = Answer { from: self.id, promised: self.state().promised, upto: self.vote_horizon() };
        let began = self.now;
        let epoch = self.node.epoch;
        self.reader().queries.entry(query_id).or_insert_with(|| Query { began, epoch, answers: vec![own] });
        Ok(())
    }

    pub(super) fn answer(&self, upto: Index) -> Checked {
        rule(self.is_voter(), "only voters answer reads")?;
        rule(upto >= self.vote_horizon(), "an answer covers the durable log and the commit index")
    }

    pub(super) fn receive_answer(&mut self, query_id: QueryId, answer: Answer) {
        if let Some(query) = self.reader().queries.get_mut(&query_id) {
            query.answers.push(answer);
        }
    }

    pub(super) fn serve_read(&mut self, tag: Tag, index: Index) -> Checked {
        let Submission { step: submitted, chosen } =
            *self.reader().open.get(&tag).ok_or("a read is served once")?;
        rule(self.is_voter(), "only voters serve reads")?;

        let queries =
            self.reads.0.get(&self.identity.own).into_iter().flat_map(|reader| reader.queries.values());
        let mut usable = queries.filter(|query| query.began >= submitted && query.epoch == self.node.epoch);
        let is_covered = |query: &Query| {
            self.voters().has_quorum(|id| {
                query.answers.iter().any(|answer| answer.from == id && self.required(answer) <= index)
            })
        };

        let is_confirmed = self.voters().len() == 1 || usable.any(is_covered);
        rule(is_confirmed, "a read covers the answers of a quorum of its epoch to a later query")?;
        rule(index >= chosen, "a read covers all that was chosen before it")?;
        rule(index <= self.node.delivered, "a read waits until its index is delivered")?;
        self.finish(tag);
        Ok(())
    }

    /// What a read must wait for because of this answer. If the reader has voted in a higher ballot, lower
    /// ones have chosen no more than the leader of that ballot has adopted.
    fn required(&self, answer: &Answer) -> Index {
        let vote = self.state().vote;
        let is_past = vote.epoch == self.node.epoch && answer.promised < vote.ballot;
        let branch = if is_past { self.history.branches.get(&vote.ballot) } else { None };
        branch.map_or(answer.upto, |branch| answer.upto.min(branch.adopted.index))
    }
}
