//! Writes a request to the log, and waits for its answer.

use std::time::Duration;

use quorate_machine::Seed;
use quorate_txn::saga::replicated::{Entry, Request};
use tokio::time::{sleep, timeout};

use super::{Error, HasSagas, waiters::Waiters};
use crate::Node;

/// How long the node that runs the sagas may be unresponsive before another one takes over.
pub(super) fn owner_timeout<S: HasSagas>(node: &Node<S>) -> Duration {
    node.settings.outcome_timeout.saturating_mul(4)
}

/// Waits before the retry of a read or write.
pub(super) async fn pause<S: HasSagas>(node: &Node<S>) {
    sleep(node.settings.outcome_timeout / 64).await;
}

/// Returns once the request has taken effect, which it does at most once. It waits long enough for two takeovers.
pub(super) async fn submit<S: HasSagas>(
    node: &Node<S>,
    waiters: &Waiters,
    request: Request,
) -> Result<(), Error> {
    let token = Seed::random().number();
    let entry = Entry::request(token, waiters.answered(), request)?;

    let answered = async {
        write(node, &entry).await?;
        let answer = waiters.answer(token).await.map_err(|_| crate::Error::Unknown)?;
        Ok(answer?)
    };
    timeout(owner_timeout(node).saturating_mul(3), answered).await.map_err(|_| crate::Error::Unknown)?
}

/// Once an attempt may have been applied, no later failure proves that the request has no effect.
async fn write<S: HasSagas>(node: &Node<S>, entry: &Entry) -> Result<(), crate::Error> {
    let mut may_be_applied = false;
    loop {
        match node.write(S::command(entry.clone())).await {
            Ok(_) => return Ok(()),
            Err(crate::Error::Unknown) => may_be_applied = true,
            Err(error) if !may_be_applied => return Err(error),
            Err(crate::Error::Stopped) => return Err(crate::Error::Unknown),
            Err(_) => {}
        }
        pause(node).await;
    }
}
