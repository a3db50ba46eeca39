//! `FromStr` is the inverse of `Display`, and accepts no value that deserialization rejects.

use std::{
    fmt::{Debug, Display},
    net::SocketAddr,
    str::FromStr,
};

use quorate_machine::{NodeId, Rng};
use quorate_sim::{depth::scaled, harness::pick};
use quorate_vclock::{
    CausalContext, Dot, DotRange, HlcStamp, LamportStamp, VClock,
    broadcast::Origin,
    error::{
        TextError,
        TextMistake::{self, *},
    },
    itc::{Limits, Stamp},
};

/// A number of any length, from 1.
fn number(rng: &mut Rng) -> u64 {
    let any = rng.draw() >> rng.below(64);
    pick(rng, &[any, any, any, u64::MAX]).max(1)
}

fn name(rng: &mut Rng, chars: &str) -> String {
    let chars: Vec<_> = chars.chars().collect();
    (0..=rng.below(4)).map(|_| pick(rng, &chars)).collect()
}

/// A name with any characters, or only with those that need no quotes. It may be empty.
fn actor(rng: &mut Rng) -> String {
    let chars = pick(rng, &["a1:=@.+-[]\\日", "a1:=@.+, {}\"\\\n\0\u{a0}\u{2028}日"]);
    if rng.below(9) == 0 { String::new() } else { name(rng, chars) }
}

fn context(rng: &mut Rng) -> CausalContext<String> {
    let mut context = CausalContext::new();
    for _ in 0..rng.below(4) {
        let actor = actor(rng);
        let far = number(rng);
        for _ in 0..=rng.below(4) {
            let first = pick(rng, &[1, 1, far]).saturating_add(rng.below(3) * rng.below(70));
            let last = first.saturating_add(rng.below(2) * rng.below(100));
            context.insert_range(DotRange::new(actor.clone(), first, last).unwrap()).unwrap();
        }
    }
    context
}

fn tree_stamp(rng: &mut Rng) -> Stamp {
    let mut stamps = vec![Stamp::seed()];
    for _ in 0..rng.below(30) {
        let mut stamp = stamps.swap_remove(usize::try_from(rng.below(stamps.len() as u64)).unwrap());
        match rng.below(4) {
            0 => {
                let (left, right) = stamp.fork().unwrap();
                stamps.push(left);
                stamp = right;
            }
            1 if !stamps.is_empty() => stamp.merge(&pick(rng, &stamps)).unwrap(),
            _ => stamp.event().unwrap(),
        }
        stamps.push(stamp);
    }
    let stamp = pick(rng, &stamps);
    if rng.below(5) == 0 { stamp.peek() } else { stamp }
}

/// Parses the value's text, and that text with one character changed. Returns the latter if it is accepted.
#[track_caller]
fn round_trip<T: Display + FromStr<Err = TextError> + PartialEq + Debug>(
    rng: &mut Rng,
    value: &T,
) -> Option<T> {
    let text = value.to_string();
    assert_eq!(text.parse().as_ref(), Ok(value), "{text}");
    let mut chars: Vec<_> = text.chars().collect();
    let at = usize::try_from(rng.below(chars.len() as u64)).unwrap();
    chars.splice(at..=at, name(rng, "00129+.,:(){}é ").chars().take(usize::from(rng.below(4) > 0)));
    let changed = chars.iter().collect::<String>().parse::<T>();
    assert!(changed.as_ref().err().is_none_or(|error| (1..=chars.len() + 1).contains(&error.column)));
    changed.ok()
}

#[test]
fn stamps_and_dots_round_trip_with_any_actor() {
    let rng = &mut Rng::new(47);
    for _ in 0..scaled(20_000) {
        let actor = actor(rng);
        let a = number(rng);
        let b = number(rng);
        round_trip(rng, &HlcStamp::new(a - 1, u32::try_from(b >> 32).unwrap()));
        round_trip(rng, &LamportStamp::new(a - 1, actor.clone()));
        round_trip(rng, &Dot::new(actor.clone(), a).unwrap());
        round_trip(rng, &Dot::new(Origin { node: NodeId(a), birth: b - 1 }, b).unwrap());
        let changed = round_trip(rng, &DotRange::new(actor, a.min(b), a.max(b)).unwrap());
        assert!(changed.is_none_or(|range| range.first <= range.last));
    }
}

#[test]
fn clocks_round_trip_with_any_type_of_actor() {
    let rng = &mut Rng::new(47);
    for _ in 0..scaled(10_000) {
        let names: VClock<String> = (0..rng.below(4)).map(|_| (actor(rng), number(rng))).collect();
        round_trip(rng, &names);
        let ids: VClock<NodeId> = (0..rng.below(4)).map(|_| (NodeId(number(rng)), number(rng))).collect();
        assert_eq!(VClock::parse(&ids.to_string()), Ok(ids));
    }
    let addresses = VClock::from([("[::1]:80".parse::<SocketAddr>().unwrap(), 3)]);
    assert_eq!(VClock::parse(&addresses.to_string()), Ok(addresses));
    // Callers leave the type of the actors to inference, which works only while `FromStr` has one impl.
    assert_eq!("{a:1}".parse::<VClock<_>>().unwrap().len(), 1);
}

#[test]
fn contexts_and_tree_stamps_round_trip_and_stay_canonical() {
    let rng = &mut Rng::new(47);
    let mut accepted = [0, 0];
    for _ in 0..scaled(10_000).max(300) {
        let context = context(rng);
        let stamp = tree_stamp(rng);
        if let Some(changed) = round_trip(rng, &context) {
            let mut rebuilt = CausalContext::new();
            for range in changed.ranges() {
                let range = range.cloned();
                // A long range above a gap is inserted in pieces.
                for first in (range.first.get()..=range.last.get()).step_by(1 << 20).take(16) {
                    let last = if first == 1 { u64::MAX } else { first.saturating_add((1 << 20) - 1) };
                    let piece = DotRange::new(range.actor.clone(), first, last.min(range.last.get()));
                    rebuilt.insert_range(piece.unwrap()).unwrap();
                }
            }
            assert_eq!(rebuilt, changed);
            accepted[0] += 1;
        }
        if let Some(changed) = round_trip(rng, &stamp) {
            assert_eq!(Stamp::decode(&changed.encode(), Limits::default()), Ok(changed));
            accepted[1] += 1;
        }
    }
    assert!(accepted.iter().all(|count| *count > 5), "{accepted:?}");
}

#[test]
pub(crate) fn exactly_the_names_that_need_quotes_get_them() {
    for (name, in_clock, in_context) in [
        ("db:5432", "{db:5432:3}", "{db:5432:3}"),
        (r"a\b", r"{a\b:3}", r"{a\b:3}"),
        ("", r#"{"":3}"#, "{:3}"),
        (" b", r#"{" b":3}"#, r#"{" b":3}"#),
        ("db:5432 (eu)", r#"{"db:5432 (eu)":3}"#, r#"{"db:5432 (eu)":3}"#),
        ("a:1,b", r#"{"a:1,b":3}"#, r#"{"a:1,b":3}"#),
        (r#""a""#, r#"{"\"a\"":3}"#, r#"{"\"a\"":3}"#),
    ] {
        let clock = VClock::from([(name.to_owned(), 3)]);
        assert_eq!(clock.to_string(), in_clock);
        assert_eq!(in_clock.parse(), Ok(clock));

        let context: CausalContext<_> = (1..=3).map(|nth| Dot::new(name.to_owned(), nth).unwrap()).collect();
        assert_eq!(context.to_string(), in_context);
        assert_eq!(in_context.parse(), Ok(context));
    }
}

#[test]
fn white_space_is_ignored_where_it_cannot_belong_to_an_actor() {
    #[track_caller]
    fn same<T: FromStr<Err = TextError> + PartialEq + Debug>(plain: &str, variants: &[&str]) {
        for text in variants {
            assert_eq!(text.parse(), Ok(plain.parse::<T>().unwrap()), "{text:?}");
        }
    }
    same::<HlcStamp>("1,2", &["1,2\n", " 1, 2\r\n"]);
    same::<Dot<String>>("a:1", &["a:1\n"]);
    same::<DotRange<String>>("a:1..=2", &["a:1..=2\r\n"]);
    same::<Origin>("n3.1", &[" n3.1\n"]);
    same::<Stamp>("(1, 0)", &[" (1,0)\n"]);
    same::<CausalContext<String>>("{}", &["{ }\n"]);
    same::<CausalContext<String>>("{a:2+5, b:1}", &[" { a:2+5 , b:1, }\n", "{\r\n\ta:2+5,\r\n\tb:1\r\n}"]);
}

#[track_caller]
fn rejects<T: FromStr<Err = TextError>>(cases: &[(&str, usize, TextMistake)]) {
    for &(text, column, mistake) in cases {
        assert_eq!(text.parse::<T>().err(), Some(TextError { column, mistake }), "{text:.60}");
    }
}

#[test]
pub(crate) fn invalid_values_are_rejected_at_their_column() {
    rejects::<HlcStamp>(&[
        ("", 1, Counter),
        ("+1,2", 1, Counter),
        ("1", 2, Separator),
        ("1,2 3", 5, Trailing),
        ("1,4294967296", 3, LogicalTooLarge),
        ("18446744073709551616,0", 1, TooLarge),
    ]);
    rejects::<LamportStamp<u8>>(&[("7", 2, Separator), ("7@256", 3, InvalidActor)]);
    rejects::<Dot<u8>>(&[("7", 2, Colon), ("7:0", 3, Zero), ("x:1", 1, InvalidActor), ("7:1x", 4, Trailing)]);
    rejects::<DotRange<u8>>(&[("7:3..=2", 7, Backwards), ("7:0..=2", 3, Zero), ("7:1..2", 6, Separator)]);
    rejects::<CausalContext<u8>>(&[
        ("{1:1", 5, Close),
        ("{\"1:1}", 2, Quote),
        ("{\"1\"1}", 5, Colon),
        ("{\"x\":1}", 2, InvalidActor),
        ("{1:0}", 4, Zero),
        ("{1:2+3}", 6, NoGap),
        ("{1:2+9+5}", 8, NoGap),
        ("{1:2+9..=5}", 10, Backwards),
        ("{1:1, 01:2}", 7, Twice),
    ]);
    rejects::<Stamp>(&[
        ("(2, 0)", 2, NotNormal),
        ("((1, 1), 0)", 2, NotNormal),
        ("(1, (0, 1, 2))", 5, NotNormal),
        ("(1, (18446744073709551615, 0, 1))", 31, TooLarge),
        ("(1, 0", 6, Separator),
    ]);
    assert_eq!(VClock::<u8>::parse("{1:1, 01:2}"), Err(TextError { column: 7, mistake: Twice }));
    assert_eq!(VClock::<u8>::parse("{1:1, x:2}"), Err(TextError { column: 7, mistake: InvalidActor }));
}

#[test]
pub(crate) fn parsed_values_stay_within_the_limits() {
    let most = "{1:0+2..=8388609, 2:0+2..=8388609}".parse::<CausalContext<u8>>();
    assert_eq!(most.map(|context| context.total()), Ok(1 << 24));
    rejects::<CausalContext<u8>>(&[("{1:0+2..=8388609, 2:0+2..=8388610}", 23, Limit)]);

    let deep = |depth: usize| format!("({}1{}, 0)", "(".repeat(depth), ", 0)".repeat(depth));
    let depth_max = Limits::default().depth_max;
    assert_eq!(deep(depth_max).parse::<Stamp>().map(|stamp| stamp.depth()), Ok(depth_max));
    rejects::<Stamp>(&[(&deep(depth_max + 1), depth_max + 3, Limit)]);
}

#[test]
fn memory_is_bounded() {
    rejects::<CausalContext<u8>>(&[("{1:0+2..=18446744073709551615}", 6, Limit)]);
    let wide = (0..18).fold("(1, 0)".to_owned(), |half, _| format!("({half}, {half})"));
    assert_eq!(format!("({wide}, 0)").parse::<Stamp>().err().map(|error| error.mistake), Some(Limit));
}
