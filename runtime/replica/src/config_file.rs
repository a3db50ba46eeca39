//! Reads a [`Config`] from a configuration file.

use quorate_machine::{
    NodeId,
    config_file::{Optional, Table},
    settings::FileDuration,
};
use quorate_raft::{Config as RaftConfig, Index, Voters};
use serde::{Deserialize, Deserializer, de::Error as _};

use crate::Config;

/// The settings that a file gives.
#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields, expecting = "a table of settings")]
pub struct ConfigFile {
    raft: Table<RaftFile>,
    commands_max: Optional<usize>,
    give_up_after: Optional<FileDuration>,
    retry_after: Optional<FileDuration>,
    snapshot_log_bytes_min: Optional<u64>,
    snapshot_piece_bytes: Optional<usize>,
}

/// Unlike in the file of a [`RaftConfig`], `id` and `voters` may be omitted, because a service has them elsewhere.
#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct RaftFile {
    id: Optional<NodeId>,
    voters: Optional<FileVoters>,
    election_timeout: Optional<FileDuration>,
    heartbeat: Optional<FileDuration>,
    disk_timeout: Optional<FileDuration>,
    outcome_timeout: Optional<FileDuration>,
    lease_reads: Optional<bool>,
    proposal_bytes_max: Optional<usize>,
    batch_bytes_max: Optional<usize>,
    batch_entries_max: Optional<usize>,
    inflight_messages_max: Optional<usize>,
    inflight_bytes_max: Optional<usize>,
    log_bytes_max: Optional<usize>,
    outstanding_max: Optional<usize>,
    snapshot_part_bytes_max: Optional<usize>,
    snapshot_parts_max: Optional<u32>,
    log_keep_entries: Optional<u64>,
    catch_up_bytes_max: Optional<usize>,
    applied: Optional<Index>,
}

#[derive(Debug, Deserialize)]
#[serde(transparent)]
struct FileVoters(#[serde(deserialize_with = "quorate_quorum::settings::voters")] Voters);

/// Reads a table of a [configuration file](quorate_machine::driving#configuration-files), in which only `raft.id`
/// and `raft.voters` are required.
///
/// An omitted setting follows those that it depends on. `raft.election_timeout` scales the other timeouts like
/// [`RaftConfig::with_election_timeout`], and `give_up_after` is `raft.outcome_timeout`. `raft.batch_bytes_max`
/// rises with the largest proposal or chunk, and `snapshot_log_bytes_min` is at most half of `raft.log_bytes_max`.
impl<'de> Deserialize<'de> for Config {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut file = ConfigFile::deserialize(deserializer)?;
        let Table(raft) = &mut file.raft;
        let id = raft.id.0.take().ok_or_else(|| D::Error::missing_field("raft.id"))?;
        let FileVoters(voters) =
            raft.voters.0.take().ok_or_else(|| D::Error::missing_field("raft.voters"))?;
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
        }
    }
}

impl RaftFile {
    fn for_node(self, id: NodeId, voters: Voters) -> RaftConfig {
        let mut default = RaftConfig::new(id, voters);
        if let Some(FileDuration(timeout)) = self.election_timeout.0 {
            default = default.with_election_timeout(timeout);
        }

        let proposal_bytes_max = self.proposal_bytes_max.or(default.proposal_bytes_max);
        let snapshot_part_bytes_max = self.snapshot_part_bytes_max.or(default.snapshot_part_bytes_max);
        let overhead_bytes = default.batch_bytes_max - default.proposal_bytes_max;
        let batch_bytes_needed =
            proposal_bytes_max.max(snapshot_part_bytes_max).saturating_add(overhead_bytes);

        RaftConfig {
            id: default.id,
            voters: default.voters,
            election_timeout: default.election_timeout,
            heartbeat: self.heartbeat.or(default.heartbeat),
            disk_timeout: self.disk_timeout.or(default.disk_timeout),
            outcome_timeout: self.outcome_timeout.or(default.outcome_timeout),
            lease_reads: self.lease_reads.or(default.lease_reads),
            proposal_bytes_max,
            batch_bytes_max: self.batch_bytes_max.or(default.batch_bytes_max.max(batch_bytes_needed)),
            batch_entries_max: self.batch_entries_max.or(default.batch_entries_max),
            inflight_messages_max: self.inflight_messages_max.or(default.inflight_messages_max),
            inflight_bytes_max: self.inflight_bytes_max.or(default.inflight_bytes_max),
            log_bytes_max: self.log_bytes_max.or(default.log_bytes_max),
            outstanding_max: self.outstanding_max.or(default.outstanding_max),
            snapshot_part_bytes_max,
            snapshot_parts_max: self.snapshot_parts_max.or(default.snapshot_parts_max),
            log_keep_entries: self.log_keep_entries.or(default.log_keep_entries),
            catch_up_bytes_max: self.catch_up_bytes_max.or(default.catch_up_bytes_max),
            applied: self.applied.or(default.applied),
        }
    }
}
