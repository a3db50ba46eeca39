//! Raft's rules for votes, acknowledgements and commits.

use litemap::LiteMap;
use quorate_machine::{Effect, NodeId};
use quorate_raft::{Body, Entry, Event, Image, Index, Message, Role, Term};
use quorate_sim::{Invariant, Node, Step, View};

use super::{
    Cluster,
    api::has_quorum,
    cluster::{
        committed::{self, CommitRule},
        entry_on_disk, events, holds,
    },
};
use crate::raft_spec::has_vote;

pub(super) fn all() -> Vec<Box<dyn Invariant<Cluster>>> {
    vec![
        Box::new(OneLeaderPerTerm::default()),
        Box::new(OneVotePerTerm::default()),
        Box::new(AcknowledgedIsDurable),
        committed::invariant(LeadersCommit::default()),
        Box::new(CommitsOwnTerm::default()),
    ]
}

/// Whether `holds` returns true for the disks of a quorum of this leader's voters.
fn quorum_of_disks(view: &View<'_, Cluster>, leader: NodeId, holds: impl Fn(&Image) -> bool) -> bool {
    let qualifies = |id| view.node(id).is_some_and(|node| holds(node.image()));
    view.node(leader).and_then(Node::machine).is_some_and(|leader| has_quorum(leader, view, qualifies))
}

/// Election Safety (Raft §5.2): one leader per term. Also the reason for it: a leader has the votes of a
/// quorum on disk.
#[derive(Default)]
struct OneLeaderPerTerm(LiteMap<Term, NodeId>);

impl Invariant<Cluster> for OneLeaderPerTerm {
    fn name(&self) -> &'static str {
        "one leader per term"
    }

    fn after(&mut self, view: &View<'_, Cluster>, step: &Step<'_, Cluster>) -> Result<(), String> {
        for event in events(step) {
            if let Event::Role { role: Role::Leader, term, .. } = event {
                if !quorum_of_disks(view, step.node, |image| has_vote(image, *term, step.node)) {
                    return Err(format!("{} leads term {term} without a quorum of votes", step.node));
                }

                let first = *self.0.entry(*term).or_insert(step.node);
                if first != step.node {
                    return Err(format!("{first} and {} both lead term {term}", step.node));
                }
            }
        }
        Ok(())
    }
}

/// A node votes for at most one candidate per term, including after restarts, and only after the vote is on
/// disk (Raft §5.2).
#[derive(Default)]
struct OneVotePerTerm(
    /// The candidate that a node has voted for, by voter and term.
    LiteMap<(NodeId, Term), NodeId>,
);

impl Invariant<Cluster> for OneVotePerTerm {
    fn name(&self) -> &'static str {
        "one vote per term"
    }

    fn after(&mut self, view: &View<'_, Cluster>, step: &Step<'_, Cluster>) -> Result<(), String> {
        for effect in step.effects {
            let Effect::Send { to, message: Message { term, body, .. } } = effect else { continue };
            let candidate = match body {
                Body::Voted { granted: true } => *to,
                Body::Vote { .. } => step.node,
                _ => continue,
            };

            let first = *self.0.entry((step.node, *term)).or_insert(candidate);
            if first != candidate {
                return Err(format!("{} votes for {first} and {candidate} in term {term}", step.node));
            }

            let on_disk = view.node(step.node).is_some_and(|node| has_vote(node.image(), *term, candidate));

            if !on_disk {
                return Err(format!(
                    "{} votes for {candidate} in term {term} before that is on disk",
                    step.node
                ));
            }
        }
        Ok(())
    }
}

/// The entries that a follower acknowledges are on its disk and equal to the leader's (Raft §5.3, §7).
struct AcknowledgedIsDurable;

impl Invariant<Cluster> for AcknowledgedIsDurable {
    fn name(&self) -> &'static str {
        "acknowledged is kept"
    }

    fn after(&mut self, view: &View<'_, Cluster>, step: &Step<'_, Cluster>) -> Result<(), String> {
        let Some(node) = view.node(step.node) else { return Ok(()) };
        for effect in step.effects {
            let Effect::Send { message: Message { body: Body::Appended { matched, .. }, .. }, .. } = effect
            else {
                continue;
            };

            let in_memory = node.machine().and_then(|raft| raft.term_at(*matched));
            let on_disk = entry_on_disk(node.image(), *matched).map(|entry| entry.term);

            // Entries that are compacted, in memory or on disk, are committed.
            let covered = *matched <= node.image().base.index;
            let agrees_with_memory = in_memory.is_none() || on_disk == in_memory;
            let is_same_entry = on_disk.is_some() && agrees_with_memory;
            if !covered && !is_same_entry {
                return Err(format!(
                    "{} acknowledges {matched:?} of {in_memory:?}; on disk there is {on_disk:?}",
                    step.node
                ));
            }
        }

        Ok(())
    }
}

/// Each delivered entry was committed by a leader, when a quorum had it on disk.
#[derive(Default)]
struct LeadersCommit {
    /// The highest commit index of any leader.
    highest: Index,
}

impl CommitRule for LeadersCommit {
    /// Only the leader that commits an entry knows which voters decide, and they may change soon after.
    fn after_step(&mut self, view: &View<'_, Cluster>, node: NodeId) -> Result<(), String> {
        let Some(raft) = view.node(node).and_then(Node::machine) else { return Ok(()) };
        if raft.role() != Role::Leader {
            return Ok(());
        }

        let index = raft.status().committed;
        if index <= self.highest {
            return Ok(());
        }

        self.highest = index;
        let entry = raft.entries().find(|(at, _)| *at == index);
        if entry.is_some_and(|(_, entry)| quorum_of_disks(view, node, |image| holds(image, index, entry))) {
            return Ok(());
        }
        Err(format!("{node} commits {index:?}, which no quorum has on disk"))
    }

    fn first_delivery(
        &mut self,
        view: &View<'_, Cluster>,
        node: NodeId,
        index: Index,
        entry: &Entry,
    ) -> Result<Term, String> {
        if index > self.highest {
            return Err(format!("{node} delivers {index:?} {entry:?}, which no leader has committed"));
        }
        Ok(view.node(node).and_then(Node::machine).map_or(Term(u64::MAX), |raft| raft.status().term))
    }
}

/// A leader counts replicas only to commit entries of its own term (Raft §5.4.2). This checks the rule
/// itself, because figure 8 needs too many coincidences to wait until an entry is really lost.
#[derive(Default)]
struct CommitsOwnTerm(
    /// The term and the commit index of each leader after its previous step.
    LiteMap<NodeId, (Term, Index)>,
);

impl Invariant<Cluster> for CommitsOwnTerm {
    fn name(&self) -> &'static str {
        "commits its own term"
    }

    fn after(&mut self, view: &View<'_, Cluster>, step: &Step<'_, Cluster>) -> Result<(), String> {
        let Some(raft) = view.node(step.node).and_then(|node| node.machine()) else { return Ok(()) };
        let status = raft.status();
        if status.role != Role::Leader {
            self.0.remove(&step.node);
            return Ok(());
        }

        let before = self.0.insert(step.node, (status.term, status.committed));
        let advanced = before.is_some_and(|(term, index)| term == status.term && index < status.committed);
        if advanced && raft.term_at(status.committed).is_some_and(|term| term != status.term) {
            return Err(format!(
                "{} of term {} commits up to {:?}",
                step.node, status.term, status.committed
            ));
        }

        Ok(())
    }
}
