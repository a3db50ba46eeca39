//! Round trips through postcard, JSON, and enums for which serde buffers its input.

use core::fmt::Debug;

use quorate_wire::{Codec, Postcard};
use serde::{Deserialize, Serialize, de::DeserializeOwned};

/// The bounds that a round trip needs.
pub trait Value: Serialize + DeserializeOwned + Clone + PartialEq + Debug {}
impl<T: Serialize + DeserializeOwned + Clone + PartialEq + Debug> Value for T {}

/// An internally tagged enum.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(tag = "type")]
enum Internal<T> {
    Write { value: T },
}

/// An adjacently tagged enum. Its content sorts before its tag, so serde buffers the content when it reads a
/// `serde_json::Value`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(tag = "type", content = "content")]
pub enum Adjacent<T> {
    Write(T),
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(untagged)]
pub enum Untagged<T, U = ()> {
    First(T),
    Second(U),
}

/// Asserts that the value survives a round trip through postcard and through JSON.
#[track_caller]
pub fn through_both<T: Value>(value: &T) {
    let mut bytes = Vec::new();
    Postcard::encode(value, &mut bytes).unwrap();
    assert_eq!(&<Postcard as Codec<T>>::decode(&bytes.into()).unwrap(), value);
    through_json(value);
}

/// Asserts that the value survives a round trip through JSON, both as text and as a tree.
#[track_caller]
pub fn through_json<T: Value>(value: &T) {
    let text = serde_json::to_string(value).unwrap();
    assert_eq!(&serde_json::from_str::<T>(&text).unwrap(), value, "{text}");
    let tree = serde_json::to_value(value).unwrap();
    assert_eq!(&serde_json::from_value::<T>(tree).unwrap(), value, "{text}");
}

/// Asserts that the value survives round trips on its own, in an internally tagged enum and in an untagged
/// one.
///
/// `Adjacent` is left out, because it buffers like `Internal` and is slow to compile.
#[track_caller]
pub fn round_trips<T: Value>(value: T) {
    through_both(&value);
    through_json(&Internal::Write { value: value.clone() });
    through_json(&Untagged::<T>::First(value));
}

/// The encoding methods of a [`Subject`](crate::Subject). The caller depends on `postcard`.
#[doc(hidden)]
#[macro_export]
macro_rules! __encode_with_postcard {
    () => {
        fn encode(&self, record: &$crate::RecordOf<Self>) -> Option<Vec<u8>> {
            postcard::to_vec(record).ok()
        }

        fn encode_message(&self, message: &$crate::MessageOf<Self>) -> Option<Vec<u8>> {
            postcard::to_vec(message).ok()
        }
    };
}
