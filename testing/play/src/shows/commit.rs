//! Two-phase commit (2PC). Anna's bank is n2, Ben's is n3, and any node can coordinate a transfer.

use std::{collections::BTreeMap, time::Duration};

use quorate_machine::NodeId;
use quorate_txn::commit::{Body, Command, Commit, Config, Event, Message, Outcome, Txn, Vote};

use crate::{
    film::{Cell, Kind, Label, Look, News, Safety},
    show::{Context, Show, text},
};

/// The change of each bank's balance.
pub(super) const PAYMENT: [(NodeId, i64); 2] = [(NodeId(2), -30), (NodeId(3), 30)];
pub(super) const BALANCE: i64 = 100;

/// The banks' own durable state.
#[derive(Default)]
pub(crate) struct Banks {
    paid: BTreeMap<NodeId, i64>,
    /// The amounts of prepared transactions.
    held: BTreeMap<(NodeId, Txn), i64>,
    coordinator: Option<NodeId>,
}

impl Show for Banks {
    type Machine = Commit;

    const TITLE: &'static str = "Two-phase commit: atomic, but blocking";
    const PROMISE: &'static str = "No client sees half a transfer. While the coordinator is down, prepared participants keep their locks.";
    const CALLS: &'static [&'static str] = &["pay"];

    fn config(id: NodeId, nodes: &[NodeId]) -> Option<Config> {
        let (vote_timeout, resend_after) = (Duration::from_millis(400), Duration::from_millis(100));
        (nodes.len() >= 3).then(|| Config { vote_timeout, resend_after, ..Config::new(id) })
    }

    fn call(&mut self, _: &str, context: &mut Context<'_, Commit>) {
        let id = context.node;
        context
            .say(News::Big, format_args!("A client asks {id} to transfer 30 from Anna at n2 to Ben at n3."));
        self.coordinator = Some(id);
        let shares = PAYMENT.map(|(node, amount)| (node, amount.to_string().into()));
        context.submit(Command::Begin { shares: shares.into() });
    }

    fn event(&mut self, event: Event, context: &mut Context<'_, Commit>) {
        let id = context.node;
        match event {
            Event::Prepare { txn, .. } => {
                let amount = PAYMENT.iter().find(|(node, _)| *node == id).map_or(0, |(_, amount)| *amount);
                self.held.insert((id, txn), amount);
                context.submit(Command::Vote { txn, vote: Vote::Yes });
                context.say(
                    News::Big,
                    format_args!("Participant {id} prepares: it locks the account and votes yes."),
                );
            }
            Event::Finish { txn, outcome } => {
                let amount = self.held.remove(&(id, txn)).unwrap_or(0);
                if outcome == Outcome::Commit {
                    *self.paid.entry(id).or_default() += amount;
                }
                context.submit(Command::Done { txn });
                context.say(
                    News::Big,
                    format_args!("{id} learns the decision, {}, and unlocks the account.", word(outcome)),
                );
            }
            Event::Decided { outcome: Outcome::Commit, .. } => {
                context.say(
                    News::Good,
                    format_args!("All participants voted yes, so coordinator {id} decides to commit."),
                );
            }
            Event::Decided { .. } => {
                context.say(
                    News::Bad,
                    format_args!("Not all votes arrived in time, so coordinator {id} decides to abort."),
                );
            }
            Event::Refused { refusal, .. } => {
                context.say(News::Bad, format_args!("{id} rejects the request: {refusal}."));
            }
            Event::Recovered { .. } | Event::Noted { .. } => {}
        }
    }

    fn look(&self, id: NodeId, _: &Commit) -> Look {
        let locked = self.held.iter().filter(|((node, _), _)| *node == id).map(|(_, amount)| *amount);
        let cells: Vec<_> =
            locked.map(|amount| Cell { text: format!("{amount:+}"), safety: Safety::Disk }).collect();
        let role = if cells.is_empty() { "peer" } else { "locked" };
        let other = if self.coordinator == Some(id) { "coordinator" } else { "" };
        Look::new(role, account(id, self.paid.get(&id)).unwrap_or_else(|| other.to_owned()), cells)
    }

    fn label(Message { body, .. }: &Message) -> Label {
        match body {
            Body::Prepare { share, .. } => {
                let amount = text(share);
                let asks = format!("Prepare to book {amount}.");
                Label::data(&[amount], asks)
            }
            Body::Voted(Vote::No) => Label::new(Kind::No, "Vote: no."),
            Body::Voted(_) => Label::new(Kind::Yes, "Vote: yes."),
            Body::Finish(outcome) => decision(*outcome),
            Body::Finished => Label::new(Kind::Yes, "Decision acknowledged."),
            Body::Ask => Label::new(Kind::Ask, "Request for the decision."),
            Body::Withdraw => Label::new(Kind::No, "Request to withdraw the vote."),
        }
    }
}

/// The owner and balance of the node's account.
pub(super) fn account(id: NodeId, paid: Option<&i64>) -> Option<String> {
    let balance = BALANCE + paid.copied().unwrap_or(0);
    match id.0 {
        2 => Some(format!("Anna has {balance}")),
        3 => Some(format!("Ben has {balance}")),
        _ => None,
    }
}

/// The message that announces an outcome.
pub(super) fn decision(outcome: Outcome) -> Label {
    let kind = if outcome == Outcome::Commit { Kind::Yes } else { Kind::No };
    Label::new(kind, format!("Decision: {}.", word(outcome)))
}

const fn word(outcome: Outcome) -> &'static str {
    match outcome {
        Outcome::Commit => "commit",
        Outcome::Abort => "abort",
    }
}
