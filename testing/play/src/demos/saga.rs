//! The bank transfer of [`super::commit`] as a saga: each step commits immediately, and is compensated if a later one fails.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use bytes::Bytes;
use quorate_machine::NodeId;
use quorate_txn::saga::{
    Config, Key, Plan, Report, SagaId, Step,
    executor::{Command, Event, Executor, Run},
};

use super::commit::{INITIAL_BALANCE, NODES_MIN, PAYMENT, account};
use crate::{
    demo::{Context, Demo},
    recording::{Importance, Label, MessageKind, NodeView},
};

/// The latency of a call to a bank, in each direction.
const LATENCY: Duration = Duration::from_millis(20);

#[derive(Default)]
pub(crate) struct SagaDemo {
    /// For each bank, the sum of its booked amounts.
    balance_changes: BTreeMap<NodeId, i64>,
    /// The banks' response to each call, by idempotency key, so that a retry books nothing.
    responses: BTreeMap<Key, Report>,
    /// The sagas whose end has a caption. An orchestrator can report it again after a restart.
    ended: BTreeSet<SagaId>,
    orchestrators: BTreeSet<NodeId>,
}

impl Demo for SagaDemo {
    type Machine = Executor;

    const TITLE: &'static str = "Saga: no locks, but no isolation";
    const GUARANTEE: &'static str = "Each step commits on its own, and is compensated if a later one fails. Clients can see half a transfer.";
    const REQUESTS: &'static [&'static str] = &["pay"];

    fn config(id: NodeId, nodes: &[NodeId]) -> Option<Config> {
        if nodes.len() < NODES_MIN {
            return None;
        }

        let payment = Plan::new("payment").stage([Step::undoable("take")]).stage([Step::undoable("give")]);
        Some(Config {
            call_timeout: Duration::from_millis(200),
            retry_after: Duration::from_millis(100),
            attempts_max: 3,
            ..Config::new(id, vec![payment])
        })
    }

    fn on_request(&mut self, _: &str, context: &mut Context<'_, Executor>) {
        let id = context.node;
        let text = format!("A client asks {id} to transfer 30 from Anna at n2 to Ben at n3.");
        context.add_caption(Importance::Major, text);
        self.orchestrators.insert(id);
        context.submit(Command::Start { id: None, plan: "payment", input: Bytes::new() });
    }

    fn on_event(&mut self, event: Event, context: &mut Context<'_, Executor>) {
        let id = context.node;
        match event {
            Event::Run(Run { key, attempt, .. }) => self.run(key, attempt, context),
            Event::Ended { saga, outcome, .. } => self.report_end(saga, outcome.is_ok(), context),
            Event::Stuck { .. } => {
                let text =
                    format!("{id} cannot compensate a step yet. It raises an alert, and keeps retrying.");
                context.add_caption(Importance::Failure, text);
            }
            // The late response to a call is rejected too, but no client sees that.
            Event::Rejected { error, .. } if matches!(error.command, Command::Start { .. }) => {
                context.add_caption(
                    Importance::Failure,
                    format_args!("{id} rejects the request: {}.", error.reason),
                );
            }
            _ => {}
        }
    }

    fn view(&self, id: NodeId, _: &Executor) -> NodeView {
        let title = if self.orchestrators.contains(&id) { "orchestrator" } else { "" };
        let caption = account(id, self.balance_changes.get(&id)).unwrap_or_else(|| title.to_owned());
        NodeView::new("peer", caption, [])
    }

    /// A saga calls services, so its state machine sends no messages.
    fn label((): &()) -> Label {
        Label::new(MessageKind::Background, "")
    }
}

impl SagaDemo {
    /// Calls the bank of this step, which answers unless it is down or unreachable.
    fn run(&mut self, key: Key, attempt: u32, context: &mut Context<'_, Executor>) {
        let id = context.node;
        let Some((bank, amount)) = PAYMENT.get(key.step as usize).copied() else { return };
        let amount = if key.undo { -amount } else { amount };
        let is_reachable = context.call_service(
            bank,
            Label::data(&[format!("{amount:+}")], format!("Book {amount:+} (call {key}).")),
            LATENCY,
        );
        if !is_reachable {
            let text = format!("{id} cannot reach {bank}, so its call will time out.");
            context.add_caption(Importance::Minor, text);
            return;
        }

        let (report, reaction) = self.book(key, bank, amount);
        self.responses.insert(key, report.clone());

        let response = if let Report::Failed(reason) = &report {
            Label::new(MessageKind::Reject, format!("Rejected: {reason}."))
        } else {
            Label::new(MessageKind::Accept, "Done.")
        };
        context.record_response(bank, response, LATENCY);

        let text = format!("{bank} is asked to book {amount:+} (attempt {attempt}). It {reaction}.");
        context.add_caption(Importance::Major, text);
        context.submit_after(2 * LATENCY, Command::Report { key, report });
    }

    /// Handles a call at its bank. Returns the response, and what the bank has done.
    fn book(&mut self, key: Key, bank: NodeId, amount: i64) -> (Report, &'static str) {
        if let Some(response) = self.responses.get(&key) {
            return (response.clone(), "recognizes the duplicate and only repeats its response");
        }

        let done = Report::Done(Bytes::new());
        let balance_change = self.balance_changes.entry(bank).or_default();
        if key.undo {
            // If the compensation comes first, the bank must reject the step from now on.
            let step = Key { undo: false, ..key };
            let response = self.responses.entry(step).or_insert_with(|| Report::Failed("compensated".into()));
            if *response != done {
                return (done, "never booked the step, so there is nothing to compensate");
            }

            *balance_change += amount;
            return (done, "compensates the step");
        }

        if INITIAL_BALANCE + *balance_change + amount < 0 {
            return (Report::Failed("overdrawn".into()), "rejects that, because the balance is too low");
        }

        *balance_change += amount;
        (done, "commits immediately")
    }

    fn report_end(&mut self, saga: SagaId, is_completed: bool, context: &mut Context<'_, Executor>) {
        let id = context.node;
        let is_new = self.ended.insert(saga);
        if !is_new {
            return;
        }

        if is_completed {
            let text = format!("Orchestrator {id} completes the saga: all steps are done.");
            context.add_caption(Importance::Success, text);
        } else {
            let text =
                format!("Orchestrator {id} ends the saga: it has failed, and no step remains in effect.");
            context.add_caption(Importance::Failure, text);
        }
    }
}
