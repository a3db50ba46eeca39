//! Derives new edges from known ones.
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
//! These are all conclusions from a pair of writers. If `w` before `v` would close a cycle, then the opposite
//! is already known, or follows from the third rule, or from the first one with a reader of `w`. For each
//! chain, the latest `w` (or `v`) is enough, because the earlier ones come before it.

use super::{
    polygraph::{Cause, Polygraph},
    reach::{Conflict, Reach},
};

/// Derives one edge, or does a part of that. Returns the amount of work, or `None` if there is nothing left
/// to derive.
pub(super) fn step(polygraph: &Polygraph, reach: &mut Reach) -> Result<Option<u64>, Conflict> {
    let moments = &polygraph.moments;
    if let Some(moment) = reach.next_grown() {
        // Work grows with the length of the rows.
        let row = 1 + moments.chains as u64 / 32;
        let mut cost = 1;
        for place in polygraph.graph.out(moment) {
            let edge = polygraph.graph.edges[place];
            reach.pass_on(moments, edge.from, edge.to, 0)?;
            cost += row;
        }
        let mut added = reach.out(moment).next();
        while let Some(number) = added {
            reach.pass_on_added(moments, number)?;
            added = reach.after(number);
            cost += row;
        }
        return Ok(Some(cost));
    }
    let Some((moment, chain)) = reach.next_news() else { return Ok(None) };
    let mut cost = 1;
    if moments.is_start(moment) {
        cost += by_reader(polygraph, reach, moment, chain)?;
    }
    if moments.is_commit(moment) {
        cost += by_writer(polygraph, reach, moment, chain)?;
    }
    Ok(Some(cost))
}

/// Applies the second and the third rule.
fn by_writer(polygraph: &Polygraph, reach: &mut Reach, moment: u32, chain: u32) -> Result<u64, Conflict> {
    let moments = &polygraph.moments;
    let txn = moments.txn(moment);
    let mut cost = 0;
    for key in polygraph.writes.of(txn) {
        cost += 1;
        let run = polygraph.writers.of_chain(*key, chain);
        let (past, blame) = (reach.past(moment, chain), reach.blame(moment, chain));
        let before = run.partition_point(|writer| writer.nth < past);
        if let Some(latest) = before.checked_sub(1).map(|at| run[at]) {
            let cause = Cause::Unseen { key: *key, writer: latest.txn };
            for reader in polygraph.readers.of(latest.version) {
                if moments.txn(*reader) != txn {
                    reach.add(moments, (*reader, moment), cause, blame)?;
                    cost += 1;
                }
            }
        }
        if polygraph.isolation.is_exclusive() {
            let started = run.partition_point(|writer| writer.nth <= past);
            let latest = started.checked_sub(1).map(|at| run[at]).filter(|latest| latest.txn != txn);
            if let Some(latest) = latest {
                let ends = polygraph.in_order(latest.txn, txn);
                reach.add(moments, ends, Cause::Conflict { key: *key }, blame)?;
            }
        }
    }
    Ok(cost)
}

/// Applies the first rule.
fn by_reader(polygraph: &Polygraph, reach: &mut Reach, moment: u32, chain: u32) -> Result<u64, Conflict> {
    let moments = &polygraph.moments;
    let txn = moments.txn(moment);
    let mut cost = 0;
    for read in polygraph.reads.of(txn) {
        let Some(from) = polygraph.author.get(read.version as usize).copied() else { continue };
        cost += 1;
        let run = polygraph.writers.of_chain(read.key, chain);
        let (past, blame) = (reach.past(moment, chain), reach.blame(moment, chain));
        let before = run.partition_point(|writer| writer.nth < past);
        let latest = before.checked_sub(1).map(|at| run[at]);
        if let Some(latest) = latest.filter(|latest| latest.txn != from && latest.txn != txn) {
            let cause = Cause::Version { key: read.key, reader: txn };
            reach.add(moments, polygraph.in_order(latest.txn, from), cause, blame)?;
        }
    }
    Ok(cost)
}
