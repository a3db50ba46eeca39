//! Replicas over failure domains, and bounded loads.
#![allow(clippy::print_stdout, reason = "a test says what it reached")]

mod bounds;
mod given;
mod spreading;

fn report(check: fn() -> Result<String, String>) {
    println!("{}", check().expect("it holds"));
}

#[test]
fn replicas_are_as_many_and_as_even_as_possible() {
    report(spreading::replicas_are_as_many_and_as_even_as_possible);
}

#[test]
fn positions_are_kept() {
    report(spreading::positions_are_kept);
}

#[test]
fn more_replicas_than_zones() {
    report(spreading::more_replicas_than_zones);
}

#[test]
fn a_small_zone_takes_what_it_can() {
    report(spreading::a_small_zone_takes_what_it_can);
}

#[test]
fn invalid_rules_are_rejected() {
    report(spreading::invalid_rules_are_rejected);
}

#[test]
fn rules_round_trip() {
    report(spreading::rules_round_trip);
}

#[test]
fn loads_are_bounded() {
    report(bounds::loads_are_bounded);
}

#[test]
fn the_load_of_removed_nodes_does_not_count() {
    report(bounds::the_load_of_removed_nodes_does_not_count);
}

#[test]
fn bounds_at_their_ends() {
    report(bounds::bounds_at_their_ends);
}

#[test]
fn a_late_release_never_hits_another_node() {
    report(bounds::a_late_release_never_hits_another_node);
}

#[test]
fn indexes_stay_few_without_releases() {
    report(bounds::indexes_stay_few_without_releases);
}
