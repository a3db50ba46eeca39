//! Sagas on nodes in one process. The simulation in `quorate-txn` covers their logic; these tests cover its driver.

mod failover;
mod own_state;
mod requests;
mod restarts;

use std::{
    path::Path,
    sync::{Arc, Mutex},
    time::Duration,
};

use quorate_service::{
    Config, Node,
    sagas::{
        Act, Error, HasSagas, Job, NotDone, OpenCall, Refusal, SagaLog, Sagas, Script, Settings, Worker,
    },
};

use crate::{common::cluster, kinds::start_node};

/// The idempotency keys of all calls of [`text`].
type Keys = Arc<Mutex<Vec<String>>>;
type TestScript = Script<Keys, usize>;

async fn text(keys: Keys, job: Job<usize>) -> Result<String, NotDone> {
    keys.lock().unwrap().push(job.call_key.to_string());
    Ok("x".repeat(job.input))
}

fn plain() -> TestScript {
    Script::json("plain").stage([Act::pivot("text", text)])
}

/// A step that waits for a number.
fn approval(step: &'static str) -> Act<Keys, usize> {
    let ask = |_, _: Job<usize>| async { Err::<u32, _>(NotDone::Pending) };
    Act::undoable(step, ask, |_, _| async { Ok(()) }).call_timeout(Duration::from_secs(3_600))
}

fn waiting() -> TestScript {
    Script::json("waiting").stage([approval("ask")])
}

fn single(directory: &Path) -> Config {
    cluster(directory, 1).remove(0)
}

fn start_log(config: &Config) -> Node<SagaLog> {
    start_node(config.clone(), SagaLog::default()).unwrap()
}

async fn start_with<S: HasSagas>(
    node: &Node<S>,
    settings: Settings,
    scripts: &[TestScript],
    keys: &Keys,
) -> Result<Sagas<S>, Error> {
    Sagas::start(node.clone(), settings, scripts.iter().map(|script| Worker::new(script, keys.clone()))).await
}

async fn start<S: HasSagas>(node: &Node<S>, scripts: &[TestScript], keys: &Keys) -> Sagas<S> {
    start_with(node, Settings::default(), scripts, keys).await.unwrap()
}

/// Retries are immediate, and a call is abandoned or stuck after two attempts.
fn impatient() -> Settings {
    let mut settings = Settings::default();
    settings.retry_after = Duration::from_millis(1);
    settings.attempts_max = 2;
    settings
}

#[track_caller]
fn refusal<T: std::fmt::Debug>(result: Result<T, Error>) -> Refusal {
    match result {
        Err(Error::Rejected(refusal)) => refusal,
        other => panic!("no refusal: {other:?}"),
    }
}

/// Repeats a request while the cluster is unavailable.
async fn retried<T>(request: impl AsyncFn() -> Result<T, Error>) -> Result<T, Error> {
    for _ in 0..100 {
        match request().await {
            Err(Error::Node(_)) => {}
            result => return result,
        }
    }
    panic!("the cluster stays unavailable")
}

/// Lists the sagas until the first call of the oldest is stuck.
async fn stuck_call(sagas: &Sagas) -> OpenCall {
    loop {
        let call = sagas.list().await.unwrap().remove(0).calls.pop();
        if let Some(call) = call.filter(|call| call.is_stuck) {
            return call;
        }
    }
}
