//! The steps of Raft and of the rejoin, and the safety properties.

use super::state::{Entry, Log, Node, Phase, Role, State, Vote};

/// What can be switched off. The numbers are those of the rules in `docs/design/rejoining.md`.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Rule {
    // 1: a node without a barrier neither votes nor acknowledges entries.
    NoVote,
    NoAck,
    // 2: the barrier is appended after the loss, and the leader responds once it is committed.
    Nonce,
    Commit,
    // 3: the node enters the barrier's term.
    Term,
    // 4: until it has the barrier, it votes as if its log ended there, and does not campaign.
    BarrierVote,
    NoCampaign,
    // The caller's part: the old process's messages are gone. The model needs that only of its votes.
    NoOldMessages,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Step {
    Campaign {
        term: usize,
    },
    Vote {
        candidate: usize,
        term: usize,
    },
    Win,
    /// A proposal, or a barrier.
    Write,
    ChangeMembership,
    BeginRead,
    Accept {
        term: usize,
        upto: usize,
    },
    LoseDisk,
    Rejoin {
        barrier: Entry,
    },
}

/// The bounds of a search.
#[derive(Clone, Copy, Debug)]
pub(super) struct Model {
    pub(super) voters: &'static [usize],
    /// The voters after a membership change by joint consensus. Empty if there is none.
    pub(super) next_voters: &'static [usize],
    /// The nodes that may campaign, and those that may lose their disks.
    pub(super) candidates: &'static [usize],
    pub(super) losers: &'static [usize],
    /// Whether node 0 leads term 1 at the start, and all voters have its no-op.
    pub(super) has_leader: bool,
    pub(super) terms: usize,
    pub(super) campaigns: usize,
    pub(super) writes: usize,
    pub(super) losses: usize,
    pub(super) without: Option<Rule>,
}

impl Model {
    pub(super) fn start(&self) -> State {
        let mut state = State::default();
        if self.has_leader {
            let last = Entry { term: 1, index: 1 };
            for id in self.voters {
                state.nodes[*id] = Node { term: 1, has_voted: true, last, ..Node::default() };
            }
            state.nodes[0].role = Role::Leader;
            state.history.logs[1] = Log { len: 1, committed: 1, ..Log::default() };
            state.history.term_max = 1;
        }
        state
    }

    fn has(&self, rule: Rule) -> bool {
        self.without != Some(rule)
    }

    /// Whether a node and those that `agree` are a quorum of the membership in its log.
    fn has_quorum(&self, state: &State, id: usize, agrees: impl Fn(usize) -> bool) -> bool {
        let is_majority = |voters: &[usize]| {
            2 * voters.iter().filter(|voter| **voter == id || agrees(**voter)).count() > voters.len()
        };
        match state.history.changes(state.nodes[id].last) {
            0 => is_majority(self.voters),
            1 => is_majority(self.voters) && is_majority(self.next_voters),
            _ => is_majority(self.next_voters),
        }
    }

    /// The steps that a node can take.
    pub(super) fn steps(&self, state: &State, id: usize) -> Vec<Step> {
        let node = &state.nodes[id];
        let mut steps = Vec::new();
        self.election_steps(state, id, &mut steps);
        if node.role == Role::Leader {
            self.leader_steps(state, node, &mut steps);
        }
        self.follower_steps(state, node, &mut steps);
        if state.history.losses < self.losses && self.losers.contains(&id) {
            steps.push(Step::LoseDisk);
        }
        steps
    }

    fn election_steps(&self, state: &State, id: usize, steps: &mut Vec<Step>) {
        let node = &state.nodes[id];
        let may_campaign = match node.phase {
            Phase::Normal => true,
            Phase::Requesting(_) => false,
            Phase::CatchingUp(_) => !self.has(Rule::NoCampaign),
        };
        let is_voter = self.voters.contains(&id) || state.history.changes(node.last) > 0;
        let is_in_bounds = self.candidates.contains(&id) && state.history.campaigns < self.campaigns;
        if may_campaign && is_voter && is_in_bounds {
            // It may have learned of any term that a node has used.
            for term in node.term + 1..=self.terms.min(state.history.term_max + 1) {
                steps.push(Step::Campaign { term });
            }
        }

        for term in node.term + usize::from(node.has_voted)..=self.terms {
            for &candidate in self.candidates {
                let Some(last) = state.nodes[candidate].sent.requests[term] else { continue };
                let may_vote = match node.phase {
                    Phase::Normal => true,
                    Phase::Requesting(_) => !self.has(Rule::NoVote),
                    Phase::CatchingUp(barrier) => last >= barrier || !self.has(Rule::BarrierVote),
                };
                if may_vote && last >= node.last && candidate != id {
                    steps.push(Step::Vote { candidate, term });
                }
            }
        }

        let is_for_it = |vote: &&Vote| vote.candidate == id && vote.term == node.term;
        let has_voted = |voter| state.votes.iter().filter(is_for_it).any(|vote| vote.voter == voter);
        if node.role == Role::Candidate && self.has_quorum(state, id, has_voted) {
            steps.push(Step::Win);
        }
    }

    fn leader_steps(&self, state: &State, node: &Node, steps: &mut Vec<Step>) {
        let history = &state.history;
        if history.writes < self.writes {
            steps.push(Step::Write);
        }

        let changes = history.changes(node.last);
        let index = history.logs[node.term].committed;
        let is_settled = index > 0 && history.changes(Entry { term: node.term, index }) == changes;
        if !self.next_voters.is_empty() && is_settled && changes < 2 {
            steps.push(Step::ChangeMembership);
        }

        if history.stale_read.is_none() && history.logs[node.term + 1..].iter().any(|log| log.committed > 0) {
            steps.push(Step::BeginRead);
        }
    }

    fn follower_steps(&self, state: &State, node: &Node, steps: &mut Vec<Step>) {
        let may_accept = !matches!(node.phase, Phase::Requesting(_)) || !self.has(Rule::NoAck);
        for (term, log) in state.history.logs.iter().enumerate() {
            if may_accept && log.len > 0 && term >= node.term && !node.is(Role::Leader, term) {
                steps.extend((0..=log.len).map(|upto| Step::Accept { term, upto }));
            }

            // The barrier is the first entry that can be one. A later one would only restrict the node more.
            let Phase::Requesting(lengths) = node.phase else { continue };
            let before = if self.has(Rule::Nonce) { lengths[term] } else { 0 };
            let index = before.max(log.base.index) + 1;
            let confirmed = if self.has(Rule::Commit) { log.committed } else { log.len };
            if index <= confirmed {
                steps.push(Step::Rejoin { barrier: Entry { term, index } });
            }
        }
    }

    /// The state after a step of a node, or the safety property that the step violates.
    pub(super) fn take(&self, state: &State, id: usize, step: Step) -> Result<State, &'static str> {
        let mut next = state.clone();
        let State { nodes, votes, history } = &mut next;
        let node = &mut nodes[id];
        match step {
            Step::Campaign { term } => {
                node.enter(term);
                node.role = Role::Candidate;
                node.has_voted = true;
                node.sent.requests[term] = node.sent.requests[term].max(Some(node.last));
                history.term_max = history.term_max.max(term);
                history.campaigns += 1;
            }
            Step::Vote { candidate, term } => {
                node.enter(term);
                node.has_voted = true;
                votes.insert(Vote { voter: id, candidate, term, is_in_flight: true });
            }
            Step::Win if history.logs[node.term].len > 0 => return Err("a term has two leaders"),
            Step::Win => {
                history.logs[node.term] = Log { base: node.last, len: node.last.index + 1, ..Log::default() };
                node.role = Role::Leader;
                node.last = Entry { term: node.term, index: node.last.index + 1 };
            }
            Step::Write => {
                node.last.index += 1;
                history.logs[node.term].len += 1;
                history.writes += 1;
            }
            Step::ChangeMembership => {
                history.logs[node.term].changes[history.changes(node.last)] = Some(node.last.index + 1);
                node.last.index += 1;
                history.logs[node.term].len += 1;
            }
            Step::BeginRead => history.stale_read = Some(node.term),
            Step::Accept { term, upto } => accept(&mut next, id, term, upto),
            Step::LoseDisk => self.lose_disk(&mut next, id),
            Step::Rejoin { barrier } => {
                if self.has(Rule::Term) {
                    node.enter(barrier.term);
                }
                node.phase = Phase::CatchingUp(barrier);
            }
        }

        self.commit(&mut next);
        self.check(&next)?;
        self.drop_useless_messages(&mut next);
        Ok(next)
    }

    fn lose_disk(&self, state: &mut State, id: usize) {
        let phase = Phase::Requesting(state.history.logs.map(|log| log.len));
        state.nodes[id] = Node { phase, sent: state.nodes[id].sent, ..Node::default() };
        state.history.losses += 1;

        if self.has(Rule::NoOldMessages) {
            let land = |vote: &Vote| Vote { is_in_flight: vote.is_in_flight && vote.voter != id, ..*vote };
            state.votes = state.votes.iter().map(land).collect();
        }
    }

    /// Each leader commits as soon as it can, since that only enables other steps.
    fn commit(&self, state: &mut State) {
        for (id, node) in state.nodes.iter().enumerate().filter(|(_, node)| node.role == Role::Leader) {
            let log = state.history.logs[node.term];
            for index in log.committed.max(log.base.index) + 1..=log.len {
                if self.has_quorum(state, id, |voter| state.nodes[voter].sent.acks[node.term] >= index) {
                    state.history.logs[node.term].committed = index;
                }
            }
        }
    }

    fn check(&self, state: &State) -> Result<(), &'static str> {
        let history = &state.history;
        for (id, node) in state.nodes.iter().enumerate() {
            let is_reading = node.role == Role::Leader && history.stale_read == Some(node.term);
            if is_reading && self.has_quorum(state, id, |voter| state.nodes[voter].sent.confirms_read) {
                return Err("a read is stale");
            }
        }

        for (term, log) in history.logs.iter().enumerate().filter(|(_, log)| log.committed > 0) {
            let committed = Entry { term, index: log.committed };
            let lacks_it = |later: &Log| later.len > 0 && !history.contains(later.base, committed);
            if history.logs[term + 1..].iter().any(lacks_it) {
                return Err("a leader lacks a committed entry");
            }
        }
        Ok(())
    }

    /// Merges states that differ only in messages which can have no effect any more.
    fn drop_useless_messages(&self, state: &mut State) {
        let State { nodes, votes, history } = state;
        votes.retain(|vote| vote.is_in_flight || nodes[vote.candidate].is(Role::Candidate, vote.term));

        for term in 1..=self.terms {
            let has_leader = nodes.iter().any(|node| node.is(Role::Leader, term));
            for (id, node) in nodes.iter_mut().enumerate() {
                if !has_leader || node.sent.acks[term] <= history.logs[term].committed {
                    node.sent.acks[term] = 0;
                }

                let may_forget = history.losses < self.losses && self.losers.contains(&id);
                let may_campaign = history.campaigns < self.campaigns && (node.term < term || may_forget);
                if !may_campaign && !node.is(Role::Candidate, term) {
                    node.sent.requests[term] = None;
                    votes.retain(|vote| vote.candidate != id || vote.term != term);
                }
            }
        }
    }
}

/// A node receives the log of a term's leader, up to an index.
fn accept(state: &mut State, id: usize, term: usize, upto: usize) {
    let history = &state.history;
    let end = history.entry(Entry { term, index: upto }, upto);
    let node = &mut state.nodes[id];
    node.enter(term);
    node.role = Role::Follower;
    if !history.contains(node.last, end) {
        node.last = end;
    }
    if matches!(node.phase, Phase::CatchingUp(barrier) if barrier.index <= node.last.index) {
        node.phase = Phase::Normal;
    }

    if end.term == term {
        node.sent.acks[term] = node.sent.acks[term].max(upto);
    }
    if history.stale_read == Some(term) {
        node.sent.confirms_read = true;
    }
}
