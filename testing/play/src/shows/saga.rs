//! The same transfer as a saga: each step commits immediately, and is compensated if a later one fails.

use std::{collections::BTreeMap, time::Duration};

use bytes::Bytes;
use quorate_machine::NodeId;
use quorate_txn::saga::{
    Config, Key, Plan, Report, Step,
    executor::{Command, Event, Executor, Run},
};

use super::commit::{PAYMENT, account};
use crate::{
    film::{Kind, Label, Look, News},
    show::{Context, Show},
};

/// The round-trip time of a call to a bank.
const CALL: Duration = Duration::from_millis(40);

#[derive(Default)]
pub(crate) struct Banks {
    /// The amount that each call has booked, by idempotency key, so that a retry books nothing.
    moved: BTreeMap<Key, (NodeId, i64)>,
    orchestrator: Option<NodeId>,
}

impl Show for Banks {
    type Machine = Executor;

    const TITLE: &'static str = "Saga: no locks, but no isolation";
    const PROMISE: &'static str = "Each step commits on its own, and is compensated if a later one fails. Clients can see half a transfer.";
    const CALLS: &'static [&'static str] = &["pay"];

    fn config(id: NodeId, nodes: &[NodeId]) -> Option<Config> {
        let payment = Plan::new("payment").stage([Step::undoable("take")]).stage([Step::undoable("give")]);
        let (call_timeout, retry_after) = (Duration::from_millis(200), Duration::from_millis(100));
        (nodes.len() >= 3).then(|| Config {
            call_timeout,
            retry_after,
            attempts_max: 3,
            ..Config::new(id, vec![payment])
        })
    }

    fn call(&mut self, _: &str, context: &mut Context<'_, Executor>) {
        let id = context.node;
        context
            .say(News::Big, format_args!("A client asks {id} to transfer 30 from Anna at n2 to Ben at n3."));
        self.orchestrator = Some(id);
        context.submit(Command::Start { plan: "payment", input: Bytes::new() });
    }

    fn event(&mut self, event: Event, context: &mut Context<'_, Executor>) {
        let id = context.node;
        match event {
            Event::Run(Run { key, attempt, .. }) => self.run(key, attempt, context),
            Event::Ended { outcome: Ok(_), .. } => {
                context.say(
                    News::Good,
                    format_args!("Orchestrator {id} completes the saga: all steps are done."),
                );
            }
            Event::Ended { .. } => {
                context
                    .say(News::Bad, format_args!("{id} has compensated the steps: the transfer has failed."));
            }
            Event::Stuck { .. } => {
                context.say(
                    News::Bad,
                    format_args!("{id} cannot compensate a step. An operator must intervene."),
                );
            }
            Event::Rejected { error, .. } => {
                context.say(News::Bad, format_args!("{id} rejects the request: {}.", error.reason));
            }
            _ => {}
        }
    }

    fn look(&self, id: NodeId, _: &Executor) -> Look {
        let paid = self.moved.values().filter(|(node, _)| *node == id).map(|(_, amount)| amount).sum();
        let other = if self.orchestrator == Some(id) { "orchestrator" } else { "" };
        Look::new("peer", account(id, Some(&paid)).unwrap_or_else(|| other.to_owned()), [])
    }

    /// Sagas call services; their machines send nothing.
    fn label((): &()) -> Label {
        Label::new(Kind::Beat, "")
    }
}

impl Banks {
    /// Calls the bank of this step, which answers unless it is down or unreachable.
    fn run(&mut self, key: Key, attempt: u32, context: &mut Context<'_, Executor>) {
        let id = context.node;
        let Some((bank, amount)) = PAYMENT.get(key.step as usize).copied() else { return };
        let amount = if key.undo { -amount } else { amount };
        let answers = context.call(
            bank,
            Label::data(&[format!("{amount:+}")], format!("Book {amount:+} (call {key}).")),
            CALL,
        );
        if !answers {
            context.say(News::Small, format_args!("{id} gets no response from {bank} and will retry."));
            return;
        }
        let was_booked = self.moved.contains_key(&Key { undo: false, ..key });
        let how = if key.undo && !was_booked {
            "never booked the step, so there is nothing to compensate"
        } else if self.moved.insert(key, (bank, amount)).is_some() {
            "recognizes the duplicate and only repeats its response"
        } else if key.undo {
            "compensates the step"
        } else {
            "commits immediately"
        };
        context.say(
            News::Big,
            format_args!("{bank} is asked to book {amount:+} (attempt {attempt}). It {how}."),
        );
        context.submit_after(CALL, Command::Report { key, report: Report::Done(Bytes::new()) });
    }
}
