//! Rings: properties, defects found in other libraries, agreement with other systems, and balance.
#![allow(clippy::print_stdout, reason = "a test says what it reached")]

mod dialects;
mod libmemcached;
mod model;
mod shares;
mod tokens;

macro_rules! tests {
    ($($(#[$mark:meta])* $module:ident::$check:ident,)*) => {$(
        #[test]
        $(#[$mark])*
        fn $check() {
            println!("{}", $module::$check().unwrap());
        }
    )*};
}

tests! {
    tokens::hashes_are_where_the_first_token_is_that_is_not_below,
    tokens::preferences_are_the_owners_of_what_comes_next,
    tokens::more_replicas_than_nodes_list_each_node_once,
    tokens::one_by_one_equals_a_batch_in_any_order,
    tokens::tokens_are_as_many_as_weights_say,
    tokens::equal_tokens_belong_to_the_first_by_name,
    tokens::only_what_a_node_gets_or_gives_moves,
    tokens::arcs_make_up_the_ring,
    tokens::an_edited_ring_equals_a_rebuilt_one,
    tokens::edits_in_place_are_invisible,
    tokens::probes_find_the_nearest_token,
    tokens::many_are_located_as_one_by_one,
    tokens::rejected_changes_have_no_effect,
    tokens::rings_round_trip,
    tokens::indexes_may_be_wider_than_tokens_are_many,
    dialects::libmemcached_weighted_places_keys_so,
    dialects::spymemcached_places_keys_so,
    dialects::libmemcached_has_a_hundred_points_until_weights_come,
    #[ignore = "needs QUORATE_TEST_DATA"]
    dialects::libmemcached_weighted_agrees_with_its_published_table,
    #[ignore = "needs QUORATE_TEST_DATA"]
    dialects::spymemcached_agrees_with_its_published_table,
    #[ignore = "needs libmemcached and a C compiler"]
    libmemcached::dialects_are_the_settings_of_clients,
    dialects::twemproxy_has_libmemcacheds_points_and_its_own_hash,
    dialects::points_are_rounded_as_in_c,
    dialects::envoy_places_hosts_so,
    dialects::envoy_rounds_in_the_order_of_its_hosts,
    dialects::two_hosts_share_a_point,
    dialects::a_point_belongs_to_its_own_host,
    dialects::only_ketama_moves_other_nodes_keys_with_a_weight,
    dialects::dialects_round_trip_and_take_no_tokens,
    shares::shares_deviate_by_the_root_of_tokens,
    shares::the_highest_share_is_as_low_as_it_should_be,
    shares::shares_are_as_weights,
    shares::growing_moves_what_the_new_node_gets,
    shares::a_failed_nodes_keys_spread_over_many,
    shares::probes_lower_the_highest_share,
    shares::a_new_weight_applies_immediately,
    shares::allocated_tokens_are_more_even_than_random_ones,
    shares::allocated_tokens_are_unused,
}
