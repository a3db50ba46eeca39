//! Reads a [`Config`] from a configuration file.

use quorate_machine::{
    NodeId,
    config_file::Optional,
    settings::{FileDuration, FileSize},
};
use quorate_quorum::{FileVoters, Voters};
use serde::{Deserialize, Deserializer};

use super::config::Config;

/// The settings that a file gives. They have the order of [`Config`], on which binary formats rely.
#[derive(Debug, Default, Deserialize)]
#[serde(rename = "Config", default, deny_unknown_fields, expecting = "a table of settings")]
struct ConfigFile {
    id: Optional<NodeId>,
    voters: Optional<FileVoters>,
    resend_after: Optional<FileDuration>,
    backoff: Optional<FileDuration>,
    outcome_timeout: Optional<FileDuration>,
    key_bytes_max: Optional<FileSize<usize>>,
    value_bytes_max: Optional<FileSize<usize>>,
    registers_max: Optional<usize>,
    outstanding_max: Optional<usize>,
    unsynced_max: Optional<usize>,
}

/// Reads a [configuration file](quorate_machine::driving#configuration-files). An omitted `outcome_timeout` is at least
/// four times `resend_after`, which leaves time for retransmissions.
impl<'de> Deserialize<'de> for Config {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut file = ConfigFile::deserialize(deserializer)?;
        let id = file.id.take_required("id")?;
        let FileVoters(voters) = file.voters.take_required("voters")?;
        Ok(file.for_node(id, voters))
    }
}

impl ConfigFile {
    fn for_node(self, id: NodeId, voters: Voters) -> Config {
        let default = Config::new(id, voters);
        let resend_after = self.resend_after.or(default.resend_after);
        let outcome_timeout = default.outcome_timeout.max(resend_after.saturating_mul(4));

        Config {
            id: default.id,
            voters: default.voters,
            resend_after,
            backoff: self.backoff.or(default.backoff),
            outcome_timeout: self.outcome_timeout.or(outcome_timeout),
            key_bytes_max: self.key_bytes_max.or(default.key_bytes_max),
            value_bytes_max: self.value_bytes_max.or(default.value_bytes_max),
            registers_max: self.registers_max.or(default.registers_max),
            outstanding_max: self.outstanding_max.or(default.outstanding_max),
            unsynced_max: self.unsynced_max.or(default.unsynced_max),
        }
    }
}
