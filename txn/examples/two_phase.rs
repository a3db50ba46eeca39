//! Two-phase commit (2PC) with presumed abort, following C. Mohan, B. Lindsay and R. Obermarck, *Transaction
//! Management in the R\* Distributed Database Management System*.
//! `cargo run --example two_phase` shows a commit during which a participant restarts.
//!
//! Here a node takes part in one transaction, and never forgets it. `src/commit` handles any number of them,
//! forgets those that all participants have acknowledged, and adds cooperative termination.
#![allow(clippy::print_stdout, missing_docs, reason = "a demo that uses the paper's names")]

use std::{
    collections::BTreeMap,
    convert::Infallible,
    hash::{Hash, Hasher},
    time::Duration,
};

use quorate_machine::{Durable, Input, InputOf, Lab, Machine, NodeId, OutboxOf, Seed, Tag, Ticket, Time};

const TIMEOUT: Duration = Duration::from_millis(100);

/// The state of the transaction in a node's log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum Log {
    #[default]
    Nothing,
    /// This subordinate has voted yes, and can no longer decide unilaterally.
    Prepared(NodeId),
    Committed,
}

#[derive(Clone, Debug)]
pub enum Message {
    Prepare,
    Vote { yes: bool },
    Inquiry,
    Outcome { commit: bool },
}

#[derive(Clone, Debug)]
pub struct Node {
    id: NodeId,
    votes_yes: bool,
    log: Log,
    /// The record that must be on disk before this node acts on it.
    forced: Option<Ticket>,
    /// The coordinator's subordinates, and whether each has voted yes. Empty once the transaction has ended.
    votes: BTreeMap<NodeId, bool>,
    client: Option<Tag>,
    due: Option<Time>,
}

impl Machine for Node {
    type Message = Message;
    type Command = Vec<NodeId>;
    type Record = Log;
    /// Whether the transaction has committed and, on the coordinator, the client to notify.
    type Event = (bool, Option<Tag>);

    fn step(&mut self, now: Time, input: InputOf<Self>, out: &mut OutboxOf<Self>) {
        match input {
            Input::Submit { tag, command: subordinates } => {
                self.votes = subordinates.into_iter().map(|id| (id, false)).collect();
                self.votes.remove(&self.id);
                for to in self.votes.keys() {
                    out.send(*to, Message::Prepare);
                }
                self.client = Some(tag);
                self.due = Some(now + TIMEOUT);
            }
            Input::Receive { from, .. } if from == self.id => {}
            Input::Receive { from, message } => self.on_message(from, message, out),
            Input::Persisted(ticket) if !out.has_issued(ticket) => {}
            Input::Persisted(ticket) if self.forced.is_some_and(|forced| forced <= ticket) => {
                self.forced = None;
                self.proceed(now, Message::Vote { yes: true }, out);
            }
            // A prepared subordinate that has restarted or timed out inquires until it knows the outcome.
            Input::Wake if self.due.is_some_and(|due| due <= now) => self.proceed(now, Message::Inquiry, out),
            Input::Persisted(_) | Input::Wake => {} // a duplicate, or too early
        }
    }

    fn deadline(&self) -> Option<Time> {
        self.due
    }

    fn digest(&self, mut hasher: &mut dyn Hasher) {
        (self.log, self.forced.is_some(), &self.votes, self.due.is_some()).hash(&mut hasher);
    }
}

impl Node {
    fn on_message(&mut self, from: NodeId, message: Message, out: &mut OutboxOf<Self>) {
        match (message, self.log) {
            (Message::Prepare, Log::Nothing) if self.votes_yes => self.force(Log::Prepared(from), out),
            (Message::Prepare, Log::Nothing) => out.send(from, Message::Vote { yes: false }),
            (Message::Vote { yes }, Log::Nothing) if self.votes.contains_key(&from) => {
                self.votes.insert(from, yes);
                if !yes {
                    self.end(false, out);
                } else if self.votes.values().all(|yes| *yes) {
                    self.force(Log::Committed, out);
                }
            }
            // Presumed abort: no information means abort. So neither an abort at the coordinator nor a vote
            // of no is logged.
            (Message::Inquiry, log) if self.votes.is_empty() => {
                out.send(from, Message::Outcome { commit: log == Log::Committed });
            }
            (Message::Outcome { commit: true }, Log::Prepared(_)) => self.force(Log::Committed, out),
            (Message::Outcome { commit: false }, Log::Prepared(_)) => self.force(Log::Nothing, out),
            _ => {} // late, or a duplicate
        }
    }

    /// Acts on the logged state. A coordinator that has logged nothing lacks votes, and aborts.
    fn proceed(&mut self, now: Time, question: Message, out: &mut OutboxOf<Self>) {
        match self.log {
            Log::Prepared(coordinator) => {
                out.send(coordinator, question);
                self.due = Some(now + TIMEOUT);
            }
            Log::Committed => self.end(true, out),
            Log::Nothing => self.end(false, out),
        }
    }

    fn force(&mut self, log: Log, out: &mut OutboxOf<Self>) {
        self.log = log;
        self.forced = Some(out.persist(log));
        self.due = None;
    }

    fn end(&mut self, commit: bool, out: &mut OutboxOf<Self>) {
        for to in self.votes.keys() {
            out.send(*to, Message::Outcome { commit });
        }
        self.votes.clear();
        self.due = None;
        out.emit((commit, self.client.take()));
    }
}

impl Durable for Node {
    /// The node's id, and whether it votes yes.
    type Config = (NodeId, bool);
    type Image = Log;
    type Error = Infallible;

    fn absorb(image: &mut Log, record: Log) -> Result<(), Infallible> {
        *image = record;
        Ok(())
    }

    fn recover((id, votes_yes): Self::Config, log: Log, _: Seed, now: Time) -> Result<Self, Infallible> {
        let due = if log == Log::Nothing { None } else { Some(now) };
        Ok(Self { id, votes_yes, log, forced: None, votes: BTreeMap::new(), client: None, due })
    }

    fn checkpoint(&self, record: &mut dyn FnMut(Log)) {
        record(self.log);
    }
}

fn main() {
    let mut lab: Lab<Node> = Lab::new();
    for id in [1, 2, 3].map(NodeId) {
        let Ok(()) = lab.start(id, (id, true));
    }
    lab.submit(NodeId(1), vec![NodeId(2), NodeId(3)]);
    lab.run(Duration::from_millis(3));

    println!("n3 restarts. Its log says {:?}.", lab.disk(NodeId(3)));
    let Ok(()) = lab.start(NodeId(3), (NodeId(3), true));

    while let Some((id, (commit, _))) = lab.next_event(Duration::from_secs(1)) {
        println!("{id} knows the outcome: {}.", if commit { "commit" } else { "abort" });
    }
}
