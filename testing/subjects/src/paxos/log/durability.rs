//! A node sends nothing that a crash can undo. Each kind of message says what must be on disk, or why nothing must.
//!
//! In every header, the commit index is on the disks of a quorum, as the specification checks. The ballot and the
//! epoch may not be on disk. Unless a rule here says otherwise, they only make the receiver step down, catch up or
//! ignore the message.

use quorate_paxos::log::{Body, Image, Index, Log, LogId, Message};

use crate::paxos::identities::is_on_disk;

/// Whether a node with this disk may send the message. It has started in `first_epoch`.
#[expect(clippy::match_same_arms, reason = "each kind has its own reason")]
pub fn is_durable(message: &Message, log: &Log, image: &Image, first_epoch: Index) -> bool {
    let has_promise = image.promised >= message.ballot;
    let has_epoch = image.committed.max(first_epoch) >= message.epoch;
    match &message.body {
        // A pre-vote binds no node.
        Body::PreVote | Body::PreVoted { .. } => true,
        // A ballot is used once, so a leader's entries need not be on its disk: no others get their ids.
        Body::Prepare | Body::Accept { .. } | Body::Commit => has_promise,
        Body::Promised { vote, last } => has_promise && image.vote == *vote && image.last() >= *last,
        Body::Accepted { upto } => has_promise && has_entries(log, image, *upto),
        // A request or a probe only says what to send. It never counts as an acknowledgement.
        Body::Fetch { .. } | Body::FetchWithRanges { .. } | Body::Probe { .. } => true,
        // A membership change relies on the epoch and on `prev`, and a candidate on the uncommitted entries.
        Body::Fetched { prev, entries } => {
            let is_committed = prev.index.plus(entries.len() as u64) <= message.committed;
            has_epoch && has_entries(log, image, prev.index) && (is_committed || has_promise)
        }
        Body::Part(chunk) => has_epoch && has_chunk(image, chunk.last, chunk.part, &chunk.bytes),
        // A later incarnation must not mistake the response for its own.
        Body::Forward { incarnation, .. } | Body::AskRead { incarnation, .. } => {
            super::starts(image.incarnation) >= *incarnation
        }
        // It speaks of a ballot that no later incarnation leads, and the receiver waits for the entry's commit.
        Body::Forwarded { .. } => true,
        // It covers what the node has acknowledged before. An index that a crash lowers only delays the read.
        Body::AnsweredRead { .. } => true,
        // It only asks for a retransmission.
        Body::MissingRange { .. } => true,
        Body::Nudge => true, // it has only the header
        Body::Hello(hello) => is_on_disk(hello, image.identity.as_ref()),
    }
}

/// Whether the disk has the log up to `upto`. Entries that are compacted, in memory or on disk, are committed.
fn has_entries(log: &Log, image: &Image, upto: Index) -> bool {
    if upto <= image.base.index {
        return true;
    }

    let nth = usize::try_from(upto.0 - image.base.index.0 - 1).unwrap_or(usize::MAX);
    let Some(on_disk) = image.entries.get(nth) else { return false };
    log.ballot_at(upto).is_none_or(|in_memory| in_memory == on_disk.ballot)
}

/// Whether the disk has this chunk, or a later snapshot. Either way, the node takes no other one up to `last`.
fn has_chunk(image: &Image, last: LogId, part: u32, bytes: &[u8]) -> bool {
    let Some(snapshot) = &image.snapshot else { return false };
    let is_stored =
        snapshot.last == last && snapshot.parts().get(part as usize).is_some_and(|own| own == bytes);
    is_stored || snapshot.last.index > last.index
}
