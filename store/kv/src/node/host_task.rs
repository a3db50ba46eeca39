//! The task that runs a node's host.

use quorate_host::RunError;
use tokio::task::JoinHandle;

use super::EndError;

/// Remembers how the task has ended, because a [`JoinHandle`] panics if it is polled after that.
#[derive(Debug)]
pub(super) enum HostTask {
    Running(JoinHandle<Result<(), RunError>>),
    Stopped,
    Failed,
}

impl HostTask {
    /// Waits until the task has ended. It can be cancelled. Only the first call that completes returns the cause of a
    /// failure, and later ones return [`EndError::Stopped`].
    pub(super) async fn join(&mut self) -> Result<(), EndError> {
        let task = match self {
            Self::Running(task) => task,
            Self::Stopped => return Ok(()),
            Self::Failed => return Err(EndError::Stopped),
        };

        let result = match task.await {
            Ok(result) => result.map_err(EndError::Run),
            Err(panic) => Err(EndError::Panic(panic)),
        };
        *self = if result.is_ok() { Self::Stopped } else { Self::Failed };
        result
    }
}
