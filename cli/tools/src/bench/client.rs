//! A closed-loop client of the benchmark.

use std::{
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

use quorate_machine::Rng;

use super::{Options, Tally};
use crate::{
    connection::{CallError, Connection, Credentials},
    reply::Reply,
};

/// The pause before a client tries the next node, so that clients do not flood a cluster that is down.
const RETRY_DELAY: Duration = Duration::from_millis(20);

/// The settings that all clients share.
pub(super) struct Load {
    addresses: Vec<String>,
    credentials: Credentials,
    /// The value of every write.
    value: Vec<u8>,
    write_percent: u64,
    keys: u64,
    pipeline: u64,
    readonly: bool,
    timeout: Duration,
    /// The time at which the clients stop sending.
    end: Instant,
}

impl Load {
    pub(super) fn new(options: &Options, credentials: Credentials, end: Instant) -> Self {
        Self {
            addresses: options.clients.clone(),
            credentials,
            value: vec![b'x'; usize::try_from(options.value_bytes).unwrap_or(usize::MAX)],
            write_percent: options.write_percent,
            keys: options.keys,
            pipeline: options.pipeline,
            readonly: options.readonly,
            timeout: options.timeout,
            end,
        }
    }

    fn request(&self, rng: &mut Rng) -> Vec<Vec<u8>> {
        let key = format!("bench:{}", rng.below(self.keys)).into_bytes();
        if rng.below(100) < self.write_percent {
            vec![b"SET".to_vec(), key, self.value.clone()]
        } else {
            vec![b"GET".to_vec(), key]
        }
    }
}

/// A client that waits for each reply before the next request.
pub(super) struct BenchClient {
    /// The index of the current node.
    node_index: usize,
    rng: Rng,
    load: Arc<Load>,
    tally: Arc<Mutex<Tally>>,
}

impl BenchClient {
    pub(super) fn new(id: u64, load: Arc<Load>, tally: Arc<Mutex<Tally>>) -> Self {
        Self { node_index: usize::try_from(id).unwrap_or(0), rng: Rng::new(id), load, tally }
    }

    /// Runs until the end. The last reply may take until the timeout.
    pub(super) async fn run(mut self) {
        while Instant::now() < self.load.end {
            if let Err(error) = self.call_until_error().await {
                self.tally().record_failure(error.to_string());
                self.node_index += 1;
                tokio::time::sleep(RETRY_DELAY).await;
            }
        }
    }

    /// Sends requests to one node until an error.
    async fn call_until_error(&mut self) -> Result<(), CallError> {
        let load = Arc::clone(&self.load);
        let Some(address) = load.addresses.get(self.node_index % load.addresses.len()) else { return Ok(()) };
        let mut connection = Connection::open(address, &load.credentials, load.timeout).await?;
        if load.readonly
            && let Reply::Error(line) = connection.call(&["READONLY"]).await?
        {
            return Err(CallError::Rejected(line));
        }

        while Instant::now() < load.end {
            let requests: Vec<_> = (0..load.pipeline).map(|_| load.request(&mut self.rng)).collect();
            let sent = Instant::now();
            let tally = Arc::clone(&self.tally);
            connection
                .pipeline(&requests, |reply| {
                    let mut tally = tally.lock().unwrap_or_else(PoisonError::into_inner);
                    match reply {
                        Reply::Error(text) => tally.record_failure(text),
                        _ => tally.record_success(sent, Instant::now()),
                    }
                })
                .await?;
        }

        Ok(())
    }

    fn tally(&self) -> MutexGuard<'_, Tally> {
        self.tally.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
