//! Unordered queues in which each value is put only once.
//!
//! Values affect each other only through takes that found nothing. So each value is put as late as possible
//! and taken as early as possible. Then it is in the queue only when it must be.

use alloc::vec::Vec;

use super::contents::Contents;

/// An order of the calls.
pub(crate) fn order(contents: &Contents) -> Vec<usize> {
    let mut points = Vec::with_capacity(contents.values.len() * 2 + contents.empty.len());
    for value in &contents.values {
        // If the value need not stay, take it right after the put.
        let put_at = value.take.map_or(value.put_to, |take| value.put_to.min(take.from));
        points.push((put_at, false, value.put));
        points.extend(value.take.map(|take| (take.from, true, take.call)));
    }
    points.extend(contents.empty.iter().map(|(take, at)| (*at, false, *take)));
    points.sort_unstable();
    points.into_iter().map(|(.., call)| call).collect()
}
