//! `FromStr` is the inverse of `Display`.

use std::{fmt::Display, str::FromStr};

use quorate_hashring::{
    Epoch, MaglevSize, NodeIx, ParseError, RangeEpoch, RangeId, Weight, plan::Fingerprint,
};
use quorate_machine::Rng;

#[track_caller]
fn round_trips<T: Display + FromStr<Err = ParseError> + PartialEq>(value: &T) {
    assert!(value.to_string().parse().as_ref() == Ok(value), "{value}");
}

#[track_caller]
fn rejects<T: FromStr<Err = ParseError>>(expected: &str, texts: &[&str]) {
    for text in ["", " ", "é"].iter().chain(texts) {
        let error = text.parse::<T>().err().map(|error| error.to_string());
        assert!(error.as_ref().is_some_and(|error| error.contains(expected)), "{text:?}: {error:?}");
    }
}

#[test]
fn displayed_values_are_parsed() {
    let mut rng = Rng::new(47);
    for bits in 0..64 {
        for wide in [u64::MAX >> bits, rng.draw() >> bits, 0] {
            let narrow = u32::try_from(wide >> 32).unwrap();
            round_trips(&Weight::new(narrow.max(1)).unwrap());
            round_trips(&MaglevSize::at_least(narrow >> 7).unwrap());
            round_trips(&NodeIx::new(narrow));
            round_trips(&RangeId::new(wide));
            round_trips(&RangeEpoch { version: wide, conf: rng.draw() >> bits });
            round_trips(&Epoch::new(wide));
            round_trips(&Fingerprint::new(wide));
        }
    }
}

#[test]
fn invalid_values_are_rejected() {
    rejects::<Weight>("a weight", &["0", "-1", "+1", "1.5", "4294967296"]);
    rejects::<MaglevSize>("a prime", &["0", "1", "65536", "67108879"]);
    rejects::<NodeIx>("`#3`", &["3", "#", "#4294967296"]);
    rejects::<RangeId>("`r3`", &["3", "r", "r3 "]);
    rejects::<RangeEpoch>("`3.1`", &["3", "3.", ".1", "3.1.2"]);
    rejects::<Epoch>("an epoch", &["18446744073709551616"]);
    rejects::<Fingerprint>(
        "16 hexadecimal",
        &["abc", "+123456789abcdef", "0123456789abcdeg", "00123456789abcdef"],
    );
}
