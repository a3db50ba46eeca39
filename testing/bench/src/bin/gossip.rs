//! Compares the false positives of gossip membership with foca and kinship-core, and measures our memory per
//! member. Prints Markdown.
#![expect(clippy::print_stdout, reason = "it prints figures")]

use std::{alloc::System, time::Duration};

use quorate_bench::gossip::{Group, Member, Slowness, experiment, foca, kinship, quorate};
use quorate_gossip::Claim;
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
        let claims: Vec<_> = (1..=u64::from(nodes)).map(|id| quorate::Node::alone(id).claim()).collect();
        let mut node = quorate::Node::alone(u64::from(nodes) + 1);
        let all = claims.clone();

        let region = Region::new(ALLOCATOR);
        node.hear(all);
        let change = region.change();

        // The list of claims was allocated before the measurement, and is free now.
        let freed = claims.capacity() * size_of::<Claim>();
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

/// Lifeguard's experiment, three times for each setting.
fn slowness() {
    println!(
        "\n| slow nodes of {NODES} | closed for | foca | kinship-core | quorate |\n|---:|---:|---:|---:|---:|"
    );
    let mut all = [0; 3];
    for slow in [4, 16, 32] {
        for seconds in [2, 8, 16, 32] {
            let slowness = Slowness { nodes: NODES as usize, slow, closed: Duration::from_secs(seconds) };
            let downs = |run: &dyn Fn(u64) -> u64| (1..=3).map(run).sum::<u64>();
            let foca = downs(&|seed| experiment(slowness, seed, foca::Node::group(NODES)).false_downs);
            let kinship = downs(&|seed| experiment(slowness, seed, kinship::Node::group(NODES)).false_downs);
            let quorate = downs(&|seed| experiment(slowness, seed, quorate::Node::group(NODES)).false_downs);
            all = [all[0] + foca, all[1] + kinship, all[2] + quorate];
            println!("| {slow} | {seconds} s | {foca} | {kinship} | {quorate} |");
        }
    }
    println!("| all | | {} | {} | {} |", all[0], all[1], all[2]);
}
