//! The timer queue, compared with an ordered set.

use std::collections::{BTreeMap, BTreeSet};

use quorate_machine::Rng;
use quorate_sim::depth;

#[path = "../../src/timer_queue.rs"]
#[allow(dead_code, reason = "what the monitor needs besides")]
mod timers;

use timers::TimerQueue;

const NUMBERS: u64 = 40;

/// A timer queue, the real deadlines, and the deadlines that it was given.
struct Both {
    timers: TimerQueue,
    deadlines: BTreeMap<u32, u64>,
    scheduled: BTreeMap<u32, u64>,
}

impl Both {
    fn new() -> Self {
        let mut timers = TimerQueue::new();
        timers.reserve(usize::try_from(NUMBERS).unwrap_or(0));
        Self { timers, deadlines: BTreeMap::new(), scheduled: BTreeMap::new() }
    }

    fn set(&mut self, number: u32, at: u64) {
        self.deadlines.insert(number, at);
        self.scheduled.insert(number, at);
        self.timers.set(number, at);
    }

    fn remove(&mut self, number: u32) {
        self.deadlines.remove(&number);
        self.scheduled.remove(&number);
        self.timers.remove(number);
    }

    /// The first deadline. Equal instants are ordered by number.
    fn first(&self) -> Option<(u64, u32)> {
        let due: BTreeSet<_> = self.deadlines.iter().map(|(number, at)| (*at, *number)).collect();
        due.first().copied()
    }

    /// Settles the timer queue in steps of at most `length` moves. Returns the first entry.
    fn settle(&mut self, length: usize) -> Option<(u64, u32)> {
        for _ in 1..10_000 {
            let mut budget = length;
            let deadlines = &self.deadlines;
            let first = self.timers.settle(&mut budget, |number| deadlines.get(&number).copied());
            let bound = self.timers.earliest();
            if let Some((at, _)) = self.first() {
                assert!(bound.is_some_and(|bound| bound <= at), "it says {bound:?}, and {at} is due");
            }
            if first.is_some() || bound.is_none() {
                return first;
            }
        }
        panic!("the queue never settles");
    }
}

/// Random instants of every magnitude after `now`, often equal ones.
fn some_instant(rng: &mut Rng, now: u64) -> u64 {
    let bits = rng.below(63);
    match rng.below(8) {
        0 => now,
        1 => now.saturating_sub(rng.below(1 << 22)),
        2 => now + 7,
        3 => now.saturating_add(1 << bits),
        4 => u64::MAX - 1 - rng.below(3),
        _ => now.saturating_add(rng.below(1 << bits)).min(u64::MAX - 1),
    }
}

/// The first entry of the timer queue is that of an ordered set, after any sequence of operations: setting,
/// removing, moving forward, and postponing without updating the timer queue. Instants may be any distance
/// apart, and settling may take many short steps.
#[test]
fn the_timer_queue_is_an_ordered_set() {
    for seed in depth::seeds(400) {
        let mut rng = Rng::new(seed);
        let mut both = Both::new();
        let mut now = if seed % 2 == 0 { 0 } else { 1 << 62 };
        let length = [1, 3, 1_000][usize::try_from(rng.below(3)).unwrap_or(0)];
        for _ in 0..300 {
            let number = u32::try_from(rng.below(NUMBERS)).unwrap_or(0);
            match rng.below(10) {
                0..4 => both.set(number, some_instant(&mut rng, now)),
                4..7 => {
                    // Postpone the deadline without updating the timer queue.
                    if let Some(at) = both.deadlines.get_mut(&number) {
                        let bits = rng.below(50);
                        *at = at.saturating_add(rng.below(1 << bits)).min(u64::MAX - 1);
                    }
                }
                7 => both.remove(number),
                8 if rng.below(2) == 0 => {
                    // The budget runs out, and other operations come before the next step.
                    both.timers.settle(&mut 1, |number| both.deadlines.get(&number).copied());
                }
                _ => {
                    let first = both.settle(length);
                    assert_eq!(first, both.first(), "seed {seed}");
                    let Some((at, number)) = first else { continue };
                    if rng.below(2) == 0 {
                        now = now.max(at.min(u64::MAX >> 1));
                        both.remove(number);
                    }
                }
            }
        }

        // Take all remaining entries.
        while let Some(expected) = both.first() {
            assert_eq!(both.settle(length), Some(expected), "seed {seed}");
            both.remove(expected.1);
        }
        assert_eq!(both.settle(length), None, "seed {seed}");
    }
}

/// The number of moves per entry is bounded, however many entries there are.
#[test]
fn moves_are_bounded() {
    let mut worst = 0;
    for peers in [10_u32, 1_000, 20_000] {
        let mut rng = Rng::new(u64::from(peers));
        let mut timers = TimerQueue::new();
        timers.reserve(peers as usize);
        let mut due: Vec<u64> = (0..peers).map(|_| rng.below(3_000_000_000)).collect();
        for number in 0..peers {
            timers.set(number, due[number as usize]);
        }
        let mut moves = 0_u64;
        let mut taken = 0_u64;
        // Each entry is postponed by about a second twice, and taken the third time.
        while taken < u64::from(peers) * 3 {
            let mut budget = usize::MAX;
            let first = timers.settle(&mut budget, |number| due.get(number as usize).copied());
            moves += (usize::MAX - budget) as u64;
            let (at, number) = first.expect("the queue is not empty");
            taken += 1;
            let next = at + 900_000_000 + rng.below(200_000_000);
            due[number as usize] = next;
            timers.set(number, next);
            for _ in 0..2 {
                let other = rng.below(u64::from(peers));
                let other = usize::try_from(other).unwrap_or(0);
                due[other] = due[other].max(at + 900_000_000 + rng.below(200_000_000));
            }
        }
        // In hundredths of a move.
        worst = worst.max(moves * 100 / (taken * 3));
    }
    assert!(worst <= 800, "{worst} moves for a hundred instants");
}
