//! Keeps commands and snapshot chunks within the limits of the host, which stops at a larger record and drops a larger
//! message.
//!
//! Only what this node produces is limited. Raising the host's limits instead would stop the followers that still have
//! the lower ones, and lowering `batch_bytes_max` would make this node ignore appends that fit.

use crate::Config;

/// The most that a message or record adds to one command or chunk. An append adds the most: six numbers of up to ten
/// bytes, two variants, the count of entries, a length of up to five bytes, and the envelope with its variant and length.
const OVERHEAD_BYTES: usize = 6 * 10 + 2 + 1 + 5 + 26;
/// The messages of a persistent state machine also have a prefix, and another variant.
const PERSISTENT_OVERHEAD_BYTES: usize = OVERHEAD_BYTES + 11;
/// The limit for the chunks of a stream also applies to the marker and the membership that stand for a database in the
/// log. If they did not fit, even a single node could not compact its log.
const STREAM_CHUNK_BYTES_MIN: usize = 256;

/// How large a command or chunk can be on this node's host.
pub(crate) struct HostLimits {
    in_record: usize,
    in_message: usize,
    /// A single node sends no messages.
    is_single: bool,
}

impl HostLimits {
    pub(crate) fn in_memory(config: &Config) -> Self {
        Self::new(config, OVERHEAD_BYTES)
    }

    pub(crate) fn persistent(config: &Config) -> Self {
        Self::new(config, PERSISTENT_OVERHEAD_BYTES)
    }

    fn new(config: &Config, overhead_bytes: usize) -> Self {
        // Raft does not start with a limit of zero.
        let payload = |limit: u32| (limit as usize).saturating_sub(overhead_bytes).max(1);
        Self {
            in_record: payload(config.host.record_bytes_max),
            in_message: payload(config.host.message_bytes_max),
            is_single: config.addresses().len() == 1 && config.replica.raft.voters.ids().len() == 1,
        }
    }

    /// The largest command or chunk that the host can store and, if there are other nodes, send.
    pub(crate) fn payload_bytes_max(&self) -> usize {
        if self.is_single { self.in_record } else { self.in_record.min(self.in_message) }
    }

    /// Logs each of Raft's limits that the host cannot honor.
    pub(crate) fn warn(&self, config: &Config) {
        let raft = &config.replica.raft;
        let wanted = [
            ("proposal_bytes_max", raft.proposal_bytes_max),
            ("snapshot_part_bytes_max", raft.snapshot_part_bytes_max),
        ];
        let limits =
            [("record_bytes_max", self.in_record, "stored"), ("message_bytes_max", self.in_message, "sent")];

        for (setting, bytes) in wanted {
            for (limit, max, action) in limits {
                if bytes > max {
                    tracing::warn!(
                        node = config.id,
                        "`replica.raft.{setting}` is {bytes}, but only {max} bytes can be {action}: lower it, or raise \
                         `host.{limit}` on all nodes"
                    );
                }
            }
        }
    }

    /// Makes Raft reject the commands that the host cannot carry.
    pub(crate) fn limit_commands(&self, config: &mut Config) {
        let raft = &mut config.replica.raft;
        raft.proposal_bytes_max = raft.proposal_bytes_max.min(self.payload_bytes_max());
    }

    /// Shortens the chunks in which a database is streamed. Their boundaries have no meaning.
    pub(crate) fn limit_streams(&self, config: &mut Config) {
        let max = self.in_message.max(STREAM_CHUNK_BYTES_MIN);
        let raft = &mut config.replica.raft;
        raft.snapshot_part_bytes_max = raft.snapshot_part_bytes_max.min(max);
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use quorate_raft::{
        Body, Chunk, Entries, Entry, Envelope, Index, LogId, Message, Payload, Record, Term, WalId,
    };

    use super::OVERHEAD_BYTES;

    #[test]
    fn the_overhead_suffices_for_the_highest_numbers() {
        let term = Term(u64::MAX);
        let index = Index(u64::MAX);
        let last = LogId { term, index };
        let entries = Entries::from_iter([Entry { term, payload: Payload::Data(Bytes::new()) }]);

        let bodies = [
            Body::Append { prev: last, entries: entries.clone(), committed: index, round: u64::MAX },
            Body::Forward { incarnation: u64::MAX, sequence: u64::MAX, payloads: [Bytes::new()].into() },
            Body::Snapshot { last, part: u32::MAX, parts: u32::MAX, bytes: Bytes::new(), round: u64::MAX },
        ];
        let records = [
            Record::Append { first: index, entries, committed: index },
            Record::Part { last, part: u32::MAX, bytes: Chunk::from_stored(Bytes::new()) },
        ];
        let envelope = Envelope { from: WalId(u64::MAX), ..Envelope::ZERO };
        let messages = bodies.map(|body| postcard::to_vec(&Message { envelope, term, body }).unwrap().len());
        let records = records.map(|record| postcard::to_vec(&record).unwrap().len());

        // The length of a large payload takes four more bytes.
        assert_eq!(messages.into_iter().chain(records).max(), Some(OVERHEAD_BYTES - 4));
    }
}
