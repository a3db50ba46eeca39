//! Invariants that limit the cost of transactions for healthy shards, while other shards have no majority.

use std::{collections::BTreeMap, ops::Range, time::Duration};

use quorate_shards::{Error, PartStatus};
use quorate_sim::{Effect, Invariant, Time, invariant};

use super::{Cluster, plans::Request, process::Failure};

/// The two nodes that are down in the plan with this seed, if there are two.
type DownNodes = fn(u64) -> Option<[u64; 2]>;

/// Longer than a transaction between healthy shards stays open.
const OPEN_MAX: Duration = Duration::from_secs(5);

/// A transaction that needs a shard without a majority would only lock keys in the healthy shards. If it was
/// never sent, it fails with a known outcome.
pub(super) fn hopeless_transactions_are_not_sent(
    down: DownNodes,
    during: Range<Time>,
) -> Box<dyn Invariant<Cluster>> {
    invariant::<Cluster>("a transaction with an unavailable shard is not sent", move |view, step| {
        let Some(process) = view.node(step.node).and_then(|node| node.machine()) else { return Ok(()) };
        for Failure { request, submitted_at, error } in &process.failures {
            let Request::Transact(changes) = request else { continue };
            let Some(down) = down(view.plan().seed) else { continue };

            let ids: Vec<_> = changes.iter().filter_map(|(key, _)| process.node.part_of(key)).collect();
            let shards: Vec<_> =
                process.status.parts.iter().filter(|shard| ids.contains(&shard.id)).collect();
            let lacks_majority =
                |shard: &&PartStatus| !shard.is_moving && down.iter().all(|node| shard.nodes.contains(node));
            let is_hopeless = shards.len() > 1 && shards.iter().any(lacks_majority);
            if is_hopeless && during.contains(submitted_at) && *error == Error::Unknown {
                return Err(format!("{request:?} on {}, with {down:?} down", step.node));
            }
        }
        Ok(())
    })
}

/// A message of two-phase commit.
struct CommitMessage<'a> {
    coordinator: u64,
    /// The oldest transaction that the receiver must remember.
    oldest: u64,
    txn: u64,
    body: &'a str,
}

impl<'a> CommitMessage<'a> {
    /// Parses the `Debug` text that follows `Commit(`.
    fn parse(text: &'a str) -> Self {
        let after = |label| {
            let (_, rest) = text.split_once(label).unwrap();
            rest
        };
        let number = |text: &str| text.split([',', ' ']).next().unwrap().parse().unwrap();
        Self {
            coordinator: number(text),
            oldest: number(after("oldest: ")),
            txn: number(after("number: ")),
            body: after("body: "),
        }
    }
}

/// Each message of two-phase commit names the oldest transaction that its receiver must remember. For a healthy
/// participant, that must advance. Messages are opaque, so this reads their `Debug` text.
pub(super) fn participants_may_forget(down: DownNodes, during: Range<Time>) -> Box<dyn Invariant<Cluster>> {
    // For each coordinator, the first transaction that it has prepared during the fault.
    let mut first_prepared = BTreeMap::new();
    invariant::<Cluster>("participants may forget ended transactions", move |view, step| {
        if !during.contains(&view.now()) || down(view.plan().seed).is_none() {
            return Ok(());
        }
        for effect in step.effects {
            let Effect::Send { message, .. } = effect else { continue };
            for text in format!("{message:?}").split("request: Commit(").skip(1) {
                let CommitMessage { coordinator, oldest, txn, body } = CommitMessage::parse(text);
                if body.starts_with("Prepare") {
                    first_prepared.entry(coordinator).or_insert((txn, view.now()));
                }

                let Some((first, prepared_at)) = first_prepared.get(&coordinator) else { continue };
                let is_new_commit = body.starts_with("Finish(Commit)") && txn >= *first;
                if is_new_commit && oldest < *first && view.now().since(*prepared_at) > OPEN_MAX {
                    return Err(format!(
                        "the participants of shard {coordinator} remember {oldest} to {txn}"
                    ));
                }
            }
        }
        Ok(())
    })
}
