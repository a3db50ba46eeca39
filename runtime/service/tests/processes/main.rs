//! Nodes in processes that are killed.
//!
//! The nodes run this same program, so it has its own `main`.
#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    clippy::panic,
    clippy::print_stdout,
    clippy::unwrap_used,
    reason = "a test with processes and threads, which fails by panicking"
)]

#[path = "../certificates.rs"]
mod certificates;
mod counter;
#[allow(dead_code, reason = "its `main` has fixed addresses")]
#[path = "../../examples/counter.rs"]
mod counter_example;
mod killed_restores;
#[allow(dead_code, reason = "the tests of one process use the rest")]
#[path = "../kinds.rs"]
mod kinds;
#[path = "../../examples/machines.rs"]
mod machines_example;
mod restore;
mod seats;
#[allow(dead_code, clippy::pedantic, reason = "an example, whose `main` is not used")]
#[path = "../../examples/seats/main.rs"]
mod seats_example;
#[allow(dead_code, reason = "the tests of one process use the rest")]
#[path = "../tally.rs"]
mod tally;
mod typed_lines;

use std::process::ExitCode;

use quorate_service::{Persistent, Sessions};
use quorate_sim::harness::{run_if_child, run_tests, test, tests};

use crate::{
    counter::Kind,
    killed_restores::{a_restore_can_be_retried_after_each_step, restore_if_child},
};

type InMemory = Sessions<kinds::InMemory>;
type InDatabase = Persistent<tally::Tally>;

fn main() -> ExitCode {
    run_if_child("counter", counter::run_node);
    run_if_child("counter example", |arguments| counter_example::run(1, &[(1, arguments[0])]));
    run_if_child("crash", restore::crash);
    run_if_child("machines example", |_| machines_example::main());
    run_if_child("seats", seats::run_node);
    restore_if_child::<InMemory>();
    restore_if_child::<InDatabase>();

    let with_parameters = [
        // These two need strace.
        test("killed_restores::in_memory", a_restore_can_be_retried_after_each_step::<InMemory>).ignored(),
        test("killed_restores::in_a_database", a_restore_can_be_retried_after_each_step::<InDatabase>)
            .ignored(),
        test("counter::additions_survive_killed_leaders", || {
            counter::additions_survive_killed_leaders(Kind::Plain);
        }),
        test("counter::additions_in_sessions_survive_killed_leaders", || {
            counter::additions_survive_killed_leaders(Kind::InSession);
        }),
    ];
    let others = tests![
        counter::orders::each_order_has_one_saga,
        counter::shop::a_shop_survives_a_deployment_and_rollbacks,
        counter::wipes::each_client_gets_its_own_replies,
        restore::a_restore_can_be_retried_after_a_crash,
        seats::a_burst_succeeds,
        seats::a_lost_disk_starts_no_cluster,
        seats::a_node_without_a_leader_is_unavailable,
        seats::a_stalled_client_does_not_prevent_the_exit,
        seats::http_is_served_only_on_loopback,
        seats::bookings_survive_killed_nodes,
        seats::bookings_survive_a_lost_disk,
        seats::bookings_survive_a_rolling_restart,
        typed_lines::counter_skips_bad_lines,
        typed_lines::machines_skips_bad_lines,
    ];
    run_tests!([&with_parameters[..], &others].concat())
}
