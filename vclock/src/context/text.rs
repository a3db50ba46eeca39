//! Parses the text form of contexts.

use alloc::collections::BTreeMap;
use core::{num::NonZeroU64, str::FromStr};

use super::{CausalContext, Seen};
use crate::{
    error::{TextError, TextMistake},
    text::Scanner,
};

/// The maximum number of events in all ranges of one text. A few characters can describe a range whose bitmap
/// takes gigabytes.
const RANGE_EVENTS_MAX: u64 = 1 << 24;

/// Parses the output of `Display`: `{a:2+5+8..=9, b:0+3}`. Actors may be in any order. One that contains
/// whitespace, commas, braces or quotes is a JSON string. Whitespace around entries and braces is ignored.
///
/// Like deserialization, it rejects duplicate actors, actors without events, and events that are out of
/// order. Ranges may have 2²⁴ events in total, which take about 3 MB; beyond that, memory is proportional to
/// the text.
impl<A: Ord + FromStr> FromStr for CausalContext<A> {
    type Err = TextError;

    fn from_str(text: &str) -> Result<Self, TextError> {
        let mut scanner = Scanner::new(text);
        let mut actors = BTreeMap::new();
        let mut budget = RANGE_EVENTS_MAX;
        scanner.space();
        scanner.expect('{')?;
        scanner.space();

        while !scanner.take('}') {
            if scanner.is_at_end() {
                return Err(scanner.mistake(TextMistake::Close));
            }

            let start = scanner;
            let actor = scanner.actor_of_context()?;
            let seen = events(&mut scanner, &mut budget)?;
            if actors.insert(actor, seen).is_some() {
                return Err(start.mistake(TextMistake::Twice));
            }

            scanner.space();
            if !scanner.is_at_end() && !scanner.starts_with('}') {
                scanner.expect(',')?;
                scanner.space();
            }
        }
        scanner.end(Self { actors: actors.into_iter().collect() })
    }
}

/// The events of one actor: `2+5+8..=9`.
fn events(scanner: &mut Scanner<'_>, budget: &mut u64) -> Result<Seen, TextError> {
    let floor = *scanner;
    let mut latest = scanner.number()?;
    let mut seen = Seen::up_to(latest);
    while scanner.take('+') {
        let start = *scanner;
        let first = NonZeroU64::new(scanner.number()?).filter(|first| first.get() - 1 > latest);
        let first = first.ok_or_else(|| start.mistake(TextMistake::NoGap))?;

        let mut last = first;
        if scanner.starts_with('.') {
            last = scanner.range_end(first)?;
            let left = budget.checked_sub(last.get() - first.get() + 1);
            *budget = left.ok_or_else(|| start.mistake(TextMistake::Limit))?;
        }

        seen.insert_above(first, last);
        latest = last.get();
    }

    if seen.is_empty() { Err(floor.mistake(TextMistake::Zero)) } else { Ok(seen) }
}
