//! FIFO queues in which each value is put only once: Henzinger, Sezgin and Vafeiadis, *Aspect-oriented
//! linearizability proofs*, CONCUR 2013, §4.
//!
//! There are four kinds of violations. A value is taken without a put before (`VFresh`), or twice
//! (`VRepeat`). Two values are put in one order and taken in the other (`VOrd`); here, values that are never
//! taken come last. A take finds nothing although the queue was never empty (`VWit`). [`Contents`] detects
//! all but the third. For that, this module orders the values one by one. The next is one that no other value
//! must precede.
//!
//! This finds an order if there is one. Puts are ordered by intervals of time, and so are takes. So every
//! cycle of "must be put before" and "must be taken before" can be shortened until it has only two values. A
//! take that finds nothing counts as a value that is put and taken at a single instant. Since the queue may
//! be empty at that instant, it is in no such cycle.

use alloc::{vec, vec::Vec};

use super::contents::{Contents, Instant, OPEN};

/// A value, or a take that found nothing.
#[derive(Clone, Copy, Debug)]
struct Item {
    put: Option<usize>,
    put_span: (Instant, Instant),
    take: Option<usize>,
    take_span: (Instant, Instant),
}

/// Values that are never taken count as taken after all others.
const NEVER: (Instant, Instant) = (OPEN, OPEN);

/// An order of the calls.
pub(crate) fn order(contents: &Contents) -> Option<Vec<usize>> {
    let items = items(contents);
    let puts: Vec<_> = items.iter().map(|item| item.put_span).collect();
    let takes: Vec<_> = items.iter().map(|item| item.take_span).collect();
    let sorted = sort(&puts, &takes)?;
    let mut points = Vec::with_capacity(items.len() * 2);
    let (mut put_at, mut take_at) = (0, 0);
    for (nth, item) in sorted.into_iter().map(|at| items[at]).enumerate() {
        put_at = item.put_span.0.max(put_at);
        points.extend(item.put.map(|call| (put_at, nth, false, call)));
        if let Some(call) = item.take {
            take_at = item.take_span.0.max(take_at).max(put_at);
            points.push((take_at, nth, true, call));
        }
    }
    points.sort_unstable();
    Some(points.into_iter().map(|(.., call)| call).collect())
}

fn items(contents: &Contents) -> Vec<Item> {
    // An open take is optional. It takes its value, unless a value that stays was certainly put before.
    let stays = contents.values.iter().filter(|value| value.take.is_none()).map(|value| value.put_to);
    let first_to_stay = stays.min().unwrap_or(OPEN);
    let value = |value: &super::contents::Value| {
        // It must be taken before a value that is never taken, even if the take returns later.
        let taken = value.take.filter(|take| take.to != OPEN || value.put_from < first_to_stay);
        Item {
            put: Some(value.put),
            put_span: (value.put_from, value.put_to),
            take: taken.map(|take| take.call),
            take_span: taken.map_or(NEVER, |take| (take.from, take.to.min(OPEN - 1))),
        }
    };
    let nothing = |(take, at): &(usize, Instant)| Item {
        put: None,
        put_span: (*at, *at),
        take: Some(*take),
        take_span: (*at, *at),
    };
    contents.values.iter().map(value).chain(contents.empty.iter().map(nothing)).collect()
}

/// Sorts the indexes of two lists of spans. No index comes after one whose span, in either list, begins after
/// its own has ended.
fn sort(puts: &[(Instant, Instant)], takes: &[(Instant, Instant)]) -> Option<Vec<usize>> {
    let mut ready = Vec::new();
    // How many of the two lists allow each value to be next.
    let mut allowed = vec![0_u8; puts.len()];
    let mut is_out = vec![false; puts.len()];
    let mut fronts = [Front::new(puts), Front::new(takes)];
    let mut order = Vec::with_capacity(puts.len());
    while order.len() < puts.len() {
        for front in &mut fronts {
            front.advance(&is_out, |at| {
                allowed[at] += 1;
                if allowed[at] == 2 {
                    ready.push(at);
                }
            });
        }
        let next = ready.pop()?;
        is_out[next] = true;
        order.push(next);
    }
    Some(order)
}

/// Spans sorted by their beginning and by their end, with the positions reached so far.
struct Front<'a> {
    spans: &'a [(Instant, Instant)],
    by_begin: Vec<usize>,
    by_end: Vec<usize>,
    begun: usize,
    ended: usize,
}

impl<'a> Front<'a> {
    fn new(spans: &'a [(Instant, Instant)]) -> Self {
        let (mut by_begin, mut by_end): (Vec<_>, Vec<_>) =
            ((0..spans.len()).collect(), (0..spans.len()).collect());
        by_begin.sort_unstable_by_key(|at| spans[*at].0);
        by_end.sort_unstable_by_key(|at| spans[*at].1);
        Self { spans, by_begin, by_end, begun: 0, ended: 0 }
    }

    /// Reports the spans that begin before all other remaining ones have ended.
    fn advance(&mut self, is_out: &[bool], mut allow: impl FnMut(usize)) {
        while self.by_end.get(self.ended).is_some_and(|at| is_out[*at]) {
            self.ended += 1;
        }
        let Some(end) = self.by_end.get(self.ended).map(|at| self.spans[*at].1) else { return };
        while let Some(at) = self.by_begin.get(self.begun).copied().filter(|at| self.spans[*at].0 <= end) {
            self.begun += 1;
            allow(at);
        }
    }
}
