//! Memory: operations on known actors allocate nothing, and decoding allocates in proportion to the input.
//! The allocator counts all threads, so this is a separate binary that runs its tests one by one on the main
//! thread.
#![allow(clippy::print_stdout, reason = "a test says what it reached")]

use std::{alloc::System, hint::black_box, process::ExitCode};

use quorate_machine::Rng;
use quorate_sim::harness::{run_tests, test};
use quorate_vclock::{
    CausalContext, Dot, Siblings, VClock,
    delivery::CausalMessage,
    itc::{self, Stamp},
    shiviz::Log,
    wire::{Actor, Limits, Wire},
};
use stats_alloc::{INSTRUMENTED_SYSTEM, Region, StatsAlloc};

#[global_allocator]
static ALLOCATOR: &StatsAlloc<System> = &INSTRUMENTED_SYSTEM;

/// Bytes that are allocated while `run` runs, including those that are freed again.
fn reserved<T>(run: impl FnOnce() -> T) -> usize {
    let region = Region::new(ALLOCATOR);
    black_box(run());
    region.change().bytes_allocated
}

fn main() -> ExitCode {
    let tests = [
        test("clocks_of_known_actors_reserve_nothing", clocks_of_known_actors_reserve_nothing),
        test("bytes_reserve_in_proportion", bytes_reserve_in_proportion),
    ];
    run_tests!(tests, test_threads: Some(1))
}

fn clocks_of_known_actors_reserve_nothing() {
    let left: VClock<u64> = (0..100).map(|actor| (actor, actor + 1)).collect();
    let right: VClock<u64> = (0..100).map(|actor| (actor, 101 - actor)).collect();
    let mut held = left.clone();
    let mut empty = VClock::with_capacity(1);
    let reserved = reserved(|| {
        empty.increment(7_u64)?;
        black_box(left.compare(&right));
        black_box(left.descends(&right));
        black_box(left.diff(&right).count());
        held.increment(7)?;
        held.merge(&right);
        held.meet(&left);
        held.next_dot(9).map(|dot| held.observe(dot))
    });
    assert_eq!(reserved, 0);
}

/// The maximum number of bytes allocated per input byte. The worst case is a context block far from all
/// others, which takes a tree node of its own.
const FACTOR: usize = 160;
/// Allowed in addition for any input: `serde` formats do not state their length, so some entries are reserved
/// at once.
const ONCE: usize = 4_096;

struct Measured {
    inputs: u32,
    worst: usize,
}

impl Measured {
    fn of<T>(&mut self, bytes: &[u8], decode: impl FnOnce(&[u8]) -> T) {
        let reserved = reserved(|| decode(bytes));
        assert!(
            reserved <= FACTOR * bytes.len() + ONCE,
            "{reserved} for {} bytes: {bytes:02x?}",
            bytes.len()
        );
        self.inputs += 1;
        self.worst = self.worst.max(reserved.saturating_sub(ONCE) / bytes.len().max(1));
    }

    fn of_all_kinds(&mut self, bytes: &[u8]) {
        let unlimited = Limits { entries_max: usize::MAX, actor_bytes_max: usize::MAX };
        self.of(bytes, |bytes| VClock::<u64>::decode(bytes, &unlimited));
        self.of(bytes, |bytes| VClock::<String>::decode(bytes, &unlimited));
        self.of(bytes, |bytes| CausalContext::<u64>::decode(bytes, &unlimited));
        self.of(bytes, |bytes| Siblings::<u64, Vec<u8>>::decode(bytes, &unlimited));
        self.of(bytes, |bytes| CausalMessage::<u64, String>::decode(bytes, &unlimited));
        self.of(bytes, |bytes| Stamp::decode(bytes, itc::Limits::default()));
        self.of(bytes, |bytes| postcard::from_bytes::<VClock<u64>>(bytes));
        self.of(bytes, |bytes| postcard::from_bytes::<CausalContext<u64>>(bytes));
    }
}

fn bytes_reserve_in_proportion() {
    let mut measured = Measured { inputs: 0, worst: 0 };
    // Counts and lengths of 2^60, followed by a few bytes.
    for before in 0..4 {
        let huge =
            [&vec![1; before][..], &[0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x10, 1, 1]].concat();
        measured.of_all_kinds(&huge);
    }
    // The largest values for their bytes: the shortest entries, and blocks that are far from each other.
    measured.of_all_kinds(&whole(1_000, |_| vec![1, 1]));
    measured.of_all_kinds(&whole(1_000, |_| vec![1, 0, 1, 127, 1]));
    let far: CausalContext<u64> = (1..1_000).filter_map(|at| Dot::new(7, at * 4_096 * 2)).collect();
    measured.of_all_kinds(&far.to_bytes());
    let mut rng = Rng::new(1);
    for _ in 0..2_000 {
        let len = rng.below(200);
        let symbols = [0, 1, 2, 3, 0x7f, 0x80, 0xff, b'a'];
        let bytes =
            (0..len).map(|_| symbols[usize::try_from(rng.below(8)).unwrap_or(0)]).collect::<Vec<u8>>();
        measured.of_all_kinds(&bytes);
    }
    let named: VClock<String> = (0..500).map(|actor: u32| (actor.to_string(), 1)).collect();
    measured
        .of(named.to_string().as_bytes(), |text| std::str::from_utf8(text).map(str::parse::<VClock<String>>));
    let log = "\na {\"a\": 1}\n".repeat(500);
    measured.of(log.as_bytes(), |text| std::str::from_utf8(text).map(str::parse::<Log>));
    println!("{} inputs, {} bytes at most for a byte", measured.inputs, measured.worst);
}

/// A count followed by that many entries.
fn whole(count: u32, entry: impl Fn(u32) -> Vec<u8>) -> Vec<u8> {
    let mut bytes = Vec::new();
    count.encode(None, &mut bytes);
    bytes.extend((0..count).flat_map(entry));
    bytes
}
