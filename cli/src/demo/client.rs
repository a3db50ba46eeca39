//! A client of the demo, which sends random commands and records them.

use std::{net::SocketAddr, sync::Arc, time::Duration};

use quorate_consistency::spec::KvOp;
use quorate_machine::Rng;
use tokio::time::sleep;

use super::history::Recorder;
use crate::connection::{CallError, Connection, Credentials};

/// The timeout of a call. It is longer than an election, and shorter than the pause of the leader.
const TIMEOUT: Duration = Duration::from_secs(1);
/// The pause between calls. It keeps the history short enough to be checked quickly.
const THINK_TIME: Duration = Duration::from_millis(2);
const RETRY_DELAY: Duration = Duration::from_millis(20);
/// After this many calls a client uses new keys, so that no key's history gets long.
const CALLS_PER_ROUND: u64 = 400;
const KEYS_PER_ROUND: u64 = 4;

/// Reads and writes keys, one call at a time, until it is dropped.
pub(super) struct DemoClient {
    id: u64,
    /// The number of values written so far.
    written: u64,
    /// The index of the current node in `addresses`, modulo their number.
    node_index: usize,
    addresses: Vec<SocketAddr>,
    rng: Rng,
    recorder: Arc<Recorder>,
}

impl DemoClient {
    pub(super) fn new(id: u64, addresses: Vec<SocketAddr>, recorder: Arc<Recorder>) -> Self {
        Self {
            id,
            written: 0,
            node_index: usize::try_from(id).unwrap_or(0),
            addresses,
            rng: Rng::new(id),
            recorder,
        }
    }

    pub(super) async fn run(mut self) {
        loop {
            // The recorder has noted the outcome. Continue with the next node.
            let _ = self.call_until_error().await;
            self.node_index += 1;
            sleep(RETRY_DELAY).await;
        }
    }

    async fn call_until_error(&mut self) -> Result<(), CallError> {
        let Some(address) = self.addresses.get(self.node_index % self.addresses.len()) else { return Ok(()) };
        let mut connection = Connection::open(&address.to_string(), &Credentials::default(), TIMEOUT).await?;
        loop {
            let round = self.recorder.calls() / CALLS_PER_ROUND;
            let key = format!("demo:{round}:{}", self.rng.below(KEYS_PER_ROUND));
            self.call(&mut connection, key).await?;
            sleep(THINK_TIME).await;
        }
    }

    async fn call(&mut self, connection: &mut Connection, key: String) -> Result<(), CallError> {
        // Each value is written only once.
        self.written += 1;
        let value = format!("{}.{},", self.id, self.written);
        // Of 8 calls, 4 are GET, 2 are SET, 1 is APPEND and 1 is SETNX.
        let (op, words) = match self.rng.below(8) {
            0..4 => (KvOp::Get(key.clone()), vec!["GET", &key]),
            4 | 5 => (KvOp::Put(key.clone(), value.clone()), vec!["SET", &key, &value]),
            6 => (KvOp::Append(key.clone(), value.clone()), vec!["APPEND", &key, &value]),
            _ => {
                let op = KvOp::Cas { key: key.clone(), from: None, to: value.clone() };
                (op, vec!["SETNX", &key, &value])
            }
        };

        let call = self.recorder.begin(op);
        let reply = connection.call(&words).await?;
        self.recorder.end(call, &reply);
        Ok(())
    }
}
