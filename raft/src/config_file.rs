//! Reads a [`Config`] from a configuration file.

use quorate_machine::settings::{FileDuration, FileSize};

use crate::{Config, Index, shared::settings::log_config_file};

log_config_file! {
    /// The settings that a file gives. `quorate-replica` uses this too. It is not part of the public API.
    pub struct ConfigFile {
        election_timeout: FileDuration,
        heartbeat: FileDuration,
        disk_timeout: FileDuration,
        outcome_timeout: FileDuration,
        lease_reads: bool,
        proposal_bytes_max: FileSize<usize>,
        batch_bytes_max: FileSize<usize>,
        batch_entries_max: usize,
        inflight_messages_max: usize,
        inflight_bytes_max: FileSize<usize>,
        log_bytes_max: FileSize<usize>,
        outstanding_max: usize,
        snapshot_part_bytes_max: FileSize<usize>,
        snapshot_parts_max: u32,
        log_keep_entries: u64,
        catch_up_bytes_max: FileSize<usize>,
        applied: Index,
    }
}
