//! The bank transfer of [`super::commit`] as a saga: each step commits immediately, and is compensated if a later one fails.

use std::{collections::BTreeMap, time::Duration};

use bytes::Bytes;
use quorate_machine::NodeId;
use quorate_txn::saga::{
    Config, Key, Plan, Report, Step,
    executor::{Command, Event, Executor, Run},
};

use super::commit::{NODES_MIN, PAYMENT, account};
use crate::{
    demo::{Context, Demo},
    recording::{Importance, Label, MessageKind, NodeView},
};

/// The round-trip time of a call to a bank.
const ROUND_TRIP: Duration = Duration::from_millis(40);

#[derive(Default)]
pub(crate) struct SagaDemo {
    /// The amount that each call has booked, by idempotency key, so that a retry books nothing.
    booked: BTreeMap<Key, (NodeId, i64)>,
    orchestrator: Option<NodeId>,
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
        self.orchestrator = Some(id);
        context.submit(Command::Start { id: None, plan: "payment", input: Bytes::new() });
    }

    fn on_event(&mut self, event: Event, context: &mut Context<'_, Executor>) {
        let id = context.node;
        match event {
            Event::Run(Run { key, attempt, .. }) => self.run(key, attempt, context),
            Event::Ended { outcome: Ok(_), .. } => {
                let text = format!("Orchestrator {id} completes the saga: all steps are done.");
                context.add_caption(Importance::Success, text);
            }
            Event::Ended { .. } => {
                let text = format!("{id} has compensated the steps: the transfer has failed.");
                context.add_caption(Importance::Failure, text);
            }
            Event::Stuck { .. } => {
                let text = format!("{id} cannot compensate a step. An operator must intervene.");
                context.add_caption(Importance::Failure, text);
            }
            Event::Rejected { error, .. } => {
                context.add_caption(
                    Importance::Failure,
                    format_args!("{id} rejects the request: {}.", error.reason),
                );
            }
            _ => {}
        }
    }

    fn view(&self, id: NodeId, _: &Executor) -> NodeView {
        let balance_change =
            self.booked.values().filter(|(node, _)| *node == id).map(|(_, amount)| amount).sum();
        let role = if self.orchestrator == Some(id) { "orchestrator" } else { "" };
        NodeView::new("peer", account(id, Some(&balance_change)).unwrap_or_else(|| role.to_owned()), [])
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
            ROUND_TRIP,
        );
        if !is_reachable {
            let text = format!("{id} gets no response from {bank} and will retry.");
            context.add_caption(Importance::Minor, text);
            return;
        }

        let was_booked = self.booked.contains_key(&Key { undo: false, ..key });
        let reaction = if key.undo && !was_booked {
            "never booked the step, so there is nothing to compensate"
        } else if self.booked.insert(key, (bank, amount)).is_some() {
            "recognizes the duplicate and only repeats its response"
        } else if key.undo {
            "compensates the step"
        } else {
            "commits immediately"
        };

        let text = format!("{bank} is asked to book {amount:+} (attempt {attempt}). It {reaction}.");
        context.add_caption(Importance::Major, text);
        context.submit_after(ROUND_TRIP, Command::Report { key, report: Report::Done(Bytes::new()) });
    }
}
