//! Reads a [`Config`] from a configuration file.

use quorate_machine::settings::{FileDuration, FileSize};

use super::{config::Config, id::Index};
use crate::shared::settings::log_config_file;

log_config_file! {
    /// The settings that a file gives.
    struct ConfigFile {
        election_timeout: FileDuration,
        heartbeat: FileDuration,
        disk_timeout: FileDuration,
        outcome_timeout: FileDuration,
        proposal_bytes_max: FileSize<usize>,
        batch_bytes_max: FileSize<usize>,
        batch_entries_max: usize,
        inflight_bytes_max: FileSize<usize>,
        log_bytes_max: FileSize<usize>,
        outstanding_max: usize,
        snapshot_part_bytes_max: FileSize<usize>,
        snapshot_parts_max: u32,
        log_keep_entries: u64,
        applied: Index,
    }
}
