//! What must hold in every interleaving of a small cluster.

use litemap::LiteMap;
use quorate_machine::{Effect, NodeId, Tag};
use quorate_raft::{Body, Entry, Event, Image, Index, Message, Role, Term};
use quorate_sim::{
    Step, StepKind, Subject,
    explore::{Breach, Explored, View},
};

use super::{Cluster, cluster::holds};

/// The leaders, votes, deliveries and acknowledgements so far.
#[derive(Clone, Debug, Default, Hash)]
pub struct Seen {
    leaders: LiteMap<Term, NodeId>,
    votes: LiteMap<(NodeId, Term), NodeId>,
    delivered: LiteMap<Index, Entry>,
    /// The last acknowledged index, and its value when each open command was submitted.
    acknowledged: Index,
    floors: LiteMap<Tag, Index>,
}

impl Explored for Cluster {
    type Ghost = Seen;

    fn check(&self, view: &View<'_, Self>, step: &Step<'_, Self>, seen: &mut Seen) -> Result<(), Breach> {
        if let StepKind::Submit(tag) = step.kind {
            seen.floors.insert(tag, seen.acknowledged);
        }
        for effect in step.effects {
            match effect {
                Effect::Emit(Event::Role { role: Role::Leader, term, .. }) => {
                    one_leader_per_term(view, step.node, *term, seen)?;
                }
                Effect::Emit(Event::Committed { first, entries }) => {
                    for (nth, entry) in entries.iter().enumerate() {
                        state_machine_safety(view, step.node, first.plus(nth as u64), entry, seen)?;
                    }
                }
                Effect::Emit(event) => reads_are_current(view, step.node, event, seen)?,
                Effect::Send { to, message: Message { term, body: Body::Voted { granted: true } } } => {
                    one_vote_per_term(step.node, *term, *to, seen)?;
                }
                Effect::Send { message: Message { term, body: Body::Vote { .. } }, .. } => {
                    one_vote_per_term(step.node, *term, step.node, seen)?;
                }
                _ => {}
            }
        }
        Ok(())
    }
}

fn quorum_of_disks(view: &View<'_, Cluster>, holds: impl Fn(&Image) -> bool) -> bool {
    view.nodes().filter(|node| holds(node.image())).count() > view.nodes().len() / 2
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
    let voted = |image: &Image| image.term > term || (image.term == term && image.vote == Some(node));
    if !quorum_of_disks(view, voted) {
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

/// All nodes deliver the same entries, and each one is on the disks of a quorum (Raft §5.4.3, State Machine
/// Safety).
fn state_machine_safety(
    view: &View<'_, Cluster>,
    node: NodeId,
    index: Index,
    entry: &Entry,
    seen: &mut Seen,
) -> Result<(), Breach> {
    let broken = |why| Err(Breach::new("committed for ever", why));
    let known = seen.delivered.entry(index).or_insert_with(|| entry.clone());
    if known != entry {
        return broken(format!("{index:?} is {known:?}, and {entry:?} at {node}"));
    }
    if quorum_of_disks(view, |image| holds(image, index, entry)) {
        return Ok(());
    }
    broken(format!("{node} delivers {index:?} {entry:?}, which no quorum has on disk"))
}

/// A read sees everything that was acknowledged before it was submitted.
fn reads_are_current(
    view: &View<'_, Cluster>,
    node: NodeId,
    event: &Event,
    seen: &mut Seen,
) -> Result<(), Breach> {
    let Some(tag) = Cluster.tag_of(event) else { return Ok(()) };
    let floor = seen.floors.remove(&tag).unwrap_or_default();
    match event {
        Event::Proposed { at, .. } => seen.acknowledged = seen.acknowledged.max(at.index),
        Event::Readable { index, .. } => {
            let applied = view.node(node).map_or(Index::ZERO, |node| node.app().applied);
            if *index < floor || applied < floor {
                let why = format!("{tag:?} at {node} sees {index:?} ({applied:?}), not {floor:?}");
                return Err(Breach::new("reads are current", why));
            }
        }
        _ => {}
    }
    Ok(())
}
