//! Nodes that return under their old id after they have lost their disk.
//!
//! Such a node asks the leader to commit a *barrier*, an entry that follows everything that the node may have
//! acknowledged before. It has rejoined once that entry is on its new disk.

use quorate_machine::NodeId;
use quorate_raft::{Body, LogId, Message, Record};
use quorate_sim::StepKind;

use super::{Checked, Node, Output, Spec, Step, rule};

/// Whether this incarnation is the nonce of a node that requests a barrier. A nonce's two highest bits are
/// `01`.
const fn is_nonce(incarnation: u64) -> bool {
    incarnation >> 62 == 0b01
}

/// The loss of a disk, from which a node has not recovered yet.
#[derive(Clone, Copy)]
pub(super) struct DiskLoss {
    /// The incarnation on the new disk.
    nonce: u64,
    /// The latest entry that any leader had appended by then.
    latest: LogId,
    /// The barrier that the node has accepted.
    barrier: Option<LogId>,
}

impl Spec {
    /// The loss that a starting node recovers from. `before` is the one from its previous process.
    pub(super) fn loss_at_start(
        &mut self,
        before: Option<DiskLoss>,
        step: &Step<'_>,
    ) -> Result<Option<DiskLoss>, &'static str> {
        let incarnation = step.disk.incarnation;
        if !is_nonce(incarnation) {
            let barrier = before.and_then(|loss| loss.barrier).unwrap_or_default();
            rule("a barrier's term is on disk before the barrier", step.disk.term >= barrier.term)?;
            return Ok(before);
        }

        // The node has restarted before its admission was durable, so it needs a barrier again.
        if let Some(loss) = before.filter(|loss| loss.nonce == incarnation) {
            return Ok(Some(DiskLoss { barrier: None, ..loss }));
        }

        // The node may vote again in these terms, because no candidate can win with a forgotten vote.
        self.votes.retain(|(_, voter), _| *voter != step.status.id);
        let latest = self.logs.terms.keys().map(|term| self.logs.of_leader(*term)).max().unwrap_or_default();
        Ok(Some(DiskLoss { nonce: incarnation, latest, barrier: None }))
    }

    /// A node that has no barrier begins a new incarnation when it accepts one.
    pub(super) fn admit(&self, node: &mut Node, step: &Step<'_>) -> Checked {
        let Some(loss) = &mut node.loss else { return Ok(()) };
        if loss.barrier.is_some() || !step.begins_incarnation || step.kind == StepKind::Wake {
            return Ok(());
        }

        let received = step.received.and_then(|(_, message)| committed_barrier(message));
        let barrier = received.ok_or("a node is admitted by a barrier")?;
        rule("a barrier is committed", self.is_committed(barrier))?;
        rule("a barrier follows all entries from before the loss", barrier > loss.latest)?;
        rule("a node enters the term of its barrier", step.status.term >= barrier.term)?;

        loss.barrier = Some(barrier);
        Ok(())
    }

    /// A rejoin ends when the node knows that the barrier is on its disk.
    pub(super) fn check_rejoining(&self, node: &mut Node, step: &Step<'_>) -> Checked {
        let barrier = node.loss.and_then(|loss| loss.barrier);
        let is_durable =
            |barrier: LogId| self.logs.contains(node.log, barrier) && barrier.index <= step.status.durable;
        if barrier.is_some_and(is_durable) {
            node.loss = None;
        }
        rule("a node rejoins until its disk has the barrier", step.raft.is_rejoining() == node.loss.is_some())
    }

    pub(super) fn rejoin_output(node: &Node, step: &Step<'_>, output: &Output<'_>) -> Checked {
        let Some(DiskLoss { barrier, .. }) = node.loss else { return Ok(()) };
        match (output, barrier) {
            (Output::Send(_, message), None) => rule(
                "a node without a barrier only requests one",
                matches!(message.body, Body::RequestBarrier { .. }),
            ),
            (Output::Persist(Record::Vote { vote: Some(candidate), .. }), _) => {
                rule("a node that rejoins does not campaign", *candidate != step.status.id)?;
                let last =
                    step.received.and_then(|(from, request)| last_of_candidate(from, request, *candidate));
                let has_barrier = last.zip(barrier).is_some_and(|(last, barrier)| last >= barrier);
                rule("a node that rejoins votes only for logs with its barrier", has_barrier)
            }
            _ => Ok(()),
        }
    }
}

/// The candidate's last entry, if this message is its request for a vote.
fn last_of_candidate(from: NodeId, request: &Message, candidate: NodeId) -> Option<LogId> {
    let Body::Vote { last } = request.body else { return None };
    (from == candidate).then_some(last)
}

/// The barrier that this message reports as committed, if it is such a response.
const fn committed_barrier(message: &Message) -> Option<LogId> {
    let Body::BarrierCommitted { index, .. } = message.body else { return None };
    Some(LogId { term: message.term, index })
}
