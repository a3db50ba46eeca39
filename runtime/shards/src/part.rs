//! The traits that users implement: `Part` and `Key`.

use quorate_replica::StateMachine;
use serde::{Serialize, de::DeserializeOwned};

/// A [`StateMachine`] that holds a part of the keys. Its command is a key and a change. Each part begins as `Self::default()`.
///
/// **A change or a query may use only what belongs to its key.** Other keys may be in other parts, or locked by a transaction.
pub trait Part:
    StateMachine<Command = (<Self as Part>::Key, <Self as Part>::Change), Reply: Serialize + DeserializeOwned>
    + Clone
    + Default
    + Send
    + 'static
{
    /// Decides which part a change or a query is for.
    type Key: Key;
    /// What a write does to its key. It is stored in the log: see [`StateMachine::Command`] before you edit the type.
    type Change: Serialize + DeserializeOwned;
    /// What a read asks about its key. It is a value and no closure, because the part may be on another node.
    type Query: Serialize + DeserializeOwned;
    /// The result of a read.
    type Answer: Serialize + DeserializeOwned;

    /// Answers a query.
    fn read(&self, key: &Self::Key, query: Self::Query) -> Self::Answer;

    /// Whether a change may be applied. It must be deterministic, like `apply`. Nothing changes the key between the two.
    ///
    /// # Errors
    /// The reason, which the caller gets as [`Error::Rejected`](crate::Error::Rejected). Then no change of its transaction is applied.
    fn check(&self, key: &Self::Key, change: &Self::Change) -> Result<(), String> {
        let _ = (key, change);
        Ok(())
    }

    /// Removes the keys from `at` on and returns them, as `BTreeMap::split_off` does. Only [`Shards::split`](crate::Shards::split) needs it.
    /// Return `Some` always, even without such keys, or never.
    fn split_off(&mut self, at: &Self::Key) -> Option<Self> {
        let _ = at;
        None
    }
}

/// A key, as bytes. They are hashed, compared and stored: equal keys need equal bytes, in every version of your program. For ranges, the
/// bytes must also have the order that [`Part::split_off`] uses.
pub trait Key: Sized {
    /// The bytes of this key.
    fn to_bytes(&self) -> Vec<u8>;

    /// The key that has these bytes.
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
