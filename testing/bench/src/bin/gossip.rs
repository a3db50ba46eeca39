//! Compares the false positives of gossip membership with foca and kinship-core, and measures our memory per
//! member. Prints Markdown.
#![expect(clippy::print_stdout, reason = "it prints figures")]

use std::{alloc::System, time::Duration};

use quorate_bench::gossip::{Group, Member, Slowness, experiment, foca, kinship, quorate};
use quorate_gossip::message::Update;
use stats_alloc::{INSTRUMENTED_SYSTEM, Region, StatsAlloc};

#[global_allocator]
static ALLOCATOR: &StatsAlloc<System> = &INSTRUMENTED_SYSTEM;

const NODES: u32 = 128;

fn main() {
    memory();

    check::<foca::Node>();
    check::<kinship::Node>();
    check::<quorate::Node>();
    slowness();
}

fn memory() {
    println!("| members | quorate, bytes per member |\n|---:|---:|");
    for nodes in [100_u32, 1_000, 10_000] {
        let updates: Vec<_> = (1..=u64::from(nodes)).map(|id| quorate::update(&quorate::alone(id))).collect();
        let mut node = quorate::alone(u64::from(nodes) + 1);
        let received = updates.clone();

        let region = Region::new(ALLOCATOR);
        quorate::receive_updates(&mut node, received);
        let change = region.change();

        // The list of updates was allocated before the measurement, and is free now.
        let freed = updates.capacity() * size_of::<Update>();
        let bytes = (change.bytes_allocated + freed - change.bytes_deallocated) / nodes as usize;
        println!("| {nodes} | {bytes} |");
    }
}

/// Panics unless a crate detects real crashes. One that detects nothing would have no false positives.
fn check<M: Member>() {
    let mut group = Group::<M>::settled(NODES);
    group.crash_a_tenth();
    group.run();
}

/// Prints the false positives in the experiment of the Lifeguard paper.
fn slowness() {
    println!(
        "\n| slow nodes of {NODES} | closed for | foca | kinship-core | quorate |\n|---:|---:|---:|---:|---:|"
    );
    let mut totals = [0; 3];
    for slow in [4, 16, 32] {
        for seconds in [2, 8, 16, 32] {
            let slowness =
                Slowness { nodes: NODES as usize, slow, blocked_for: Duration::from_secs(seconds) };
            let counts = [
                false_positives::<foca::Node>(slowness),
                false_positives::<kinship::Node>(slowness),
                false_positives::<quorate::Node>(slowness),
            ];
            println!("| {slow} | {seconds} s | {} | {} | {} |", counts[0], counts[1], counts[2]);

            for (total, count) in totals.iter_mut().zip(counts) {
                *total += count;
            }
        }
    }
    println!("| all | | {} | {} | {} |", totals[0], totals[1], totals[2]);
}

/// The sum over three runs of the experiment.
fn false_positives<M: Member>(slowness: Slowness) -> u64 {
    (1..=3).map(|seed| experiment(slowness, seed, M::group(NODES)).false_positives).sum()
}
