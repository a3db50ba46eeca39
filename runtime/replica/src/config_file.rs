//! Reads a [`Config`] from a configuration file.

use quorate_machine::{
    NodeId,
    config_file::{Optional, Table},
    settings::{FileDuration, FileSize},
};
use quorate_quorum::FileVoters;
use quorate_raft::{ConfigFile as RaftFile, Voters};
use serde::{Deserialize, Deserializer};

use crate::{Config, persistent};

/// The settings that a file gives.
#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields, expecting = "a table of settings")]
pub struct ConfigFile {
    raft: Table<RaftFile>,
    commands_max: Optional<usize>,
    give_up_after: Optional<FileDuration>,
    retry_after: Optional<FileDuration>,
    snapshot_log_bytes_min: Optional<FileSize<u64>>,
    snapshot_piece_bytes: Optional<FileSize<usize>>,
    persistent: Table<PersistentFile>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct PersistentFile {
    trailing_log_bytes: Optional<FileSize<u64>>,
    archive_bytes_max: Optional<FileSize<u64>>,
    sync_interval: Optional<FileDuration>,
    stream_bytes_per_second: Optional<FileSize<u64>>,
    stream_timeout: Optional<FileDuration>,
    backlog_bytes_max: Optional<FileSize<u64>>,
    sessions_max: Optional<u32>,
}

/// Reads a table of a [configuration file](quorate_machine::driving#configuration-files), in which only `raft.id`
/// and `raft.voters` are required.
///
/// An omitted setting follows those that it depends on, in `raft` as in the file of a [`quorate_raft::Config`].
/// `give_up_after` is `raft.outcome_timeout`, and `snapshot_log_bytes_min` is at most half of `raft.log_bytes_max`.
impl<'de> Deserialize<'de> for Config {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut file = ConfigFile::deserialize(deserializer)?;
        let Table(raft) = &mut file.raft;
        let id = raft.id.take_required("raft.id")?;
        let FileVoters(voters) = raft.voters.take_required("raft.voters")?;
        Ok(file.for_node(id, voters))
    }
}

impl ConfigFile {
    /// Whether the file has `raft.id` or `raft.voters`.
    pub const fn has_identity(&self) -> bool {
        let Table(raft) = &self.raft;
        raft.id.0.is_some() || raft.voters.0.is_some()
    }

    /// The settings of the file, with this identity.
    pub fn for_node(self, id: NodeId, voters: Voters) -> Config {
        let Table(raft) = self.raft;
        let Table(persistent) = self.persistent;
        let default = Config::new(raft.for_node(id, voters));
        let half_log = default.raft.log_bytes_max as u64 / 2;

        Config {
            raft: default.raft,
            commands_max: self.commands_max.or(default.commands_max),
            give_up_after: self.give_up_after.or(default.give_up_after),
            retry_after: self.retry_after.or(default.retry_after),
            snapshot_log_bytes_min: self
                .snapshot_log_bytes_min
                .or(default.snapshot_log_bytes_min.min(half_log)),
            snapshot_piece_bytes: self.snapshot_piece_bytes.or(default.snapshot_piece_bytes),
            persistent: persistent.or(default.persistent),
        }
    }
}

impl PersistentFile {
    fn or(self, default: persistent::Settings) -> persistent::Settings {
        persistent::Settings {
            trailing_log_bytes: self.trailing_log_bytes.or(default.trailing_log_bytes),
            archive_bytes_max: self.archive_bytes_max.or(default.archive_bytes_max),
            sync_interval: self.sync_interval.or(default.sync_interval),
            stream_bytes_per_second: self.stream_bytes_per_second.or(default.stream_bytes_per_second),
            stream_timeout: self.stream_timeout.or(default.stream_timeout),
            backlog_bytes_max: self.backlog_bytes_max.or(default.backlog_bytes_max),
            sessions_max: self.sessions_max.or(default.sessions_max),
        }
    }
}
