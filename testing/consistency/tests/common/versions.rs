//! Random histories of versioned reads and writes, and the definitions of the session guarantees (Terry et
//! al.), against which the checker is tested.

use quorate_consistency::{Guarantee, SessionAction, SessionOp};

use super::Rng;

const OPERATIONS: u32 = 30;
const SESSIONS: usize = 4;
const REPLICAS: usize = 3;
/// Without causal delivery, the chance that a replica receives a given write in one exchange.
const DELIVERY_PERCENT: usize = 30;

type Op = SessionOp<char, u32>;

/// Whether a guarantee holds for the operation at `read_index`, directly by its definition. Each key is
/// checked separately. Every guarantee holds for a write.
pub fn holds_by_definition(ops: &[Op], guarantee: Guarantee, read_index: usize) -> bool {
    let read = &ops[read_index];
    let SessionAction::Saw(seen_versions) = &read.action else { return true };
    let is_seen = |version: &u32| seen_versions.contains(version);

    let mut seen_writes = (0..ops.len()).filter(|index| {
        let op = &ops[*index];
        op.key == read.key && written_version(op).is_some_and(is_seen)
    });

    match guarantee {
        Guarantee::ReadYourWrites => {
            earlier_in_session(ops, read_index).filter_map(written_version).all(is_seen)
        }
        Guarantee::MonotonicReads => {
            let previous_read = earlier_in_session(ops, read_index).filter_map(read_versions).next_back();
            previous_read.is_none_or(|versions| versions.iter().all(is_seen))
        }
        Guarantee::MonotonicWrites => {
            seen_writes.all(|write| earlier_in_session(ops, write).filter_map(written_version).all(is_seen))
        }
        Guarantee::WritesFollowReads => seen_writes
            .all(|write| earlier_in_session(ops, write).filter_map(read_versions).flatten().all(is_seen)),
    }
}

/// The operations before the one at `index` that have the same session and key.
fn earlier_in_session(ops: &[Op], index: usize) -> impl DoubleEndedIterator<Item = &Op> {
    let op = &ops[index];
    ops[..index].iter().filter(move |earlier| earlier.session == op.session && earlier.key == op.key)
}

const fn written_version(op: &Op) -> Option<&u32> {
    match &op.action {
        SessionAction::Wrote(version) => Some(version),
        SessionAction::Saw(_) => None,
    }
}

fn read_versions(op: &Op) -> Option<&[u32]> {
    match &op.action {
        SessionAction::Saw(versions) => Some(versions),
        SessionAction::Wrote(_) => None,
    }
}

#[derive(Clone)]
struct Write {
    key: char,
    version: u32,
    /// The versions that the writer's replica had at the time of the write.
    dependencies: Vec<u32>,
}

/// Simulates replicas that exchange writes, and returns the operations of their clients. If `is_causal`,
/// writes arrive in causal order and each session stays at one replica.
pub fn random_history(rng: &mut Rng, is_causal: bool) -> Vec<Op> {
    let mut ops = Vec::new();
    let mut replicas: Vec<Vec<Write>> = vec![Vec::new(); REPLICAS];
    for version in 0..OPERATIONS {
        let session = rng.below(SESSIONS);
        let replica_index = if is_causal { session % REPLICAS } else { rng.below(REPLICAS) };

        // The replica first receives writes from a random replica.
        let offered_writes = replicas[rng.below(REPLICAS)].clone();
        let replica = &mut replicas[replica_index];
        for write in offered_writes {
            let has_version = |version: &u32| replica.iter().any(|stored| stored.version == *version);
            if has_version(&write.version) {
                continue;
            }
            let is_delivered = if is_causal {
                write.dependencies.iter().all(has_version)
            } else {
                rng.chance(DELIVERY_PERCENT)
            };
            if is_delivered {
                replica.push(write);
            }
        }

        let key = *rng.pick(&['x', 'y']);
        let is_write = rng.chance(50);
        let action = if is_write {
            let dependencies = replica.iter().map(|write| write.version).collect();
            replica.push(Write { key, version, dependencies });
            SessionAction::Wrote(version)
        } else {
            let writes_of_key = replica.iter().filter(|write| write.key == key);
            SessionAction::Saw(writes_of_key.map(|write| write.version).collect())
        };
        ops.push(SessionOp { session: session as u64, key, action });
    }
    ops
}
