//! Reads [`Limits`] from a configuration file.

use quorate_machine::{
    config_file::{Optional, Table},
    settings::{FileDuration, FileSize},
};
use quorate_wire::frame;
use serde::{Deserialize, Deserializer};

use crate::Limits;

/// The limits that a file gives. `quorate-service` uses this too. It is not part of the stable API.
#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields, expecting = "a table of limits")]
pub struct LimitsFile {
    record_bytes_max: Optional<FileSize<u32>>,
    message_bytes_max: Optional<FileSize<u32>>,
    frame_bytes_max: Optional<FileSize<u32>>,
    peer_queue_messages_max: Optional<usize>,
    peer_queue_bytes_max: Optional<FileSize<usize>>,
    inbox_messages_max: Optional<usize>,
    inbox_bytes_max: Optional<FileSize<u32>>,
    commands_max: Optional<usize>,
    inputs_per_turn_max: Optional<usize>,
    turn_max: Optional<FileDuration>,
    journal_queue_bytes_max: Optional<FileSize<usize>>,
    journal_backlog_bytes_max: Optional<FileSize<usize>>,
    checkpoint_bytes_min: Optional<FileSize<u64>>,
    connections_max: Optional<usize>,
    handshake_max: Optional<FileDuration>,
    backoff_min: Optional<FileDuration>,
    backoff_max: Optional<FileDuration>,
    drain_max: Optional<FileDuration>,
}

impl LimitsFile {
    /// Takes the omitted limits from `default`, and raises those that another one has to fit into.
    pub fn or(self, default: &Limits) -> Limits {
        let record_bytes_max = self.record_bytes_max.or(default.record_bytes_max);
        let message_bytes_max = self.message_bytes_max.or(default.message_bytes_max);
        let largest_body = record_bytes_max.max(message_bytes_max);
        let frame_bytes_max = self.frame_bytes_max.or(default.frame_bytes_max.max(largest_body));
        let message_framed = (message_bytes_max as usize).saturating_add(frame::HEADER_BYTES);
        let journal_queue_bytes_max = self.journal_queue_bytes_max.or(default.journal_queue_bytes_max);
        let backoff_min = self.backoff_min.or(default.backoff_min);

        Limits {
            record_bytes_max,
            message_bytes_max,
            frame_bytes_max,
            peer_queue_messages_max: self.peer_queue_messages_max.or(default.peer_queue_messages_max),
            peer_queue_bytes_max: self
                .peer_queue_bytes_max
                .or(default.peer_queue_bytes_max.max(message_framed)),
            inbox_messages_max: self.inbox_messages_max.or(default.inbox_messages_max),
            inbox_bytes_max: self.inbox_bytes_max.or(default.inbox_bytes_max.max(frame_bytes_max)),
            commands_max: self.commands_max.or(default.commands_max),
            inputs_per_turn_max: self.inputs_per_turn_max.or(default.inputs_per_turn_max),
            turn_max: self.turn_max.or(default.turn_max),
            journal_queue_bytes_max,
            journal_backlog_bytes_max: self
                .journal_backlog_bytes_max
                .or(default.journal_backlog_bytes_max.max(journal_queue_bytes_max)),
            checkpoint_bytes_min: self.checkpoint_bytes_min.or(default.checkpoint_bytes_min),
            connections_max: self.connections_max.or(default.connections_max),
            handshake_max: self.handshake_max.or(default.handshake_max),
            backoff_min,
            backoff_max: self.backoff_max.or(default.backoff_max.max(backoff_min)),
            drain_max: self.drain_max.or(default.drain_max),
        }
    }
}

/// Reads a table of a [configuration file](quorate_machine::driving#configuration-files). An omitted limit has
/// its default, or the lowest value that the other limits allow if that is higher.
impl<'de> Deserialize<'de> for Limits {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let Table::<LimitsFile>(file) = Table::deserialize(deserializer)?;
        Ok(file.or(&Self::default()))
    }
}
