use alloc::sync::Arc;

use bytes::Bytes;

use crate::{
    entry::Entries,
    id::{Index, LogId, Term},
};

/// A message between nodes. Each carries its sender's term: a higher one makes the receiver a follower, a lower one
/// means that the message is outdated (Raft §5.1).
///
/// ```
/// use quorate_raft::{Body, Message, NodeId, Term};
///
/// // A message does not name its sender. The transport does, for example like this:
/// let datagram = postcard::to_allocvec(&(NodeId(1), Message { term: Term(3), body: Body::Nudge }))?;
/// let (from, message): (NodeId, Message) = postcard::from_bytes(&datagram)?;
/// assert_eq!((from, message.term), (NodeId(1), Term(3)));
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone, Debug, PartialEq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Message {
    /// The sender's term.
    pub term: Term,
    /// The content.
    pub body: Body,
}

/// The kinds of message. Requests are named in the imperative, answers in the past tense.
#[derive(Clone, Debug, PartialEq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Body {
    /// Asks whether the receiver would vote for the sender in the next term (thesis §9.6).
    PreVote {
        /// The last entry of the sender's log.
        last: LogId,
    },
    /// The answer to [`Body::PreVote`]. It promises nothing. Leaders also send it to invite a successor of an earlier version.
    PreVoted {
        /// The term in which the vote was asked for.
        campaign: Term,
        /// Whether the vote would be granted.
        granted: bool,
    },
    /// Asks for a vote in the message's term (Raft §5.2).
    Vote {
        /// The last entry of the candidate's log.
        last: LogId,
    },
    /// The answer to [`Body::Vote`].
    Voted {
        /// Whether the vote is granted. A granted vote is on disk.
        granted: bool,
    },
    /// Entries of the leader's log after `prev`; without entries, a heartbeat (Raft §5.3).
    Append {
        /// The entry before the first one in `entries`.
        prev: LogId,
        /// The entries, possibly none.
        entries: Entries,
        /// The leader's commit index.
        committed: Index,
        /// The leader's latest `ReadIndex` round. The answer repeats it, and so confirms the leader for that round.
        round: u64,
    },
    /// Accepts an append: the follower's log equals the leader's up to `matched` and is on disk up to there.
    Appended {
        /// The last index that matches and is on disk.
        matched: Index,
        /// The latest `ReadIndex` round that the follower has seen.
        round: u64,
    },
    /// Rejects an append: the follower's log has no entry at `prev`, or another one.
    Rejected {
        /// The index of the append's `prev`.
        prev: Index,
        /// The last entry of the follower's log that may match. None after it can.
        hint: LogId,
        /// The latest `ReadIndex` round that the follower has seen.
        round: u64,
    },
    /// Tells a follower the new commit index when there are no entries to send. Has no answer.
    Commit {
        /// The leader's commit index. Zero: the leader has stepped down, so the follower may vote at once.
        committed: Index,
    },
    /// A part of the leader's snapshot, for a follower whose next entry is compacted (Raft §7).
    Snapshot {
        /// The last entry that the snapshot covers.
        last: LogId,
        /// The part's number, from 0.
        part: u32,
        /// How many parts the snapshot has.
        parts: u32,
        /// The part's content.
        bytes: Bytes,
        /// The leader's latest `ReadIndex` round.
        round: u64,
    },
    /// Tells the leader how much of its snapshot has arrived.
    Received {
        /// The last entry that the snapshot covers.
        last: LogId,
        /// How many parts the follower holds, counted from the first without gaps.
        parts: u32,
        /// The latest `ReadIndex` round that the follower has seen.
        round: u64,
    },
    /// Proposals submitted at a follower. Only the leader of the message's term may append them, and it does so at most
    /// once.
    Forward {
        /// The follower's incarnation. Sequence numbers start anew in each.
        incarnation: u64,
        /// The number of this batch in the follower's incarnation.
        sequence: u64,
        /// The proposals.
        payloads: Arc<[Bytes]>,
    },
    /// The answer to [`Body::Forward`]. With the highest incarnation it says that the leader has stepped down: without a `first`,
    /// it invites the receiver to succeed it (thesis §3.10); else it gives back a batch of the incarnation `first`.
    Forwarded {
        /// The incarnation of the request.
        incarnation: u64,
        /// The sequence number of the request.
        sequence: u64,
        /// The index of the batch's first entry; `None` if the leader had no room and appended none of them.
        first: Option<Index>,
    },
    /// Asks for the index that the sender must have applied before it may answer reads (`ReadIndex`, thesis §6.4).
    AskRead {
        /// The sender's incarnation. The highest number asks something else: whether the receiver follows changes of the members.
        incarnation: u64,
        /// The number of this request in the sender's incarnation.
        sequence: u64,
    },
    /// The answer to [`Body::AskRead`], sent once a quorum has confirmed the leader after the request arrived.
    AnsweredRead {
        /// The incarnation of the request. The highest number says that the sender follows changes of the members.
        incarnation: u64,
        /// The sequence number of the request.
        sequence: u64,
        /// The index to apply first. Every write acknowledged before the request is at or below it.
        index: Index,
    },
    /// Tells the receiver the sender's higher term, in answer to an outdated request.
    Nudge,
}

impl Message {
    /// An upper bound of a message's encoded size in bytes, without its entries, proposals or snapshot part.
    pub const OVERHEAD_BYTES: usize = 128;

    /// An upper bound of the message's encoded size, in bytes.
    pub fn bytes_bound(&self) -> usize {
        Self::OVERHEAD_BYTES
            + match &self.body {
                Body::Append { entries, .. } => entries.bytes_bound(),
                Body::Snapshot { bytes, .. } => bytes.len(),
                Body::Forward { payloads, .. } => payloads.iter().map(forwarded_bound).sum(),
                Body::PreVote { .. }
                | Body::PreVoted { .. }
                | Body::Vote { .. }
                | Body::Voted { .. }
                | Body::Appended { .. }
                | Body::Rejected { .. }
                | Body::Commit { .. }
                | Body::Received { .. }
                | Body::Forwarded { .. }
                | Body::AskRead { .. }
                | Body::AnsweredRead { .. }
                | Body::Nudge => 0,
            }
    }
}

/// An upper bound of a forwarded proposal's encoded size in bytes, with its length prefix.
pub(crate) fn forwarded_bound(payload: &Bytes) -> usize {
    payload.len() + 10
}
