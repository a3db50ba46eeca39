//! Fuzzes the binary, text and log formats of clocks.

use core::fmt::Debug;

use quorate_vclock::{
    CausalContext, DenseClock, DotRange, HlcStamp, LamportStamp, Siblings, VClock,
    delivery::CausalMessage,
    itc::{self, Stamp},
    shiviz::{Execution, Log, write_event},
    wire::{Actor, Limits, Wire},
};

/// Decodes arbitrary bytes as a clock. They are either rejected with an existing offset, or are the canonical
/// encoding of a value that the API can produce. The first byte selects the type.
pub fn decode(data: &[u8]) {
    let Some((kind, bytes)) = data.split_first() else { return };
    match kind % 13 {
        0 => check_clock::<u8>(bytes),
        1 => check_clock::<u64>(bytes),
        2 => check_clock::<String>(bytes),
        3 => check_clock::<[u8; 16]>(bytes),
        4 => check_clock::<(u32, u16)>(bytes),
        5 => check_context(bytes),
        6 => drop(check_round_trip::<Siblings<u64, Vec<u8>>>(bytes)),
        7 => drop(check_round_trip::<CausalMessage<Vec<u8>, String>>(bytes)),
        8 => drop(check_round_trip::<DotRange<u16>>(bytes)),
        9 => drop(check_round_trip::<HlcStamp>(bytes)),
        10 => drop(check_round_trip::<LamportStamp<u64>>(bytes)),
        11 => drop(check_round_trip::<DenseClock<5>>(bytes)),
        _ => check_stamp(bytes),
    }
}

fn check_round_trip<T: Wire + Debug>(bytes: &[u8]) -> Option<T> {
    match T::decode(bytes, &Limits::default()) {
        Ok(value) => {
            assert_eq!(value.to_bytes(), bytes, "{value:?}");
            assert_eq!(value.encoded_len(), bytes.len(), "{value:?}");
            Some(value)
        }
        Err(error) => {
            assert!(error.offset <= bytes.len(), "{error}");
            assert!(!error.to_string().is_empty());
            None
        }
    }
}

fn check_clock<A: Actor + Clone + Debug>(bytes: &[u8]) {
    let Some(clock) = check_round_trip::<VClock<A>>(bytes) else { return };
    let rebuilt: VClock<A> = clock.clone().into_iter().collect();
    assert_eq!(rebuilt, clock);
    let mut merged = clock.clone();
    merged.merge(&VClock::new());
    merged.merge(&clock);
    assert_eq!(merged, clock);
    assert_eq!(clock.diff(&VClock::new()).map(|range| u128::from(range.len())).sum::<u128>(), clock.total());
}

fn check_context(bytes: &[u8]) {
    let Some(context) = check_round_trip::<CausalContext<u16>>(bytes) else { return };
    let mut rebuilt = CausalContext::new();
    for range in context.ranges() {
        if rebuilt.insert_range(range.cloned()).is_err() {
            return; // longer than a single insertion may be
        }
    }

    assert_eq!(rebuilt, context);
    assert_eq!(context.ranges().map(|range| u128::from(range.len())).sum::<u128>(), context.total());

    let mut floor = CausalContext::from(context.floor());
    assert_eq!(floor.diff(&context).count(), 0);

    floor.union(&context);
    assert_eq!(floor, context);
}

fn check_stamp(bytes: &[u8]) {
    let Ok(stamp) = Stamp::decode(bytes, itc::Limits::default()) else { return };
    assert_eq!(stamp.encode(), bytes);
    if let Ok((left, right)) = stamp.clone().fork() {
        assert_eq!(left.join(right).ok(), Some(stamp));
    }
}

/// Parses arbitrary text as a log and as a clock. An error names an existing line or column. An accepted log
/// can be checked, explained and drawn, and its events round-trip.
pub fn shiviz(data: &[u8]) {
    let Ok(text) = core::str::from_utf8(data) else { return };
    match text.parse::<VClock<String>>() {
        Ok(clock) => assert_eq!(clock.to_string().parse().as_ref(), Ok(&clock)),
        Err(error) => assert!((1..=text.chars().count() + 1).contains(&error.column), "{error}"),
    }

    match text.parse::<Log>() {
        Ok(log) => {
            for execution in &log.executions {
                check_execution(execution, text);
            }
        }
        Err(error) => assert!((1..=text.lines().count().max(1)).contains(&error.line), "{error}"),
    }
}

fn check_execution(execution: &Execution, text: &str) {
    let events = &execution.events;
    let lines = text.lines().count();
    assert!(!events.is_empty());
    assert!(events.iter().all(|event| (1..=lines).contains(&event.line)));

    let broken = execution.check();
    assert!(broken.iter().all(|broken| events[broken.event].line == broken.line));

    let messages = execution.messages();
    let depths = execution.depths();
    assert_eq!(depths.len(), events.len());

    for message in messages {
        assert_ne!(events[message.from].host, events[message.to].host);
        assert!(!broken.is_empty() || depths[message.from] < depths[message.to]);
    }

    // If an event's own clock does not count it, the written log has no entry for it.
    if events.iter().any(|event| event.number() == 0) {
        return;
    }

    let mut log = String::new();
    for event in events {
        write_event(&mut log, &event.host, &event.clock, &event.text).expect("its host was in a log");
    }

    let reparsed: Log = log.parse().unwrap_or_else(|error| panic!("{error} in {log:?}"));
    assert_eq!(reparsed.executions.len(), 1, "{log:?}");

    let is_line_break = |char: char| char.is_control() || matches!(char, '\u{2028}' | '\u{2029}');
    for (event, reparsed) in events.iter().zip(&reparsed.executions[0].events) {
        assert_eq!(&event.host, &reparsed.host, "{log:?}");
        assert_eq!(&event.clock, &reparsed.clock, "{log:?}");
        assert_eq!(event.text.replace(is_line_break, " ").trim(), reparsed.text.trim(), "{log:?}");
    }
    assert_eq!(events.len(), reparsed.executions[0].events.len(), "{log:?}");
}
