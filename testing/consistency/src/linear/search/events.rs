//! The invocations and returns of one key's calls, in the order of the history.

use alloc::{vec, vec::Vec};

use crate::index::index_type;

index_type! {
    /// A call on one key. The calls are numbered in the order of their invocations.
    pub(super) struct CallId;
}

index_type! {
    /// A return on one key. Its number is the number of earlier returns.
    pub(super) struct ReturnId;
}

/// The positions of a call's invocation and return among all events of the history.
#[derive(Clone, Copy, Debug)]
pub(super) struct Span {
    pub(super) invoked: usize,
    /// This is `None` for a pending call.
    pub(super) returned: Option<usize>,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Event {
    Invoke(CallId),
    Return(CallId),
}

/// The events of the calls with these spans, in their order.
pub(super) fn sorted_events(spans: &[Span]) -> Vec<Event> {
    let mut events_with_times = Vec::with_capacity(spans.len() * 2);
    for (call, span) in (0..).map(CallId).zip(spans) {
        events_with_times.push((span.invoked, Event::Invoke(call)));
        if let Some(returned) = span.returned {
            events_with_times.push((returned, Event::Return(call)));
        }
    }

    let times = events_with_times.iter().map(|(time, _)| *time);
    let (Some(first), Some(last)) = (times.clone().min(), times.max()) else { return Vec::new() };
    let is_sparse = last - first >= events_with_times.len() * 4;
    if is_sparse {
        events_with_times.sort_unstable_by_key(|(time, _)| *time);
        return events_with_times.into_iter().map(|(_, event)| event).collect();
    }

    // If the history has few keys, there are few gaps between the times, and a table is faster than sorting.
    let mut by_time = vec![None; last - first + 1];
    for (time, event) in events_with_times {
        by_time[time - first] = Some(event);
    }
    let mut events = Vec::with_capacity(spans.len() * 2);
    events.extend(by_time.into_iter().flatten());
    events
}
