//! Two-phase commit (2PC). Anna's bank is n2, Ben's is n3, and any node can coordinate a transfer.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use quorate_machine::NodeId;
use quorate_txn::commit::{Body, Command, Commit, Config, Event, Message, Outcome, Txn, Vote};

use crate::{
    demo::{Context, Demo, utf8},
    recording::{Cell, Durability, Importance, Label, MessageKind, NodeView},
};

const ANNAS_BANK: NodeId = NodeId(2);
const BENS_BANK: NodeId = NodeId(3);
/// The change of each bank's balance.
pub(super) const PAYMENT: [(NodeId, i64); 2] = [(ANNAS_BANK, -30), (BENS_BANK, 30)];
pub(super) const INITIAL_BALANCE: i64 = 100;
/// The banks are n2 and n3, so a smaller cluster lacks one of them.
pub(super) const NODES_MIN: usize = 3;

/// The banks' own durable state.
#[derive(Default)]
pub(crate) struct TwoPhaseDemo {
    /// For each bank, the sum of its committed amounts.
    balance_changes: BTreeMap<NodeId, i64>,
    /// For each bank, the prepared transaction that has locked its account.
    locks: BTreeMap<NodeId, Prepared>,
    coordinators: BTreeSet<NodeId>,
}

struct Prepared {
    txn: Txn,
    amount: i64,
}

impl TwoPhaseDemo {
    /// Locks the account and votes yes, unless it is already locked or would be overdrawn.
    fn prepare(&mut self, txn: Txn, context: &mut Context<'_, Commit>) {
        let id = context.node;
        let amount = PAYMENT.iter().find(|(node, _)| *node == id).map_or(0, |(_, amount)| *amount);
        let balance = INITIAL_BALANCE + self.balance_changes.get(&id).copied().unwrap_or(0);
        let is_locked = self.locks.contains_key(&id);

        let (vote, reaction) = if is_locked {
            (Vote::No, "votes no: another transfer has locked the account")
        } else if balance + amount < 0 {
            (Vote::No, "votes no: the balance is too low")
        } else {
            self.locks.insert(id, Prepared { txn, amount });
            (Vote::Yes, "prepares: it locks the account and votes yes")
        };

        context.submit(Command::Vote { txn, vote });
        context.add_caption(Importance::Major, format_args!("Participant {id} {reaction}."));
    }

    /// Applies the outcome, unless the bank has already done so or has never prepared the transaction.
    fn finish(&mut self, txn: Txn, outcome: Outcome, context: &mut Context<'_, Commit>) {
        let id = context.node;
        let Some(amount) = self.unlock(id, txn) else { return };
        if outcome == Outcome::Commit {
            *self.balance_changes.entry(id).or_default() += amount;
        }

        let text = format!("{id} learns the decision, {}, and unlocks the account.", outcome_name(outcome));
        context.add_caption(Importance::Major, text);
    }

    /// Unlocks an account whose vote of yes was never stored, since no outcome will come for it.
    fn roll_back(&mut self, txn: Txn, context: &mut Context<'_, Commit>) {
        let id = context.node;
        if self.unlock(id, txn).is_some() {
            let text = format!("{id} has not stored its vote, so it rolls back and unlocks the account.");
            context.add_caption(Importance::Major, text);
        }
    }

    /// If this transaction has locked the account, unlocks it and returns the prepared amount.
    fn unlock(&mut self, bank: NodeId, txn: Txn) -> Option<i64> {
        if self.locks.get(&bank)?.txn != txn {
            return None;
        }
        self.locks.remove(&bank).map(|prepared| prepared.amount)
    }
}

impl Demo for TwoPhaseDemo {
    type Machine = Commit;

    const TITLE: &'static str = "Two-phase commit: atomic, but blocking";
    const GUARANTEE: &'static str = "No client sees half a transfer. While the coordinator is down, prepared participants keep their locks.";
    const REQUESTS: &'static [&'static str] = &["pay"];

    fn config(id: NodeId, nodes: &[NodeId]) -> Option<Config> {
        if nodes.len() < NODES_MIN {
            return None;
        }

        Some(Config {
            vote_timeout: Duration::from_millis(400),
            resend_after: Duration::from_millis(100),
            ..Config::new(id)
        })
    }

    fn new_cluster(_: NodeId) -> Option<Command> {
        Some(Command::CreateWal)
    }

    fn on_request(&mut self, _: &str, context: &mut Context<'_, Commit>) {
        let id = context.node;
        let text = format!("A client asks {id} to transfer 30 from Anna at n2 to Ben at n3.");
        context.add_caption(Importance::Major, text);
        self.coordinators.insert(id);
        let shares = PAYMENT.map(|(node, amount)| (node, amount.to_string().into()));
        context.submit(Command::Begin { shares: shares.into() });
    }

    fn on_event(&mut self, event: Event, context: &mut Context<'_, Commit>) {
        let id = context.node;
        match event {
            Event::Recovered { promised } => {
                let Some(&Prepared { txn, .. }) = self.locks.get(&id) else { return };
                if !promised.iter().any(|(kept, _)| *kept == txn) {
                    self.roll_back(txn, context);
                }
            }
            Event::Prepare { txn, .. } => self.prepare(txn, context),
            Event::Finish { txn, outcome } => {
                self.finish(txn, outcome, context);
                context.submit(Command::Done { txn });
            }
            Event::Decided { outcome: Outcome::Commit, .. } => {
                let text = format!("All participants voted yes, so coordinator {id} decides to commit.");
                context.add_caption(Importance::Success, text);
            }
            Event::Decided { .. } => {
                let text = format!(
                    "Coordinator {id} has not got a yes from every participant, so it decides to abort."
                );
                context.add_caption(Importance::Failure, text);
            }
            Event::Refused { command: Command::Vote { txn, .. }, .. } => self.roll_back(txn, context),
            Event::Refused { command: Command::Begin { .. }, refusal, .. } => {
                context
                    .add_caption(Importance::Failure, format_args!("{id} rejects the request: {refusal}."));
            }
            // No disk is lost here, so no WAL is empty or replaced.
            Event::EmptyWal | Event::WalRejected { .. } | Event::Refused { .. } | Event::Noted { .. } => {}
        }
    }

    fn view(&self, id: NodeId, _: &Commit) -> NodeView {
        let lock = self.locks.get(&id);
        let cells =
            lock.map(|lock| Cell { text: format!("{:+}", lock.amount), durability: Durability::Disk });
        let role = if lock.is_some() { "locked" } else { "peer" };
        let title = if self.coordinators.contains(&id) { "coordinator" } else { "" };
        NodeView::new(
            role,
            account(id, self.balance_changes.get(&id)).unwrap_or_else(|| title.to_owned()),
            cells,
        )
    }

    fn label(Message { body, .. }: &Message) -> Label {
        match body {
            Body::Prepare { share, .. } => {
                let amount = utf8(share);
                let text = format!("Prepare to book {amount}.");
                Label::data(&[amount], text)
            }
            Body::Voted(Vote::No) => Label::new(MessageKind::Reject, "Vote: no."),
            Body::Voted(_) => Label::new(MessageKind::Accept, "Vote: yes."),
            Body::Finish(outcome) => decision(*outcome),
            Body::Finished => Label::new(MessageKind::Accept, "Decision acknowledged."),
            Body::Ask => Label::new(MessageKind::Request, "Request for the decision."),
            Body::Withdraw => Label::new(MessageKind::Reject, "Request to withdraw the vote."),
            Body::OtherWal => Label::new(MessageKind::Reject, "The coordinator has another WAL than before."),
        }
    }
}

/// The owner and balance of the node's account.
pub(super) fn account(id: NodeId, change: Option<&i64>) -> Option<String> {
    let balance = INITIAL_BALANCE + change.copied().unwrap_or(0);
    match id {
        ANNAS_BANK => Some(format!("Anna has {balance}")),
        BENS_BANK => Some(format!("Ben has {balance}")),
        _ => None,
    }
}

/// The message that announces an outcome.
pub(super) fn decision(outcome: Outcome) -> Label {
    let kind = if outcome == Outcome::Commit { MessageKind::Accept } else { MessageKind::Reject };
    Label::new(kind, format!("Decision: {}.", outcome_name(outcome)))
}

const fn outcome_name(outcome: Outcome) -> &'static str {
    match outcome {
        Outcome::Commit => "commit",
        Outcome::Abort => "abort",
    }
}
