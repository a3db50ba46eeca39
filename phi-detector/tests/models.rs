//! Models and memories, and the detector of one peer.
#![allow(clippy::print_stdout, reason = "a test says what it reached")]
#![allow(clippy::float_cmp, reason = "what is the same is the same to the bit")]

mod chen;
mod compatible;
mod defects;
mod heartbeats;
pub(crate) mod kinds;
mod memories;
mod properties;
mod recovery;
mod reference_values;
mod requirements;
mod tails;

fn report(check: fn() -> Result<String, String>) {
    println!("{}", check().expect("it holds"));
}

#[test]
fn phi_is_finite_and_never_falls() {
    report(properties::phi_is_finite_and_never_falls);
}

#[test]
fn horizons_are_the_least_silences() {
    report(properties::horizons_are_the_least_silences);
}

#[test]
fn equal_samples_make_equal_stats() {
    report(properties::equal_samples_make_equal_stats);
}

#[test]
fn rings_that_are_too_short_do_no_harm() {
    report(properties::rings_that_are_too_short_do_no_harm);
}

#[test]
fn stats_of_another_kind_say_nothing() {
    report(properties::stats_of_another_kind_say_nothing);
}

#[test]
fn expectations_are_those_of_all_arrivals() {
    report(chen::expectations_are_those_of_all_arrivals);
}

#[test]
fn a_million_arrivals_do_not_drift() {
    report(chen::a_million_arrivals_do_not_drift);
}

#[test]
fn lost_heartbeats_are_no_lateness() {
    report(chen::lost_heartbeats_are_no_lateness);
}

#[test]
fn the_later_of_two_windows_counts() {
    report(chen::the_later_of_two_windows_counts);
}

#[test]
fn overdue_heartbeats_do_not_hide_a_crash() {
    report(chen::overdue_heartbeats_do_not_hide_a_crash);
}

#[test]
fn a_burst_after_a_stall_does_not_move_the_schedule() {
    report(chen::a_burst_after_a_stall_does_not_move_the_schedule);
}

#[test]
fn a_resumed_sender_is_trusted_from_its_second_heartbeat() {
    report(chen::a_resumed_sender_is_trusted_from_its_second_heartbeat);
}

#[test]
fn horizons_stay_exact_after_any_backlog() {
    report(chen::horizons_stay_exact_after_any_backlog);
}

#[test]
fn horizons_are_the_closed_form_of_the_ring() {
    report(tails::horizons_are_the_closed_form_of_the_ring);
}

#[test]
fn lost_ones_do_not_lengthen_the_usual() {
    report(tails::lost_ones_do_not_lengthen_the_usual);
}

#[test]
fn outliers_do_not_hide_what_is_usual() {
    report(tails::outliers_do_not_hide_what_is_usual);
}

#[test]
fn slower_senders_are_followed() {
    report(tails::slower_senders_are_followed);
}

#[test]
fn few_heartbeats_support_little() {
    report(tails::few_heartbeats_support_little);
}

#[test]
fn runs_of_losses_are_waited_for() {
    report(tails::runs_of_losses_are_waited_for);
}

#[test]
fn lengths_of_runs_are_nearly_kept() {
    report(tails::lengths_of_runs_are_nearly_kept);
}

#[test]
fn normal_phi_is_known_to_four_places() {
    report(reference_values::normal_phi_is_known_to_four_places);
}

#[test]
fn normal_horizons_are_known_to_the_nanosecond() {
    report(reference_values::normal_horizons_are_known_to_the_nanosecond);
}

#[test]
fn exponential_is_known_to_four_places() {
    report(reference_values::exponential_is_known_to_four_places);
}

#[test]
fn phi_is_what_akka_means() {
    report(compatible::phi_is_what_akka_means);
}

#[test]
fn akka_suspects_when_it_would() {
    report(compatible::akka_suspects_when_it_would);
}

#[test]
fn akka_cases() {
    report(compatible::akka_cases);
}

#[test]
fn windows_are_what_akka_remembers() {
    report(compatible::windows_are_what_akka_remembers);
}

#[test]
fn cassandra_cases() {
    report(compatible::cassandra_cases);
}

#[test]
fn chitchat_cases() {
    report(compatible::chitchat_cases);
}

#[test]
fn excuse_gives_akkas_timeouts() {
    report(compatible::excuse_gives_akkas_timeouts);
}

#[test]
fn initial_intervals_may_exceed_the_maximum() {
    report(compatible::initial_intervals_may_exceed_the_maximum);
}

#[test]
fn settings_beyond_our_limits_are_rejected() {
    report(compatible::settings_beyond_our_limits_are_rejected);
}

#[test]
fn perfect_heartbeats_are_never_suspected() {
    report(defects::perfect_heartbeats_are_never_suspected);
}

#[test]
fn the_mean_is_time_per_heartbeat() {
    report(defects::the_mean_is_time_per_heartbeat);
}

#[test]
fn the_window_forgets() {
    report(defects::the_window_forgets);
}

#[test]
fn phi_has_no_end_and_no_noise() {
    report(defects::phi_has_no_end_and_no_noise);
}

#[test]
fn a_pause_keeps_the_levels_apart() {
    report(defects::a_pause_keeps_the_levels_apart);
}

#[test]
fn an_excuse_is_for_one_peer() {
    report(defects::an_excuse_is_for_one_peer);
}

#[test]
fn regular_heartbeats_are_missed_soon() {
    report(defects::regular_heartbeats_are_missed_soon);
}

#[test]
fn units_are_the_finest() {
    report(defects::units_are_the_finest);
}

#[test]
fn stale_heartbeats_change_nothing() {
    report(heartbeats::stale_heartbeats_change_nothing);
}

#[test]
fn heartbeats_are_what_their_stamps_say() {
    report(heartbeats::heartbeats_are_what_their_stamps_say);
}

#[test]
fn a_restart_resets_the_statistics() {
    report(heartbeats::a_restart_resets_the_statistics);
}

#[test]
fn a_backward_clock_step_changes_nothing() {
    report(heartbeats::a_backward_clock_step_changes_nothing);
}

#[test]
fn no_suspicion_before_the_first_heartbeat() {
    report(heartbeats::no_suspicion_before_the_first_heartbeat);
}

#[test]
fn windows_are_what_went_in() {
    report(memories::windows_are_what_went_in);
}

#[test]
fn decaying_memories_are_weighted_means() {
    report(memories::decaying_memories_are_weighted_means);
}

#[test]
fn empty_windows_know_nothing() {
    report(memories::empty_windows_know_nothing);
}

#[test]
fn spans_may_be_of_any_scale() {
    report(memories::spans_may_be_of_any_scale);
}

#[test]
fn invalid_models_are_rejected() {
    report(memories::invalid_models_are_rejected);
}

#[test]
fn requirements_are_kept() {
    report(requirements::requirements_are_kept);
}

#[test]
fn intervals_are_as_long_as_can_be() {
    report(requirements::intervals_are_as_long_as_can_be);
}
