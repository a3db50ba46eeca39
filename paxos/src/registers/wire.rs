//! The encoding of a message. It always has its envelope, but a peer of 0.2.0 omits an envelope of zeros.

use bytes::Bytes;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::message::Message;
use crate::shared::envelope::{Addressed, Envelope};

#[derive(Serialize, Deserialize)]
#[serde(rename = "Message")]
struct Encoded<K, B> {
    voters: u64,
    key: K,
    body: Addressed<B>,
}

impl Serialize for Message {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let body = Addressed { envelope: Some(self.envelope), body: &self.body };
        Encoded { voters: self.voters, key: &self.key, body }.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Message {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let Encoded { voters, key, body: Addressed { envelope, body } } =
            Encoded::<Bytes, _>::deserialize(deserializer)?;
        Ok(Self { envelope: envelope.unwrap_or(Envelope::ZERO), voters, key, body })
    }
}
