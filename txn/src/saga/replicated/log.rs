//! The state that all nodes agree on.

use alloc::{collections::BTreeMap, vec::Vec};

use quorate_machine::NodeId;

use super::{
    entry::{Change, Content, Entry, Position, Retried},
    requests::{RequestState, Requests},
};
use crate::saga::{Image, Record, RecordError, executor::Outcome};

/// The executor's records, and the requests that it has yet to answer.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Log {
    pub(super) position: Position,
    pub(super) image: Image,
    /// For each open saga, the owner that has started it.
    pub(super) nodes: BTreeMap<u64, NodeId>,
    /// The open calls that the current owner has retried, by saga and step.
    pub(super) retried: BTreeMap<(u64, u32), Retried>,
    pub(super) requests: Requests,
    /// The number of sagas that have ever ended.
    pub(super) ended_count: u64,
}

/// What the log knows of an id.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SagaState<'a> {
    /// Its saga has started, and has not ended.
    Open,
    /// Its saga has ended, and is still remembered.
    Ended(&'a Outcome),
    /// It has no saga.
    Unknown,
}

/// How far a reader has followed the answers and the ends of sagas.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Cursor {
    /// The number of answers.
    pub answered: u64,
    ended: u64,
}

impl Log {
    /// Applies a committed entry.
    pub fn apply(&mut self, entry: Entry) {
        match entry.0 {
            Content::Request { token, answered_before, request } => {
                self.requests.receive(token, answered_before, request);
            }
            Content::Claim { owner, epoch, changes } => {
                if self.position.admits_claim(epoch, changes) {
                    self.change_owner(Some(owner));
                }
            }
            Content::Append { position, changes } => {
                if position == self.position {
                    self.append(changes);
                }
            }
        }
    }

    /// Whether no entry has changed it yet.
    pub fn is_unused(&self) -> bool {
        self.position.epoch == 0 && self.requests.waiting().is_empty()
    }

    /// Looks up a request by its token.
    pub fn request(&self, token: u64) -> RequestState {
        self.requests.state_of(token)
    }

    /// Looks up a saga by its id.
    pub fn saga(&self, id: &str) -> SagaState<'_> {
        match self.image.ids.ended(id) {
            Some(saga) => SagaState::Ended(&saga.outcome),
            None if self.image.ids.open(id).is_some() => SagaState::Open,
            None => SagaState::Unknown,
        }
    }

    /// The cursor of a reader that has seen everything.
    pub const fn cursor(&self) -> Cursor {
        Cursor { answered: self.requests.answer_count, ended: self.ended_count }
    }

    /// The tokens that were answered since `cursor`. `None` if some are no longer kept.
    pub fn answered_since(&self, cursor: Cursor) -> Option<impl Iterator<Item = u64>> {
        let tokens = self.requests.answered();
        let first = first_new(tokens.len(), self.requests.answer_count, cursor.answered)?;
        Some(tokens.range(first..).copied())
    }

    /// The ids of the sagas that have ended since `cursor`. `None` if some are no longer remembered.
    pub fn ended_since(&self, cursor: Cursor) -> Option<impl Iterator<Item = &str>> {
        let sagas = self.image.ids.remembered();
        let first = first_new(sagas.len(), self.ended_count, cursor.ended)?;
        Some(sagas.range(first..).map(|saga| &*saga.id))
    }

    fn change_owner(&mut self, owner: Option<NodeId>) {
        self.position = Position { epoch: self.position.epoch + 1, owner, changes: 0 };
        self.retried.clear();
    }

    fn append(&mut self, changes: Vec<Change>) {
        for change in changes {
            self.position.changes += 1;
            let result = self.change(change);
            debug_assert_eq!(result, Ok(()), "the owner's executor contradicts the log");

            // A panic would stop every node. Instead, the next owner recovers from what the log has.
            if result.is_err() {
                self.change_owner(None);
                return;
            }
        }
    }

    fn change(&mut self, change: Change) -> Result<(), RecordError> {
        match change {
            Change::Record(record) => self.absorb(record)?,
            Change::Answer { answer, records } => {
                for record in records {
                    self.absorb(record)?;
                }
                self.requests.answer_oldest(answer);
            }
            Change::Retried(retried) => {
                self.retried.insert((retried.number, retried.step), retried);
            }
            Change::Heartbeat => {}
        }
        Ok(())
    }

    fn absorb(&mut self, record: Record) -> Result<(), RecordError> {
        self.image.absorb(record.clone())?;

        match (record, self.position.owner) {
            (Record::BegunAs { number, .. }, Some(owner)) => {
                self.nodes.insert(number, owner);
            }
            (Record::Step { number, step, .. }, _) => {
                self.retried.remove(&(number, step));
            }
            (Record::Remembered(saga), _) => {
                self.nodes.remove(&saga.number);
                self.ended_count += 1;
            }
            _ => {}
        }
        Ok(())
    }
}

impl Position {
    /// A claim counts only for the state that its runner has seen, so one that is late or repeated changes nothing.
    pub(super) fn admits_claim(self, epoch: u64, changes: Option<u64>) -> bool {
        epoch == self.epoch && changes.is_none_or(|changes| changes == self.changes)
    }
}

/// Of `total` items, the last `kept` are in a queue. Returns the position there of the first after the `seen` ones.
fn first_new(kept: usize, total: u64, seen: u64) -> Option<usize> {
    let new = usize::try_from(total.checked_sub(seen)?).ok()?;
    kept.checked_sub(new)
}
