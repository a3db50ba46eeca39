//! The allocator counts all threads, so this is a separate program that runs its tests on the main thread.

use std::{alloc::System, process::ExitCode, time::Duration};

use quorate_gossip::{Builder, Command, NodeId, Seed, Stepper, Time};
use quorate_sim::harness::{run_tests, test};
use stats_alloc::{INSTRUMENTED_SYSTEM, Region, StatsAlloc};

#[global_allocator]
static ALLOCATOR: &StatsAlloc<System> = &INSTRUMENTED_SYSTEM;

fn main() -> ExitCode {
    let tests = [test("a_reused_key_takes_constant_memory", a_reused_key_takes_constant_memory)];
    run_tests!(tests, test_threads: Some(1))
}

fn a_reused_key_takes_constant_memory() {
    let builder = Builder::lan(NodeId(1), "1").tombstone_ttl(Duration::from_secs(60));
    let mut node = Stepper::new(builder.start(Seed::from_parts(1, 0), Time::ZERO).expect("valid settings"));
    let mut write_and_delete = || {
        for _ in 0..100 {
            node.submit(Time::ZERO, Command::Set { key: "key".into(), value: Some("value".into()) });
            node.submit(Time::ZERO, Command::Set { key: "key".into(), value: None });
            while node.poll(Time::ZERO).is_some() {}
        }
    };
    write_and_delete(); // the buffers grow at first

    let region = Region::new(ALLOCATOR);
    write_and_delete();
    let change = region.change();
    assert_eq!(change.bytes_allocated, change.bytes_deallocated, "memory has grown");
}
