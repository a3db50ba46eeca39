//! Checks of the binary form.

use std::fmt::Debug;

use quorate_machine::Rng;
use quorate_sim::depth;
use quorate_vclock::{
    CausalContext, DenseClock, Dot, DotRange, HlcStamp, LamportStamp, Siblings, VClock,
    wire::{Actor, Limits, Malformed, Reader, Wire, put_varint, varint_len},
};

/// If the bytes can be decoded, encoding the value must return the same bytes. Returns that value.
fn assert_canonical<T: Wire + Debug>(bytes: &[u8]) -> Option<T> {
    let decoded = T::decode(bytes, &Limits::default());
    match &decoded {
        Ok(value) => assert_eq!(value.to_bytes(), bytes, "{value:?}"),
        Err(error) => assert!(error.offset <= bytes.len(), "{error}, of {bytes:02x?}"),
    }
    decoded.ok()
}

/// The same for a clock, which must also equal the clock built from its entries.
fn assert_canonical_clock<A: Actor + Clone + Debug>(bytes: &[u8]) {
    let Some(clock) = assert_canonical::<VClock<A>>(bytes) else { return };
    let rebuilt: VClock<A> = clock.clone().into_iter().collect();
    assert_eq!(clock, rebuilt);
}

/// The same for a context, which must also equal the context built from its ranges.
fn assert_canonical_context(bytes: &[u8]) {
    let Some(context) = assert_canonical::<CausalContext<u8>>(bytes) else { return };
    let mut rebuilt = CausalContext::new();
    for range in context.ranges() {
        rebuilt.insert_range(range.cloned()).unwrap();
    }
    assert_eq!(context, rebuilt);
}

/// All strings of these symbols up to this length.
fn strings(symbols: &[u8], len_max: u32) -> impl Iterator<Item = Vec<u8>> {
    let base = symbols.len() as u64;
    (0..=len_max).flat_map(move |len| {
        (0..base.pow(len)).map(move |mut number| {
            let symbol = |_| {
                let at = usize::try_from(number % base).unwrap_or(0);
                number /= base;
                symbols[at]
            };
            (0..len).map(symbol).collect()
        })
    })
}

/// Each string of up to nine selected bytes is rejected, or is the only encoding of a value.
#[test]
pub(crate) fn only_canonical_bytes_decode() {
    // 1 and 2 are counts, lengths, actors and counters; 0x80 starts longer numbers.
    for bytes in strings(&[0, 1, 2, 0x80], if depth::is_full() { 9 } else { 6 }) {
        assert_canonical_clock::<u8>(&bytes);
        assert_canonical_clock::<String>(&bytes);
        assert_canonical_clock::<[u8; 2]>(&bytes);
        assert_canonical_context(&bytes);
        assert_canonical::<LamportStamp<u8>>(&bytes);
        assert_canonical::<Siblings<u8, Vec<u8>>>(&bytes);
        assert_canonical::<HlcStamp>(&bytes);
        assert_canonical::<DotRange<(u8, Vec<u8>)>>(&bytes);
        assert_canonical::<DenseClock<3>>(&bytes);
    }
}

/// Clocks whose encodings contain every kind of part.
pub(crate) fn samples() -> Vec<VClock<u32>> {
    let long = (0..40).map(|at| (at * at * 1_000, u64::MAX >> (at % 64))).collect();
    vec![
        VClock::new(),
        VClock::from([(0, 1)]),
        VClock::from([(7, 127), (8, 128), (300, u64::MAX)]),
        VClock::from([(u32::MAX, 1 << 63)]),
        long,
    ]
}

/// After a flipped bit, decoding fails, or returns a different clock whose encoding is these bytes.
#[test]
fn no_flipped_bit_goes_unnoticed() {
    for clock in samples() {
        let bytes = clock.to_bytes();
        for bit in 0..bytes.len() * 8 {
            let mut flipped = bytes.clone();
            flipped[bit / 8] ^= 1 << (bit % 8);
            let decoded = assert_canonical::<VClock<u32>>(&flipped);
            assert_ne!(decoded.as_ref(), Some(&clock), "bit {bit}");
        }
    }
}

/// `encoded_len` is the length of the encoding.
#[test]
fn the_encoded_length_equals_the_bytes_written() {
    for clock in samples() {
        same_length(&clock);
        for dot in &clock {
            let dot = Dot { actor: *dot.actor, counter: dot.counter };
            same_length(&dot);
            same_length(&DotRange {
                actor: (dot.actor, dot.actor.to_string()),
                first: dot.counter,
                last: dot.counter,
            });
            same_length(&DenseClock::from([dot.counter.get(), 0, u64::from(dot.actor)]));
        }
    }
}

fn same_length<T: Wire + Debug>(value: &T) {
    assert_eq!(value.encoded_len(), value.to_bytes().len(), "{value:?}");
}

/// Contexts with many gaps survive encoding, and `encoded_len` is correct. After a flipped bit, decoding
/// fails or returns a different context. The order in which events were inserted does not affect the bytes.
#[test]
fn contexts_round_trip_through_bytes() {
    let mut rng = Rng::new(11);
    for round in 0..depth::scaled(300).max(8) {
        // Counters around the ends of blocks and near the maximum.
        let base = [0, 1, 62, 63, 64, 1_000, u64::MAX - 200, u64::MAX - 129][round % 8];
        let mut context = CausalContext::from(VClock::from([(1_u8, base), (9, 5)]));
        let mut dots: Vec<Dot<u8>> = (0..rng.below(60))
            .filter_map(|_| Dot::new(1 + u8::try_from(rng.below(3)).unwrap_or(0), base + 1 + rng.below(129)))
            .collect();
        let mut other = context.clone();
        context.extend(dots.iter().copied());
        dots.reverse();
        other.extend(dots);

        let bytes = context.to_bytes();
        let back = CausalContext::decode(&bytes, &Limits::default());
        assert_eq!(back.as_ref(), Ok(&context));
        assert_eq!(other.to_bytes(), bytes);
        assert_eq!(context.encoded_len(), bytes.len());

        for bit in 0..bytes.len() * 8 {
            let mut flipped = bytes.clone();
            flipped[bit / 8] ^= 1 << (bit % 8);
            assert_canonical_context(&flipped);
        }
    }
}

#[test]
fn numbers_of_every_length_round_trip() {
    for bits in 0..=64 {
        let greatest = u64::MAX.checked_shr(64 - bits).unwrap_or(0);
        for value in [greatest, greatest.wrapping_add(1), greatest / 3] {
            let mut bytes = Vec::new();
            put_varint(value, &mut bytes);
            let len = bytes.len();
            assert_eq!(varint_len(value), len, "{value}");

            bytes.extend([0xff; 10]);
            for end in len..bytes.len() {
                let mut reader = Reader::new(&bytes[..end], &Limits::default());
                assert_eq!((reader.varint(), reader.offset()), (Ok(value), len));
            }
        }
    }
}

#[test]
fn malformed_numbers_are_rejected_with_their_reason() {
    let error = |bytes: &[u8]| {
        let error = Reader::new(bytes, &Limits::default()).varint().unwrap_err();
        (error.offset, error.why)
    };

    for len in 1..=9 {
        let mut bytes = vec![0x81; len];
        assert_eq!(error(&bytes), (len, Malformed::Ends));
        bytes.push(0);
        assert_eq!(error(&bytes), (0, Malformed::NotMinimal));
        bytes.extend([1; 10]);
        assert_eq!(error(&bytes), (0, Malformed::NotMinimal));
    }

    assert_eq!(error(&[0x81; 10]), (10, Malformed::Ends));
    assert_eq!(error(&[0x81; 11]), (0, Malformed::TooLarge));
    assert_eq!(error(&[0x82; 10]), (0, Malformed::TooLarge));
}
