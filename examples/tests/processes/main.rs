//! Runs the examples in processes that are killed: no money is lost or locked between two PostgreSQL
//! databases, and every trip ends booked or compensated. `QUORATE_KILLS` is the number of kills, or of rounds
//! of faults in `members::churn`.
//!
//! The processes run this same program, so it has its own `main`.
#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    clippy::panic,
    clippy::print_stdout,
    clippy::unwrap_used,
    reason = "a test with processes and threads, which fails by panicking"
)]

#[path = "../../../runtime/service/tests/certificates.rs"]
mod certificates;
mod conversion;
#[path = "../../convert_redb.rs"]
mod convert_redb;
mod database;
#[path = "../../discovery/main.rs"]
mod discovery;
#[path = "../../drain_trips.rs"]
#[allow(dead_code, reason = "its main has fixed addresses")]
mod drain_trips;
mod fetches;
mod groups;
mod key_values;
mod members;
#[path = "../../multi_raft/main.rs"]
#[allow(dead_code, reason = "its main keeps long logs")]
mod multi_raft;
#[cfg(unix)]
mod owners;
#[cfg(unix)]
mod permissions;
#[path = "../../postgres.rs"]
#[allow(dead_code, reason = "its main has fixed addresses")]
mod postgres;
#[path = "../../raft_sqlite/main.rs"]
#[allow(dead_code, reason = "its main listens without a proxy")]
mod raft_sqlite;
#[path = "../../redb_kv/main.rs"]
#[allow(dead_code, reason = "its main has the default settings")]
mod redb_kv;
#[path = "../../sqlite/main.rs"]
#[allow(dead_code, reason = "its main keeps a long log")]
mod sqlite;
mod stored;
mod transfers;
mod trips;
mod warehouse;
mod wrong_paths;

use std::{
    env,
    panic::resume_unwind,
    process::ExitCode,
    sync::mpsc::{self, RecvTimeoutError},
    thread,
    time::Duration,
};

use quorate_sim::{
    depth::is_full,
    harness::{Test, run_if_child, run_tests, test, tests},
};

fn main() -> ExitCode {
    run_if_child("checkpoint", fetches::checkpoint::check);
    run_if_child("queries", fetches::checkpoint::check_queries);
    run_if_child("slow drain", fetches::checkpoint::check_slow_drain);
    run_if_child("drain", fetches::checkpoint::check_drain);
    run_if_child("discovery", |_| discovery::main());
    run_if_child("convert_redb", |_| convert_redb::main());
    run_if_child("drain_trips", trips::run_drain);
    run_if_child("raft_sqlite", |arguments| {
        raft_sqlite::Options::parse(arguments).and_then(raft_sqlite::run)
    });
    run_if_child("fetches", fetches::run_node);
    run_if_child("groups", groups::run_node);
    run_if_child("long groups", groups::run_node_with_long_logs);
    run_if_child("key values", key_values::run_node);
    run_if_child("old writer", conversion::run_old_writer);
    run_if_child("transfers", transfers::run_node);
    run_if_child("trips", trips::run_orchestrator);
    run_if_child("impatient trips", trips::run_impatient_orchestrator);
    run_if_child("service", trips::run_service);
    run_if_child("warehouse", warehouse::run_node);

    run_tests!([tests(), with_kills(), ignored()].concat())
}

#[allow(clippy::too_many_lines, reason = "it is the list of the tests")]
fn tests() -> Vec<Test> {
    Vec::from(tests![
        conversion::a_corrupt_file_stays_unchanged,
        conversion::a_file_in_use_is_rejected,
        conversion::a_file_that_is_too_long_is_repaired,
        conversion::a_file_that_only_seems_closed_is_repaired,
        conversion::a_large_file_survives_a_kill,
        conversion::only_an_old_file_is_converted,
        fetches::a_follower_returns_and_a_node_joins,
        fetches::a_disk_is_lost,
        fetches::the_follower_is_killed_during_a_fetch,
        fetches::the_leader_is_killed_during_a_fetch,
        fetches::the_follower_is_killed_after_it_has_replaced_its_database,
        fetches::the_leader_changes_during_a_fetch,
        fetches::a_short_or_corrupt_stream_is_discarded,
        fetches::a_node_does_not_start_with_the_wrong_files,
        fetches::only_new_creates_a_cluster_and_only_once,
        fetches::invalid_arguments_leave_no_directory,
        fetches::a_checkpoint_stays_unchanged_until_the_database_is_replaced,
        fetches::a_leader_with_the_database_of_an_earlier_cluster_stops,
        fetches::the_follower_waits_for_a_program_that_reads_its_database,
        fetches::an_sqlite_with_unsafe_checkpoints_is_rejected,
        fetches::only_a_query_that_misses_a_write_prevents_a_checkpoint,
        fetches::no_long_log_is_left_to_the_event_loop,
        fetches::bursts::a_burst_succeeds_on_each_node,
        fetches::the_page_has_the_recipe,
        groups::a_database_belongs_to_one_node,
        #[cfg(unix)]
        groups::a_linked_database_stays_on_its_volume,
        #[cfg(unix)]
        groups::a_failed_copy_is_removed,
        groups::only_new_creates_the_groups_and_only_once,
        groups::a_burst_succeeds,
        groups::a_start_writes_the_database_again,
        groups::a_corrupt_database_is_rejected,
        groups::a_checkpoint_takes_little_space,
        groups::a_peer_with_the_same_id_is_reported,
        groups::a_silent_connection_is_replaced,
        groups::another_cluster_is_rejected,
        groups::bad_input_gets_an_error,
        #[cfg(unix)]
        key_values::a_failed_node_exits,
        key_values::a_lost_disk_starts_no_cluster,
        key_values::a_lost_disk_is_replaced,
        key_values::a_corrupt_database_is_rejected,
        key_values::a_burst_succeeds,
        members::gossip_rejects_a_node_of_an_earlier_bootstrap,
        members::a_connection_rejects_a_node_of_an_earlier_bootstrap,
        members::all_nodes_move_and_then_lose_their_seeds,
        members::a_stored_cluster_keeps_its_keys_voters_and_removals,
        members::a_stored_cluster_with_wal_ids_continues,
        members::a_node_that_leaves_stays_while_it_is_a_voter,
        members::a_leader_leaves_and_is_not_added_again,
        members::an_operator_removes_a_node_whose_address_is_reused,
        members::a_wiped_first_node_waits_until_it_is_replaced,
        members::a_bootstrap_works_after_a_start_without_the_flag,
        members::a_bootstrap_names_the_remedy_for_a_used_directory,
        members::a_second_process_with_the_same_id_exits,
        members::a_node_reconnects_although_it_cannot_write_its_log,
        members::a_removed_node_says_that_it_waits_for_gossip,
        members::bad_arguments_get_a_message_and_leave_no_directory,
        members::members_names_a_dead_and_a_wiped_voter,
        members::a_lost_majority_is_logged,
        members::a_restart_is_no_lost_majority,
        members::the_last_voter_cannot_leave,
        members::a_failed_send_is_logged,
        members::bad_lines_get_a_message,
        members::bad_datagrams_and_connections_are_dropped,
        #[cfg(unix)]
        permissions::multi_raft_has_private_files,
        #[cfg(unix)]
        permissions::raft_sqlite_has_private_files,
        #[cfg(unix)]
        permissions::redb_kv_has_private_files,
        #[cfg(unix)]
        permissions::sqlite_has_private_files,
        stored::multi_raft_continues,
        stored::multi_raft_continues_from_redb_5,
        stored::multi_raft_takes_no_checkpoint_at_a_start,
        stored::multi_raft_takes_no_checkpoint_at_a_start_from_redb_5,
        stored::redb_kv_continues,
        stored::redb_kv_continues_from_redb_5,
        stored::raft_sqlite_continues,
        stored::sqlite_continues,
        trips::a_call_that_times_out_closes_its_connection,
        trips::a_line_that_is_not_utf8_is_skipped,
        trips::a_service_that_acts_once_per_key_cancels,
        trips::a_trip_stored_with_postcard_is_paid,
        trips::a_trip_stored_with_json_is_paid,
        trips::only_the_first_start_is_new,
        trips::a_hung_service_raises_an_alert,
        trips::no_key_repeats_after_a_lost_directory,
        trips::every_trip_of_a_burst_ends,
        warehouse::a_lost_disk_waits_until_it_is_replaced,
        wrong_paths::discovery_loses_no_write,
        wrong_paths::multi_raft_loses_no_write,
        wrong_paths::raft_sqlite_loses_no_write,
    ])
}

fn with_kills() -> Vec<Test> {
    vec![
        test("groups::no_acknowledged_write_is_lost", || run(groups::no_acknowledged_write_is_lost)),
        test("key_values::every_write_is_applied_once", || run(key_values::every_write_is_applied_once)),
        test("members::churn::no_acknowledged_write_is_lost", || {
            run(members::churn::no_acknowledged_write_is_lost);
        }),
        test("trips::every_trip_is_booked_or_undone", || run(trips::every_trip_is_booked_or_undone)),
        test("warehouse::survives_kills_and_rejects_bad_requests", || {
            run(warehouse::survives_kills_and_rejects_bad_requests);
        }),
    ]
}

fn ignored() -> Vec<Test> {
    let tests = tests![
        // These need strace.
        fetches::a_failed_sync_after_an_upload_stops_the_node,
        fetches::writes_do_not_wait_for_the_sync_after_an_upload,
        fetches::the_parents_of_new_directories_are_synced,
        fetches::bursts::the_writes_of_a_burst_share_their_syncs,
        fetches::a_copy_of_the_wal_whose_sync_fails_is_removed,
        groups::a_copy_whose_sync_fails_is_removed,
        // These need root.
        #[cfg(unix)]
        owners::a_conversion_keeps_the_owner,
        #[cfg(unix)]
        owners::a_start_of_multi_raft_keeps_the_owner,
        #[cfg(unix)]
        fetches::a_start_and_a_fetch_keep_the_owner,
        // These need PostgreSQL.
        transfers::every_transfer_of_a_burst_succeeds,
        transfers::a_transfer_reads_only_accounts,
        transfers::a_migration_of_the_accounts_ends,
        transfers::a_migration_of_the_commits_ends,
        transfers::no_money_is_lost_in_postgresql,
    ];
    tests.map(Test::ignored).into()
}

/// Runs a scenario with the number of kills. It fails if the scenario hangs.
fn run(scenario: fn(u32)) {
    let default = if is_full() { 5 } else { 2 };
    let kills = env::var("QUORATE_KILLS").map_or(default, |kills| kills.parse().expect("a number of kills"));
    let limit = Duration::from_secs(300 + 40 * u64::from(kills));
    let (running, ended) = mpsc::channel::<()>();
    let thread = thread::spawn(move || {
        let _running = running; // dropped at the end, also after a panic
        scenario(kills);
    });
    assert!(
        ended.recv_timeout(limit) != Err(RecvTimeoutError::Timeout),
        "after {limit:?} the processes still wait, for example for an account that stays locked"
    );
    thread.join().unwrap_or_else(|panic| resume_unwind(panic));
}
