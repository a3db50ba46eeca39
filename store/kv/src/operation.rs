use bytes::Bytes;
use serde::{Deserialize, Serialize};
use thiserror::Error;

use crate::clock_step::Skip;

/// A write, as it is stored in the log.
///
/// The order of the variants and of their fields is the format of the log, so new ones must come last.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Operation {
    /// SET and its variants.
    Set(Set),
    /// Removes keys, and returns how many existed.
    Del {
        /// The keys.
        keys: Vec<Bytes>,
    },
    /// Adds to a number. A missing key counts as 0.
    Increment {
        /// The key.
        key: Bytes,
        /// The number to add.
        by: i64,
    },
    /// Appends to a string. A missing key counts as empty.
    Append {
        /// The key.
        key: Bytes,
        /// The text to append.
        tail: Bytes,
    },
    /// Removes a key and returns its value.
    GetDel {
        /// The key.
        key: Bytes,
    },
    /// Sets several keys atomically.
    SetAll {
        /// Keys and values. If a key occurs twice, its last value counts.
        pairs: Vec<(Bytes, Bytes)>,
        /// Only if none of the keys exists (MSETNX).
        if_none_exists: bool,
    },
    /// Sets the expiry of a key.
    Expire {
        /// The key.
        key: Bytes,
        /// When the key expires. If this is in the past, the key is removed immediately.
        end: End,
        /// The conditions.
        when: ExpireWhen,
    },
    /// Removes the expiry of a key.
    Persist {
        /// The key.
        key: Bytes,
    },
    /// Removes all keys.
    FlushAll,
    /// Only advances the log's time, so that keys expire while there are no writes.
    Tick,
}

/// The arguments of SET.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Set {
    /// The key.
    pub key: Bytes,
    /// The value.
    pub value: Bytes,
    /// The condition.
    pub condition: Condition,
    /// The new expiry of the key.
    pub expiry: Expiry,
    /// The kind of reply.
    pub answer: SetAnswer,
}

/// The condition of SET.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Condition {
    /// Always.
    #[default]
    Always,
    /// Only if the key does not exist (NX).
    Absent,
    /// Only if the key exists (XX).
    Present,
}

/// How SET changes the expiry of a key.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Expiry {
    /// The key does not expire.
    #[default]
    Never,
    /// The expiry stays as it is (KEEPTTL).
    Keep,
    /// The key expires at this time.
    Ends(End),
}

/// When a key expires.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum End {
    /// This many milliseconds after the log time at which the operation is applied.
    AfterMs(i64),
    /// At this many milliseconds since the Unix epoch.
    AtMs(i64),
}

/// The reply of SET.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum SetAnswer {
    /// `OK`, or nil if the condition did not hold (SET).
    #[default]
    Status,
    /// The value before, or nil (SET … GET, GETSET).
    Previous,
    /// 1 if the key was set, otherwise 0 (SETNX).
    Flag,
}

/// The conditions of EXPIRE. A key without an expiry counts as one that expires infinitely late.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct ExpireWhen {
    /// Only if the key has no expiry (NX), or only if it has one (XX).
    pub has_end: Option<bool>,
    /// Only if the new expiry is later (GT) or earlier (LT).
    pub change: Option<Change>,
}

/// The direction in which the expiry must move.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Change {
    /// Later.
    Later,
    /// Earlier.
    Earlier,
}

/// The content of a log entry: operations that are applied atomically, in order.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Batch {
    /// A random id for the run of the node that proposed the batch.
    pub origin: u64,
    /// The sequence number of the batch in that run.
    pub sequence: u64,
    /// The proposer's wall clock in milliseconds since the Unix epoch.
    pub at_ms: u64,
    /// The proposer's memory limit. It is part of the batch, so that all nodes make the same decision.
    pub memory_bytes_max: u64,
    /// The operations.
    pub operations: Vec<Operation>,
}

/// The bytes of an entry are not a batch. They are from another program or a newer version.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("a log entry of {bytes} bytes is not a batch of operations")]
pub struct DecodeError {
    /// The length of the entry.
    pub bytes: usize,
}

impl Batch {
    /// An upper bound on the bytes that the encoding adds to the operations: four varints and a length.
    pub const OVERHEAD_BYTES: usize = 50;

    /// The encoded batch, as it is stored in the log.
    pub fn encode(&self) -> Bytes {
        // Encoding into a new vector fails only for types that postcard does not support.
        postcard::to_vec(self).map_or_default(Bytes::from)
    }

    /// Decodes a batch.
    ///
    /// # Errors
    /// The bytes are not a batch.
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        match postcard::take_from_bytes(bytes) {
            Ok((batch, [])) => Ok(batch),
            Ok(_) | Err(_) => Err(DecodeError { bytes: bytes.len() }),
        }
    }
}

impl Operation {
    /// Reads a value and changes nothing: `SET key "" NX GET PXAT 0`. An existing key stays, and a new one
    /// would already have expired, so it is not created. Stored logs contain it, and it lets a read
    /// share a log entry with writes.
    pub(crate) const fn get(key: Bytes) -> Self {
        Self::Set(Set {
            key,
            value: Bytes::new(),
            condition: Condition::Absent,
            expiry: Expiry::Ends(End::AtMs(0)),
            answer: SetAnswer::Previous,
        })
    }

    /// Converts a client's absolute time to log time, which is ahead of the wall clock by `ahead_ms`, or extends a TTL.
    pub(crate) fn shift_to_log_time(&mut self, ahead_ms: u64, extension_ms: u64, skip: Skip) {
        let (Self::Expire { end, .. } | Self::Set(Set { expiry: Expiry::Ends(end), .. })) = self else {
            return;
        };
        match end {
            End::AtMs(at) => *at = at.saturating_add_unsigned(ahead_ms),
            End::AfterMs(ttl_ms @ 1..) => *ttl_ms = skip.add_to(ttl_ms.saturating_add_unsigned(extension_ms)),
            // This removes the key.
            End::AfterMs(_) => {}
        }
    }

    /// Whether this writes a value.
    pub(crate) const fn writes_value(&self) -> bool {
        match self {
            // [`get`](Self::get) writes none.
            Self::Set(set) => !matches!(set.expiry, Expiry::Ends(End::AtMs(0))),
            Self::SetAll { .. } | Self::Append { .. } | Self::Increment { .. } => true,
            Self::Del { .. }
            | Self::GetDel { .. }
            | Self::Expire { .. }
            | Self::Persist { .. }
            | Self::FlushAll
            | Self::Tick => false,
        }
    }

    /// An upper bound of the operation's encoded size, in bytes.
    pub fn bytes_bound(&self) -> usize {
        const FIXED_BYTES: usize = 32;
        const LENGTH_BYTES: usize = 5;
        let payload = match self {
            Self::Set(set) => set.key.len() + set.value.len() + 2 * LENGTH_BYTES,
            Self::Del { keys } => keys.iter().map(|key| key.len() + LENGTH_BYTES).sum(),
            Self::Append { key, tail } => key.len() + tail.len() + 2 * LENGTH_BYTES,
            Self::SetAll { pairs, .. } => {
                pairs.iter().map(|(key, value)| key.len() + value.len() + 2 * LENGTH_BYTES).sum()
            }
            Self::Increment { key, .. }
            | Self::GetDel { key }
            | Self::Expire { key, .. }
            | Self::Persist { key } => key.len() + LENGTH_BYTES,
            Self::FlushAll | Self::Tick => 0,
        };
        FIXED_BYTES + payload
    }
}
