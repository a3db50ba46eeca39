use bytes::Bytes;
use quorate_quorum::Voters;

use super::{
    entry::{Entries, voters_bound},
    epoch::Epoch,
    id::{Index, LogId},
    record::Vote,
};
use crate::synod::Ballot;

/// A message between nodes.
#[derive(Clone, Debug, PartialEq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Message {
    /// The index of the entry that has set the voters in force at the sender. Only nodes in the same epoch vote together.
    pub epoch: Index,
    /// The highest ballot that the sender has promised.
    pub ballot: Ballot,
    /// The last index that the sender knows to be committed.
    pub committed: Index,
    /// The content.
    pub body: Body,
}

/// The kinds of message. Requests are named in the imperative, answers in the past tense.
#[derive(Clone, Debug, PartialEq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Body {
    /// Asks whether the receiver misses a leader, too. Only a node that a quorum answers with yes begins a ballot.
    Ask,
    /// The answer to [`Body::Ask`]. It promises nothing.
    Answered {
        /// Whether the receiver hears no leader.
        free: bool,
    },
    /// Phase 1 for all further entries: asks to promise the message's ballot.
    Prepare,
    /// The answer to [`Body::Prepare`]: the promise is on disk, and this is what the sender has voted for.
    Promised {
        /// The ballot of its latest vote.
        vote: Vote,
        /// The end of the log that it has voted for, as far as it is on disk.
        last: Index,
    },
    /// Phase 2: asks for a vote for the leader's log up to the last of `entries`. Without entries, a heartbeat.
    Accept {
        /// The entry before the first one in `entries`.
        prev: LogId,
        /// The entries, possibly none.
        entries: Entries,
        /// The end of the log that the leader has found in phase 1. A vote counts only for all of it.
        found: Index,
    },
    /// The answer to [`Body::Accept`]: the sender's log equals the leader's up to `upto`, and is on disk up to there.
    Accepted {
        /// The last index of these.
        upto: Index,
    },
    /// Tells that more is committed when there are no entries to send. Has no answer.
    Commit,
    /// Asks for the entries after `after`. Any node answers with what is committed, and the node whose log a new leader takes
    /// over with all of its log.
    Fetch {
        /// The last index that the sender need not be sent.
        after: Index,
        /// How much of which snapshot the sender holds.
        held: Option<(LogId, u32)>,
    },
    /// The answer to [`Body::Fetch`].
    Fetched {
        /// The entry before the first one in `entries`.
        prev: LogId,
        /// The entries.
        entries: Entries,
    },
    /// The answer to [`Body::Fetch`] if the next entry is compacted: a part of the snapshot that includes it.
    Part {
        /// The last entry that the snapshot includes.
        last: LogId,
        /// The epoch after that entry.
        epoch: Epoch,
        /// The part's number, from 0.
        part: u32,
        /// How many parts the snapshot has.
        parts: u32,
        /// The part's content.
        bytes: Bytes,
    },
    /// Proposals submitted at a follower. Only the leader of the message's ballot may take them, and it does so at most once.
    Forward {
        /// The follower's incarnation. Sequence numbers start anew in each.
        incarnation: u64,
        /// The number of this batch in the follower's incarnation.
        sequence: u64,
        /// The proposals.
        entries: Entries,
    },
    /// The answer to [`Body::Forward`].
    Forwarded {
        /// The incarnation of the request.
        incarnation: u64,
        /// The sequence number of the request.
        sequence: u64,
        /// The index of the batch's first entry; `None` if the leader had no room or has stepped down, and took none of them.
        first: Option<Index>,
    },
    /// Asks up to where the receiver has voted. Whoever asks a quorum knows how far the log may be committed.
    AskRead {
        /// The sender's incarnation.
        incarnation: u64,
        /// The number of this request in the sender's incarnation.
        sequence: u64,
    },
    /// The answer to [`Body::AskRead`].
    AnsweredRead {
        /// The incarnation of the request.
        incarnation: u64,
        /// The sequence number of the request.
        sequence: u64,
        /// The end of the sender's log on disk, or what it knows to be committed.
        upto: Index,
    },
    /// Tells the receiver the sender's epoch and ballot, in answer to an outdated request. A node that does not vote also
    /// sends it if it lacks what [`Body::Fetch`] asks for, and any node while it writes a fetched snapshot to disk.
    Nudge,
}

impl Message {
    /// An upper bound of a message's encoded size in bytes, without its entries, voters or snapshot part.
    pub const OVERHEAD_BYTES: usize = 128;

    /// An upper bound of the message's encoded size, in bytes.
    pub fn bytes_bound(&self) -> usize {
        Self::OVERHEAD_BYTES
            + match &self.body {
                Body::Accept { entries, .. }
                | Body::Fetched { entries, .. }
                | Body::Forward { entries, .. } => entries.bytes_bound(),
                Body::Part { epoch, bytes, .. } => part_bound(&epoch.voters, bytes),
                Body::Ask
                | Body::Answered { .. }
                | Body::Prepare
                | Body::Promised { .. }
                | Body::Accepted { .. }
                | Body::Commit
                | Body::Fetch { .. }
                | Body::Forwarded { .. }
                | Body::AskRead { .. }
                | Body::AnsweredRead { .. }
                | Body::Nudge => 0,
            }
    }
}

impl Body {
    /// Whether the sender waits for an answer from a node of its own epoch.
    pub(crate) const fn is_request(&self) -> bool {
        matches!(
            self,
            Self::Ask | Self::Prepare | Self::Accept { .. } | Self::Forward { .. } | Self::AskRead { .. }
        )
    }
}

pub(crate) fn part_bound(voters: &Voters, bytes: &Bytes) -> usize {
    voters_bound(voters) + bytes.len()
}
