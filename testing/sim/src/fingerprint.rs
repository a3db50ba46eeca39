use quorate_machine::Time;

use crate::invariant::StepKind;

/// 2⁶⁴ divided by the golden ratio, the usual multiplier of Fibonacci hashing.
const GOLDEN_RATIO: u64 = 0x9e37_79b9_7f4a_7c15;

/// A running hash over the steps of a run. It is cheap, so it is always on.
pub(crate) struct Fingerprint(u64);

impl Fingerprint {
    pub(crate) const fn new(seed: u64) -> Self {
        Self(seed)
    }

    /// Mixes one step into the hash: its time, the node's index, the kind of input and the number of effects.
    pub(crate) const fn step(&mut self, at: Time, node: usize, kind: StepKind, effects: u64) {
        self.word(at.as_nanos());
        // The node and the number of effects each get one of the two highest bytes, which `kind` rarely uses.
        self.word(((node as u64) << 48) ^ (effects << 56) ^ kind.word());
    }

    /// Mixes a word into the hash by multiplying, xoring and rotating. The hash need not resist attackers.
    pub(crate) const fn word(&mut self, word: u64) {
        let mixed = (self.0 ^ word).wrapping_mul(GOLDEN_RATIO);
        self.0 = (mixed ^ (mixed >> 29)).rotate_left(23);
    }

    pub(crate) const fn value(&self) -> u64 {
        self.0
    }
}
