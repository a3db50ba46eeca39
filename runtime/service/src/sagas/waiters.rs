//! The callers that wait for an answer or an outcome. After a commit, only those are looked up whom it concerns.

use std::{
    collections::HashMap,
    convert::Infallible,
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicU64, Ordering},
    },
};

use quorate_txn::saga::{
    Refusal,
    executor::Outcome,
    replicated::{Cursor, Log, RequestState, SagaState},
};
use tokio::{
    sync::{Notify, oneshot},
    time::sleep,
};

use super::{Error, HasSagas, requests::pause};
use crate::Node;

type AnswerSender = oneshot::Sender<Result<(), Refusal>>;
type OutcomeSender = oneshot::Sender<Result<Outcome, Error>>;

/// A waiter's sender is dropped if the log does not know its request, or if the node ends.
#[derive(Default)]
pub(super) struct Waiters {
    index: Mutex<Index>,
    arrived: Notify,
    /// [`Cursor::answered`] of the latest look at the log.
    answered: AtomicU64,
}

#[derive(Default)]
struct Index {
    answers: HashMap<u64, AnswerSender>,
    outcomes: HashMap<Arc<str>, Vec<OutcomeSender>>,
    /// The keys that were added since the latest look.
    new_tokens: Vec<u64>,
    new_ids: Vec<Arc<str>>,
    cursor: Cursor,
    is_closed: bool,
}

impl Waiters {
    pub(super) fn answered(&self) -> u64 {
        self.answered.load(Ordering::Relaxed)
    }

    /// Waits for the answer to a request that this node's log has applied.
    pub(super) fn answer(&self, token: u64) -> oneshot::Receiver<Result<(), Refusal>> {
        let (sender, receiver) = oneshot::channel();
        let mut index = self.lock();
        if !index.is_closed {
            index.answers.insert(token, sender);
            index.new_tokens.push(token);
            self.arrived.notify_one();
        }
        receiver
    }

    /// Waits until this node's log has no open saga with this id.
    pub(super) fn outcome(&self, id: &str) -> oneshot::Receiver<Result<Outcome, Error>> {
        let (sender, receiver) = oneshot::channel();
        let mut index = self.lock();
        if !index.is_closed {
            let senders = index.outcomes.entry(id.into()).or_default();
            // Callers that poll with a timeout leave their senders behind.
            if senders.len() == senders.capacity() {
                senders.retain(|sender| !sender.is_closed());
            }
            senders.push(sender);

            index.new_ids.push(id.into());
            self.arrived.notify_one();
        }
        receiver
    }

    /// Ends all waits, including later ones.
    pub(super) fn close(&self) {
        *self.lock() = Index { is_closed: true, ..Index::default() };
    }

    /// Looks at the log whenever it changes or a waiter arrives.
    pub(super) async fn follow<S: HasSagas>(self: &Arc<Self>, node: &Node<S>) -> Infallible {
        let mut progress = node.progress.subscribe();
        loop {
            progress.mark_unchanged();
            if self.look_at(node).await.is_err() {
                pause(node).await;
                continue;
            }

            tokio::select! {
                Ok(()) = progress.changed() => {}
                () = self.arrived.notified() => {}
            }
        }
    }

    /// Ends the waits for outcomes if the node has been removed or needs an operator, since its log no longer advances.
    pub(super) async fn watch_membership<S: HasSagas>(&self, node: &Node<S>) -> Infallible {
        use crate::Error::{NotAMember, Waiting};

        loop {
            sleep(node.settings.outcome_timeout).await;
            if self.lock().outcomes.is_empty() {
                continue;
            }

            if let Err(error @ (NotAMember | Waiting(_))) = node.read(|_| ()).await {
                let outcomes = std::mem::take(&mut self.lock().outcomes);
                for sender in outcomes.into_values().flatten() {
                    let _ = sender.send(Err(error.into())); // fails if the caller has dropped its future
                }
            }
        }
    }

    pub(super) async fn look_at<S: HasSagas>(self: &Arc<Self>, node: &Node<S>) -> Result<(), crate::Error> {
        let waiters = Arc::clone(self);
        let look = move |state: &S| {
            let log = &state.sagas().0;
            waiters.lock().look(log);
            waiters.answered.store(log.cursor().answered, Ordering::Relaxed);
        };
        node.read_stale(look).await
    }

    fn lock(&self) -> MutexGuard<'_, Index> {
        self.index.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Index {
    /// If the log no longer has all that has happened since the latest look, as after a snapshot, every waiter is looked up.
    fn look(&mut self, log: &Log) {
        let mut tokens = std::mem::take(&mut self.new_tokens);
        match log.answered_since(self.cursor) {
            Some(answered) => tokens.extend(answered),
            None => tokens.extend(self.answers.keys()),
        }
        for token in tokens {
            self.look_up_request(log, token);
        }

        let mut ids = std::mem::take(&mut self.new_ids);
        match log.ended_since(self.cursor) {
            Some(ended) => ids.extend(ended.filter(|id| self.outcomes.contains_key(*id)).map(Arc::from)),
            None => ids.extend(self.outcomes.keys().cloned()),
        }
        for id in ids {
            self.look_up_saga(log, &id);
        }

        self.cursor = log.cursor();
    }

    fn look_up_request(&mut self, log: &Log, token: u64) {
        if !self.answers.contains_key(&token) {
            return;
        }
        let state = log.request(token);
        if state == RequestState::Waiting {
            return;
        }

        let sender = self.answers.remove(&token);
        if let (Some(sender), RequestState::Answered(answer)) = (sender, state) {
            let _ = sender.send(answer); // fails if the caller has dropped its future
        }
    }

    fn look_up_saga(&mut self, log: &Log, id: &str) {
        let outcome = match log.saga(id) {
            SagaState::Open => return,
            SagaState::Ended(outcome) => Ok(outcome),
            SagaState::Unknown => Err(Refusal::UnknownSaga),
        };
        for sender in self.outcomes.remove(id).unwrap_or_default() {
            let _ = sender.send(outcome.cloned().map_err(Error::from)); // fails if the caller has dropped its future
        }
    }
}
