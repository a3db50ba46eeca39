//! What must hold in every interleaving of a small cluster.

#[path = "../cluster/explored.rs"]
mod common;

use litemap::LiteMap;
use quorate_machine::{Effect, NodeId};
use quorate_raft::{Body, Event, Message, Role, Term};
use quorate_sim::{
    Step,
    explore::{Breach, Explored, View},
};

use self::common::quorum_of_disks;
use super::Cluster;
use crate::raft_spec::has_vote;

/// The leaders, votes, deliveries and acknowledgements so far.
#[derive(Clone, Debug, Default, Hash)]
pub struct Seen {
    leaders: LiteMap<Term, NodeId>,
    /// The candidate that a node has voted for, by voter and term.
    votes: LiteMap<(NodeId, Term), NodeId>,
    common: common::Seen,
}

impl Explored for Cluster {
    type Ghost = Seen;

    fn check(&self, view: &View<'_, Self>, step: &Step<'_, Self>, seen: &mut Seen) -> Result<(), Breach> {
        for effect in step.effects {
            match effect {
                Effect::Emit(Event::Role { role: Role::Leader, term, .. }) => {
                    one_leader_per_term(view, step.node, *term, seen)?;
                }
                Effect::Send { to, message: Message { term, body: Body::Voted { granted: true }, .. } } => {
                    one_vote_per_term(step.node, *term, *to, seen)?;
                }
                Effect::Send { message: Message { term, body: Body::Vote { .. }, .. }, .. } => {
                    one_vote_per_term(step.node, *term, step.node, seen)?;
                }
                _ => {}
            }
        }
        common::check(view, step, &mut seen.common)
    }
}

/// Election Safety (Raft §5.2): one leader per term. Also the reason for it: a leader has the votes of a
/// quorum on disk.
fn one_leader_per_term(
    view: &View<'_, Cluster>,
    node: NodeId,
    term: Term,
    seen: &mut Seen,
) -> Result<(), Breach> {
    let broken = |why| Err(Breach::new("one leader per term", why));
    if !quorum_of_disks(view, |image| has_vote(image, term, node)) {
        return broken(format!("{node} leads term {term} without a quorum of votes"));
    }
    let first = *seen.leaders.entry(term).or_insert(node);
    if first == node { Ok(()) } else { broken(format!("{first} and {node} both lead term {term}")) }
}

/// A node votes for at most one candidate per term, including after restarts (Raft §5.2).
fn one_vote_per_term(node: NodeId, term: Term, candidate: NodeId, seen: &mut Seen) -> Result<(), Breach> {
    let first = *seen.votes.entry((node, term)).or_insert(candidate);
    if first == candidate {
        return Ok(());
    }
    let why = format!("{node} votes for {first} and {candidate} in term {term}");
    Err(Breach::new("one vote per term", why))
}
