//! Fuzzes a cluster of two-phase commit.

use core::time::Duration;
use std::collections::VecDeque;

use quorate_machine::{
    Durable as _, Effect, EffectOf, Input, Machine as _, NodeId, OutboxOf, Seed, Tag, Time,
};
use quorate_txn::commit::{Body, Command, Commit, Config, Event, Image, Message, Refusal, Txn, Vote};
use serde::{Deserialize, Serialize};

use crate::{
    cluster::{self, Choice, Member, payload},
    node::Protocol,
};

const SHARE_BYTES_MAX: usize = 8;

/// Runs the script of a [`crate::cluster`], and also checks that:
///
/// - the first event of a node with a WAL, and no other, lists the prepared branches on the disk;
/// - a branch is durable before the node votes yes, and while it is in doubt;
/// - branches and open transactions stay within their limits.
pub fn commit(data: &[u8]) {
    cluster::run::<Caller>(data);
}

/// A command.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Action {
    /// Begins a transaction. Each participant has an id and the length of its payload. It votes no if that is 0,
    /// read-only if it is 1, and otherwise yes.
    Begin(Vec<(u8, u8)>),
    /// Responds to the oldest event that awaits a response.
    Respond,
    /// Votes on the transaction of an earlier event, counted from the latest.
    Vote(u8, Vote),
    /// Reports the transaction of an earlier event as applied.
    Done(u8),
}

struct Caller {
    config: Config,
    has_recovered: bool,
    /// The responses to events that were not submitted yet.
    owed: VecDeque<Command>,
    /// The transactions of all events, also those before a crash.
    txns: Vec<Txn>,
}

impl Member for Caller {
    type Action = Action;

    fn new(id: NodeId, choice: Choice) -> Self {
        let config = Config {
            vote_timeout: Duration::from_millis(choice.pick(2, [1_000, 100])),
            share_bytes_max: SHARE_BYTES_MAX,
            open_max: choice.pick(3, [16, 2]),
            cooperative_termination: choice.pick(4, [true, false]),
            forget_at_once: choice.pick(5, [false, true]),
            ..Config::new(id)
        };
        Self { config, has_recovered: false, owed: VecDeque::new(), txns: Vec::new() }
    }

    fn submit(&mut self, node: &mut Commit, now: Time, tag: Tag, action: Action, out: &mut OutboxOf<Commit>) {
        let command = match action {
            Action::Begin(shares) => {
                let shares = shares.into_iter().map(|(id, length)| (NodeId(id.into()), payload(length)));
                Command::Begin { shares: shares.collect() }
            }
            Action::Respond => self.owed.pop_front().unwrap_or(Command::Done { txn: self.earlier_txn(0) }),
            Action::Vote(age, vote) => Command::Vote { txn: self.earlier_txn(age), vote },
            Action::Done(age) => Command::Done { txn: self.earlier_txn(age) },
        };
        node.step(now, Input::Submit { tag, command }, out);
    }

    fn owed_action(&self) -> Option<Action> {
        if self.owed.is_empty() { None } else { Some(Action::Respond) }
    }
}

impl Protocol for Caller {
    type Machine = Commit;

    fn start(&mut self, image: Image, seed: Seed, now: Time) -> Commit {
        self.has_recovered = false;
        self.owed.clear();

        Commit::recover(self.config.clone(), image, seed, now).expect("an image of its own records")
    }

    fn tag_of(event: &Event) -> Option<Tag> {
        event.tag()
    }

    fn check_effect(&mut self, effect: &EffectOf<Commit>, durable: &Image) {
        match effect {
            Effect::Send { message: Message { txn, body: Body::Voted(Vote::Yes), .. }, .. } => {
                assert!(durable.held.contains_key(txn), "the vote for {txn} is not durable");
            }
            Effect::Send { .. } | Effect::Persist { .. } => {}
            Effect::Emit(event) => self.on_event(event, durable),
        }
    }

    fn check_state(&mut self, node: &Commit, durable: &Image) {
        assert!(node.open() <= self.config.open_max, "{} transactions are open", node.open());
        for (txn, _) in node.in_doubt() {
            assert!(durable.held.contains_key(&txn), "{txn} is in doubt, but not durable");
        }
    }
}

impl Caller {
    fn on_event(&mut self, event: &Event, durable: &Image) {
        let is_recovery = matches!(event, Event::Recovered { .. });
        let lacks_wal = matches!(event, Event::EmptyWal | Event::Refused { refusal: Refusal::EmptyWal, .. });
        assert_ne!(is_recovery || lacks_wal, self.has_recovered, "{event:?} is out of order");
        self.has_recovered |= is_recovery;

        match event {
            Event::Recovered { promised } => {
                let held: Vec<_> =
                    durable.held.iter().map(|(txn, held)| (*txn, held.share.clone())).collect();
                assert_eq!(*promised, held, "the prepared branches");
            }
            Event::Prepare { txn, share } => {
                assert!(share.len() <= SHARE_BYTES_MAX, "{event:?} is too large");
                let vote = match share.len() {
                    0 => Vote::No,
                    1 => Vote::ReadOnly,
                    _ => Vote::Yes,
                };
                self.owed.push_back(Command::Vote { txn: *txn, vote });
                self.txns.push(*txn);
            }
            Event::Finish { txn, .. } => {
                self.owed.push_back(Command::Done { txn: *txn });
                self.txns.push(*txn);
            }
            Event::EmptyWal => self.owed.push_back(Command::CreateWal),
            Event::Decided { .. }
            | Event::WalRejected { .. }
            | Event::Noted { .. }
            | Event::Refused { .. } => {}
        }
    }

    /// The transaction of an earlier event, or an unknown one.
    fn earlier_txn(&self, age: u8) -> Txn {
        let unknown = Txn { node: self.config.id, number: age.into() };
        self.txns.iter().nth_back(age.into()).copied().unwrap_or(unknown)
    }
}
