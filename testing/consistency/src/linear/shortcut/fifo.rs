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

use super::container::{Contents, Interval, OPEN};

/// A value, or a take that found nothing.
#[derive(Clone, Copy, Debug)]
struct Item {
    /// The call that puts the value.
    put: Option<usize>,
    put_interval: Interval,
    /// The call that takes it.
    take: Option<usize>,
    take_interval: Interval,
}

/// Values that are never taken count as taken after all others.
const NEVER: Interval = Interval { start: OPEN, end: OPEN };

/// Returns a linearization, if there is one.
pub(crate) fn linearize(contents: &Contents) -> Option<Vec<usize>> {
    let items = items(contents);
    let queue_order = sort_topologically(&items)?;

    // Each call takes effect as early as its interval and the earlier items allow. At the same instant, the
    // calls have the order of their items, and a put precedes its take. So a point is
    // `(instant, rank, is_take, call)`.
    let mut points = Vec::with_capacity(items.len() * 2);
    let mut put_instant = 0;
    let mut take_instant = 0;
    for (rank, item) in queue_order.into_iter().map(|index| items[index]).enumerate() {
        put_instant = item.put_interval.start.max(put_instant);
        if let Some(call) = item.put {
            points.push((put_instant, rank, false, call));
        }
        if let Some(call) = item.take {
            take_instant = item.take_interval.start.max(take_instant).max(put_instant);
            points.push((take_instant, rank, true, call));
        }
    }

    points.sort_unstable();
    Some(points.into_iter().map(|(.., call)| call).collect())
}

fn items(contents: &Contents) -> Vec<Item> {
    // A value that is never taken blocks all values behind it.
    let untaken = contents.values.iter().filter(|value| value.take.is_none());
    let blocked_from = untaken.map(|value| value.put.end).min().unwrap_or(OPEN);

    let mut items = Vec::with_capacity(contents.values.len() + contents.empty_takes.len());
    for value in &contents.values {
        // An open take is optional. It takes its value, unless that value is certainly blocked.
        let take = value.take.filter(|take| take.end != OPEN || value.put.start < blocked_from);
        items.push(Item {
            put: Some(value.put.call),
            put_interval: Interval { start: value.put.start, end: value.put.end },
            take: take.map(|take| take.call),
            // Even an open take ends before `NEVER`.
            take_interval: take
                .map_or(NEVER, |take| Interval { start: take.start, end: take.end.min(OPEN - 1) }),
        });
    }
    for take in &contents.empty_takes {
        let interval = Interval { start: take.instant, end: take.instant };
        items.push(Item {
            put: None,
            put_interval: interval,
            take: Some(take.call),
            take_interval: interval,
        });
    }
    items
}

/// Sorts the indexes of the items so that the order respects the real-time order of the puts, and that of
/// the takes. Returns `None` if the two contradict each other.
fn sort_topologically(items: &[Item]) -> Option<Vec<usize>> {
    let mut interval_orders = [
        IntervalOrder::new(items.iter().map(|item| item.put_interval).collect()),
        IntervalOrder::new(items.iter().map(|item| item.take_interval).collect()),
    ];
    // An item is ready when it is minimal in both orders.
    // `minimal_in` counts these orders for each item.
    let mut minimal_in = vec![0_u8; items.len()];
    let mut ready = Vec::new();

    let mut is_sorted = vec![false; items.len()];
    let mut sorted = Vec::with_capacity(items.len());
    while sorted.len() < items.len() {
        for order in &mut interval_orders {
            order.for_each_new_minimum(&is_sorted, |item| {
                minimal_in[item] += 1;
                if minimal_in[item] == 2 {
                    ready.push(item);
                }
            });
        }

        let next = ready.pop()?;
        is_sorted[next] = true;
        sorted.push(next);
    }
    Some(sorted)
}

/// The partial order in which an interval precedes those that start after its end.
struct IntervalOrder {
    intervals: Vec<Interval>,
    by_start: Vec<usize>,
    by_end: Vec<usize>,
    /// How many of `by_start` have been reported as minimal.
    reported_count: usize,
    /// How many of `by_end` are known to be removed.
    removed_count: usize,
}

impl IntervalOrder {
    fn new(intervals: Vec<Interval>) -> Self {
        let mut by_start: Vec<usize> = (0..intervals.len()).collect();
        let mut by_end = by_start.clone();
        by_start.sort_unstable_by_key(|index| intervals[*index].start);
        by_end.sort_unstable_by_key(|index| intervals[*index].end);
        Self { intervals, by_start, by_end, reported_count: 0, removed_count: 0 }
    }

    /// Reports each interval once, as soon as no remaining interval precedes it.
    fn for_each_new_minimum(&mut self, is_removed: &[bool], mut report: impl FnMut(usize)) {
        while self.by_end.get(self.removed_count).is_some_and(|index| is_removed[*index]) {
            self.removed_count += 1;
        }
        let Some(first_to_end) = self.by_end.get(self.removed_count) else { return };
        let earliest_end = self.intervals[*first_to_end].end;

        while let Some(&index) = self.by_start.get(self.reported_count) {
            if self.intervals[index].start > earliest_end {
                break;
            }
            self.reported_count += 1;
            report(index);
        }
    }
}
