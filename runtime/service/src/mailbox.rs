//! What the event loop and the state thread share. The state thread answers callers itself, and leaves its
//! results for the loop's next turn, so a write wakes the loop neither on the leader nor on a follower.

use std::{
    collections::HashMap,
    hash::{BuildHasherDefault, Hasher},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use quorate_machine::Tag;
use quorate_replica::{
    Failure,
    detached::{Completed, Completions, Done},
};
use tokio::sync::oneshot;

use crate::callers::Success;

pub(crate) type Caller<R> = oneshot::Sender<Result<Success<R>, Failure>>;

/// A handle to the shared data of a node whose replies are `R`.
pub(crate) struct Mailbox<R>(Arc<Mutex<Shared<R>>>);

pub(crate) struct Shared<R> {
    /// The thread that removes a caller answers it.
    pub(crate) waiting: HashMap<Tag, Caller<R>, BuildHasherDefault<TagHasher>>,
    /// A result is here before its caller is answered, so the node learns of it before that caller's next
    /// request.
    pub(crate) completions: Completions<R, Tag>,
    /// Whether the loop has been woken, and has not yet taken the results.
    pub(crate) is_woken: bool,
    /// Whether the loop is stopping or has ended. Then each result wakes it, or finds that it is gone.
    pub(crate) is_stopping: bool,
}

impl<R> Shared<R> {
    /// Queues a result for the node. If a caller waits for it, removes that caller and returns its answer.
    fn complete(&mut self, done: Done<R, Tag>) -> Option<(Caller<R>, Success<R>)> {
        let (tag, success) = match self.completions.push(done)? {
            Completed::Write(tag, _, reply) => (tag, Success::Reply(reply)),
            Completed::Read(tag) => (tag, Success::Done),
        };
        let caller = self.waiting.remove(&tag)?;
        Some((caller, success))
    }
}

impl<R> Mailbox<R> {
    pub(crate) fn new() -> Self {
        let waiting = HashMap::default();
        let completions = Completions::default();
        Self(Arc::new(Mutex::new(Shared { waiting, completions, is_woken: false, is_stopping: false })))
    }

    pub(crate) fn lock(&self) -> MutexGuard<'_, Shared<R>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Adds a result of the state, and answers its caller. Returns whether the loop must be woken.
    pub(crate) fn post(&self, done: Done<R, Tag>) -> bool {
        let mut shared = self.lock();
        let answer = shared.complete(done);

        let mut must_wake = shared.is_stopping;
        if shared.completions.is_urgent() && !shared.is_woken {
            shared.is_woken = true;
            must_wake = true;
        }
        drop(shared);

        if let Some((caller, success)) = answer {
            let _ = caller.send(Ok(success)); // fails if the caller has dropped its future
        }
        must_wake
    }
}

impl<R> Clone for Mailbox<R> {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0))
    }
}

/// Fibonacci hashing. It is enough for tags, which are consecutive numbers that no caller can choose.
#[derive(Default)]
pub(crate) struct TagHasher(u64);

impl Hasher for TagHasher {
    fn write(&mut self, bytes: &[u8]) {
        for byte in bytes {
            self.write_u64(u64::from(*byte));
        }
    }

    fn write_u64(&mut self, number: u64) {
        self.0 = (self.0 ^ number).wrapping_mul(0x9E37_79B9_7F4A_7C15);
    }

    fn finish(&self) -> u64 {
        self.0
    }
}
