//! Histories with versions, and the session guarantees by their definitions.

use quorate_consistency::{Guarantee, SessionAction, SessionOp};

use super::Rng;

pub type Ops = Vec<SessionOp<char, u32>>;

/// Checks a guarantee directly by its definition, on one key at a time.
pub fn holds_by_definition(ops: &Ops, guarantee: Guarantee, read: usize) -> bool {
    let SessionAction::Saw(context) = &ops[read].action else { return true };
    let before = |index: usize| {
        (0..index).filter(move |other| {
            ops[*other].session == ops[index].session && ops[*other].key == ops[index].key
        })
    };

    let covers = |version: &u32| context.contains(version);
    let wrote = |index: usize| match &ops[index].action {
        SessionAction::Wrote(version) => Some(*version),
        SessionAction::Saw(_) => None,
    };

    let saw = |index: usize| match &ops[index].action {
        SessionAction::Saw(versions) => versions.clone(),
        SessionAction::Wrote(_) => Vec::new(),
    };

    let mut covered = (0..ops.len()).filter(|index| {
        ops[*index].key == ops[read].key && wrote(*index).is_some_and(|version| covers(&version))
    });
    match guarantee {
        Guarantee::ReadYourWrites => before(read).filter_map(wrote).all(|version| covers(&version)),
        Guarantee::MonotonicReads => before(read)
            .rfind(|index| wrote(*index).is_none())
            .is_none_or(|index| saw(index).iter().all(covers)),
        Guarantee::MonotonicWrites => {
            covered.all(|write| before(write).filter_map(wrote).all(|version| covers(&version)))
        }
        Guarantee::WritesFollowReads => {
            covered.all(|write| before(write).flat_map(saw).all(|version| covers(&version)))
        }
    }
}

/// Simulates replicas that exchange writes. If `is_causal`, writes arrive in causal order and each
/// session stays at one replica.
pub fn versions(rng: &mut Rng, is_causal: bool) -> Ops {
    let mut ops: Ops = Vec::new();
    let mut replicas: Vec<Vec<(char, u32, Vec<u32>)>> = vec![Vec::new(); 3];
    for version_number in 0..30 {
        let session = rng.below(4);
        let index = if is_causal { session % 3 } else { rng.below(3) };
        let from = rng.below(3);
        for write in replicas[from].clone() {
            let has = |version: &u32| replicas[index].iter().any(|(_, other, _)| other == version);
            if !has(&write.1) && (is_causal && write.2.iter().all(has) || !is_causal && rng.chance(30)) {
                replicas[index].push(write);
            }
        }

        let key = *rng.pick(&['x', 'y']);
        let action = if rng.chance(50) {
            let past = replicas[index].iter().map(|(_, version, _)| *version).collect();
            replicas[index].push((key, version_number, past));
            SessionAction::Wrote(version_number)
        } else {
            let seen = replicas[index].iter().filter(|(other, ..)| *other == key);
            SessionAction::Saw(seen.map(|(_, version, _)| *version).collect())
        };
        ops.push(SessionOp { session: session as u64, key, action });
    }
    ops
}
