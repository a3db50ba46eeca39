//! Stacks in which each value is pushed only once, in O(n log n). The rule is that of Abdulla et al.,
//! *Efficient Linearizability Monitoring*, PLDI 2025. The algorithm with this running time is our own.
//!
//! A value is *present* from the end of its push to the beginning of its pop. During that time it is
//! certainly on the stack.
//!
//! 1. A value that is never present is pushed and popped at a single moment. Any moment that both calls allow
//!    will do, and it does not affect other values.
//! 2. At a moment at which no value is present, the stack may be empty. Every value can be pushed and popped
//!    before that moment, or pushed and popped after it. If some order allows this, all orders do, so both
//!    sides are checked on their own. Pops that found nothing are at such moments.
//! 3. If some value is present at each moment from `a` to `b`, the stack is never empty in between, and one
//!    value is at its bottom all that time. Its push can be before `a`, where the first of these pushes
//!    returns, and its pop after `b`, where the last of these pops begins. Any value for which this holds
//!    will do, because a stack does not depend on what is below. The other values are then checked in the
//!    same way.
//!
//! A pop that is open at the end ends after all others. It is optional: it is omitted if a value below it is
//! never popped, and otherwise put at the end.

use alloc::{vec, vec::Vec};
use core::ops::Range;

use super::{
    container::{Contents, EmptyTake, Instant, Interval, OPEN, TimedCall},
    segment_tree::{CoverageTree, MaxTree},
};

/// The beginning of a pop that never happens.
const NEVER: Instant = OPEN - 1;

/// A value that is present for some time.
#[derive(Clone, Copy, Debug)]
struct Element {
    push: TimedCall,
    pop: Option<TimedCall>,
    presence: Interval,
}

/// A step of the recursion of rule 3.
#[derive(Clone, Debug)]
enum Task {
    /// Linearizes the elements in these segments, in each of which some element is present.
    Linearize(Range<usize>),
    /// Pops the element with this index.
    Pop(usize),
    PopNothing(EmptyTake),
}

/// Returns a linearization, if there is one.
pub(crate) fn linearize(contents: &Contents) -> Option<Vec<usize>> {
    // The instant of each call, a sequence number that breaks ties, and the call.
    let mut points: Vec<(Instant, usize, usize)> = Vec::new();
    let mut now = 0;
    let mut emit = |call: usize, earliest: Instant| {
        now = earliest.max(now);
        points.push((now, points.len(), call));
    };

    let mut timeline = Timeline::new(contents);
    let mut tasks = timeline.initial_tasks(&contents.empty_takes);
    while let Some(task) = tasks.pop() {
        match task {
            Task::PopNothing(take) => emit(take.call, take.instant),
            Task::Pop(index) => {
                let element = timeline.elements[index];
                if let Some(pop) = element.pop {
                    emit(pop.call, element.presence.end);
                }
            }
            Task::Linearize(segments) => {
                let bottom = timeline.find_bottom(&segments)?;
                let push = timeline.elements[bottom].push;
                emit(push.call, push.start);
                timeline.remove(bottom);

                tasks.push(Task::Pop(bottom));
                let first_run = tasks.len();
                timeline.for_each_run(segments, |run| tasks.push(Task::Linearize(run)));
                tasks[first_run..].reverse();
            }
        }
    }

    // Rule 1 covers the remaining values.
    for value in &contents.values {
        if let (Some(pop), None) = (value.take, value.presence()) {
            points.push((pop.start, points.len(), value.put.call));
            points.push((pop.start, points.len(), pop.call));
        }
    }

    points.sort_unstable();
    Some(points.into_iter().map(|(.., call)| call).collect())
}

/// The elements that are not linearized yet, and when they are present.
struct Timeline {
    /// All elements, sorted by the start of their presence.
    elements: Vec<Element>,
    /// The instants at which a presence starts or ends, sorted. *Segment* `n` begins at boundary `n`.
    boundaries: Vec<Instant>,
    /// The segments in which each element is present.
    segments_of: Vec<Range<usize>>,
    /// How many remaining elements are present in each segment.
    coverage: CoverageTree,
    /// The elements whose push is not yet known to start before their [run](Self::for_each_run). The earliest
    /// push has the highest score.
    push_candidates: MaxTree,
    /// The other remaining elements. The score is the end of the pop.
    pop_candidates: MaxTree,
}

impl Timeline {
    fn new(contents: &Contents) -> Self {
        let mut elements = Vec::new();
        for value in &contents.values {
            if let Some(Interval { start, end }) = value.presence() {
                elements.push(Element {
                    push: value.put,
                    pop: value.take,
                    presence: Interval { start, end: end.min(NEVER) },
                });
            }
        }
        elements.sort_unstable_by_key(|element| element.presence.start);

        let mut endpoints = Vec::with_capacity(elements.len() * 2);
        for (index, element) in elements.iter().enumerate() {
            endpoints.push((element.presence.start, Endpoint::Start, index));
            endpoints.push((element.presence.end, Endpoint::End, index));
        }
        endpoints.sort_unstable();

        let mut segments_of = vec![0..0; elements.len()];
        for (boundary, &(_, endpoint, index)) in endpoints.iter().enumerate() {
            match endpoint {
                Endpoint::Start => segments_of[index].start = boundary,
                Endpoint::End => segments_of[index].end = boundary,
            }
        }

        let mut coverage = CoverageTree::new(endpoints.len());
        let mut push_candidates = MaxTree::new(elements.len());
        for (index, element) in elements.iter().enumerate() {
            coverage.add(&segments_of[index], 1);
            push_candidates.set(index, OPEN - element.push.start);
        }

        let boundaries = endpoints.into_iter().map(|(instant, ..)| instant).collect();
        let pop_candidates = MaxTree::new(elements.len());
        Self { elements, boundaries, segments_of, coverage, push_candidates, pop_candidates }
    }

    /// Applies rule 2. The task that comes first in time is last in the list.
    fn initial_tasks(&self, empty_takes: &[EmptyTake]) -> Vec<Task> {
        let mut tasks: Vec<_> =
            empty_takes.iter().map(|take| (take.instant, Task::PopNothing(*take))).collect();
        self.for_each_run(0..self.boundaries.len(), |run| {
            tasks.push((self.boundaries[run.start], Task::Linearize(run)));
        });
        tasks.sort_unstable_by_key(|(instant, _)| *instant);
        tasks.into_iter().rev().map(|(_, task)| task).collect()
    }

    /// Visits each *run*, which is a maximal range of segments in each of which a remaining element is
    /// present.
    fn for_each_run(&self, mut segments: Range<usize>, mut visit: impl FnMut(Range<usize>)) {
        while let Some(start) =
            self.coverage.next_covered(segments.start).filter(|start| *start < segments.end)
        {
            let end = self.coverage.next_uncovered(start).unwrap_or(segments.end).min(segments.end);
            visit(start..end);
            segments.start = end;
        }
    }

    /// Finds an element that can be pushed before a run, and popped after it.
    fn find_bottom(&mut self, run: &Range<usize>) -> Option<usize> {
        let first_element_from =
            |boundary: usize| self.segments_of.partition_point(|segments| segments.start < boundary);
        let elements = first_element_from(run.start)..first_element_from(run.end);

        // Runs only become shorter, so a push that is early enough remains so.
        while let Some((_, index)) = self.push_candidates.max_in(&elements) {
            let element = self.elements[index];
            if element.push.start >= self.boundaries[run.start] {
                break;
            }
            self.push_candidates.clear(index);
            self.pop_candidates.set(index, element.pop.map_or(OPEN, |pop| pop.end));
        }

        let (pop_end, index) = self.pop_candidates.max_in(&elements)?;
        (pop_end > self.boundaries[run.end]).then_some(index)
    }

    fn remove(&mut self, index: usize) {
        self.coverage.add(&self.segments_of[index], -1);
        self.push_candidates.clear(index);
        self.pop_candidates.clear(index);
    }
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Endpoint {
    Start,
    End,
}
