use alloc::vec::Vec;
use core::time::Duration;

use quorate_machine::{
    NodeId,
    config_file::{Optional, Table},
    settings::{FileDuration, FileSize},
};
use serde::{Deserialize, Deserializer, Serialize};

use crate::saga::{Config, Plan};

/// The settings of a cluster's sagas, which should be the same on all nodes. They are those of an executor's [`Config`],
/// with the same defaults. In a file, each of them is optional.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize)]
#[non_exhaustive]
pub struct Settings {
    /// How long a call may take: [`Config::call_timeout`].
    pub call_timeout: Duration,
    /// The backoff before the first retry: [`Config::retry_after`].
    pub retry_after: Duration,
    /// After how many attempts a call is abandoned or stuck: [`Config::attempts_max`].
    pub attempts_max: u32,
    /// The number of concurrent calls: [`Config::running_max`].
    pub running_max: usize,
    /// The maximum number of open sagas: [`Config::sagas_max`].
    pub sagas_max: usize,
    /// How long an id and its outcome are remembered at least: [`Config::remember_for`].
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

/// The settings that a file gives. They have the order of [`Settings`], on which binary formats rely.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct SettingsFile {
    call_timeout: Optional<FileDuration>,
    retry_after: Optional<FileDuration>,
    attempts_max: Optional<u32>,
    running_max: Optional<usize>,
    sagas_max: Optional<usize>,
    remember_for: Optional<FileDuration>,
    remember_bytes: Optional<FileSize<usize>>,
    remembered_max: Optional<usize>,
}

impl<'de> Deserialize<'de> for Settings {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let Table::<SettingsFile>(file) = Table::deserialize(deserializer)?;
        let default = Self::default();
        Ok(Self {
            call_timeout: file.call_timeout.or(default.call_timeout),
            retry_after: file.retry_after.or(default.retry_after),
            attempts_max: file.attempts_max.or(default.attempts_max),
            running_max: file.running_max.or(default.running_max),
            sagas_max: file.sagas_max.or(default.sagas_max),
            remember_for: file.remember_for.or(default.remember_for),
            remember_bytes: file.remember_bytes.or(default.remember_bytes),
            remembered_max: file.remembered_max.or(default.remembered_max),
        })
    }
}
