//! The traits that users implement: `Part` and `Key`.

use quorate_replica::StateMachine;
use serde::{Serialize, de::DeserializeOwned};

/// The state of one shard: a [`StateMachine`] whose command is a key and a change. Each shard starts as
/// `Self::default()`.
///
/// A new cluster stores changes, replies and snapshots in the [`ENCODING`](StateMachine::ENCODING) of this type, and sends
/// queries and answers in it. The default is [names](crate::Encoding::Names).
///
/// **A change or a query may use only the data of its own key.** Other keys may be in other shards, or locked
/// by a transaction.
#[doc(alias("Shard", "Partition", "Region", "Range", "Tablet"))]
pub trait Part:
    StateMachine<Command = (<Self as Part>::Key, <Self as Part>::Change), Reply: Serialize + DeserializeOwned>
    + Clone
    + Default
    + Send
    + 'static
{
    /// Determines the shard of a change or a query.
    type Key: Key;
    /// What a write does to its key. It is stored in the log: see [`StateMachine::Command`] before you edit
    /// the type.
    type Change: Serialize + DeserializeOwned;
    /// What a read asks about its key. It is a value rather than a closure, because the shard may be on
    /// another node.
    type Query: Serialize + DeserializeOwned;
    /// The result of a read.
    type Answer: Serialize + DeserializeOwned;

    /// Answers a query.
    fn read(&self, key: &Self::Key, query: Self::Query) -> Self::Answer;

    /// Validates a change before it is applied. It must be deterministic, like `apply`. The key does not
    /// change between the two calls.
    ///
    /// # Errors
    /// The reason, which the caller gets as [`Error::Rejected`](crate::Error::Rejected). No change of the
    /// transaction is applied then.
    fn check(&self, key: &Self::Key, change: &Self::Change) -> Result<(), String> {
        let _ = (key, change);
        Ok(())
    }

    /// Removes the keys from `at` on and returns them, as `BTreeMap::split_off` does. Only
    /// [`Shards::split`](crate::Shards::split) needs it. Either always return `Some`, even if there are no
    /// such keys, or never.
    fn split_off(&mut self, at: &Self::Key) -> Option<Self> {
        let _ = at;
        None
    }
}

/// A key that converts to and from bytes. The bytes are hashed, compared and stored, so equal keys need equal
/// bytes in every version of your program. For ranges, the bytes must also sort in the order that
/// [`Part::split_off`] uses.
pub trait Key: Sized {
    /// Encodes this key.
    fn to_bytes(&self) -> Vec<u8>;

    /// Decodes a key, or returns `None` if the bytes are not valid.
    fn from_bytes(bytes: &[u8]) -> Option<Self>;
}

impl Key for String {
    fn to_bytes(&self) -> Vec<u8> {
        self.as_bytes().to_vec()
    }

    fn from_bytes(bytes: &[u8]) -> Option<Self> {
        Self::from_utf8(bytes.to_vec()).ok()
    }
}

impl Key for Vec<u8> {
    fn to_bytes(&self) -> Vec<u8> {
        self.clone()
    }

    fn from_bytes(bytes: &[u8]) -> Option<Self> {
        Some(bytes.to_vec())
    }
}

impl Key for u64 {
    fn to_bytes(&self) -> Vec<u8> {
        self.to_be_bytes().to_vec()
    }

    fn from_bytes(bytes: &[u8]) -> Option<Self> {
        bytes.try_into().ok().map(Self::from_be_bytes)
    }
}
