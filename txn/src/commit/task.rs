use super::message::Txn;

/// A timer. It does nothing if it has become obsolete by the time it is due.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) enum Task {
    /// As coordinator: retransmit the messages that have no response.
    Repeat { number: u64, times: u32 },
    /// As coordinator: abort a transaction that still lacks a vote.
    GiveUp { number: u64 },
    /// As participant: ask for the outcome.
    Ask { txn: Txn, times: u32 },
}
