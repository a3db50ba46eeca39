use std::{fmt, sync::Arc, time::Instant};

use quorate_machine::{Seed, Time};
use quorate_txn::saga::{
    Config,
    replicated::{Limits, Request, Runner, SagaState},
};
use serde::{Serialize, de::DeserializeOwned};

use super::{
    Error, HasSagas, Outcome, Refusal, SagaLog, Script, Settings, Status, StepName, Worker,
    calls::Calls,
    requests::{self, owner_timeout, pause},
    task::drive,
    waiters::Waiters,
};
use crate::Node;

#[cfg(doc)]
use super::NotDone;

/// A handle to the sagas of a cluster, on any of its nodes. It is cheap to clone. Its futures need a tokio runtime with
/// timers, and dropping one cancels nothing. The sagas run until the node stops, even if all handles are dropped.
pub struct Sagas<S: HasSagas = SagaLog> {
    node: Node<S>,
    config: Arc<Config>,
    waiters: Arc<Waiters>,
}

impl<S: HasSagas> Sagas<S> {
    /// Checks that the scripts fit the cluster's open sagas, and spawns the task that runs them when it is this node's turn.
    /// Call it once on every node.
    ///
    /// It waits for a leader, unless the node needs an operator first, as before [`Node::new_cluster`].
    ///
    /// # Errors
    /// [`Error::Recover`], [`Error::CommandsTooSmall`], or [`Error::Ended`] if the node has stopped.
    pub async fn start(
        node: Node<S>,
        settings: Settings,
        workers: impl IntoIterator<Item = Worker>,
    ) -> Result<Self, Error> {
        let limits =
            Limits { entry_bytes_max: node.settings.command_bytes_max, owner_timeout: owner_timeout(&node) };
        if limits.entry_bytes_max < Limits::ENTRY_BYTES_MIN {
            return Err(Error::CommandsTooSmall);
        }

        let workers: Vec<_> = workers.into_iter().collect();
        let config = settings.config(workers.iter().map(|worker| worker.plan.clone()).collect(), limits);
        let epoch = Instant::now();
        let runner = Runner::new(config.clone(), limits, Seed::random(), Time::ZERO)?;

        let sagas = Self { node, config: Arc::new(config), waiters: Arc::default() };
        sagas.check_open_sagas().await?;
        // A request needs a recent count of the answers. If this read fails, the task repeats it.
        let _ = sagas.waiters.look_at(&sagas.node).await;

        let node = sagas.node.clone();
        let waiters = CloseOnDrop(Arc::clone(&sagas.waiters));
        tokio::spawn(async move {
            tokio::select! {
                never = drive(&node, runner, epoch, Calls::new(workers)) => match never {},
                never = waiters.0.follow(&node) => match never {},
                never = waiters.0.watch_membership(&node) => match never {},
                _ = node.ended() => {}
            }
        });
        Ok(sagas)
    }

    /// [Begins](Self::begin) a saga, and waits for its [outcome](Self::outcome).
    ///
    /// # Errors
    /// As those two.
    pub async fn run<C, I>(&self, script: &Script<C, I>, id: &str, input: &I) -> Result<Outcome, Error>
    where
        I: Serialize + DeserializeOwned,
    {
        self.begin(script, id, input).await?;

        // The saga exists, so no later error may say that the request had no effect.
        let outcome = self.waiters.outcome(id).await.ok().and_then(Result::ok);
        Ok(outcome.ok_or(crate::Error::Unknown)?)
    }

    /// Starts a saga, unless this id already has one, and returns once that is durable. The id has 1 to 256 bytes.
    ///
    /// # Errors
    /// [`Refusal::IdInUse`] if that saga has another script or input, and [`Refusal::UnknownPlan`] if the node that runs
    /// the sagas has no worker for this script.
    pub async fn begin<C, I>(&self, script: &Script<C, I>, id: &str, input: &I) -> Result<(), Error>
    where
        I: Serialize + DeserializeOwned,
    {
        self.submit(Request::start(script, id, input)?).await
    }

    /// Waits until the saga has ended, even through a failover. It has no timeout.
    ///
    /// # Errors
    /// [`Refusal::UnknownSaga`] if it has not begun, or is [forgotten](Settings::remember_for). [`Error::Node`] if this node
    /// is unavailable at first, or if it stops, is removed or needs an operator later: ask another one.
    pub async fn outcome(&self, id: &str) -> Result<Outcome, Error> {
        // This node may lag behind the one that has begun the saga.
        self.node.read(|_| ()).await?;

        self.waiters.outcome(id).await.map_err(|_| crate::Error::Stopped)?
    }

    /// Ends a [pending](NotDone::Pending) or stuck action, as if its function had returned `result`. That is durable when
    /// it returns.
    ///
    /// # Errors
    /// [`Refusal::NotRunning`] if the step has not been called yet, or has ended, as after another decision or a
    /// cancellation. [`Refusal::OtherPlan`] if the saga was begun with another script.
    #[doc(alias("approve", "signal"))]
    pub async fn complete<C, I, R>(
        &self,
        script: &Script<C, I>,
        id: &str,
        step: impl Into<StepName>,
        result: &R,
    ) -> Result<(), Error>
    where
        I: Serialize + DeserializeOwned,
        R: Serialize + DeserializeOwned,
    {
        self.submit(Request::complete(script, id, step.into(), result)?).await
    }

    /// Ends an action that can never take effect, as if its function had returned [`NotDone::Refused`]. The saga is
    /// compensated. That is durable when it returns.
    ///
    /// # Errors
    /// [`Refusal::NotRunning`] as for [`complete`](Self::complete), and [`Refusal::TooLate`] for a step after the pivot.
    #[doc(alias = "reject")]
    pub async fn refuse(&self, id: &str, step: impl Into<StepName>, reason: &str) -> Result<(), Error> {
        self.submit(Request::refuse(id, step.into(), reason)).await
    }

    /// Marks a stuck action or compensation as done, without a result, after an operator has done its work.
    ///
    /// # Errors
    /// [`Refusal::NotStuck`]
    pub async fn settle(&self, id: &str, step: impl Into<StepName>) -> Result<(), Error> {
        self.submit(Request::settle(id, step.into())).await
    }

    /// Cancels a saga, which is then compensated. That is durable when it returns.
    ///
    /// # Errors
    /// [`Refusal::TooLate`] once the pivot may have been called, or the saga has succeeded.
    pub async fn cancel(&self, id: &str) -> Result<(), Error> {
        match self.submit(Request::cancel(id)).await {
            // The retry of a cancellation can arrive after the saga has ended.
            Err(Error::Rejected(Refusal::TooLate)) if self.is_compensated(id).await? => Ok(()),
            result => result,
        }
    }

    /// The open sagas, oldest first. A call's `attempts` are those that have failed since the latest failover.
    ///
    /// # Errors
    /// [`Error::Recover`] if this node lacks the script of one.
    pub async fn list(&self) -> Result<Vec<Status>, Error> {
        let sagas = self.node.read(|state| state.sagas().0.open_sagas()).await?;
        Ok(sagas.list(Config::clone(&self.config))?)
    }

    async fn check_open_sagas(&self) -> Result<(), Error> {
        use crate::Error::{NotAMember, Stopped, Waiting};

        loop {
            match self.list().await {
                Ok(_) | Err(Error::Node(Waiting(_) | NotAMember)) => return Ok(()),
                Err(Error::Node(Stopped)) => return Err(self.node.ended().await.into()),
                Err(Error::Node(_)) => pause(&self.node).await,
                Err(error) => return Err(error),
            }
        }
    }

    async fn is_compensated(&self, id: &str) -> Result<bool, crate::Error> {
        let id = id.to_owned();
        let look = move |state: &S| matches!(state.sagas().0.saga(&id), SagaState::Ended(Err(_)));
        self.node.read_stale(look).await
    }

    async fn submit(&self, request: Request) -> Result<(), Error> {
        match requests::submit(&self.node, &self.waiters, request).await {
            // Callers retry the errors of the node, but this request can never succeed.
            Err(Error::Node(crate::Error::TooLarge { bytes, .. })) => {
                Err(Refusal::TooLarge { bytes, max: self.config.data_bytes_max }.into())
            }
            result => result,
        }
    }
}

/// Ends the waits when the task ends, even if it panics or its runtime shuts down.
struct CloseOnDrop(Arc<Waiters>);

impl Drop for CloseOnDrop {
    fn drop(&mut self) {
        self.0.close();
    }
}

impl<S: HasSagas> Clone for Sagas<S> {
    fn clone(&self) -> Self {
        Self { node: self.node.clone(), config: Arc::clone(&self.config), waiters: Arc::clone(&self.waiters) }
    }
}

impl<S: HasSagas> fmt::Debug for Sagas<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Sagas").field("node", &self.node).finish_non_exhaustive()
    }
}
