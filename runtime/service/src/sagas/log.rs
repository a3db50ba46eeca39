//! The replicated state of sagas, as a state machine or as a part of one.

use quorate_txn::saga::replicated::Log;
use serde::{Serialize, de::DeserializeOwned};

use super::SagaEntry;
use crate::{Request, Sessions, SnapshotError, SnapshotReader, SnapshotWriter, StateMachine};

/// The replicated state of [`Sagas`](super::Sagas). Start a node with `SagaLog::default()`, or make it
/// [a field of your own state](super#beside-your-own-state-machine).
#[derive(Clone, Debug, Default)]
pub struct SagaLog(pub(super) Log);

/// A state machine with a [`SagaLog`] among its fields.
pub trait HasSagas: StateMachine<Command: Send, Reply: Send> + Send + 'static {
    /// That field.
    fn sagas(&self) -> &SagaLog;

    /// The command for which your `apply` passes `entry` to that of the field.
    fn command(entry: SagaEntry) -> Self::Command;
}

impl StateMachine for SagaLog {
    type Command = SagaEntry;
    type Reply = ();

    fn apply(&mut self, entry: SagaEntry) {
        self.0.apply(entry);
    }

    /// An unused log writes nothing, so a running cluster can add it to its state.
    fn snapshot(&mut self, to: &mut SnapshotWriter) {
        if !self.0.is_unused() {
            self.0.snapshot(&mut |part| to.write(part));
        }
    }

    fn restore(&mut self, from: &mut SnapshotReader<'_>) -> Result<(), SnapshotError> {
        let is_unused = from.clone().take(1).is_err();
        if is_unused {
            self.0 = Log::default();
            return Ok(());
        }

        self.0 = Log::restore(|| from.read()).map_err(|cause| NotRestored { cause })?;
        Ok(())
    }
}

#[derive(Debug, thiserror::Error)]
#[error("the `SagaLog`, which must come last in a snapshot, cannot be read: {cause}")]
struct NotRestored {
    cause: SnapshotError,
}

impl HasSagas for SagaLog {
    fn sagas(&self) -> &SagaLog {
        self
    }

    fn command(entry: SagaEntry) -> SagaEntry {
        entry
    }
}

/// The entries of sagas need no session, because each takes effect at most once.
impl<S: HasSagas<Reply: Clone + Serialize + DeserializeOwned>> HasSagas for Sessions<S> {
    fn sagas(&self) -> &SagaLog {
        self.state().sagas()
    }

    fn command(entry: SagaEntry) -> Request<S::Command> {
        Request::Plain(S::command(entry))
    }
}
