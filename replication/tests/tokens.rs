//! The encoding of session tokens, and the clocks in them.

use quorate_machine::{NodeId, Rng};
use quorate_replication::{Clock, Origin, Seen};
use quorate_sim::depth;

use crate::lab::{Lab, clocks};

/// A token with three nodes.
fn token() -> Seen {
    let mut lab = Lab::new(3);
    let mut seen = Seen::default();
    for id in 1..=3 {
        seen.merge(&lab.put(id, "key", "value", &Seen::default()));
    }
    seen
}

#[test]
fn a_token_round_trips_through_bytes() {
    for seen in [Seen::default(), token()] {
        let bytes = seen.to_bytes();
        assert_eq!(Seen::from_bytes(&bytes).as_ref(), Ok(&seen));
        assert!(bytes.len() <= 100, "{} bytes", bytes.len());
    }
}

#[test]
fn serde_encodes_a_token_as_its_bytes() {
    for seen in [Seen::default(), token()] {
        let bytes = seen.to_bytes();
        let binary = postcard::to_vec(&seen).expect("an encoding");
        assert_eq!(Ok(&binary), postcard::to_vec(&bytes).as_ref());
        assert_eq!(postcard::from_bytes(&binary).as_ref(), Ok(&seen));

        let json = serde_json::to_string(&seen).expect("an encoding");
        assert_eq!(json, serde_json::to_string(&bytes).expect("an encoding"));
        assert_eq!(serde_json::from_str::<Seen>(&json).expect("a token"), seen);
    }
    assert!(serde_json::from_str::<Seen>("[0, 0, 0]").is_err());
}

/// Clients may keep tokens while the nodes are upgraded.
#[test]
fn the_bytes_of_tokens_do_not_change() {
    let hex = "0301fdc9beb7fa848898b40101029d96cf98bea1c293a6010103b7a685dddf88b2ec7301\
        0301fdc9beb7fa848898b40101029d96cf98bea1c293a6010103b7a685dddf88b2ec7301";
    let digits = hex.as_bytes().chunks(2).map(|pair| core::str::from_utf8(pair).expect("ASCII"));
    let bytes: Vec<_> = digits.map(|pair| u8::from_str_radix(pair, 16).expect("two digits")).collect();
    assert_eq!(Seen::from_bytes(&bytes).expect("a token").to_bytes(), bytes);
}

#[test]
fn corrupt_tokens_are_rejected_or_are_other_tokens() {
    let whole = token().to_bytes();
    for end in 0..whole.len() {
        assert!(Seen::from_bytes(&whole[..end]).is_err(), "only {end} bytes of {}", whole.len());
    }
    assert!(Seen::from_bytes(&[&whole[..], &[0]].concat()).is_err());
    let mut rng = Rng::new(1);
    for _ in 0..depth::scaled(100_000) {
        let mut bytes = whole.clone();
        for _ in 0..=rng.below(3) {
            let at = usize::try_from(rng.below(bytes.len() as u64)).expect("an index");
            bytes[at] = rng.draw().to_le_bytes()[0];
        }
        if let Ok(seen) = Seen::from_bytes(&bytes) {
            assert_eq!(Seen::from_bytes(&seen.to_bytes()), Ok(seen));
        }
    }
}

/// A clock with these counts, in which each node has two incarnations.
fn clock_of(counts: &[u64]) -> Clock {
    let origins = (0..).map(|nth| Origin { node: NodeId(nth / 2), life: nth % 2 });
    let entries: Vec<_> = origins.zip(counts.iter().copied()).filter(|(_, count)| *count > 0).collect();
    clocks(&entries)
}

/// The model of a clock is its count for each origin, which is 0 if it lacks that origin.
fn assert_agrees_with_the_model(left: &[u64], right: &[u64]) {
    let greatest: Vec<_> = left.iter().zip(right).map(|(left, right)| *left.max(right)).collect();

    let mut clock = clock_of(left);
    assert_eq!(clock.descends(&clock_of(right)), left == greatest, "{left:?} and {right:?}");

    clock.merge(&clock_of(right));
    assert_eq!(clock, clock_of(&greatest), "{left:?} and {right:?}");
    assert!(clock.descends(&clock_of(right)), "{greatest:?} and {right:?}");
}

#[test]
fn all_small_clocks_compare_and_merge_origin_by_origin() {
    // Three origins, each with a count from 0 to 2.
    let all: Vec<_> = (0..27).map(|digits| [digits / 9, digits / 3 % 3, digits % 3]).collect();
    for left in &all {
        for right in &all {
            assert_agrees_with_the_model(left, right);
        }
    }
}

#[test]
fn large_clocks_compare_and_merge_origin_by_origin() {
    const ORIGINS: usize = 16;

    for seed in depth::seeds(10_000) {
        let mut rng = Rng::new(seed);
        let left = [(); ORIGINS].map(|()| rng.below(3));
        let right = [(); ORIGINS].map(|()| rng.below(3));
        assert_agrees_with_the_model(&left, &right);
    }
}

#[test]
fn an_origin_is_displayed_with_the_last_three_digits_of_its_incarnation() {
    assert_eq!(Origin { node: NodeId(1), life: 54_321 }.to_string(), "n1.321");
}

#[test]
fn a_clock_whose_origins_do_not_ascend_is_not_decoded() {
    let [one, two] = [1, 2].map(|node| Origin { node: NodeId(node), life: 1 });
    for origins in [[two, one], [one, one]] {
        let entries = origins.map(|origin| (origin, 1));
        assert!(serde_json::from_value::<Clock>(serde_json::json!(entries)).is_err(), "{origins:?}");
    }
}
