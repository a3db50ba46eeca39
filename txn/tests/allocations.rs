//! The allocator counts all threads, so this is a separate program that runs its tests on the main thread.

#[expect(dead_code, reason = "the other test program uses all of it")]
mod driver;

use std::{alloc::System, collections::BTreeMap, process::ExitCode};

use quorate_machine::NodeId;
use quorate_sim::harness::{run_tests, test};
use quorate_subjects::txn::commit::started_lab;
use quorate_txn::{
    commit,
    saga::{
        Plan, SagaId, Step,
        executor::{Act, Command, Job, Script},
    },
};
use serde::{Serialize, de::DeserializeOwned};
use stats_alloc::{INSTRUMENTED_SYSTEM, Region, StatsAlloc};

use crate::driver::{Driver, FIRST, config, succeed};

#[global_allocator]
static ALLOCATOR: &StatsAlloc<System> = &INSTRUMENTED_SYSTEM;

fn main() -> ExitCode {
    let tests = [
        test("cancelled_sagas_do_not_accumulate", cancelled_sagas_do_not_accumulate),
        test("the_plans_of_ended_sagas_are_freed", the_plans_of_ended_sagas_are_freed),
        test("the_order_of_a_map_is_no_change_of_its_type", the_order_of_a_map_is_no_change_of_its_type),
        test("former_participants_do_not_accumulate", former_participants_do_not_accumulate),
    ];
    run_tests!(tests, test_threads: Some(1))
}

fn bytes_held_by<T>(value: T) -> usize {
    let region = Region::new(ALLOCATOR);
    drop(value);
    region.change().bytes_deallocated
}

/// The call of the first saga hangs. The second saga waits behind it, and so do the cancelled ones.
fn cancelled_sagas_do_not_accumulate() {
    let [few, many] = [200, 2_000].map(|last| {
        let mut driver =
            Driver::new(config(Plan::new("video").stage([Step::undoable("render").running_max(1)])));
        for number in 1..=last {
            driver.submit_and_sync(Command::Start { id: None, plan: "video", input: "".into() });
            if number > 2 {
                driver.submit_and_sync(Command::Cancel { saga: SagaId { number, ..FIRST } });
            }
        }

        driver.complete("render");
        assert_eq!(driver.runs().map(|run| run.key.saga.number).collect::<Vec<_>>(), [1, 2]);
        bytes_held_by(driver.node)
    });
    assert!(many < 2 * few, "the node has grown from {few} to {many} bytes");
}

/// The input is the number of disks. The largest sagas run first, so that no buffer grows afterwards.
fn the_plans_of_ended_sagas_are_freed() {
    let [after_two, after_all] = [19..=20, 1..=20].map(|sizes| {
        let mut driver = Driver::new(config(Plan::from_input("vm", |plan, input| {
            Some(plan.stage((0..input[0]).map(|index| Step::undoable("disk").indexed(index.into()))))
        })));
        for disks in sizes.rev() {
            driver.events.clear();
            driver.submit(Command::Start { id: None, plan: "vm", input: vec![disks].into() });
            assert!(driver.finish(succeed).is_ok());
        }
        bytes_held_by(driver.node)
    });
    assert_eq!(after_all, after_two);
}

/// The input of the saga has 20 labels and 20,000 numbers.
#[expect(clippy::disallowed_types, reason = "each reading of it has another order")]
fn the_order_of_a_map_is_no_change_of_its_type() {
    fn bytes_to_start<M: FromIterator<(String, u32)> + Serialize + DeserializeOwned + 'static>() -> usize {
        let charge = Act::pivot("charge", |(), _: Job<(M, Vec<u8>)>| async { Ok(()) });
        let script = Script::json("order").stage([charge]);
        let labels = (0..20).map(|number| (format!("label-{number}"), number)).collect();
        let start = script.begin(None, &(labels, vec![7; 20_000])).expect("it can be stored");
        let mut driver = Driver::new(config(script.plan()));

        let region = Region::new(ALLOCATOR);
        assert_eq!(driver.submit(start), None);
        region.change().bytes_allocated
    }

    let sorted = bytes_to_start::<BTreeMap<_, _>>();
    let hashed = bytes_to_start::<std::collections::HashMap<_, _>>();
    assert!(hashed <= 2 * sorted, "{hashed} bytes instead of {sorted}");
}

/// No participant responds, so the transaction is aborted after one retransmission.
fn former_participants_do_not_accumulate() {
    const PARTICIPANTS: usize = 10_000;
    let mut config = commit::Config::new(FIRST.node);
    config.vote_timeout = config.resend_after * 3 / 2;
    config.cooperative_termination = false;
    let mut lab = started_lab([config.clone()]);

    let shares = (2..).take(PARTICIPANTS).map(|id| (NodeId(id), "".into())).collect();
    lab.submit(config.id, commit::Command::Begin { shares });
    lab.run(2 * config.resend_after);

    let bytes = bytes_held_by(lab.node(config.id).expect("it runs").clone());
    assert!(bytes < PARTICIPANTS, "{bytes} bytes remain");
}
