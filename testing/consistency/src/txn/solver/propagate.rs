//! Constraint propagation: derives new edges from the known ones.
//!
//! Assume that `r` reads a key from `v`, and that `w` is another transaction that writes this key. Then `w`
//! commits before `v`, or after `r` has read. This gives three rules:
//!
//! 1. If `w` has committed when `r` reads, then `w` comes before `v` (Biswas and Enea, §2; their axioms have
//!    this form).
//! 2. If `v` commits before `w`, then `r` reads before `w` commits: Adya's anti-dependency.
//! 3. If writers of one key exclude each other, and `v` has started when `w` commits, then `v` commits before
//!    `w` starts.
//!
//! Nothing else follows from a pair of writers. If `w` before `v` would close a cycle, then the opposite is
//! already known, or follows from the third rule, or from the first one with a reader of `w`. For each chain,
//! the latest `w` (or `v`) is enough, because the earlier ones come before it.

use super::{
    chains::ChainId,
    edges::{Cause, Edge},
    moments::MomentId,
    polygraph::Polygraph,
    reachability::{Conflict, Reachability},
    writers::latest_in_prefix,
};

/// To merge this many cells of a row costs one step of the budget.
const CELLS_PER_STEP: u64 = 32;

/// Processes one entry of the worklists. Returns the cost in steps, or `None` at the fixed point.
pub(super) fn step(polygraph: &Polygraph, closure: &mut Reachability) -> Result<Option<u64>, Conflict> {
    if let Some(moment) = closure.pop_changed_row() {
        let merged_rows = closure.update_successors(polygraph, moment)?;
        let cost_per_row = 1 + polygraph.chains.count as u64 / CELLS_PER_STEP;
        return Ok(Some(1 + merged_rows * cost_per_row));
    }

    let Some((moment, chain)) = closure.pop_changed_cell() else { return Ok(None) };
    let mut cost = 1;
    if polygraph.moments.is_start(moment) {
        cost += derive_from_reads(polygraph, closure, moment, chain)?;
    }
    if polygraph.moments.is_commit(moment) {
        cost += derive_from_writes(polygraph, closure, moment, chain)?;
    }
    Ok(Some(cost))
}

/// Applies the first rule, now that more moments of `chain` precede the `start` of a reader. Returns the
/// cost.
fn derive_from_reads(
    polygraph: &Polygraph,
    closure: &mut Reachability,
    start: MomentId,
    chain: ChainId,
) -> Result<u64, Conflict> {
    let reader = polygraph.moments.txn(start);
    let mut cost = 0;
    for read in polygraph.reads.of(reader) {
        let Some(version) = read.version else { continue };
        cost += 1;

        let writers = polygraph.writers.in_chain(read.key, chain);
        let Some(visible) = latest_in_prefix(writers, closure.prefix_len(start, chain)) else { continue };
        let source = polygraph.versions[version].writer;
        if visible.txn != source && visible.txn != reader {
            let cause = Cause::VersionOrder { key: read.key, reader };
            let edge = polygraph.write_order_edge(visible.txn, source, cause);
            closure.add(edge, closure.assumptions(start, chain))?;
        }
    }
    Ok(cost)
}

/// Applies the second and the third rule, now that more moments of `chain` precede the `commit` of a writer.
/// Returns the cost.
fn derive_from_writes(
    polygraph: &Polygraph,
    closure: &mut Reachability,
    commit: MomentId,
    chain: ChainId,
) -> Result<u64, Conflict> {
    let txn = polygraph.moments.txn(commit);
    let mut cost = 0;
    for &key in polygraph.writes.of(txn) {
        cost += 1;
        let writers = polygraph.writers.in_chain(key, chain);
        let prefix_len = closure.prefix_len(commit, chain);
        let assumptions = closure.assumptions(commit, chain);

        if let Some(overwritten) = latest_in_prefix(writers, prefix_len) {
            let cause = Cause::AntiDependency { key, writer: overwritten.txn };
            for &reader in polygraph.last_readers.of(overwritten.version) {
                if polygraph.moments.txn(reader) != txn {
                    closure.add(Edge { from: reader, to: commit, cause }, assumptions)?;
                    cost += 1;
                }
            }
        }

        if polygraph.isolation.is_exclusive() {
            // A commit directly follows its start in the chain, so this finds the latest writer that has
            // started.
            let Some(started) = latest_in_prefix(writers, prefix_len + 1) else { continue };
            if started.txn != txn {
                let edge = polygraph.write_order_edge(started.txn, txn, Cause::WriteConflict { key });
                closure.add(edge, assumptions)?;
            }
        }
    }
    Ok(cost)
}
