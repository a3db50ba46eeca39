//! Hashes, tokens and placements must never change. They are compared with recorded files.
#![allow(clippy::print_stdout, reason = "a test says what it reached")]

mod files;
mod hashes;
mod placements;
mod serial;

macro_rules! tests {
    ($($module:ident::$check:ident,)*) => {$(
        #[test]
        fn $check() {
            println!("{}", $module::$check().unwrap());
        }
    )*};
}

tests! {
    hashes::every_hashing_matches_its_golden_file,
    hashes::hashes_are_those_of_others,
    hashes::tokens_are_those_of_envoy,
    hashes::tags_are_what_stands_in_braces,
    hashes::names_and_numbers_of_tokens_do_not_run_together,
    placements::every_placement_matches_its_golden_file,
    serial::hashings_round_trip,
    serial::nodes_round_trip_with_their_indexes,
    serial::invalid_tables_are_rejected,
}
