//! The order of transactions that does not depend on data: sessions and real time.

use alloc::{collections::BTreeMap, vec, vec::Vec};

use super::{
    graph::Edge,
    history::{History, NEVER, Status},
};

/// Adds edges between successive transactions of each process. `is_live` selects the transactions.
pub(super) fn process_edges(history: &History<()>, is_live: &[bool], kind: u8, edges: &mut Vec<Edge>) {
    let mut last: BTreeMap<u64, u32> = BTreeMap::new();
    for (txn, transaction) in (0..).zip(&history.transactions).filter(|(txn, _)| is_live[*txn as usize]) {
        if let Some(from) = last.insert(transaction.process, txn) {
            edges.push(Edge { from, to: txn, cause: 0, kind });
        }
    }
}

/// Adds edges that imply all of real time. Each transaction comes after the *frontier* at its invocation. The
/// frontier has the transactions that have ended, except those that ended before another one in it was
/// invoked. It is never larger than the number of processes.
pub(super) fn realtime_edges(history: &History<()>, is_live: &[bool], kind: u8, edges: &mut Vec<Edge>) {
    if !history.has_real_time {
        return;
    }
    let mut events = vec![NEVER; history.events as usize];
    for (txn, transaction) in (0..).zip(&history.transactions) {
        for at in [transaction.invoked, transaction.ended] {
            if let Some(event) = events.get_mut(at as usize) {
                *event = txn;
            }
        }
    }
    let mut frontier: Vec<u32> = Vec::new();
    for (at, txn) in (0..).zip(events) {
        let Some(transaction) = history.transactions.get(txn as usize).filter(|_| is_live[txn as usize])
        else {
            continue;
        };
        if at == transaction.invoked {
            edges.extend(frontier.iter().map(|from| Edge { from: *from, to: txn, cause: 0, kind }));
        } else if transaction.status == Status::Committed {
            frontier.retain(|earlier| history.transactions[*earlier as usize].ended >= transaction.invoked);
            frontier.push(txn);
        }
    }
}
