//! Unordered queues in which each value is put only once.
//!
//! Values affect each other only through takes that found nothing. So each value is put as late as possible
//! and taken as early as possible. Then it is in the queue only when it must be.

use alloc::vec::Vec;

use super::container::Contents;

/// Returns a linearization. [`Contents`] has already ruled out all violations.
pub(crate) fn linearize(contents: &Contents) -> Vec<usize> {
    // The instant of each call, whether it must follow a put at the same instant, and the call.
    let mut points = Vec::with_capacity(contents.values.len() * 2 + contents.empty_takes.len());
    for value in &contents.values {
        if let Some(take) = value.take {
            points.push((value.put.end.min(take.start), false, value.put.call));
            points.push((take.start, true, take.call));
        } else {
            points.push((value.put.end, false, value.put.call));
        }
    }
    for take in &contents.empty_takes {
        points.push((take.instant, false, take.call));
    }

    points.sort_unstable();
    points.into_iter().map(|(.., call)| call).collect()
}
