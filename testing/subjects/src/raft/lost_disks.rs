//! What must hold in every interleaving of a small cluster whose nodes lose their disks and rejoin.
//!
//! A search can afford only one election, and losing a write takes a second one. So the check asks copies of
//! the nodes how they would vote.

use core::time::Duration;

use quorate_machine::{Effect, Machine, NodeId, OutboxOf, Rng, Tag, Time};
use quorate_raft::{
    Body, Builder, Command, Config, Event, Image, Index, LogId, Message, RaftNode, Record, Role, Term,
};
use quorate_sim::{
    Plan, Step, Subject,
    explore::{Breach, Explored, Node, View},
};

use super::{cluster::Protocol, members::image_after_loss};

/// A cluster in which a node's first crash loses its disk. Later ones are ordinary crashes.
#[derive(Clone, Copy, Debug, Default)]
pub struct Cluster;

impl Subject for Cluster {
    type Machine = RaftNode;
    type App = ();

    fn config(&self, id: NodeId, plan: &Plan, (): &()) -> Builder {
        let config = super::Cluster.configure(id, plan, Index::ZERO);
        Config { inflight_messages_max: 16, inflight_bytes_max: 100_000, ..config }.into()
    }

    fn app(&self, _: NodeId, _: &Plan) {}

    fn command(&self, _: u64, _: &mut Rng) -> Command {
        Command::Propose("x".into())
    }

    fn tag_of(&self, event: &Event) -> Option<Tag> {
        event.tag()
    }

    fn on_wipe(&self, (): &mut (), incarnation: u64) -> Image {
        image_after_loss(incarnation)
    }
}

impl Explored for Cluster {
    /// The last entry that any leader has committed.
    type Ghost = LogId;

    fn wipes_disk(&self, incarnation: u64) -> bool {
        incarnation == 0
    }

    fn check(
        &self,
        view: &View<'_, Self>,
        step: &Step<'_, Self>,
        committed: &mut LogId,
    ) -> Result<(), Breach> {
        if let Some(raft) = view.node(step.node).map(Node::machine) {
            let status = raft.status();
            if status.role == Role::Leader && raft.term_at(status.committed) == Some(status.term) {
                *committed = LogId { term: status.term, index: status.committed }.max(*committed);
            }
        }

        for node in view.nodes() {
            let candidate = node.machine();
            let last = candidate.status().last;
            if last >= *committed || candidate.is_rejoining() {
                continue;
            }

            let others = view.nodes().filter(|other| other.id() != node.id());
            let votes = 1 + others.filter(|other| would_vote(other.machine(), node.id(), last)).count();
            if votes > view.nodes().len() / 2 {
                let why = format!(
                    "{} could be elected with {last:?}, after {committed:?} was committed",
                    node.id()
                );
                return Err(Breach::new("electable logs are complete", why));
            }
        }
        Ok(())
    }
}

/// Whether a copy of the voter grants its vote in a later term, long after its last contact with a leader.
fn would_vote(voter: &RaftNode, candidate: NodeId, last: LogId) -> bool {
    let later = Time::ZERO + Duration::from_secs(3_600);
    let request = Message { term: Term(voter.status().term.0 + 1), body: Body::Vote { last } };

    let mut out = OutboxOf::<RaftNode>::new();
    voter.clone().receive(later, candidate, request, &mut out);
    out.drain()
        .any(|effect| matches!(effect, Effect::Persist { record: Record::Vote { vote: Some(_), .. }, .. }))
}
