use bytes::Bytes;

use crate::{
    shared::{envelope::Envelope, wal_admission::Hello},
    synod::{Ballot, Vote},
};

/// What a register holds.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Cell {
    /// Incremented by every swap; 0 before the first.
    pub version: u64,
    /// The value; `None` before the first swap and after a deletion.
    pub value: Option<Bytes>,
    /// The first ballot in which the swap proposed this value. It identifies the swap, so that a node that
    /// retries can detect whether its earlier attempt succeeded.
    pub origin: Ballot,
}

/// A message between nodes about one register.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Message {
    /// The cluster, and the write-ahead logs (WALs) of the sender and the receiver.
    pub envelope: Envelope,
    /// The sender's [`Config::voters_hash`](super::Config::voters_hash).
    pub voters: u64,
    /// The register.
    pub key: Bytes,
    /// The content.
    pub body: Body,
}

/// The content of a message.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Body {
    /// From a proposer to an acceptor.
    Request(Request),
    /// From an acceptor to a proposer. Echoes the number of the request, because it may arrive late.
    Answer(Answer),
    /// The identity of the sender's WAL, for a node whose WAL it does not know. Its message has no key, and an envelope of zeros.
    Hello(Hello),
}

/// A proposer's request to an acceptor.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Request {
    /// Asks for the latest vote without a promise. Changes nothing.
    Read {
        /// The sender's incarnation.
        incarnation: u64,
        /// The number of this request in the sender's incarnation.
        sequence: u64,
    },
    /// Phase 1 of a ballot: asks for a promise to ignore lower ballots.
    Prepare {
        /// The ballot, one of the sender's.
        ballot: Ballot,
    },
    /// Phase 2 of a ballot: asks for a vote.
    Accept {
        /// The ballot, one of the sender's.
        ballot: Ballot,
        /// The proposed content of the register.
        cell: Cell,
    },
}

/// An acceptor's response.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Answer {
    /// To [`Request::Read`].
    Held {
        /// The incarnation of the request.
        incarnation: u64,
        /// The number of the request.
        sequence: u64,
        /// The sender's latest vote, which is on disk.
        vote: Option<Vote<Cell>>,
    },
    /// To [`Request::Prepare`]: the promise is on disk.
    Promised {
        /// The ballot of the request.
        ballot: Ballot,
        /// The sender's latest vote before this ballot.
        vote: Option<Vote<Cell>>,
    },
    /// To [`Request::Accept`]: the vote is on disk.
    Accepted {
        /// The ballot of the request.
        ballot: Ballot,
    },
    /// The sender rejects this ballot, because it has promised a higher one.
    Outdated {
        /// The ballot of the request.
        ballot: Ballot,
        /// The higher ballot that the sender has promised.
        promised: Ballot,
    },
}

impl Body {
    /// The highest round that the message names, and the register content that it carries.
    pub(crate) fn content(&self) -> (u64, Option<&Cell>) {
        match self {
            Self::Request(Request::Read { .. }) | Self::Hello(_) => (0, None),
            Self::Request(Request::Accept { ballot, cell }) => (ballot.round, Some(cell)),
            Self::Request(Request::Prepare { ballot })
            | Self::Answer(Answer::Accepted { ballot } | Answer::Outdated { promised: ballot, .. }) => {
                (ballot.round, None)
            }
            Self::Answer(Answer::Held { vote, .. } | Answer::Promised { vote, .. }) => {
                vote.as_ref().map_or((0, None), |vote| (vote.ballot.round, Some(&vote.value)))
            }
        }
    }
}

impl Answer {
    /// Whether this is a response to `request`, and not to an earlier one.
    pub(crate) fn answers(&self, request: &Request) -> bool {
        match (self, request) {
            (
                Self::Held { incarnation, sequence, .. },
                Request::Read { incarnation: life, sequence: number },
            ) => (incarnation, sequence) == (life, number),
            (Self::Promised { ballot, .. }, Request::Prepare { ballot: asked })
            | (Self::Accepted { ballot }, Request::Accept { ballot: asked, .. })
            | (
                Self::Outdated { ballot, .. },
                Request::Prepare { ballot: asked } | Request::Accept { ballot: asked, .. },
            ) => ballot == asked,
            _ => false,
        }
    }
}
