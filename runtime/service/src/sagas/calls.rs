//! Runs the functions of steps as tasks.

use std::{
    collections::{BTreeMap, HashMap},
    fmt, mem,
    pin::Pin,
    sync::Arc,
};

use quorate_txn::saga::executor::{Command, Key, Plan, Report, Run, Script};
use serde::{Serialize, de::DeserializeOwned};
use tokio::{
    task::{Id, JoinError, JoinSet},
    time::timeout,
};

type Execute = dyn Fn(&Run) -> Pin<Box<dyn Future<Output = Command> + Send>> + Send + Sync;

/// A script, with the context that its functions get.
pub struct Worker {
    pub(super) plan: Plan,
    execute: Arc<Execute>,
}

impl Worker {
    /// Each call gets a clone of `context`.
    pub fn new<C, I>(script: &Script<C, I>, context: C) -> Self
    where
        C: Clone + Send + Sync + 'static,
        I: Serialize + DeserializeOwned + 'static,
    {
        let plan = script.plan();
        let script = script.clone();
        Self { plan, execute: Arc::new(move |run| Box::pin(script.execute(context.clone(), run))) }
    }
}

impl fmt::Debug for Worker {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Worker").field("plan", &self.plan.name()).finish_non_exhaustive()
    }
}

/// The calls that are running. Dropping this drops them.
pub(super) struct Calls {
    /// By the name of the plan.
    workers: BTreeMap<&'static str, Arc<Execute>>,
    /// Each yields its command, or `None` after its timeout, which the executor notices by itself.
    tasks: JoinSet<Option<Command>>,
    /// The call of each task, in case it panics.
    keys: HashMap<Id, Key>,
    ended: Vec<Command>,
}

impl Calls {
    pub(super) fn new(workers: Vec<Worker>) -> Self {
        let workers = workers.into_iter().map(|worker| (worker.plan.name(), worker.execute)).collect();
        Self { workers, tasks: JoinSet::new(), keys: HashMap::new(), ended: Vec::new() }
    }

    pub(super) fn spawn(&mut self, run: Run) {
        let Some(execute) = self.workers.get(run.plan).cloned() else { return };
        let key = run.key;
        let task = self.tasks.spawn(async move { timeout(run.timeout, execute(&run)).await.ok() });
        self.keys.insert(task.id(), key);
    }

    pub(super) fn drop_all(&mut self) {
        self.tasks = JoinSet::new();
        self.keys.clear();
        self.ended.clear();
    }

    /// Waits until a call ends, which is forever if none is running.
    pub(super) async fn wait(&mut self) {
        match self.tasks.join_next_with_id().await {
            Some(joined) => self.on_end(joined),
            None => std::future::pending().await,
        }
    }

    /// The commands of the calls that have ended.
    pub(super) fn take_ended(&mut self) -> Vec<Command> {
        while let Some(joined) = self.tasks.try_join_next_with_id() {
            self.on_end(joined);
        }
        mem::take(&mut self.ended)
    }

    fn on_end(&mut self, joined: Result<(Id, Option<Command>), JoinError>) {
        match joined {
            Ok((task, command)) => {
                self.keys.remove(&task);
                self.ended.extend(command);
            }
            Err(error) => {
                if let Some(key) = self.keys.remove(&error.id()) {
                    self.ended.push(Command::Report { key, report: Report::Unknown(error.to_string()) });
                }
            }
        }
    }
}
