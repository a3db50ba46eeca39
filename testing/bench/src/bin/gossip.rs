//! Compares gossip membership with foca and kinship-core: the cost of an update, the memory per member, and
//! false positives. Prints Markdown.
#![expect(clippy::print_stdout, reason = "it prints figures")]

use std::{alloc::System, time::Duration};

use quorate_bench::{
    cpu::cpu_time,
    gossip::{Slowness, experiment, foca, kinship, quorate},
};
use quorate_gossip::{Claim, Gossip};
use quorate_machine::OutboxOf;
use stats_alloc::{INSTRUMENTED_SYSTEM, Region, StatsAlloc};

#[global_allocator]
static ALLOCATOR: &StatsAlloc<System> = &INSTRUMENTED_SYSTEM;

/// The number of nodes in one message.
const BATCH: u64 = 100;

fn main() {
    updates();
    slowness();
}

/// Measures messages about nodes in a known state, which are the most frequent, and about nodes that have changed.
fn updates() {
    println!(
        "| members | foca, known | quorate, known | quorate, new | quorate, bytes per member |\n|---:|---:|---:|---:|---:|"
    );
    for nodes in [100_u32, 1_000, 10_000, 100_000] {
        let known = foca_updates(nodes);
        let claims: Vec<_> = (1..=u64::from(nodes)).map(|id| quorate::Node::alone(id).claim()).collect();
        let mut node = quorate::Node::alone(u64::from(nodes) + 1);
        let all = claims.clone();
        let region = Region::new(ALLOCATOR);
        node.hear(all, &mut OutboxOf::<Gossip>::new());
        let change = region.change();
        // The list of claims was allocated before the measurement, and is free now.
        let freed = claims.capacity() * size_of::<Claim>();
        let bytes = (change.bytes_allocated + freed - change.bytes_deallocated) / nodes as usize;
        let own = quorate_updates(&mut node, &claims, 0);
        let new = quorate_updates(&mut node, &claims, 1);
        println!("| {nodes} | {known:.0} ns | {own:.0} ns | {new:.0} ns | {bytes} |");
    }
}

/// The nodes in message number `round`.
fn about(round: u64, nodes: u64) -> impl Iterator<Item = u64> {
    (0..BATCH).map(move |nth| (nth * 7_919 + round * 104_729) % nodes)
}

fn foca_updates(nodes: u32) -> f64 {
    let rounds = if nodes > 10_000 { 20 } else { 1_000 };
    let mut node = foca::Node::knowing(u64::from(nodes) + 1, nodes);
    let mut out = OutboxOf::<foca::Node>::new();
    per_update(rounds, 0..rounds, |round| {
        node.hear(about(round, nodes.into()).map(|nth| nth + 1), &mut out);
        out.drain();
    })
}

fn quorate_updates(node: &mut quorate::Node, claims: &[Claim], newer: u64) -> f64 {
    const ROUNDS: u64 = 2_000;
    let batches = (0..ROUNDS).map(|round| {
        let batch =
            about(round, claims.len() as u64).map(|nth| claims[usize::try_from(nth).unwrap_or(0)].clone());
        let mut batch: Vec<_> = batch.collect();
        for claim in &mut batch {
            claim.version.number += newer * (1 + round);
        }
        batch
    });
    let (batches, mut out): (Vec<_>, _) = (batches.collect(), OutboxOf::<Gossip>::new());
    per_update(ROUNDS, batches, |batch| {
        node.hear(batch, &mut out);
        out.drain();
    })
}

#[expect(clippy::cast_precision_loss, reason = "a figure for a table")]
fn per_update<T>(rounds: u64, batches: impl IntoIterator<Item = T>, mut hear: impl FnMut(T)) -> f64 {
    let begun = cpu_time();
    batches.into_iter().for_each(&mut hear);
    cpu_time().saturating_sub(begun).as_nanos() as f64 / (rounds * BATCH) as f64
}

/// Lifeguard's experiment, three times for each setting.
fn slowness() {
    println!(
        "\n| slow nodes of 128 | closed for | foca | kinship-core | quorate |\n|---:|---:|---:|---:|---:|"
    );
    let mut all = [0; 3];
    for slow in [4, 16, 32] {
        for seconds in [2, 8, 16, 32] {
            let slowness = Slowness { nodes: 128, slow, closed: Duration::from_secs(seconds) };
            let downs = |run: &dyn Fn(u64) -> u64| (1..=3).map(run).sum::<u64>();
            let foca = downs(&|seed| experiment(slowness, seed, foca::Node::group(128)).false_downs);
            let kinship = downs(&|seed| experiment(slowness, seed, kinship::Node::group(128)).false_downs);
            let quorate = downs(&|seed| experiment(slowness, seed, quorate::Node::group(128)).false_downs);
            all = [all[0] + foca, all[1] + kinship, all[2] + quorate];
            println!("| {slow} | {seconds} s | {foca} | {kinship} | {quorate} |");
        }
    }
    println!("| all | | {} | {} | {} |", all[0], all[1], all[2]);
}
