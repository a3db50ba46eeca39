//! The clients of one node. They outlive its crashes, and retry the commands of their sessions while the
//! outcome is unknown.

use core::{mem, time::Duration};
use std::collections::BTreeMap;

use quorate_consistency::spec::{CounterOp, CounterRet};
use quorate_machine::Tag;
use quorate_replica::{Command, Event, Failure};
use quorate_sim::{Answers, App, Call};

use super::{
    database::Database,
    node::{Node, NodeCommand, NodeEvent},
};
use crate::cluster::driver::Driven;

type Op = Call<CounterOp, CounterRet>;
type Actions<'a> = Answers<'a, NodeCommand, Op>;

const COMMANDS_PER_SESSION: u64 = 3;

#[derive(Debug)]
pub(crate) struct Clients {
    pub(crate) database: Database,
    retries_max: u32,
    pending: BTreeMap<Tag, PendingOp>,
    pub(crate) got_stored_reply: bool,
    pub(crate) lost_session: bool,
}

#[derive(Clone, Copy, Debug)]
struct PendingOp {
    /// The client's name in the history.
    process: Tag,
    op: CounterOp,
    /// The session, and the command's number in it.
    once: Option<(u64, u64)>,
    retries: u32,
}

impl Clients {
    pub(crate) const fn new(database: Database, retries_max: u32) -> Self {
        let pending = BTreeMap::new();
        Self { database, retries_max, pending, got_stored_reply: false, lost_session: false }
    }

    fn add_once(&mut self, process: Tag, once: (u64, u64), answers: &mut Actions<'_>) {
        let op = CounterOp::Add(1 + answers.rng().below(1_000) as i64);
        answers.invoke(process, Call::asked(op));
        self.submit(PendingOp { process, op, once: Some(once), retries: 0 }, answers);
    }

    fn submit(&mut self, pending: PendingOp, answers: &mut Actions<'_>) {
        let (CounterOp::Add(command), Some((session, number))) = (pending.op, pending.once) else { return };
        let command = Command::WriteOnce { session, number, command };
        self.pending.insert(answers.submit_after(Duration::from_millis(20), command), pending);
    }

    fn on_value(&mut self, tag: Tag, value: i64, answers: &mut Actions<'_>) {
        let Some(pending) = self.pending.remove(&tag) else { return };
        answers.ok(pending.process, Call::answered(pending.op, CounterRet::Value(value)));
        let Some((session, number)) = pending.once else { return };
        if number < COMMANDS_PER_SESSION {
            self.add_once(pending.process, (session, number + 1), answers);
        }
    }

    fn on_failure(&mut self, tag: Tag, failure: Failure, answers: &mut Actions<'_>) {
        let Some(pending) = self.pending.remove(&tag) else { return };
        self.lost_session |= failure == Failure::Expired;
        let may_have_effect = pending.retries > 0 || failure == Failure::Unknown;

        let has_session = pending.once.is_some() && failure != Failure::Expired;
        if may_have_effect && has_session && pending.retries < self.retries_max {
            self.submit(PendingOp { retries: pending.retries + 1, ..pending }, answers);
        } else if may_have_effect {
            answers.info(pending.process, Call::asked(pending.op));
        } else {
            answers.fail(pending.process, Call::asked(pending.op));
        }
    }
}

impl App<Driven<Node>> for Clients {
    type Op = Op;

    fn on_start(&mut self, answers: &mut Actions<'_>) {
        for pending in mem::take(&mut self.pending).into_values() {
            self.submit(PendingOp { retries: pending.retries + 1, ..pending }, answers);
        }
    }

    fn on_client(&mut self, _: u64, tag: Tag, command: &NodeCommand, answers: &mut Actions<'_>) {
        let op = match command {
            Command::Read(_) | Command::ReadBarrier => CounterOp::Read,
            Command::Write(by) => CounterOp::Add(*by),
            _ => return,
        };
        answers.invoke(tag, Call::asked(op));
        self.pending.insert(tag, PendingOp { process: tag, op, once: None, retries: 0 });
    }

    fn on_event(&mut self, event: &NodeEvent, answers: &mut Actions<'_>) {
        match *event {
            Event::SessionOpened { tag, session } => self.add_once(tag, (session, 1), answers),
            Event::Applied { tag, at, reply: (index, sum) } => {
                self.got_stored_reply |= index < at.0;
                self.on_value(tag, sum, answers);
            }
            Event::Answered { tag, answer } => self.on_value(tag, answer, answers),
            Event::Readable { tag, .. } => self.on_value(tag, self.database.sum(), answers),
            Event::Failed { tag, failure } => self.on_failure(tag, failure, answers),
            _ => {}
        }
    }

    fn on_crash(&mut self) {
        self.database.crash();
    }
}
