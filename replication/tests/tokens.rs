//! The encoding of session tokens.

use quorate_machine::Rng;
use quorate_replication::Seen;
use quorate_sim::depth;

use crate::lab::Lab;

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
