use super::message::Txn;

/// A task on the node's agenda. It does nothing if it has become pointless when it is due.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) enum Task {
    /// As coordinator: send again what was not answered.
    Repeat { number: u64, times: u32 },
    /// As coordinator: a transaction that lacks a vote is aborted.
    GiveUp { number: u64 },
    /// As participant: ask for the outcome.
    Ask { txn: Txn, times: u32 },
}
