//! The order of transactions that does not depend on data: sessions and real time.

use alloc::{collections::BTreeMap, vec, vec::Vec};

use super::{
    graph::Edge,
    history::{History, Status, TxnId},
};
use crate::index::IndexVec;

/// Adds edges between successive committed transactions of each process.
pub(super) fn process_edges(
    history: &History<()>,
    is_committed: &IndexVec<TxnId, bool>,
    kind: u8,
    edges: &mut Vec<Edge>,
) {
    let mut last_of_process: BTreeMap<u64, TxnId> = BTreeMap::new();
    for (txn, transaction) in history.enumerate() {
        if !is_committed[txn] {
            continue;
        }
        if let Some(previous) = last_of_process.insert(transaction.process, txn) {
            edges.push(Edge { from: previous.0, to: txn.0, cause: 0, kind });
        }
    }
}

/// Adds edges that imply the real-time order of the committed transactions.
///
/// Each transaction comes after the *frontier* at its invocation. The frontier has the transactions that have
/// ended, except those that ended before another one in it was invoked. It is never larger than the number of
/// processes.
pub(super) fn realtime_edges(
    history: &History<()>,
    is_committed: &IndexVec<TxnId, bool>,
    kind: u8,
    edges: &mut Vec<Edge>,
) {
    if !history.has_real_time {
        return;
    }

    let mut txn_at_time = vec![None; history.events as usize];
    for (txn, transaction) in history.enumerate() {
        if is_committed[txn] {
            txn_at_time[transaction.invoked()] = Some(txn);
            if let Some(ended) = transaction.ended() {
                txn_at_time[ended] = Some(txn);
            }
        }
    }

    let mut frontier: Vec<TxnId> = Vec::new();
    for (time, txn) in txn_at_time.into_iter().enumerate() {
        let Some(txn) = txn else { continue };
        let transaction = history.txn(txn);
        if time == transaction.invoked() {
            edges.extend(frontier.iter().map(|earlier| Edge { from: earlier.0, to: txn.0, cause: 0, kind }));
        } else if transaction.status == Status::Committed {
            frontier.retain(|earlier| history.txn(*earlier).ended >= transaction.invoked);
            frontier.push(txn);
        }
    }
}
