//! Reads a [`Config`] from a configuration file.

use quorate_machine::{NodeId, config_file::Optional, settings::FileDuration};
use quorate_quorum::{FileVoters, Voters};
use serde::{Deserialize, Deserializer};

use crate::{Config, Index};

/// The settings that a file gives. They have the order of [`Config`], on which binary formats rely.
///
/// `quorate-replica` uses this too. It is not part of the public API.
#[derive(Debug, Default, Deserialize)]
#[serde(rename = "Config", default, deny_unknown_fields, expecting = "a table of settings")]
pub struct ConfigFile {
    /// It may be omitted here, because a service has it elsewhere.
    pub id: Optional<NodeId>,
    /// They may be omitted like `id`.
    pub voters: Optional<FileVoters>,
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

/// Reads a [configuration file](quorate_machine::driving#configuration-files), in which an omitted setting follows those
/// that it depends on.
///
/// - `election_timeout` scales the other timeouts like [`Config::with_election_timeout`].
/// - A `batch_bytes_max` below its default limits proposals and snapshot chunks like
///   [`Builder::max_message_bytes`](crate::Builder::max_message_bytes).
/// - `batch_bytes_max` rises if the largest proposal or chunk would not fit. It must be the same on all nodes, so give
///   them all the same sizes.
impl<'de> Deserialize<'de> for Config {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut file = ConfigFile::deserialize(deserializer)?;
        let id = file.id.take_required("id")?;
        let FileVoters(voters) = file.voters.take_required("voters")?;
        Ok(file.for_node(id, voters))
    }
}

impl ConfigFile {
    /// The settings of the file, with this identity.
    pub fn for_node(self, id: NodeId, voters: Voters) -> Config {
        let mut default = Config::new(id, voters);
        let usual_proposal_bytes = default.proposal_bytes_max;
        let overhead_bytes = default.batch_bytes_max - usual_proposal_bytes;
        if let Some(FileDuration(timeout)) = self.election_timeout.0 {
            default = default.with_election_timeout(timeout);
        }

        let given_part_bytes = self.snapshot_part_bytes_max.0;
        default.snapshot_part_bytes_max = given_part_bytes.unwrap_or(default.snapshot_part_bytes_max);
        if let Some(bytes) = self.batch_bytes_max.0
            && bytes < default.batch_bytes_max
        {
            default = default.with_max_message_bytes(bytes);
        }

        let proposal_bytes_max =
            self.proposal_bytes_max.or(default.proposal_bytes_max.min(usual_proposal_bytes));
        let snapshot_part_bytes_max = given_part_bytes.unwrap_or(default.snapshot_part_bytes_max);

        // All nodes need the same limit, so it keeps its default as long as that is enough.
        let largest = proposal_bytes_max.max(snapshot_part_bytes_max);
        if largest > default.batch_bytes_max.saturating_sub(Config::BATCH_OVERHEAD_BYTES) {
            default.batch_bytes_max = largest.saturating_add(overhead_bytes);
        }

        Config {
            id: default.id,
            voters: default.voters,
            election_timeout: default.election_timeout,
            heartbeat: self.heartbeat.or(default.heartbeat),
            disk_timeout: self.disk_timeout.or(default.disk_timeout),
            outcome_timeout: self.outcome_timeout.or(default.outcome_timeout),
            lease_reads: self.lease_reads.or(default.lease_reads),
            proposal_bytes_max,
            batch_bytes_max: self.batch_bytes_max.or(default.batch_bytes_max),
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
