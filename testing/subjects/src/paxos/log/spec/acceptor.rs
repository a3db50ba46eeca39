//! The acceptor: phases 1b and 2b of *Paxos Made Simple* §2.2, with a log as the value.

use quorate_machine::NodeId;
use quorate_paxos::{
    log::{Entries, Index, LogId, Vote},
    synod::Ballot,
};
use quorate_sim::StepKind;

use super::{
    Checked, NodeStep,
    history::{Branch, ids},
    proposer::Report,
    rule,
};

impl NodeStep<'_> {
    /// Phase 1b: the node will vote in no lower ballot.
    pub(super) fn promise(&mut self, ballot: Ballot) -> Checked {
        rule(ballot > self.state().promised, "promises only rise")?;
        rule(self.is_voter(), "only voters promise")?;

        let is_requested = self.input == StepKind::Receive(ballot.node)
            && self.campaigns.contains_key(&self.in_epoch(ballot));
        rule(ballot.node == self.id || is_requested, "a promise goes to a candidate of the same epoch")?;

        let storage = &mut self.node.storage;
        storage.state.promised = ballot;
        storage.promised_log = storage.state.log.index;
        if ballot.node == self.id {
            self.begin_ballot(ballot);
        }
        Ok(())
    }

    /// Phase 1b: the response has the latest vote, and all of the log that the node may have acknowledged.
    pub(super) fn report(&mut self, to: NodeId, vote: Vote, last: Index) -> Checked {
        let state = self.state();
        let disk = self.disk();
        rule(to == state.promised.node, "a promise is sent to the owner of its ballot")?;
        rule(disk.promised == state.promised, "a promise is sent once it is durable")?;
        rule(
            vote == state.vote && vote == disk.vote,
            "a promise reports the latest vote, once it is durable",
        )?;
        rule(last >= self.node.storage.promised_log, "a promise reports the whole log")?;

        let log = if last <= self.durable() { self.entry(last) } else { None };
        let report = Report { vote, log: log.ok_or("a promise reports only durable entries")? };
        let promised = self.in_epoch(state.promised);
        if let Some(campaign) = self.campaigns.get_mut(&promised) {
            campaign.sent.push((self.id, report));
        }
        Ok(())
    }

    /// The node writes `entries` from `first` on. Returns the last index up to which its log is unchanged.
    pub(super) fn append(&mut self, first: Index, entries: &Entries, committed: Index) -> Checked<Index> {
        let before = self.state().log;
        rule(first <= before.index.next(), "a log has no gaps")?;
        rule(first > self.node.committed, "committed entries are never replaced")?;

        // A record without entries only updates the commit index. Otherwise a leader proposes, and others
        // accept.
        match (ids(first, entries).last(), self.node.leads) {
            (None, _) => rule(first > before.index, "only conflicting entries are replaced")?,
            (Some(_), Some(ballot)) => self.propose(ballot, first, entries)?,
            (Some(last), None) => self.accept(first, entries, last)?,
        }

        let state = &mut self.node.storage.state;
        state.log = ids(first, entries).last().unwrap_or(before);
        state.committed = state.committed.max(committed);
        rule(
            committed <= self.committed.min(state.log.index),
            "a recorded commit index covers chosen entries",
        )?;
        Ok(first.previous())
    }

    /// A node takes entries that are chosen, those of the leader of its promise, or those that it adopts.
    fn accept(&self, first: Index, entries: &Entries, last: LogId) -> Checked {
        let history = &*self.history;
        rule(ids(first, entries).all(|id| history.extends(last, id)), "entries come from one leader's log")?;

        let prev = history.prefix(last, first.previous());
        let continues = prev.is_some_and(|prev| self.holds(prev));
        rule(continues, "entries are appended only to the log that they continue")?;
        rule(self.entry(first) != history.prefix(last, first), "only conflicting entries are replaced")?;

        let is_proposed = self.leaders_branch().is_some_and(|branch| history.extends(branch.log, last));
        let is_learned = last.index <= self.committed && history.is_chosen(last);
        if is_proposed || is_learned {
            return Ok(());
        }

        rule(self.is_adopting(), "a node accepts entries only in its ballot")?;
        rule(self.is_from_best_vote(), "a candidate copies only the log of the best vote in a quorum")
    }

    /// Phase 2b: the first vote in a ballot. It hides all older votes, so it must cover what they may have
    /// chosen. Later entries of the same leader extend it. Returns where the log ends now.
    pub(super) fn vote(&mut self, vote: Vote, last: Index) -> Checked<Index> {
        let state = self.state();
        let is_promised = vote == Vote { epoch: self.node.epoch, ballot: state.promised };
        rule(is_promised && vote > state.vote, "a node votes only in its epoch and its promised ballot")?;
        rule(self.is_voter(), "only voters vote")?;
        rule(last >= self.node.committed, "committed entries are never replaced")?;

        let log = self.entry(last).ok_or("a node votes for entries that it holds")?;
        if vote.ballot.node == self.id {
            self.lead(vote.ballot, log)?;
        } else {
            let branch = self.leaders_branch().ok_or("a node votes only for a leader of its epoch")?;
            rule(last >= branch.adopted.index, "a vote covers all that the leader has adopted")?;
            let is_leaders_log = self.history.extends(branch.log, log) || last <= self.committed;
            rule(is_leaders_log, "a vote is for a prefix of the leader's log")?;
        }

        let state = &mut self.node.storage.state;
        state.vote = vote;
        state.log = log;
        state.committed = state.committed.max(vote.epoch);
        Ok(last)
    }

    /// Phase 2b: the response, which the leader counts towards a commit.
    pub(super) fn acknowledge(&self, to: NodeId, upto: Index) -> Checked {
        let ballot = self.state().promised;
        let disk = self.disk();
        rule(to == ballot.node, "a node acknowledges only to the leader of its promise")?;
        rule(disk.promised == ballot, "an acknowledgement waits for the promise to be durable")?;
        rule(upto <= self.durable(), "only durable entries are acknowledged")?;

        // What is chosen needs no vote. A leader that has other entries there cannot reach a quorum.
        if upto > self.committed {
            let branch = self.leaders_branch().ok_or("a node votes only for a leader of its epoch")?;
            let is_leaders_log = self.history.prefix(branch.log, upto).is_some_and(|id| self.holds(id));
            rule(is_leaders_log, "only the leader's entries are acknowledged")?;
            let has_voted = disk.vote == Vote { epoch: self.node.epoch, ballot };
            rule(
                upto < branch.adopted.index || has_voted,
                "an acknowledgement waits for the vote to be durable",
            )?;
        }

        Ok(())
    }

    /// What the leader of the promised ballot has proposed, if it was elected in this node's epoch.
    fn leaders_branch(&self) -> Option<&Branch> {
        self.history.branches.get(&self.state().promised).filter(|branch| branch.epoch == self.node.epoch)
    }
}
