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
    film::{Kind, Label, Look, News},
    show::{Context, Show, listed},
};

#[derive(Default)]
pub(crate) struct Sites {
    outcomes: BTreeMap<NodeId, Outcome>,
}

impl Show for Sites {
    type Machine = Site;

    const TITLE: &'static str = "Three-phase commit: non-blocking, but unsafe";
    const PROMISE: &'static str =
        "A node that times out is treated as crashed. In a partition, the two sides can decide differently.";
    const CALLS: &'static [&'static str] = &["begin"];

    fn config(id: NodeId, nodes: &[NodeId]) -> Option<Config> {
        Some(Config { id, nodes: nodes.to_vec(), timeout: Duration::from_millis(60) })
    }

    fn call(&mut self, _: &str, context: &mut Context<'_, Site>) {
        let id = context.node;
        context.say(News::Big, format_args!("A client asks {id} to begin a transaction."));
        context.submit(Command::Begin(Bytes::new()));
    }

    fn event(&mut self, event: Event, context: &mut Context<'_, Site>) {
        let id = context.node;
        let outcome = match event {
            Event::Prepare(_) => {
                context.submit(Command::Vote(true));
                return context.say(News::Small, format_args!("{id} can commit, and votes yes."));
            }
            Event::Finish(outcome) => outcome,
            Event::Noted { .. } => return,
        };
        self.outcomes.insert(id, outcome);
        let who = |wanted| {
            listed(self.outcomes.iter().filter(|(_, outcome)| **outcome == wanted).map(|(id, _)| id))
        };
        if self.outcomes.values().all(|other| *other == outcome) {
            let does = if outcome == Outcome::Commit { "commits" } else { "aborts" };
            return context.say(News::Big, format_args!("{id} {does}."));
        }
        let (commit, abort) = (who(Outcome::Commit), who(Outcome::Abort));
        context
            .say(News::Bad, format_args!("Atomicity is violated: {commit} committed, but {abort} aborted."));
    }

    fn look(&self, _: NodeId, site: &Site) -> Look {
        let (role, caption) = match site.state() {
            State::Initial => ("peer", "initial"),
            State::Waiting => ("waiting", "voted yes"),
            State::Prepared => ("waiting", "pre-committed"),
            State::Committed => ("committed", ""),
            State::Aborted => ("aborted", ""),
        };
        Look::new(role, caption, [])
    }

    fn label(message: &Message) -> Label {
        let (kind, text) = match message {
            Message::Prepare(_) => (Kind::Ask, "Vote request.".to_owned()),
            Message::Voted(true) => (Kind::Yes, "Vote: yes.".to_owned()),
            Message::Voted(false) => (Kind::No, "Vote: no.".to_owned()),
            Message::Agreed => (Kind::Yes, "Pre-commit: all voted yes.".to_owned()),
            Message::Noted => (Kind::Yes, "Pre-commit acknowledged.".to_owned()),
            Message::Finish(outcome) => return decision(*outcome),
            Message::Ask { .. } => (Kind::Ask, "Termination protocol: state request.".to_owned()),
            Message::Knows(state) => (Kind::Yes, format!("State: {state:?}.")),
        };
        Label::new(kind, text)
    }
}
