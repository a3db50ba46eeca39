//! The order in which slots give up replicas. Any order needs the same number of moves, but it decides which nodes
//! share slots.

use alloc::vec::Vec;

use super::Rebalancer;
use crate::hash::{KeyHash, mix};

#[derive(Clone, Copy)]
pub(super) enum Order {
    /// For a new table, whose replicas are all missing.
    Ascending,
    /// Each change takes other slots.
    Shuffled,
}

impl Rebalancer {
    /// Like [`Self::direct`], but in a shuffled order. Each pass moves at most one replica of a slot, or nodes that
    /// join together would get the same slots.
    pub(super) fn direct_shuffled(&mut self) {
        let mut slots = self.shuffled_slots();
        slots.retain(|slot| !self.pinned.contains(slot));

        for _ in 0..self.copies {
            for (turn, &slot) in slots.iter().enumerate() {
                // Each slot begins at another place, so that a new node replaces owners no more often than others.
                self.move_one(slot as usize, turn);
            }
        }
    }

    /// Moves the first replica that has a direct move, from the place `first` on, modulo the number of replicas.
    fn move_one(&mut self, slot: usize, first: usize) {
        for nth in 0..self.copies {
            let has_moved = self.move_directly(slot, (first + nth) % self.copies);
            if has_moved {
                return;
            }
        }
    }

    /// All slots, in an order that depends on the names and weights of the nodes (a Fisher-Yates shuffle).
    fn shuffled_slots(&self) -> Vec<u32> {
        let mut salt = 0;
        for (seed, weight) in self.seeds.iter().zip(&self.weights) {
            salt = mix(mix(salt ^ seed) ^ weight);
        }

        let mut slots: Vec<u32> = (0..).take(self.slots.len()).collect();
        for slot in (0..).take(slots.len()) {
            let other = KeyHash::new(salt).salted(u64::from(slot)).scaled(slot + 1);
            slots.swap(slot as usize, other as usize);
        }
        slots
    }
}
