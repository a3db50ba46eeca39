//! Plans whose clients also submit edge cases: more keys than a node can store, and extreme sizes and versions.

use bytes::Bytes;
use quorate_machine::Rng;
use quorate_paxos::registers::Command;
use quorate_sim::Plan;

use super::{bytes, name};

/// The bit of a plan's seed that selects the edge cases.
const EDGE_CASES: u64 = 1 << 62;

/// Turns a seed into one whose plans have edge cases.
pub const fn seed_with_edge_cases(seed: u64) -> u64 {
    seed | EDGE_CASES
}

/// How many edge cases the clients of each node submit.
pub(super) const fn per_node(plan: &Plan) -> u8 {
    if plan.seed & EDGE_CASES == 0 { 0 } else { 12 }
}

/// Keys and values may have eight bytes.
pub(super) fn command(rng: &mut Rng) -> Command {
    let key = match rng.below(12) {
        0 => Bytes::new(),
        1 => Bytes::from_static(b"8 bytes."),
        2 => Bytes::from_static(b"9 bytes.."),
        _ => name(rng.below(8)),
    };
    if rng.below(5) == 0 {
        return Command::Read { key };
    }

    let version = match rng.below(8) {
        0 => u64::MAX,
        1 => 1,
        _ => 0,
    };
    let value = match rng.below(8) {
        0 => None,
        1 => Some(Bytes::new()),
        2 => Some(Bytes::from_static(b"9 bytes..")),
        _ => Some(bytes(rng.draw())),
    };
    Command::Swap { key, version, value }
}
