//! One process of the search: a state machine, its disk, and a caller that remembers the events that it has received.

use core::time::Duration;
use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash, Hasher};

use quorate_machine::{Durable, Effect, Input, InputOf, Machine, NodeId, OutboxOf, Seed, Tag, Ticket, Time};
use quorate_txn::commit::{Body, Command, Commit, Config, Event, Image, Message, Outcome, Record, Txn, Vote};

use super::{A, Scope};

pub(super) const BACKOFF_MAX: Duration = Duration::from_millis(32);
/// So long that no sequence of retransmissions reaches it.
const VOTE_TIMEOUT: Duration = Duration::from_secs(1_000_000);

#[derive(Clone, Debug, PartialEq)]
pub(super) struct Envelope {
    pub(super) from: NodeId,
    pub(super) to: NodeId,
    pub(super) message: Message,
}

#[derive(Clone, Debug)]
pub(super) enum Action {
    Receive(NodeId, Message),
    Submit(Command),
    /// This much time passes three times, since only the third inquiry goes to the other participants.
    Wait(Duration),
    /// The oldest forced record becomes durable.
    Sync,
    /// The node restarts, and keeps this many of its unsynced records.
    Crash(usize),
    /// A successor takes over the disk. No further record of this process becomes durable.
    Replace,
}

/// What a caller knows about a transaction. It survives crashes.
#[derive(Clone, Default, Hash)]
pub(super) struct Facts {
    pub(super) has_read: bool,
    pub(super) has_committed: bool,
    pub(super) has_rolled_back: bool,
    pub(super) decided: Option<Outcome>,
    /// On the coordinator, the participants of a commit.
    pub(super) participants: &'static [NodeId],
}

#[derive(Clone, Default, Hash)]
pub(super) struct Caller {
    pub(super) crashes: u8,
    pub(super) is_replaced: bool,
    begun: usize,
    preparing: BTreeSet<Txn>,
    finishing: BTreeSet<Txn>,
    pub(super) facts: BTreeMap<Txn, Facts>,
    pub(super) error: Option<&'static str>,
}

#[derive(Clone)]
pub(super) struct Process {
    scope: Scope,
    pub(super) id: NodeId,
    machine: Commit,
    out: OutboxOf<Commit>,
    now: Time,
    pub(super) disk: Image,
    pub(super) unsynced: Vec<(Option<Ticket>, Record)>,
    pub(super) caller: Caller,
}

impl Process {
    pub(super) fn start(scope: Scope, id: NodeId, disk: Image, caller: Caller) -> Self {
        let config = Config {
            vote_timeout: VOTE_TIMEOUT,
            resend_after: BACKOFF_MAX / 32,
            forget_at_once: true,
            cooperative_termination: scope.is_cooperative,
            ..Config::new(id)
        };
        let machine = Commit::recover(config, disk.clone(), Seed::from_parts(0, 0), Time::ZERO)
            .expect("a valid configuration");

        let out = OutboxOf::<Commit>::new();
        Self { scope, id, machine, out, now: Time::ZERO, disk, unsynced: Vec::new(), caller }
    }

    pub(super) fn fingerprint(&self) -> u64 {
        let mut hasher = DefaultHasher::new();
        self.machine.digest(&mut hasher);
        (self.id, &self.disk, &self.unsynced, &self.caller).hash(&mut hasher);
        hasher.finish()
    }

    /// Everything that can happen next, except for the arrival of a message.
    pub(super) fn own_actions(&self) -> Vec<Action> {
        let mut actions = vec![Action::Wait(BACKOFF_MAX), Action::Wait(VOTE_TIMEOUT)];
        for &txn in &self.caller.preparing {
            actions.extend(self.scope.votes.iter().map(|&vote| Action::Submit(Command::Vote { txn, vote })));
        }
        actions.extend(self.caller.finishing.iter().map(|&txn| Action::Submit(Command::Done { txn })));
        if self.caller.is_replaced {
            return actions;
        }

        actions.push(Action::Sync);
        if self.id == A && self.caller.begun < self.scope.transactions.len() {
            let shares = self.scope.transactions[self.caller.begun].iter().map(|id| (*id, "".into()));
            actions.push(Action::Submit(Command::Begin { shares: shares.collect() }));
        }
        if self.scope.crashing.contains(&self.id) && self.caller.crashes < self.scope.crashes {
            actions.extend((0..=self.unsynced.len()).map(Action::Crash));
        }
        actions
    }

    pub(super) fn act(&mut self, action: Action, sent: &mut Vec<Envelope>) {
        match action {
            Action::Receive(from, message) => self.step(Input::Receive { from, message }, sent),
            Action::Submit(command) => self.submit(command, sent),
            Action::Wait(duration) => {
                for _ in 0..3 {
                    self.now += duration;
                    self.step(Input::Wake, sent);
                }
            }
            Action::Sync => {
                let mut records = self.unsynced.iter().enumerate();
                if let Some((at, ticket)) = records.find_map(|(at, (ticket, _))| Some((at, (*ticket)?))) {
                    self.write(at + 1);
                    self.step(Input::Persisted(ticket), sent);
                }
            }
            Action::Crash(kept) => {
                self.write(kept);
                self.caller.preparing.clear();
                self.caller.finishing.clear();
                self.caller.crashes += 1;
                *self = Self::start(self.scope, self.id, self.disk.clone(), self.caller.clone());
                self.step(Input::Wake, sent);
            }
            Action::Replace => {
                self.caller.is_replaced = true;
                self.caller.facts.clear(); // the successor has them
            }
        }
    }

    fn submit(&mut self, command: Command, sent: &mut Vec<Envelope>) {
        let tag = Tag(self.caller.begun as u64);
        match command {
            Command::Begin { .. } => self.caller.begun += 1,
            Command::Vote { txn, vote } => {
                self.caller.preparing.remove(&txn);
                if vote == Vote::ReadOnly {
                    self.caller.facts.entry(txn).or_default().has_read = true;
                }
            }
            Command::Done { txn } => _ = self.caller.finishing.remove(&txn),
            Command::GiveUpOn { .. } | Command::Forget { .. } | _ => {
                unreachable!("the search does not submit {command:?}")
            }
        }
        self.step(Input::Submit { tag, command }, sent);
    }

    fn write(&mut self, records: usize) {
        for (_, record) in self.unsynced.drain(..records) {
            Commit::absorb(&mut self.disk, record).expect("a node accepts its own records");
        }
    }

    fn step(&mut self, input: InputOf<Commit>, sent: &mut Vec<Envelope>) {
        self.machine.step(self.now, input, &mut self.out);
        for effect in self.out.drain().collect::<Vec<_>>() {
            match effect {
                Effect::Send { to, message } => {
                    // If the payload were large, the coordinator could send an inquiry instead of a retransmission.
                    if matches!(&message.body, Body::Prepare { others, .. } if !others.is_empty()) {
                        let message = Message { body: Body::Ask, ..message };
                        sent.push(Envelope { from: self.id, to, message });
                    }
                    sent.push(Envelope { from: self.id, to, message });
                }
                Effect::Persist { ticket, record } => self.unsynced.push((ticket, record)),
                Effect::Emit(event) => self.on_event(&event),
            }
        }
    }

    fn on_event(&mut self, event: &Event) {
        let caller = &mut self.caller;
        match *event {
            Event::Prepare { txn, .. } => {
                caller.preparing.insert(txn);
                if caller.facts.get(&txn).is_some_and(|facts| facts.has_committed) {
                    caller.error = Some("a committed branch is prepared again");
                }
            }
            Event::Finish { txn, outcome } => {
                caller.preparing.remove(&txn);
                caller.finishing.insert(txn);
                let facts = caller.facts.entry(txn).or_default();
                facts.has_committed |= outcome == Outcome::Commit;
                facts.has_rolled_back |= outcome == Outcome::Abort;
            }
            Event::Decided { tag, txn, outcome } => {
                let facts = caller.facts.entry(txn).or_default();
                if facts.decided.is_some() {
                    caller.error = Some("a transaction is decided twice");
                }
                facts.decided = Some(outcome);
                if outcome == Outcome::Commit {
                    facts.participants =
                        self.scope.transactions[usize::try_from(tag.0).expect("it is small")];
                }
            }
            Event::Recovered { .. } | Event::Noted { .. } | Event::Refused { .. } => {}
            Event::EmptyWal | Event::WalRejected { .. } => unreachable!("no WAL is lost, but {event:?}"),
        }
    }
}
