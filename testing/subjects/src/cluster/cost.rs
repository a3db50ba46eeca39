//! Invariants about cost and promptness. Violating them loses no data, so no other check notices.
//!
//! They omit clusters of only `RaftNode`, and those with a voter that stays broken, which bound memory and stalls
//! instead.

use litemap::LiteMap;
use quorate_machine::{Input, InputOf, NodeId, Tag};
use quorate_sim::{Invariant, Node, Step, StepKind, Subject, View, idle_traffic};

use super::{
    Cluster, Protocol,
    api::{Command, Event, Index, Log, Role, Term, term, term_of},
    events,
    service::{value, value_of},
};
use crate::plans::HEARTBEAT;

/// `messages` is how many an idle node may send to another per heartbeat.
pub(super) fn all(cluster: Cluster, messages: u32) -> Vec<Box<dyn Invariant<Cluster>>> {
    vec![
        Box::new(ChangesEnd(cluster)),
        Box::new(LeadersAnswerPromptly { cluster, open: LiteMap::new(), led: LiteMap::new() }),
        Box::new(UncommittedLogIsBounded { cluster, last: LiteMap::new() }),
        idle_traffic(HEARTBEAT, messages),
    ]
}

/// A membership change ends once the nodes that it needs are healthy.
struct ChangesEnd(Cluster);

impl Invariant<Cluster> for ChangesEnd {
    fn name(&self) -> &'static str {
        "membership changes end"
    }

    fn at_rest(&mut self, view: &View<'_, Cluster>) -> Result<(), String> {
        let Self(cluster) = self;
        let is_healthy = |id: NodeId| view.core().contains(id);

        for id in view.core().iter() {
            let Some(leader) = view.node(id).and_then(Node::machine) else { continue };
            if leader.role() != Role::Leader {
                continue;
            }

            let Some((voters, joining)) = cluster.unfinished_change(leader) else { continue };
            let can_commit = super::api::has_quorum(leader, view, is_healthy);
            if can_commit && voters.has_quorum(is_healthy) && joining.into_iter().all(is_healthy) {
                return Err(format!("{id} does not complete the change to {voters:?}"));
            }
        }

        Ok(())
    }
}

/// A node that has appended a proposal as the leader reports its success in the step that delivers it. So it
/// neither keeps the client waiting, nor answers `Unknown` later.
struct LeadersAnswerPromptly {
    cluster: Cluster,
    /// The proposals without an outcome: their node, and the last value that they write.
    open: LiteMap<Tag, (NodeId, u64)>,
    /// The latest term that each node has led.
    led: LiteMap<NodeId, Term>,
}

impl Invariant<Cluster> for LeadersAnswerPromptly {
    fn name(&self) -> &'static str {
        "leaders answer promptly"
    }

    fn before(&mut self, node: NodeId, input: &InputOf<Log>) {
        let (tag, last) = match input {
            Input::Submit { tag, command: Command::Propose(payload) } => (tag, Some(payload)),
            Input::Submit { tag, command: Command::ProposeAll(payloads) } => (tag, payloads.last()),
            _ => return,
        };
        if let Some(last) = last {
            self.open.insert(*tag, (node, value(last)));
        }
    }

    fn after(&mut self, view: &View<'_, Cluster>, step: &Step<'_, Cluster>) -> Result<(), String> {
        if step.kind == StepKind::Started {
            self.open.retain(|_, (node, _)| *node != step.node);
        }

        let Some(log) = view.node(step.node).and_then(Node::machine) else { return Ok(()) };
        // The proposals that this step has delivered, and whose success it has not reported yet.
        let mut due = Vec::new();
        for event in events(step) {
            match event {
                Event::Role { role: Role::Leader, .. } => {
                    self.led.insert(step.node, term(&log.status()));
                }
                Event::Committed { entries, .. } => {
                    let own_entries =
                        entries.iter().filter(|entry| self.led.get(&step.node) == Some(&term_of(entry)));
                    for value in own_entries.filter_map(value_of) {
                        let proposal = self.open.iter().find(|(_, open)| **open == (step.node, value));
                        due.extend(proposal.map(|(tag, _)| *tag));
                    }
                }
                Event::Proposed { tag, .. } => due.retain(|due| due != tag),
                _ => {}
            }
            if let Some(tag) = self.cluster.tag_of(event) {
                self.open.remove(&tag);
            }
        }

        match due.first() {
            Some(tag) => Err(format!("{} delivers its own proposal {tag:?}, and does not say so", step.node)),
            None => Ok(()),
        }
    }
}

/// A leader accepts proposals only while its uncommitted ones stay within the log's limit, however often it
/// restarts. Otherwise its followers could not store its log, and nothing would commit again.
struct UncommittedLogIsBounded {
    cluster: Cluster,
    /// The last index of each leader after its previous step.
    last: LiteMap<NodeId, Index>,
}

impl Invariant<Cluster> for UncommittedLogIsBounded {
    fn name(&self) -> &'static str {
        "the uncommitted log is bounded"
    }

    fn before(&mut self, node: NodeId, input: &InputOf<Log>) {
        // Membership entries need no capacity, and waiting proposals were admitted earlier.
        let may_propose = match input {
            Input::Submit { command, .. } => matches!(command, Command::Propose(_) | Command::ProposeAll(_)),
            Input::Receive { .. } => true,
            Input::Persisted(_) | Input::Wake => false,
        };
        if !may_propose {
            // Without a previous index, `after` does not check this step.
            self.last.remove(&node);
        }
    }

    fn after(&mut self, view: &View<'_, Cluster>, step: &Step<'_, Cluster>) -> Result<(), String> {
        let log = view.node(step.node).and_then(Node::machine).filter(|log| log.role() == Role::Leader);
        let Some(log) = log else {
            self.last.remove(&step.node);
            return Ok(());
        };

        let last = log.status().last.index;
        let has_appended = self.last.insert(step.node, last).is_some_and(|before| before < last);
        if !has_appended {
            return Ok(());
        }

        let Some((bytes, max)) = self.cluster.uncommitted_bytes(log, view.plan()) else { return Ok(()) };
        if bytes > max {
            return Err(format!("{} holds {bytes} uncommitted bytes, more than {max}", step.node));
        }
        Ok(())
    }
}
