//! What transactions may cost the healthy shards while others have no majority.

use std::{collections::BTreeMap, ops::Range, time::Duration};

use quorate_shards::Error;
use quorate_sim::{Effect, Invariant, Time, invariant};

use super::{Cluster, plans::Wish, process::Failure};

/// The two nodes that are down in the plan with this seed, if there are two.
type Down = fn(u64) -> Option<[u64; 2]>;

/// Longer than a transaction between healthy shards stays open.
const OPEN_MAX: Duration = Duration::from_secs(5);

/// Such a transaction would lock keys in the healthy shard. If it was never sent, its outcome is known.
pub(super) fn hopeless_transactions_are_not_sent(
    down: Down,
    during: Range<Time>,
) -> Box<dyn Invariant<Cluster>> {
    invariant::<Cluster>("a transaction with an unavailable shard is not sent", move |view, step| {
        let Some(process) = view.node(step.node).and_then(|node| node.machine()) else { return Ok(()) };
        for Failure { wish, submitted_at, error } in &process.failures {
            let (Wish::Transact(changes), Some(down)) = (wish, down(view.plan().seed)) else { continue };
            let ids: Vec<_> = changes.iter().filter_map(|(key, _)| process.node.part_of(key)).collect();
            let shards: Vec<_> = process.status.parts.iter().filter(|it| ids.contains(&it.id)).collect();
            let is_hopeless = shards.len() > 1
                && shards.iter().any(|it| !it.is_moving && down.iter().all(|node| it.nodes.contains(node)));
            if is_hopeless && during.contains(submitted_at) && *error == Error::Unknown {
                return Err(format!("{wish:?} on {}, with {down:?} down", step.node));
            }
        }
        Ok(())
    })
}

/// Each message of two-phase commit names the oldest transaction that its receiver must remember. For a healthy
/// participant, that must advance. Messages are opaque, so this reads their `Debug` text.
pub(super) fn participants_may_forget(down: Down, during: Range<Time>) -> Box<dyn Invariant<Cluster>> {
    // For each coordinator, the first transaction that it has prepared during the fault.
    let mut firsts = BTreeMap::new();
    invariant::<Cluster>("participants may forget ended transactions", move |view, step| {
        if !during.contains(&view.now()) || down(view.plan().seed).is_none() {
            return Ok(());
        }
        for effect in step.effects {
            let Effect::Send { message, .. } = effect else { continue };
            for text in format!("{message:?}").split("request: Commit(").skip(1) {
                let after = |label| text.split_once(label).unwrap().1;
                let number = |text: &str| text.split([',', ' ']).next().unwrap().parse::<u64>().unwrap();
                let (from, oldest, txn) =
                    (number(text), number(after("oldest: ")), number(after("number: ")));
                if after("body: ").starts_with("Prepare") {
                    firsts.entry(from).or_insert((txn, view.now()));
                }
                let Some((first, at)) = firsts.get(&from) else { continue };
                let is_new_commit = after("body: ").starts_with("Finish(Commit)") && txn >= *first;
                if is_new_commit && oldest < *first && view.now().since(*at) > OPEN_MAX {
                    return Err(format!("the participants of shard {from} remember {oldest} to {txn}"));
                }
            }
        }
        Ok(())
    })
}
