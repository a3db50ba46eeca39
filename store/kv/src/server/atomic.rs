//! Submits transactions that write. The memory limit rejects all of their writes, or none.

use std::borrow::Cow;

use quorate_host::Commands;
use tokio::sync::oneshot;

use super::{STOPPED, Shared, desk::Desk};
use crate::{
    core::{Command, Failure},
    operation::Operation,
    reply::{Reply, lines},
    transaction::Transaction,
};

/// The reply to each step, or `None` if a watched key has changed, or else the error line.
type Executed = Result<Option<Vec<Reply>>, Cow<'static, str>>;

/// Writes that must take effect as a whole.
#[derive(Clone, Debug)]
pub(super) enum Atomic {
    /// At least two operations, which may share a log entry with those of other clients.
    Operations(Vec<Operation>),
    Transaction(Transaction),
}

impl Shared {
    pub(super) async fn execute_atomically(&self, atomic: Atomic) -> Executed {
        let replies = self.attempt(atomic.clone()).await?;
        if !replies.as_deref().is_some_and(is_out_of_memory) {
            return Ok(replies);
        }

        // This node has decided from its own state, which may have lacked an acknowledged deletion.
        self.read_nothing().await?;
        self.attempt(atomic).await
    }

    async fn attempt(&self, atomic: Atomic) -> Executed {
        self.await_peer_clocks().await?;
        self.handle.settled_wall_clock().await; // the transaction gets its time in the event loop

        let has_steps = matches!(atomic, Atomic::Transaction(_));
        let (outcome, outcome_receiver) = oneshot::channel();
        let submit = |desk: &mut Desk, commands: &mut Commands<Command>| match atomic {
            Atomic::Operations(operations) => desk.write_atomically(operations, outcome),
            Atomic::Transaction(transaction) => {
                desk.submit_with_time(|at_ms| Command::Transact { at_ms, transaction }, outcome, commands);
            }
        };
        self.handle.enter(submit).await.map_err(|_| STOPPED)?;

        let outcome = outcome_receiver.await.unwrap_or(Err(Failure::Unknown));
        let replies = outcome.map_err(|failure| failure.to_string())?;
        if !has_steps {
            return Ok(Some(replies));
        }

        match replies.into_iter().next() {
            Some(Reply::Array(steps)) => Ok(Some(steps)),
            _ => Ok(None),
        }
    }
}

/// Whether the memory limit has rejected a whole transaction.
pub(super) fn is_out_of_memory(replies: &[Reply]) -> bool {
    let error = Reply::error(lines::OUT_OF_MEMORY);
    !replies.is_empty() && replies.iter().all(|reply| *reply == error)
}
