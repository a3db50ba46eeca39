//! A membership change waits on the node that received it until a quorum of the new voters is up and has the log.
//! Otherwise the change would stop the cluster, and no later one could undo it.

use alloc::collections::VecDeque;
use core::hash::{Hash, Hasher};

use quorate_machine::{NodeId, OutboxOf, Tag, Time};
use quorate_quorum::{Outcome, Tally, Voters};

use super::{
    entry::Entries,
    event::{Command, Event, Refusal},
    id::{Index, LogId},
    message::Body,
    propose::Queued,
    state::Log,
    timeout::oldest,
};

/// The membership changes that wait for their voters.
#[derive(Clone, Debug, Default)]
pub(crate) struct Readiness {
    /// Oldest first. Only the voters of the first one are probed.
    waiting: VecDeque<Waiting>,
    round: Option<Round>,
}

#[derive(Clone, Debug)]
struct Waiting {
    tag: Tag,
    voters: Voters,
    since: Time,
}

/// Responses count for one election timeout.
#[derive(Clone, Debug)]
struct Round {
    /// What the leader had committed when the round began.
    target: Index,
    /// The new voters that have reached it.
    ready: Tally,
    ends_at: Time,
    probe_at: Time,
}

impl Readiness {
    #[inline]
    pub(crate) fn len(&self) -> usize {
        self.waiting.len()
    }

    pub(crate) fn oldest(&self) -> Time {
        oldest(&self.waiting, |change| change.since)
    }

    fn pop(&mut self) -> Option<Waiting> {
        self.round = None;
        self.waiting.pop_front()
    }

    pub(crate) fn digest(&self, mut hasher: &mut dyn Hasher) {
        self.waiting.iter().for_each(|change| change.voters.hash(&mut hasher));
        self.round.as_ref().map(|round| (round.target, &round.ready)).hash(&mut hasher);
    }
}

impl Log {
    pub(crate) fn await_readiness(&mut self, now: Time, tag: Tag, voters: Voters) {
        self.proposals.readiness.waiting.push_back(Waiting { tag, voters, since: now });
        self.expire_at = now; // a leader probes immediately
    }

    /// Asks the new voters how much of the log they have. `leader` has just shown that it has `committed` so much.
    #[cold]
    pub(crate) fn probe_voters(
        &mut self,
        now: Time,
        (leader, committed): (NodeId, Index),
        out: &mut OutboxOf<Self>,
    ) {
        let ends_at = now + self.config.election_timeout;
        self.proposals.readiness.round.take_if(|round| round.ends_at <= now);
        // These two may be a quorum. Then the next change has its turn.
        while self.proposals.readiness.len() > 0 {
            let first = Round { target: committed, ready: Tally::default(), ends_at, probe_at: now };
            self.proposals.readiness.round.get_or_insert(first);
            self.count_ready(now, leader, committed);
            self.count_ready(now, self.config.id, self.committed);
            if self.proposals.readiness.round.is_some() {
                break;
            }
        }
        let Readiness { waiting, round: Some(round) } = &mut self.proposals.readiness else { return };
        let Some(change) = waiting.front().filter(|_| round.probe_at <= now) else { return };
        round.probe_at = now + self.config.heartbeat;
        let (target, voters) = (round.target, change.voters.clone());
        for node in voters.ids().iter().filter(|node| ![leader, self.config.id].contains(node)) {
            self.probe(*node, target, out);
        }
    }

    /// A node responds once it has `target`. No leader sends the log to a joining node, so that is told that there is more to
    /// fetch. Like every `Fetched`, this needs the epoch on disk.
    fn probe(&self, node: NodeId, target: Index, out: &mut OutboxOf<Self>) {
        if !self.voters().contains(node) && self.disk.epoch == self.epoch() {
            self.send(node, Body::Fetched { prev: LogId::ZERO, entries: Entries::new() }, out);
        }
        self.send(node, Body::Fetch { after: target, held: None }, out);
    }

    /// `node` is up, and has the log up to `committed`. With a quorum of such nodes, the change is queued like a proposal.
    pub(crate) fn count_ready(&mut self, now: Time, node: NodeId, committed: Index) {
        let Readiness { waiting, round: Some(round) } = &mut self.proposals.readiness else { return };
        let Some(change) = waiting.front().filter(|_| committed >= round.target) else { return };
        round.ready.record(&change.voters, node, true);
        if round.ready.outcome(&change.voters) != Outcome::Won {
            return;
        }
        let Some(Waiting { tag, voters, .. }) = self.proposals.readiness.pop() else { return };
        self.proposals.push_queued(Queued { tag, command: Command::ChangeVoters(voters), since: now });
        self.flush_soon(now);
    }

    /// Rejects the changes that have waited for `outcome_timeout`.
    pub(crate) fn expire_unready(&mut self, now: Time, out: &mut OutboxOf<Self>) {
        let refusal = if self.leader.is_some() { Refusal::NotReady } else { Refusal::NoLeader };
        while self.proposals.readiness.oldest() + self.config.outcome_timeout <= now {
            if !self.reject_unready(refusal, out) {
                return;
            }
        }
    }

    /// Rejects the oldest waiting change. False if there is none.
    pub(crate) fn reject_unready(&mut self, refusal: Refusal, out: &mut OutboxOf<Self>) -> bool {
        let Some(Waiting { tag, voters, .. }) = self.proposals.readiness.pop() else { return false };
        out.emit(Event::Refused { tag, command: Command::ChangeVoters(voters), refusal });
        true
    }
}
