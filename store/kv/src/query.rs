use bytes::Bytes;
use serde::{Deserialize, Serialize};

/// A read. It is answered from one state and changes nothing.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Query {
    /// The value of a key.
    Get {
        /// The key.
        key: Bytes,
    },
    /// The values of several keys, all from the same state.
    GetAll {
        /// The keys.
        keys: Vec<Bytes>,
    },
    /// The length of a value; 0 if it is missing.
    Strlen {
        /// The key.
        key: Bytes,
    },
    /// The number of these keys that exist. A key that occurs twice counts twice.
    Exists {
        /// The keys.
        keys: Vec<Bytes>,
    },
    /// `string` or `none`.
    Type {
        /// The key.
        key: Bytes,
    },
    /// When a key expires.
    Ttl {
        /// The key.
        key: Bytes,
        /// The format of the reply.
        shape: TtlShape,
    },
    /// All keys that match a pattern.
    Keys {
        /// A glob pattern.
        pattern: Bytes,
    },
    /// The next keys of a scan.
    Scan(Scan),
    /// The number of keys.
    DbSize,
    /// The whole store, as the chunks of a snapshot. [`Core`](crate::core::Core) writes them in many short
    /// steps if this is the only query of its command. Together with other queries it takes one long step,
    /// because all use the same state.
    Dump,
}

/// The format of an expiry time: relative or absolute, in seconds or milliseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct TtlShape {
    /// Relative to the Unix epoch instead of now.
    pub absolute: bool,
    /// In milliseconds instead of seconds.
    pub milliseconds: bool,
}

/// The arguments of SCAN.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Scan {
    /// The cursor from the last reply; 0 starts a scan.
    pub cursor: u64,
    /// Only keys that match this pattern.
    pub pattern: Option<Bytes>,
    /// The approximate number of keys to look at.
    pub count: usize,
    /// Only values of this type.
    pub type_name: Option<Bytes>,
}

impl Query {
    /// An upper bound of the encoded size, in bytes.
    pub(crate) fn bytes_bound(&self) -> usize {
        const FIXED_BYTES: usize = 32;
        const LENGTH_BYTES: usize = 5;
        let payload = match self {
            Self::Get { key } | Self::Strlen { key } | Self::Type { key } | Self::Ttl { key, .. } => {
                key.len()
            }
            Self::GetAll { keys } | Self::Exists { keys } => {
                keys.iter().map(|key| key.len() + LENGTH_BYTES).sum()
            }
            Self::Keys { pattern } => pattern.len(),
            Self::Scan(Scan { pattern, type_name, .. }) => {
                [pattern, type_name].into_iter().flatten().map(Bytes::len).sum()
            }
            Self::DbSize | Self::Dump => 0,
        };
        FIXED_BYTES + payload
    }
}
