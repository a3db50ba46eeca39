//! Prefix consistency of lists. It is serializability, once the reads and the appends of each transaction are
//! two transactions of one session: Biswas and Enea, OOPSLA 2019.

use quorate_consistency::{
    format::Value,
    txn::{Ambiguous, Dependency, Evidence, History, ListOp, Options, Step, TxnId, check_list_append},
};

use super::{Outcome, views::Views};

/// `steps` limits only the search for an example of a violation.
pub(super) fn check(views: &Views<'_>, steps: u64) -> Result<Outcome, Ambiguous> {
    let sessions = views.committed.iter().map(|txn| halves(views, *txn));
    let Ok(split) = History::from_sessions(sessions) else { return Ok(Outcome::Unknown) };

    let mut options = Options::default();
    options.edges_max = steps;
    let report = check_list_append(&split, options)?;
    let cycle = report.findings.into_iter().find_map(|finding| match finding.evidence {
        Evidence::Cycle(cycle) => Some(cycle),
        _ => None,
    });

    // A report is truncated only if there is a cycle.
    if cycle.is_none() && !report.is_truncated {
        return Ok(Outcome::Holds);
    }

    let ids: Vec<TxnId> = views.history.ids().collect();
    let whole = |half: TxnId| ids[views.committed[half.index() / 2]];
    let mut lines = vec!["the snapshots are not prefixes of one commit order".to_owned()];
    for Step { from, to, why } in cycle.unwrap_or_default() {
        if why != Dependency::Process {
            lines.push(Step { from: whole(from), to: whole(to), why }.to_string());
        }
    }
    Ok(Outcome::Violated(lines.join("\n  ")))
}

/// The reads of a transaction's snapshot, and its appends.
fn halves<'a>(views: &Views<'a>, txn: usize) -> [Vec<ListOp<&'a Value, &'a Value>>; 2] {
    let snapshot = &views.by_txn[txn].snapshot;
    let reads = snapshot.iter().map(|(key, values)| ListOp::Read(*key, values.iter().collect()));
    let appends = views.appends(txn).map(|append| ListOp::Append(append.key, append.value));
    [reads.collect(), appends.collect()]
}
