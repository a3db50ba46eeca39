//! Three-phase commit (3PC): it does not block when the coordinator crashes, but a partition breaks
//! atomicity.

use std::{collections::BTreeMap, time::Duration};

use bytes::Bytes;
use quorate_machine::NodeId;
use quorate_txn::{
    commit::Outcome,
    three_phase::{Command, Config, Event, Message, Site, State},
};

use super::commit::decision;
use crate::{
    demo::{Context, Demo, join_names},
    recording::{Importance, Label, MessageKind, NodeView},
};

#[derive(Default)]
pub(crate) struct ThreePhaseDemo {
    /// A [`Site`] takes part in one transaction, which only one node may begin.
    has_begun: bool,
    outcomes: BTreeMap<NodeId, Outcome>,
}

impl Demo for ThreePhaseDemo {
    type Machine = Site;

    const TITLE: &'static str = "Three-phase commit: non-blocking, but unsafe";
    const GUARANTEE: &'static str =
        "A node that times out is treated as crashed. In a partition, the two sides can decide differently.";
    const REQUESTS: &'static [&'static str] = &["begin"];

    fn config(id: NodeId, nodes: &[NodeId]) -> Option<Config> {
        Some(Config { id, nodes: nodes.to_vec(), timeout: Duration::from_millis(60) })
    }

    fn on_request(&mut self, _: &str, context: &mut Context<'_, Site>) {
        let id = context.node;
        context.add_caption(Importance::Major, format_args!("A client asks {id} to begin a transaction."));
        if self.has_begun {
            let text = format!(
                "{id} rejects the request: a scene has only one transaction. Rewind to begin another."
            );
            context.add_caption(Importance::Failure, text);
            return;
        }

        self.has_begun = true;
        context.submit(Command::Begin(Bytes::new()));
    }

    fn on_event(&mut self, event: Event, context: &mut Context<'_, Site>) {
        match event {
            Event::Prepare(_) => {
                let id = context.node;
                context.submit(Command::Vote(true));
                context.add_caption(Importance::Minor, format_args!("{id} can commit, and votes yes."));
            }
            Event::Finish(outcome) => self.record_outcome(outcome, context),
            Event::Noted { .. } => {}
        }
    }

    fn view(&self, _: NodeId, site: &Site) -> NodeView {
        let (role, caption) = match site.state() {
            State::Initial => ("peer", "initial"),
            State::Waiting => ("waiting", "voted yes"),
            State::Prepared => ("waiting", "pre-committed"),
            State::Committed => ("committed", ""),
            State::Aborted => ("aborted", ""),
        };
        NodeView::new(role, caption, [])
    }

    fn label(message: &Message) -> Label {
        let (kind, text) = match message {
            Message::Prepare(_) => (MessageKind::Request, "Vote request.".to_owned()),
            Message::Voted(true) => (MessageKind::Accept, "Vote: yes.".to_owned()),
            Message::Voted(false) => (MessageKind::Reject, "Vote: no.".to_owned()),
            Message::PreCommit => (MessageKind::Accept, "Pre-commit: all voted yes.".to_owned()),
            Message::Noted => (MessageKind::Accept, "Pre-commit acknowledged.".to_owned()),
            Message::Finish(outcome) => return decision(*outcome),
            Message::Ask { .. } => (MessageKind::Request, "Termination protocol: state request.".to_owned()),
            Message::Knows(state) => (MessageKind::Accept, format!("State: {state:?}.")),
        };
        Label::new(kind, text)
    }
}

impl ThreePhaseDemo {
    /// Records the outcome that a node has reached, and reports if another node has reached a different one.
    fn record_outcome(&mut self, outcome: Outcome, context: &mut Context<'_, Site>) {
        let id = context.node;
        let earlier = self.outcomes.insert(id, outcome);
        if earlier.is_some() {
            return; // a node reports its outcome again after a restart
        }

        if self.outcomes.values().all(|other| *other == outcome) {
            let verb = if outcome == Outcome::Commit { "commits" } else { "aborts" };
            context.add_caption(Importance::Major, format_args!("{id} {verb}."));
        } else {
            let committed = self.nodes_with(Outcome::Commit);
            let aborted = self.nodes_with(Outcome::Abort);
            let text = format!("Atomicity is violated: {committed} committed, but {aborted} aborted.");
            context.add_caption(Importance::Failure, text);
        }
    }

    /// Names the nodes that have reached this outcome.
    fn nodes_with(&self, wanted: Outcome) -> String {
        join_names(self.outcomes.iter().filter(|(_, outcome)| **outcome == wanted).map(|(id, _)| id))
    }
}
