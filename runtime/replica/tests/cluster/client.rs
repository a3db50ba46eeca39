//! The simulated clients. They record their operations for the linearizability check.

use core::time::Duration;
use std::collections::BTreeMap;

use quorate_consistency::spec::{CounterOp, CounterRet};
use quorate_machine::{NodeId, Tag};
use quorate_replica::{Command, Event, Failure, Request, Response, SnapshotReader, StateMachine as _};
use quorate_sim::{Answers, App, Call};

use super::{Clients, Counter, Counters, Kind, NodeCommand, NodeEvent, SESSIONS, driver::Driven, read_sum};

type Op = Call<CounterOp, CounterRet>;

/// The clients of one node, and the operations that they wait for.
#[derive(Debug)]
pub(crate) struct Client {
    pub(super) clients: Clients,
    pending: BTreeMap<Tag, PendingOp>,
    /// Whether this is the node on which the operator has yet to create the cluster.
    creates_cluster: bool,
    pub(super) lost_session: bool,
    pub(super) read_snapshot: bool,
}

impl Client {
    pub(super) fn new(clients: Clients, id: NodeId) -> Self {
        let creates_cluster = clients == Clients::ReplacingDisks && id == NodeId(1);
        Self { clients, creates_cluster, pending: BTreeMap::new(), lost_session: false, read_snapshot: false }
    }

    pub(super) fn has_pending_retry(&self) -> bool {
        self.pending.values().any(|pending| pending.is_retry)
    }

    fn must_retry(&self, pending: PendingOp, failure: Failure) -> bool {
        if pending.session.is_some() {
            return true;
        }
        failure == Failure::Unknown && !self.clients.give_up()
    }
}

#[derive(Clone, Copy, Debug)]
struct PendingOp {
    /// The client's name in the history.
    process: Tag,
    op: CounterOp,
    session: Option<u64>,
    is_retry: bool,
}

impl PendingOp {
    /// The next request for this operation.
    fn request(&self, clients: Clients) -> Request<i64> {
        let CounterOp::Add(command) = self.op else { panic!("reads are not retried") };
        match self.session {
            Some(session) => Request::Once { session, number: 1, command },
            None if clients == Clients::InSession => Request::Open { sessions_max: SESSIONS },
            None if clients == Clients::InFewSessions => Request::Open { sessions_max: 2 },
            None => Request::Plain(command),
        }
    }
}

impl<K: Kind> App<Driven<K>> for Client {
    type Op = Op;

    fn on_start(&mut self, answers: &mut Answers<'_, NodeCommand, Op>) {
        if self.creates_cluster {
            answers.submit(Command::NewCluster);
        }
    }

    fn on_client(
        &mut self,
        _: u64,
        tag: Tag,
        command: &NodeCommand,
        answers: &mut Answers<'_, NodeCommand, Op>,
    ) {
        let op = match command {
            Command::Change(_)
            | Command::Move(_)
            | Command::HandOver
            | Command::AddLearner(..)
            | Command::TransferLeadership(_)
            | Command::OkToStop(_)
            | Command::CheckReady
            | Command::ReadBarrier
            | Command::NewCluster
            | Command::ReplaceVoterWal(..)
            | Command::ReplaceLearnerWal(..)
            | Command::Compact => return,
            Command::Read(_) | Command::Snapshot => CounterOp::Read,
            Command::Write(Request::Plain(by)) => CounterOp::Add(*by),
            Command::Write(Request::Open { sessions_max }) => {
                CounterOp::Add((sessions_max % SESSIONS) as i64)
            }
            other => panic!("{other:?} is never the first request"),
        };

        answers.invoke(tag, Call::asked(op));
        self.pending.insert(tag, PendingOp { process: tag, op, session: None, is_retry: false });
    }

    fn on_event(&mut self, event: &NodeEvent, answers: &mut Answers<'_, NodeCommand, Op>) {
        let (tag, value) = match event {
            Event::Applied { tag, reply: Response::Reply(sum), .. } => (tag, Ok(*sum)),
            Event::Applied { tag, reply: Response::Opened(session), .. } => {
                let Some(pending) = self.pending.remove(tag) else { return };
                let pending = PendingOp { session: Some(*session), ..pending };
                let tag = answers.submit(Command::Write(pending.request(self.clients)));
                self.pending.insert(tag, pending);
                return;
            }
            Event::Answered { tag, answer } => (tag, Ok(*answer)),
            Event::Snapshot { tag, parts, .. } => {
                let mut counters = Counters::new(Counter::default());
                counters.restore(&mut SnapshotReader::new(parts)).unwrap();
                self.read_snapshot = true;
                (tag, Ok(read_sum(&counters)))
            }
            Event::Failed { tag, failure } => (tag, Err(*failure)),
            Event::Applied { tag, reply: Response::Expired, .. } => {
                assert_eq!(self.clients, Clients::InFewSessions, "a session has ended");
                self.lost_session = true;
                let Some(pending) = self.pending.remove(tag) else { return };
                // Only an earlier attempt can have been applied.
                if pending.is_retry {
                    answers.info(pending.process, Call::asked(pending.op));
                } else {
                    answers.fail(pending.process, Call::asked(pending.op));
                }
                return;
            }
            Event::Done { .. } => {
                self.creates_cluster = false;
                return;
            }
            Event::Broken(why) => panic!("{why}"),
            _ => return,
        };

        let Some(pending) = self.pending.remove(tag) else { return };
        match value {
            Ok(value) => answers.ok(pending.process, Call::answered(pending.op, CounterRet::Value(value))),
            Err(failure) if self.must_retry(pending, failure) => {
                let again = PendingOp { is_retry: true, ..pending };
                let request = Command::Write(again.request(self.clients));
                let tag = answers.submit_after(Duration::from_millis(20), request);
                self.pending.insert(tag, again);
            }
            Err(Failure::Unknown) => answers.info(pending.process, Call::asked(pending.op)),
            Err(_) if pending.is_retry => answers.info(pending.process, Call::asked(pending.op)),
            Err(_) => answers.fail(pending.process, Call::asked(pending.op)),
        }
    }

    fn on_crash(&mut self) {
        self.pending.clear();
    }
}
