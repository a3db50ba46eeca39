//! Counts the instructions of requests to three in-memory replicas, compared with a minimal program and with the maps
//! of crdts, and the bytes of anti-entropy. Prints Markdown. Start it with `replication.sh`.
#![expect(clippy::print_stdout, reason = "it prints figures")]

// The library of this file depends on all peers, which take minutes to build.
#[path = "../../src/cpu/callgrind.rs"]
#[expect(unreachable_pub, reason = "that library exports it")]
mod callgrind;
mod check;
mod cluster;
mod crdt;
mod minimal;
mod quorate;

use std::{alloc::System, env, error::Error, io};

use quorate_replication::store::Copies;
use stats_alloc::{INSTRUMENTED_SYSTEM, Region, StatsAlloc};

use crate::{
    callgrind::{Callgrind, counted},
    check::check_entrants,
    quorate::{Request, encoded, one_origin, three_origins},
};

#[global_allocator]
static ALLOCATOR: &StatsAlloc<System> = &INSTRUMENTED_SYSTEM;

const KEYS: u64 = 1_000;
/// A multiple of the keys and of each batch.
const REQUESTS: u64 = 8_000;
const BATCHES: [u64; 2] = [1, 64];

fn main() -> Result<(), Box<dyn Error>> {
    let out_file = env::args().nth(1).ok_or("start this program with replication.sh")?;
    let mut callgrind = Callgrind::new(out_file);
    check_entrants();

    println!("| request | batch | instructions | allocations per 1,000 |\n|---|---:|---:|---:|");
    let kinds: [(_, _, fn() -> _); _] = [
        ("write at `Majority`", Request::Write(Copies::Majority), one_origin),
        ("the same with three origins", Request::Write(Copies::Majority), three_origins),
        ("the same with three origins, encoded", Request::Write(Copies::Majority), encoded),
        ("write at `One`", Request::Write(Copies::One), one_origin),
        ("read at `Majority`", Request::Read(Copies::Majority), one_origin),
        ("read at `One`", Request::Read(Copies::One), one_origin),
    ];
    for (name, request, new_cluster) in kinds {
        for batch in BATCHES {
            let mut cluster = new_cluster();
            cluster.run(Request::Write(Copies::All), KEYS, 1);
            print_row(name, batch, &mut callgrind, &mut || cluster.run(request, REQUESTS, batch))?;
        }
    }

    let minimal = [
        ("write to the minimal program", minimal::cluster()),
        ("the same, encoded", minimal::cluster().with_encoding()),
    ];
    for (name, mut cluster) in minimal {
        print_row(name, 1, &mut callgrind, &mut || cluster.run((), REQUESTS, 1))?;
    }

    let mut maps = crdt::Maps::new(KEYS);
    print_row("write to a `crdts::Map` of `MVReg`", 1, &mut callgrind, &mut || maps.write(REQUESTS))?;

    println!("\n| keys | that differ | bytes sent until they are equal |\n|---:|---:|---:|");
    for (keys, differing) in [(1_000, 10), (100_000, 10), (100_000, 1_000)] {
        println!("| {keys} | {differing} | {} |", quorate::repair(keys, differing));
    }
    Ok(())
}

/// Measures `work`, which makes [`REQUESTS`] requests, after one run to warm up. That run lasts until the store frees
/// as many pushes as it keeps.
fn print_row(name: &str, batch: u64, callgrind: &mut Callgrind, work: &mut dyn FnMut()) -> io::Result<()> {
    work();

    let region = Region::new(ALLOCATOR);
    counted(work);
    let allocations = region.change().allocations as u64 * 1_000 / REQUESTS;
    let instructions = callgrind.take()? / REQUESTS;

    println!("| {name} | {batch} | {instructions} | {allocations} |");
    Ok(())
}
