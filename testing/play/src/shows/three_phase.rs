//! Three-phase commit, as a warning: nobody waits for a coordinator that has crashed, but a cut makes both sides decide.

use std::{collections::BTreeMap, time::Duration};

use bytes::Bytes;
use quorate_machine::NodeId;
use quorate_txn::{
    commit::Outcome,
    three_phase::{Command, Config, Event, Message, Site, State},
};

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

    const TITLE: &'static str = "Three-phase commit: never waits";
    const PROMISE: &'static str = "Who does not answer counts as crashed, so the others go on. If a link is cut instead, they can decide differently.";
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
        context.say(
            News::Bad,
            format_args!(
                "Half a transaction: committed by {commit}, aborted by {abort}. Nothing can mend that."
            ),
        );
    }

    fn look(&self, _: NodeId, site: &Site) -> Look {
        let (role, caption) = match site.state() {
            State::Initial => ("peer", "knows nothing yet"),
            State::Waiting => ("waiting", "has voted yes"),
            State::Prepared => ("waiting", "knows that all agree"),
            State::Committed => ("leader", "has committed"),
            State::Aborted => ("peer", "has aborted"),
        };
        Look::new(role, caption, [])
    }

    fn label(message: &Message) -> Label {
        let (kind, text) = match message {
            Message::Prepare(_) => (Kind::Ask, "Can you commit?".to_owned()),
            Message::Voted(true) => (Kind::Yes, "Yes.".to_owned()),
            Message::Voted(false) => (Kind::No, "No.".to_owned()),
            Message::Agreed => (Kind::Yes, "All have agreed.".to_owned()),
            Message::Noted => (Kind::Yes, "I know that all have agreed.".to_owned()),
            Message::Finish(outcome) => (Kind::Yes, format!("The outcome: {outcome:?}.").to_lowercase()),
            Message::Ask { .. } => (Kind::Ask, "What do you know?".to_owned()),
            Message::Knows(state) => (Kind::Yes, format!("I know this: {state:?}.").to_lowercase()),
        };
        Label::new(kind, text)
    }
}
