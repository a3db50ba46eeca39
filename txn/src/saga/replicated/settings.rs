use alloc::vec::Vec;
use core::time::Duration;

use quorate_machine::{NodeId, settings::duration};
use serde::{Deserialize, Serialize};

use crate::saga::{Config, Plan};

/// The settings of a cluster's sagas, which should be the same on all nodes. They are those of an executor's [`Config`],
/// with the same defaults. In a file, each of them is optional.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
pub struct Settings {
    /// How long a call may take: [`Config::call_timeout`].
    #[serde(deserialize_with = "duration")]
    pub call_timeout: Duration,
    /// The backoff before the first retry: [`Config::retry_after`].
    #[serde(deserialize_with = "duration")]
    pub retry_after: Duration,
    /// After how many attempts a call is abandoned or stuck: [`Config::attempts_max`].
    pub attempts_max: u32,
    /// The number of concurrent calls: [`Config::running_max`].
    pub running_max: usize,
    /// The maximum number of open sagas: [`Config::sagas_max`].
    pub sagas_max: usize,
    /// How long an id and its outcome are remembered at least: [`Config::remember_for`].
    #[serde(deserialize_with = "duration")]
    pub remember_for: Duration,
    /// The memory in which older outcomes are remembered too: [`Config::remember_bytes`].
    pub remember_bytes: usize,
    /// The maximum number of outcomes that are younger than `remember_for`: [`Config::remembered_max`].
    pub remembered_max: usize,
}

/// What a runner must know of its replicated log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Limits {
    /// The maximum size of an encoded entry, which is at least [`ENTRY_BYTES_MIN`](Self::ENTRY_BYTES_MIN).
    pub entry_bytes_max: usize,
    /// How long the owner may append nothing although there is work, before another runner claims the log.
    pub owner_timeout: Duration,
}

impl Limits {
    /// Half of an entry must hold the names, the id and the reason that accompany an input or a result.
    pub const ENTRY_BYTES_MIN: usize = 16 << 10;

    /// The limit of an input, of a result, and of the changes that share an entry.
    pub(super) const fn data_bytes_max(self) -> usize {
        self.entry_bytes_max / 2
    }
}

impl Settings {
    /// The configuration of an executor, apart from its id.
    #[doc(hidden)]
    pub const fn config(&self, plans: Vec<Plan>, limits: Limits) -> Config {
        Config {
            id: NodeId(0),
            plans,
            call_timeout: self.call_timeout,
            retry_after: self.retry_after,
            attempts_max: self.attempts_max,
            running_max: self.running_max,
            sagas_max: self.sagas_max,
            data_bytes_max: limits.data_bytes_max(),
            remember_for: self.remember_for,
            remember_bytes: self.remember_bytes,
            remembered_max: self.remembered_max,
        }
    }
}

impl Default for Settings {
    fn default() -> Self {
        let config = Config::new(NodeId(0), Vec::new());
        Self {
            call_timeout: config.call_timeout,
            retry_after: config.retry_after,
            attempts_max: config.attempts_max,
            running_max: config.running_max,
            sagas_max: config.sagas_max,
            remember_for: config.remember_for,
            remember_bytes: config.remember_bytes,
            remembered_max: config.remembered_max,
        }
    }
}
