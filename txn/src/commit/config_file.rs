//! Reads a [`Config`] from a configuration file.

use quorate_machine::{
    NodeId,
    config_file::Optional,
    settings::{FileDuration, FileSize},
};
use serde::{Deserialize, Deserializer};

use super::config::Config;

/// The settings that a file gives. They have the order of [`Config`], on which binary formats rely.
#[derive(Debug, Default, Deserialize)]
#[serde(rename = "Config", default, deny_unknown_fields, expecting = "a table of settings")]
struct ConfigFile {
    id: Optional<NodeId>,
    vote_timeout: Optional<FileDuration>,
    resend_after: Optional<FileDuration>,
    share_bytes_max: Optional<FileSize<usize>>,
    open_max: Optional<usize>,
    forget_at_once: Optional<bool>,
    cooperative_termination: Optional<bool>,
}

/// Reads a [configuration file](quorate_machine::driving#configuration-files). An omitted `vote_timeout` is at least
/// four times `resend_after`, which leaves time for retransmissions.
impl<'de> Deserialize<'de> for Config {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut file = ConfigFile::deserialize(deserializer)?;
        let default = Self::new(file.id.take_required("id")?);
        let resend_after = file.resend_after.or(default.resend_after);
        let vote_timeout = default.vote_timeout.max(resend_after.saturating_mul(4));

        Ok(Self {
            id: default.id,
            vote_timeout: file.vote_timeout.or(vote_timeout),
            resend_after,
            share_bytes_max: file.share_bytes_max.or(default.share_bytes_max),
            open_max: file.open_max.or(default.open_max),
            forget_at_once: file.forget_at_once.or(default.forget_at_once),
            cooperative_termination: file.cooperative_termination.or(default.cooperative_termination),
        })
    }
}
