//! The encoding of a [`Message`]. The WAL id zero is omitted, and any other id wraps the body in a further variant.

use alloc::vec::Vec;

use bytes::Bytes;
use quorate_machine::NodeId;
use serde::{Deserialize, Deserializer, Serialize, Serializer, ser::SerializeStruct};

use super::{
    message::{Body, Message, Outcome, Txn, Vote},
    wal::WalId,
};

/// The position of [`EncodedBody::OfWal`].
const OF_WAL: u32 = 7;

#[derive(Deserialize)]
#[serde(rename = "Message")]
struct Encoded {
    oldest: u64,
    txn: Txn,
    body: EncodedBody,
}

/// The variants of [`Body`], and the wrapper.
#[derive(Deserialize)]
#[serde(rename = "Body")]
enum EncodedBody {
    Prepare { share: Bytes, others: Vec<NodeId> },
    Voted(Vote),
    Finish(Outcome),
    Finished,
    Ask,
    Withdraw,
    OtherWal,
    OfWal((WalId, Body)),
}

/// Encodes the body of this message as an [`EncodedBody`], without copying it.
struct BodyOf<'a>(&'a Message);

impl Serialize for BodyOf<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let Message { wal, body, .. } = self.0;
        if *wal == WalId::ZERO {
            body.serialize(serializer)
        } else {
            serializer.serialize_newtype_variant("Body", OF_WAL, "OfWal", &(wal, body))
        }
    }
}

impl Serialize for Message {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut fields = serializer.serialize_struct("Message", 3)?;
        fields.serialize_field("oldest", &self.oldest)?;
        fields.serialize_field("txn", &self.txn)?;
        fields.serialize_field("body", &BodyOf(self))?;
        fields.end()
    }
}

impl<'de> Deserialize<'de> for Message {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let Encoded { oldest, txn, body } = Encoded::deserialize(deserializer)?;
        let body = match body {
            EncodedBody::Prepare { share, others } => Body::Prepare { share, others },
            EncodedBody::Voted(vote) => Body::Voted(vote),
            EncodedBody::Finish(outcome) => Body::Finish(outcome),
            EncodedBody::Finished => Body::Finished,
            EncodedBody::Ask => Body::Ask,
            EncodedBody::Withdraw => Body::Withdraw,
            EncodedBody::OtherWal => Body::OtherWal,
            EncodedBody::OfWal((wal, body)) => return Ok(Self { oldest, txn, wal, body }),
        };
        Ok(Self { oldest, txn, wal: WalId::ZERO, body })
    }
}
