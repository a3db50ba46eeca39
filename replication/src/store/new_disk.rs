//! Keeps a quorum read from combining what two disks of one peer have reported.
//!
//! A read counts a peer that has responded to it, and whose latest clock includes the versions that it returns. That
//! assumes that the peer still has all that it had in between. In the test
//! `two_reads_agree_if_a_node_returns_at_once_with_an_empty_disk`, it does not:
//!
//! ```text
//! what happens                          node 1   node 2   node 3   the read on node 1
//! node 2 responds to the read           a                          waits, since node 2 lacks a
//! a read on node 3 returns b            a        b        b        waits
//! node 2 restarts with an empty disk    a                 b        waits
//! node 2 fetches a, and reports that    a        a        b        must not return a alone
//! ```
//!
//! So a node with a new disk marks its messages to each peer, until that peer has responded to a marked request. The peer
//! then discards the responses to all rounds that it has begun so far. No timer is involved, and a marked node does not
//! count towards read quorums anyway, so the first start of a cluster does not wait.

use quorate_machine::NodeId;

use super::{
    image::Image,
    message::{Delta, Message},
    round::{IS_NEW_DISK, UNREQUESTED},
};

/// Tells one peer that this node's disk may be new.
#[derive(Clone, Copy, Debug, Hash)]
pub(crate) struct Notice {
    is_due: bool,
}

impl Notice {
    /// A notice is due unless the disk has recorded a response of this peer.
    pub(crate) fn new(image: &Image, peer: NodeId) -> Self {
        Self { is_due: !image.others.contains(&peer) || image.missing.contains(&peer) }
    }

    /// The peer has responded to a request of this process, so it has received the notice.
    pub(crate) const fn on_response(&mut self) {
        self.is_due = false;
    }

    /// Marks a message for the peer, if the notice is due.
    #[inline]
    pub(crate) fn attach(self, message: Message) -> Message {
        if self.is_due { mark(message) } else { message }
    }
}

/// Pushes and acknowledgements have no round, so they travel as responses to no request.
#[cold]
fn mark(message: Message) -> Message {
    let unrequested = |changes| Message::Answer { round: UNREQUESTED | IS_NEW_DISK, vouches: false, changes };
    match message {
        Message::Tell(changes) => unrequested(changes),
        Message::Have { seen } => unrequested(Delta::clock_only(seen)),
        Message::Ask { seen, after, round } => Message::Ask { seen, after, round: round | IS_NEW_DISK },
        Message::Answer { round, vouches, changes } => {
            Message::Answer { round: round | IS_NEW_DISK, vouches, changes }
        }
    }
}

/// Removes the mark from a message. Returns whether it had one.
pub(crate) const fn take_mark(message: &mut Message) -> bool {
    let (Message::Ask { round, .. } | Message::Answer { round, .. }) = message else { return false };
    let is_marked = *round & IS_NEW_DISK != 0;
    *round &= !IS_NEW_DISK;
    is_marked
}
