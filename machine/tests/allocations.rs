//! The allocator counts all threads, so this is a separate program that runs its test on the main thread.

mod note;

use std::{alloc::System, process::ExitCode};

use quorate_machine::{
    Either::{First, Second},
    NodeId, Pair, Stepper, Ticket, Time,
};
use quorate_sim::harness::{run_tests, test};
use stats_alloc::{INSTRUMENTED_SYSTEM, Region, StatsAlloc};

use crate::note::Note;

#[global_allocator]
static ALLOCATOR: &StatsAlloc<System> = &INSTRUMENTED_SYSTEM;

const ROUNDS: usize = 100;

fn main() -> ExitCode {
    run_tests!([test("a_pair_allocates_nothing_per_step", a_pair_allocates_nothing_per_step)])
}

fn a_pair_allocates_nothing_per_step() {
    let half = || {
        let mut note = Note::default();
        note.texts.reserve(2 * ROUNDS);
        note
    };
    let peer = NodeId(2);
    let now = Time::ZERO;
    let mut node = Stepper::new(Pair::new(half(), half()));

    let mut issued = Ticket::NONE;
    let mut run = || {
        let region = Region::new(ALLOCATOR);
        for _ in 0..ROUNDS {
            node.submit(now, First((peer, "sent")));
            node.submit(now, Second((peer, "sent")));
            node.receive(now, peer, First("stored"));
            node.receive(now, peer, Second("stored"));
            issued.0 += 2;
            node.persisted(now, issued);
            assert_eq!(std::iter::from_fn(|| node.poll(now)).count(), 8);
        }
        region.change().allocations + region.change().reallocations
    };

    assert!(run() > 0, "the buffers grow at first");
    assert_eq!(run(), 0);
}
