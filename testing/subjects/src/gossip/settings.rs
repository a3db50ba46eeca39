//! The settings of a simulated member.

use core::time::Duration;

use quorate_gossip::{Builder, Config};

/// The settings of a [`Builder`] as fields, which the reference model can read.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Settings {
    /// See [`Builder::config`].
    pub config: Config,
    /// See [`Builder::fanout`].
    pub fanout: usize,
    /// See [`Builder::indirect_probes`].
    pub indirect_probes: usize,
    /// See [`Builder::suspicion_multiplier`].
    pub suspicion_multiplier: u32,
    /// See [`Builder::tombstone_ttl`].
    pub tombstone_ttl: Option<Duration>,
}

impl Settings {
    /// The minimum suspicion timeout in a small group.
    pub(super) fn suspicion_min(&self) -> Duration {
        self.config.probe_every * self.suspicion_multiplier
    }

    pub(super) fn builder(self) -> Builder {
        let builder = Builder::from(self.config)
            .fanout(self.fanout)
            .indirect_probes(self.indirect_probes)
            .suspicion_multiplier(self.suspicion_multiplier);
        match self.tombstone_ttl {
            Some(ttl) => builder.tombstone_ttl(ttl),
            None => builder,
        }
    }
}

/// The other settings are those of [`Builder::lan`].
impl From<Config> for Settings {
    fn from(config: Config) -> Self {
        Self { config, fanout: 3, indirect_probes: 3, suspicion_multiplier: 4, tombstone_ttl: None }
    }
}
