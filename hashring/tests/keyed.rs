//! Tables that score or number their nodes: `Jump`, `JumpBack`, `Anchor`, `Maglev` and `Hrw`.
#![allow(clippy::panic, clippy::print_stdout, reason = "a test says what it reached, and fails loudly")]

mod anchor;
mod compared;
mod jump;
mod kinds;
mod laws;
mod maglev;
mod named;
mod stored;
mod ties;

/// Prints the summary of a check.
fn reached(check: Result<String, String>) {
    println!("{}", check.unwrap_or_else(|broken| panic!("{broken}")));
}

#[test]
fn jump_and_jump_back_agree_with_the_reference_implementations() {
    reached(jump::jump_and_jump_back_agree_with_the_reference_implementations());
}

#[test]
fn jump_agrees_with_what_others_publish() {
    reached(jump::jump_agrees_with_what_others_publish());
}

#[test]
fn jump_back_is_the_loop_of_the_paper() {
    reached(jump::jump_back_is_the_loop_of_the_paper());
}

#[test]
fn one_bucket_more_takes_keys_and_moves_no_others() {
    reached(jump::one_bucket_more_takes_keys_and_moves_no_others());
}

#[test]
fn nodes_come_and_go_at_the_end_only() {
    reached(jump::nodes_come_and_go_at_the_end_only());
}

#[test]
fn anchor_is_what_the_paper_defines() {
    reached(anchor::anchor_is_what_the_paper_defines());
}

#[test]
fn an_adversary_cannot_make_lookups_slow() {
    reached(anchor::an_adversary_cannot_make_lookups_slow());
}

#[test]
fn adding_undoes_the_last_removal() {
    reached(anchor::adding_undoes_the_last_removal());
}

#[test]
fn anchor_rejects_invalid_nodes() {
    reached(anchor::anchor_rejects_invalid_nodes());
}

#[test]
fn maglev_agrees_with_envoy() {
    reached(maglev::maglev_agrees_with_envoy());
}

#[test]
fn a_table_has_a_prime_number_of_slots() {
    reached(maglev::a_table_has_a_prime_number_of_slots());
}

#[test]
fn slots_are_shared_by_weight() {
    reached(maglev::slots_are_shared_by_weight());
}

#[test]
fn a_table_of_many_nodes_is_wide() {
    reached(maglev::a_table_of_many_nodes_is_wide());
}

#[test]
fn few_slots_move_without_need() {
    reached(maglev::few_slots_move_without_need());
}

#[test]
fn maglev_rejects_invalid_nodes() {
    reached(maglev::maglev_rejects_invalid_nodes());
}

#[test]
fn preferences_are_all_nodes_once() {
    reached(laws::preferences_are_all_nodes_once());
}

#[test]
fn only_keys_of_added_or_removed_nodes_move() {
    reached(laws::only_keys_of_added_or_removed_nodes_move());
}

#[test]
fn placement_depends_only_on_the_nodes() {
    reached(laws::placement_depends_only_on_the_nodes());
}

#[test]
fn a_reverted_change_moves_nothing() {
    reached(laws::a_reverted_change_moves_nothing());
}

#[test]
fn rejected_changes_have_no_effect() {
    reached(laws::rejected_changes_have_no_effect());
}

#[test]
fn a_new_node_takes_its_place_among_preferences() {
    reached(laws::a_new_node_takes_its_place_among_preferences());
}

#[test]
fn ties_are_broken_by_name() {
    reached(ties::ties_are_broken_by_name());
}

#[test]
fn batch_equals_one_by_one() {
    reached(laws::batch_equals_one_by_one());
}

#[test]
fn methods_without_traits_do_the_same() {
    reached(named::methods_without_traits_do_the_same());
}

#[test]
fn tables_round_trip_with_their_history() {
    reached(stored::tables_round_trip_with_their_history());
}

#[test]
fn what_is_written_stays() {
    reached(stored::what_is_written_stays());
}

#[test]
fn malformed_input_is_rejected() {
    reached(stored::malformed_input_is_rejected());
}
