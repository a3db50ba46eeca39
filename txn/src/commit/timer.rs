use super::message::Txn;

/// A timer. It does nothing if it has become obsolete by the time it is due.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) enum Timer {
    /// As coordinator: retransmit the messages that have no response.
    Retransmit { number: u64, retries: u32 },
    /// As coordinator: abort a transaction that still lacks a vote.
    VoteTimeout { number: u64 },
    /// As participant: ask for the outcome.
    Inquire { txn: Txn, retries: u32 },
}
