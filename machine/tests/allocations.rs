//! The allocator counts all threads, so this is a separate program that runs its tests on the main thread.

mod note;

use std::{alloc::System, process::ExitCode};

use quorate_machine::{
    Either::{First, Second},
    Fleet, Input, Keyed, Machine, NodeId, Outbox, Pair, Queue, Stepper, Ticket, Time,
};
use quorate_sim::harness::{run_tests, test};
use stats_alloc::{INSTRUMENTED_SYSTEM, Region, StatsAlloc};

use crate::note::Note;

#[global_allocator]
static ALLOCATOR: &StatsAlloc<System> = &INSTRUMENTED_SYSTEM;

const ROUNDS: usize = 100;

fn main() -> ExitCode {
    let tests = [
        test("a_pair_allocates_nothing_per_step", a_pair_allocates_nothing_per_step),
        test("a_queue_that_is_never_empty_reuses_its_memory", a_queue_that_is_never_empty_reuses_its_memory),
        test("a_fleet_frees_what_a_burst_has_left", a_fleet_frees_what_a_burst_has_left),
    ];
    run_tests!(tests, test_threads: Some(1))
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
            assert_eq!(
                std::iter::from_fn(|| node.poll(now)).count(),
                8,
                "two effects for each command and message"
            );
        }
        region.change().allocations + region.change().reallocations
    };

    assert!(run() > 0, "the buffers grow at first");
    assert_eq!(run(), 0);
}

fn a_queue_that_is_never_empty_reuses_its_memory() {
    let mut queue = Queue::default();
    queue.push(0_u8);

    let region = Region::new(ALLOCATOR);
    for _ in 0..100 * ROUNDS {
        queue.push(0);
        queue.pop_if(|_| true);
    }
    assert!(region.change().bytes_allocated < ROUNDS, "{:?}", region.change());
}

fn a_fleet_frees_what_a_burst_has_left() {
    let mut fleet = Fleet::new();
    let mut out = Outbox::new();
    assert!(fleet.try_insert(1, Note::default()).is_ok());
    for _ in 0..ROUNDS {
        let message = Keyed { key: 1, inner: "stored" };
        fleet.step(Time::ZERO, Input::Receive { from: NodeId(2), message }, &mut out);
    }
    fleet.step(Time::ZERO, Input::Persisted(out.issued()), &mut out);

    let region = Region::new(ALLOCATOR);
    fleet.shrink_to_fit();
    assert!(region.change().bytes_deallocated >= ROUNDS * size_of::<Ticket>(), "{:?}", region.change());
}
