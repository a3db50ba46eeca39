//! How the checks expect values to be stored.

use quorate_txn::saga::executor::{Bytes, Key};
use serde::{Serialize, de::DeserializeOwned};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Format {
    /// Plans without a script use it too.
    Postcard,
    Json,
}

/// What the action with this key returns.
pub(super) fn value_for(key: Key) -> u64 {
    key.saga.number * 1_000 + u64::from(key.step)
}

impl Format {
    pub(super) fn other(self) -> Self {
        if self == Self::Json { Self::Postcard } else { Self::Json }
    }

    /// What begins the label of an input.
    pub(super) fn mark(self) -> &'static [u8] {
        if self == Self::Json { b"json" } else { b"" }
    }

    /// The first byte of a result that has a value.
    pub(super) fn tag(self) -> u8 {
        if self == Self::Json { 2 } else { 1 }
    }

    pub(super) fn encode(self, value: &impl Serialize) -> Vec<u8> {
        match self {
            Self::Postcard => postcard::to_vec(value).expect("postcard can write numbers"),
            Self::Json => serde_json::to_vec(value).expect("JSON can have numbers"),
        }
    }

    /// The value that has exactly these bytes.
    pub(super) fn decode<T: DeserializeOwned>(self, bytes: &[u8]) -> Option<T> {
        if self == Self::Json {
            return serde_json::from_slice(bytes).ok();
        }

        let (value, rest) = postcard::take_from_bytes(bytes).ok()?;
        rest.is_empty().then_some(value)
    }

    /// The result of a call that has succeeded.
    pub(super) fn result_for(self, key: Key) -> Bytes {
        let value = if key.undo { self.encode(&()) } else { self.encode(&value_for(key)) };
        [vec![self.tag()], value].concat().into()
    }

    /// The value in the result of an action. A result that an operator has made up may have none.
    pub(super) fn value_in(self, result: &[u8]) -> Option<u64> {
        self.decode(result.strip_prefix(&[self.tag()])?)
    }

    /// Whether a script accepts this result of an action.
    pub(super) fn accepts(self, result: &[u8]) -> bool {
        let has_no_value = match self {
            Self::Postcard => !result.starts_with(&[self.tag()]),
            Self::Json => result.is_empty(),
        };
        has_no_value || self.value_in(result).is_some()
    }
}
