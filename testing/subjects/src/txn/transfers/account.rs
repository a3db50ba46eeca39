//! The application of each node, which votes on its branches and applies their outcomes.

use core::time::Duration;
use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use quorate_machine::{NodeId, Rng};
use quorate_sim::{Answers, App};
use quorate_txn::commit::{Command, Commit, Event, Outcome, Txn, Vote};

use super::{LOST, RENAME, SHARE_BYTES_MAX, encode};

/// A node's account, in a database that supports prepared transactions. All of its state is durable
/// immediately.
#[derive(Clone, Debug, Default)]
pub struct Account {
    pub(super) balance: i64,
    /// The prepared changes.
    pub(super) held: BTreeMap<Txn, i64>,
    /// The transactions in which it has voted read-only.
    read: BTreeSet<Txn>,
    /// The outcomes that were applied.
    pub(super) applied: BTreeMap<Txn, Outcome>,
    is_careless: bool,
    has_lost_participant: bool,
}

impl Account {
    pub(super) fn new(balance: i64, is_careless: bool, has_lost_participant: bool) -> Self {
        Self { balance, is_careless, has_lost_participant, ..Self::default() }
    }
}

impl App<Commit> for Account {
    type Op = ();

    fn on_event(&mut self, event: &Event, answers: &mut Answers<'_, Command, ()>) {
        match event {
            Event::Recovered { promised } => {
                self.held.retain(|txn, _| promised.iter().any(|(known, _)| known == txn));
            }
            Event::Prepare { txn, share } => {
                let amount = amount(share);
                let is_rename = amount == RENAME;
                let amount = if is_rename { 0 } else { amount };
                let reserved: i64 = self.held.values().filter(|amount| **amount < 0).sum();

                // A participant that is asked again may vote differently.
                let refuses_anyway = answers.rng().below(if is_rename { 3 } else { 16 }) == 0;
                let vote = if self.balance + reserved + amount < 0 || refuses_anyway {
                    Vote::No
                } else if amount == 0 && !is_rename && self.read.insert(*txn) {
                    // Only the first vote is read-only. If the node is asked again, it votes yes.
                    Vote::ReadOnly
                } else {
                    self.held.insert(*txn, amount);
                    Vote::Yes
                };

                let latency = random_latency(answers.rng());
                answers.submit_after(latency, Command::Vote { txn: *txn, vote });
                if self.is_careless {
                    submit_mistake(*txn, vote, answers);
                }
            }
            Event::Finish { txn, outcome } => {
                if let Some(amount) = self.held.remove(txn) {
                    if *outcome == Outcome::Commit {
                        self.balance += amount;
                    }
                    self.applied.insert(*txn, *outcome);
                }
                let latency = random_latency(answers.rng());
                answers.submit_after(latency, Command::Done { txn: *txn });
            }
            Event::Decided { .. } if self.has_lost_participant && answers.rng().below(2) == 0 => {
                involve_lost_participant(answers);
            }
            // No plan loses a disk, so the node is new, or has crashed before its WAL was durable.
            Event::EmptyWal => {
                answers.submit(Command::CreateWal);
            }
            Event::Decided { .. }
            | Event::WalRejected { .. }
            | Event::Noted { .. }
            | Event::Refused { .. } => {}
        }
    }
}

/// Begins a transaction with the lost participant, and gives up on it later. If it is the only participant, nothing
/// else ends the transaction.
fn involve_lost_participant(answers: &mut Answers<'_, Command, ()>) {
    let mut shares = vec![(LOST, encode(RENAME))];
    if answers.rng().below(2) == 0 {
        let other = NodeId(1 + answers.rng().below(3));
        shares.push((other, encode(RENAME)));
    }
    answers.submit(Command::Begin { shares });

    let latency = random_latency(answers.rng());
    answers.submit_after(latency, Command::GiveUpOn { node: LOST });
    if answers.rng().below(4) == 0 {
        answers.submit(Command::GiveUpOn { node: answers.node() });
    }
}

/// Submits a command that the node must usually reject. If it accepts one, that has come at the right time by chance.
fn submit_mistake(txn: Txn, vote: Vote, answers: &mut Answers<'_, Command, ()>) {
    let here = (answers.node(), encode(0));
    let too_large = (NodeId(answers.node().0 % 3 + 1), Bytes::from_static(&[0; SHARE_BYTES_MAX + 1]));
    let command = match answers.rng().below(6) {
        0 => Command::Begin { shares: vec![here.clone(), here] },
        1 => Command::Begin { shares: vec![here, too_large] },
        2 | 3 => Command::Vote { txn, vote },
        _ => Command::Done { txn },
    };

    let latency = random_latency(answers.rng());
    answers.submit_after(latency, command);
}

/// How long a caller takes: sometimes longer than others wait for it.
fn random_latency(rng: &mut Rng) -> Duration {
    let millis = if rng.below(16) == 0 { 2_000 } else { 40 };
    Duration::from_millis(rng.below(millis))
}

fn amount(share: &[u8]) -> i64 {
    i64::from_be_bytes(share.try_into().expect("a share of these tests"))
}
