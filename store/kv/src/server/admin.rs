//! The subcommands of `QUORATE` that are one command of the core, such as `INIT`, `TRANSFER` and `COMPACT`.

use tokio::sync::oneshot;

use super::{STOPPED, Shared};
use crate::{core::Command, reply::Reply};

/// Replies once the command has its outcome.
pub(super) async fn answer(shared: &Shared, command: Command) -> Reply {
    let is_compaction = command == Command::Compact;
    let (outcome, outcome_receiver) = oneshot::channel();
    if shared.handle.enter(move |desk, commands| desk.submit(command, outcome, commands)).await.is_err() {
        return Reply::error(STOPPED);
    }

    // A command that succeeds has no reply.
    let rejection = match outcome_receiver.await {
        Ok(Ok(replies)) => replies.into_iter().next(),
        Ok(Err(failure)) => Some(Reply::Error(failure.to_string().into())),
        Err(_) => Some(Reply::error(STOPPED)),
    };

    if let Some(rejection) = rejection {
        return rejection;
    }

    // After a compaction, only a checkpoint frees the disk space.
    if is_compaction {
        let checkpointed = shared.handle.checkpoint().await;
        if checkpointed.is_err() {
            return Reply::error(STOPPED);
        }
    }
    Reply::OK
}
