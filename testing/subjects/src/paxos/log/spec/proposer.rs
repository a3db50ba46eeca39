//! The proposer: phases 1a and 2a of *Paxos Made Simple* §2.2 and §3, and the decision that a log is chosen.

use quorate_machine::NodeId;
use quorate_paxos::{
    log::{Entries, Index, LogId, Payload, Vote},
    synod::Ballot,
};
use quorate_sim::StepKind;

use super::{
    Checked, NodeStep,
    history::{Branch, ids},
    rule,
};

/// Phase 1 of one ballot.
pub(super) struct Campaign {
    /// The candidate's incarnation when it began the ballot.
    incarnation: u64,
    /// The promises that were sent, each with its sender.
    pub(super) sent: Vec<(NodeId, Report)>,
    /// The promises that have reached the candidate.
    received: Vec<(NodeId, Report)>,
}

/// The content of a promise.
#[derive(Clone, Copy)]
pub(super) struct Report {
    pub(super) vote: Vote,
    pub(super) log: LogId,
}

impl Report {
    /// The later vote is better. Of equal votes, the one with the longer log is.
    const fn rank(self) -> (Vote, Index) {
        (self.vote, self.log.index)
    }
}

impl NodeStep<'_> {
    /// The node has promised its own ballot. If it had begun that one before, a crash has lost the promise
    /// before any other node saw it.
    pub(super) fn begin_ballot(&mut self, ballot: Ballot) {
        let state = self.state();
        let received = vec![(self.id, Report { vote: state.vote, log: state.log })];
        let incarnation = state.incarnation;
        self.campaigns.insert(self.in_epoch(ballot), Campaign { incarnation, sent: Vec::new(), received });
    }

    /// The ballot that this instance has begun in its epoch, once its own promise is durable.
    fn campaign(&self) -> Option<&Campaign> {
        let state = self.state();
        let is_own = state.promised.node == self.id && self.disk().promised == state.promised;
        if !is_own {
            return None;
        }
        let campaign = self.campaigns.get(&self.in_epoch(state.promised))?;
        let is_current = campaign.incarnation == state.incarnation;
        is_current.then_some(campaign)
    }

    /// Phase 1a.
    pub(super) fn prepare(&self) -> Checked {
        rule(self.campaign().is_some(), "a candidate uses a new ballot of its own, once that is durable")
    }

    pub(super) fn receive_promise(&mut self, from: NodeId, vote: Vote, last: Index) {
        let promised = self.in_epoch(self.state().promised);
        let Some(campaign) = self.campaigns.get_mut(&promised) else { return };
        let promise =
            campaign.sent.iter().find(|(node, report)| *node == from && report.rank() == (vote, last));
        campaign.received.extend(promise);
    }

    pub(super) fn receive_vote(&mut self, from: NodeId, upto: Index) {
        if let Some(branch) = self.node.leads.and_then(|ballot| self.history.branches.get_mut(&ballot)) {
            let voted = branch.votes.entry(from).or_default();
            *voted = upto.max(*voted);
        }
    }

    /// Whether a quorum has promised this node's ballot with a report that `counts`.
    fn has_promises(&self, counts: impl Fn(Report) -> bool) -> bool {
        self.campaign().is_some_and(|campaign| {
            self.voters().has_quorum(|id| {
                campaign.received.iter().any(|(node, report)| *node == id && counts(*report))
            })
        })
    }

    /// Whether a quorum has promised this node's ballot with reports that are no better than this one.
    fn is_best_in_a_quorum(&self, best: Report) -> bool {
        self.has_promises(|other| other.rank() <= best.rank())
    }

    /// Whether the node is between phase 1 and its own vote.
    pub(super) fn is_adopting(&self) -> bool {
        self.state().vote.ballot != self.state().promised && self.has_promises(|_| true)
    }

    /// Whether this step's message is from a node with the best promise in a quorum.
    pub(super) fn is_from_best_vote(&self) -> bool {
        let Some(campaign) = self.campaign() else { return false };
        let mut of_sender =
            campaign.received.iter().filter(|(node, _)| self.input == StepKind::Receive(*node));
        of_sender.any(|(_, report)| self.is_best_in_a_quorum(*report))
    }

    /// Phase 2a, for all entries at once: the node votes for the log that it has adopted, and leads.
    pub(super) fn lead(&mut self, ballot: Ballot, adopted: LogId) -> Checked {
        let history = &*self.history;
        let epoch = self.node.epoch;
        rule(self.has_promises(|_| true), "a leader has the promises of a quorum of its epoch")?;

        // If a higher ballot has superseded the best log meanwhile, this ballot can choose nothing new.
        let is_adopted = |best: Report| {
            let is_covered = history.extends(adopted, best.log) || history.is_superseded(best.log);
            is_covered && self.is_best_in_a_quorum(best)
        };

        let adopts = self
            .campaign()
            .is_some_and(|campaign| campaign.received.iter().any(|(_, best)| is_adopted(*best)));
        rule(adopts, "a leader adopts the log of the best vote in a quorum")?;

        let earlier = history.branches.range(..ballot).filter(|(_, branch)| branch.epoch == epoch);
        let chosen = earlier.map(|(_, branch)| branch.committed).max_by_key(|log| log.index);
        rule(
            history.extends(adopted, chosen.unwrap_or_default()),
            "a leader has what lower ballots have chosen",
        )?;

        let branch = Branch { epoch, adopted, log: adopted, ..Branch::default() };
        rule(self.history.branches.insert(ballot, branch).is_none(), "a ballot has one leader, once")?;
        self.node.leads = Some(ballot);
        Ok(())
    }

    /// Phase 2a: the leader extends its log.
    pub(super) fn propose(&mut self, ballot: Ballot, first: Index, entries: &Entries) -> Checked {
        for (id, entry) in ids(first, entries).zip(entries.iter()) {
            let log = self.branch(ballot)?.log;
            rule(
                id == LogId { ballot, index: log.index.next() },
                "a leader only appends, in its own ballot",
            )?;

            let has_ended = log.index > self.node.epoch && self.history.change(log).is_some();
            rule(!has_ended, "a membership change is the last entry of its epoch")?;
            if let Payload::Voters(voters) = &entry.payload {
                self.name_wals(voters)?;
            }
            self.history.branches.entry(ballot).and_modify(|branch| {
                branch.log = id;
                if let Payload::Voters(voters) = &entry.payload {
                    branch.change = Some((**voters).clone());
                }
            });
        }
        Ok(())
    }

    /// Phase 2a: the request. `found` is where the leader says that its adopted log ends.
    pub(super) fn request_votes(&self, prev: LogId, entries: &Entries, found: Index) -> Checked {
        let ballot = self.state().promised;
        rule(self.node.leads == Some(ballot), "only the leader of a ballot requests votes")?;
        let branch = self.branch(ballot)?;
        rule(found == branch.adopted.index, "a leader asks for a vote for all that it has adopted")?;
        let mut sent = ids(prev.index.next(), entries).chain([prev]);
        rule(sent.all(|id| self.history.extends(branch.log, id)), "a leader sends its own log")
    }

    /// A log is chosen once a quorum of its epoch has voted for it in one ballot.
    pub(super) fn commit(&mut self, ballot: Ballot) -> Checked {
        let history = &*self.history;
        let branch = self.branch(ballot)?;
        let index = self.committed;
        let log = history.prefix(branch.log, index).ok_or("a leader commits its own log")?;
        rule(index >= branch.adopted.index, "a commit covers all that the leader has adopted")?;

        let own = (self.disk().vote.ballot == ballot).then(|| self.durable());
        let voted = |id| if id == self.id { own } else { branch.votes.get(&id).copied() };
        let is_voted = history.voters(branch.epoch).has_quorum(|id| voted(id) >= Some(index));
        rule(is_voted, "a commit has the durable votes of a quorum of its epoch")?;
        rule(!history.is_superseded(log), "only one entry is chosen at an index")?;

        let mut later = history
            .branches
            .range(ballot..)
            .skip(1)
            .filter(|(_, later_branch)| later_branch.epoch == branch.epoch);
        rule(
            later.all(|(_, later_branch)| history.extends(later_branch.adopted, log)),
            "a leader has what lower ballots have chosen",
        )?;
        if index > history.chosen.index {
            let change = history.change(log).cloned();
            self.history.epochs.extend(change.map(|voters| (index, voters)));
            self.history.chosen = log;
        }

        self.history.branches.entry(ballot).and_modify(|branch| branch.committed = log);
        Ok(())
    }

    fn branch(&self, ballot: Ballot) -> Checked<&Branch> {
        self.history.branches.get(&ballot).ok_or("a leader has voted in its ballot")
    }
}
