//! Read atomic and causal consistency of lists: Cerone, Bernardi and Gotsman, CONCUR 2015.
//!
//! Under read atomic, a transaction misses no append of those that it sees. Under causal consistency, the
//! same holds for all that it sees indirectly. Sessions do not count.

use std::collections::BTreeMap;

use quorate_consistency::format::Value;

use super::{
    Outcome,
    views::{Append, Views},
};

pub(super) fn check_read_atomic(views: &Views<'_>) -> Outcome {
    for &reader in &views.committed {
        for &writer in &views.by_txn[reader].seen {
            if let Some(append) = missed_append(views, reader, writer) {
                return Outcome::Violated(describe(reader, reader, writer, append));
            }
        }
    }
    Outcome::Holds
}

/// Searches the causal past of each transaction. A step follows one edge to a transaction that is seen.
pub(super) fn check_causal(views: &Views<'_>, mut steps: u64) -> Outcome {
    let mut earlier_appends = EarlierAppends::default();
    let mut visited_by = vec![None; views.by_txn.len()];

    for (rank, &reader) in views.committed.iter().enumerate() {
        let first_missed = earlier_appends.first_missed_rank(&views.by_txn[reader].snapshot);
        for append in views.appends(reader) {
            earlier_appends.add(append.key, RankedAppend { position: views.position(append), rank });
        }

        // A transaction sees only lower ranks. So one below the first that is missed leads to no violation.
        let Some(first_missed) = first_missed else { continue };
        let mut stack = vec![reader];
        while let Some(txn) = stack.pop() {
            let seen = &views.by_txn[txn].seen;
            let start = seen.partition_point(|writer| views.ranks[*writer] < first_missed);
            for &writer in &seen[start..] {
                if steps == 0 {
                    return Outcome::Unknown;
                }
                steps -= 1;

                if visited_by[writer] == Some(reader) {
                    continue;
                }
                if let Some(append) = missed_append(views, reader, writer) {
                    return Outcome::Violated(describe(reader, txn, writer, append));
                }
                visited_by[writer] = Some(reader);
                stack.push(writer);
            }
        }
    }
    Outcome::Holds
}

/// An append of the writer that is missing from a list of the reader.
fn missed_append<'a>(views: &Views<'a>, reader: usize, writer: usize) -> Option<Append<'a>> {
    let snapshot = &views.by_txn[reader].snapshot;
    views
        .appends(writer)
        .find(|append| snapshot.get(append.key).is_some_and(|values| values.len() <= views.position(*append)))
}

/// `witness` sees the writer directly. It is the reader, or in the reader's causal past.
fn describe(reader: usize, witness: usize, writer: usize, Append { key, value }: Append<'_>) -> String {
    let cause = if witness == reader {
        format!("fractured read: T{reader} sees T{writer}")
    } else {
        format!("causality violation: T{reader} depends on T{witness}, which sees T{writer}")
    };
    format!("{cause}, but T{reader} misses the {value} that T{writer} wrote to {key}")
}

struct RankedAppend {
    /// The index of the value in its list.
    position: usize,
    /// The rank of its transaction.
    rank: usize,
}

/// For each key, the appends of the transactions so far. An append is kept only if its position is beyond all
/// earlier ones, so both the positions and the ranks ascend.
#[derive(Default)]
struct EarlierAppends<'a>(BTreeMap<&'a Value, Vec<RankedAppend>>);

impl<'a> EarlierAppends<'a> {
    fn add(&mut self, key: &'a Value, append: RankedAppend) {
        let appends = self.0.entry(key).or_default();
        if appends.last().is_none_or(|last| last.position < append.position) {
            appends.push(append);
        }
    }

    /// The lowest rank of a transaction with an append that the snapshot lacks.
    fn first_missed_rank(&self, snapshot: &BTreeMap<&Value, &[Value]>) -> Option<usize> {
        let first_missed = snapshot.iter().filter_map(|(key, values)| {
            let appends = self.0.get(key)?;
            let seen_count = appends.partition_point(|append| append.position < values.len());
            appends.get(seen_count)
        });
        first_missed.map(|append| append.rank).min()
    }
}
