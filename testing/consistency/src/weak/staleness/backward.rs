//! The search for a k-atomic order. It places the writes from the last to the first.
//!
//! A remaining write can be the last one unless another begins after its end. Then every remaining read that
//! begins after its end must come after it, and is placed there. If such a read returned the value of another
//! write, that write is *required*: it must be among the next `k - 1`. If no write is required, all placed
//! writes are complete with their reads, so the rest does not depend on their order. The search therefore
//! never goes back beyond such a point. With `k = 2`, the required write comes next, so there are choices
//! only at these points.

use alloc::{vec, vec::Vec};
use core::cmp::Reverse;

use super::{Cluster, Instant, dancing_links::DancingLinks};
use crate::index::{IndexVec, index_type, indexes};

index_type! {
    /// A write. The writes are numbered in the order in which they begin.
    struct WriteId;
}

index_type! {
    /// The position of a write in the order in which the writes end.
    struct EndRank;
}

index_type! {
    /// A read. The reads are numbered in the order in which they begin.
    struct ReadId;
}

pub(super) struct BackwardSearch {
    k: usize,
    writes: IndexVec<WriteId, Write>,
    writes_by_end: IndexVec<EndRank, WriteId>,
    reads: IndexVec<ReadId, Read>,

    unplaced_writes: DancingLinks<WriteId>,
    unplaced_writes_by_end: DancingLinks<EndRank>,
    unplaced_reads: DancingLinks<ReadId>,
    /// The writes that are or were required, in the order in which they became so.
    required: Vec<WriteId>,
    counts: Counts,
    /// One more than the largest number of writes that were placed between a read and its write.
    largest_k: usize,

    /// The undo log.
    trail: Vec<Change>,
    frames: Vec<Frame>,
}

#[derive(Clone, Copy, Default)]
struct Counts {
    placed_writes: usize,
    /// How many writes at the beginning of `required` are known to be placed.
    required_and_placed: usize,
    required_and_unplaced: usize,
}

#[derive(Clone, Debug)]
struct Write {
    begin: Instant,
    end: Instant,
    end_rank: EndRank,
    /// The reads that returned its value.
    reads: Vec<ReadId>,
    /// How many writes were placed when it became required.
    required_since: Option<usize>,
    is_placed: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Read {
    begin: Instant,
    write: WriteId,
}

/// An entry of the undo log.
#[derive(Clone, Copy, Debug)]
enum Change {
    PlacedWrite(WriteId),
    PlacedRead(ReadId),
    Required(WriteId),
}

/// A point with a choice between several writes, and the state to which backtracking returns there.
struct Frame {
    /// The untried writes. The next one is last.
    choices: Vec<WriteId>,
    trail_len: usize,
    required_len: usize,
    counts: Counts,
}

impl BackwardSearch {
    /// Returns a lower and an upper bound of the smallest k. The clusters are known not to be 1-atomic.
    pub(super) fn bounds(clusters: &[Cluster], steps: &mut u64) -> (usize, usize) {
        // Without a limit on k, the search never backtracks, and takes one step per write.
        let mut greedy = Self::new(clusters, usize::MAX);
        let mut unlimited_steps = u64::MAX;
        greedy.run(&mut unlimited_steps);
        let at_most = greedy.largest_k.max(2);

        let mut k = lower_bound(clusters).clamp(2, at_most);
        while k < at_most {
            match Self::new(clusters, k).run(steps) {
                Some(true) => return (k, k),
                Some(false) => k += 1,
                None => break,
            }
        }
        (k, at_most)
    }

    fn new(clusters: &[Cluster], k: usize) -> Self {
        let mut sorted: Vec<&Cluster> = clusters.iter().collect();
        sorted.sort_unstable_by_key(|cluster| cluster.begin);

        let mut writes = IndexVec::with_capacity(sorted.len());
        let mut reads = Vec::new();
        for cluster in sorted {
            let write: WriteId = writes.push(Write {
                begin: cluster.begin.unwrap_or(0),
                end: cluster.end,
                end_rank: EndRank(0),
                reads: Vec::new(),
                required_since: None,
                is_placed: false,
            });
            reads.extend(cluster.read_begins.iter().map(|begin| Read { begin: *begin, write }));
        }

        reads.sort_unstable();
        for (id, read) in indexes(reads.len()).zip(&reads) {
            writes[read.write].reads.push(id);
        }

        let mut writes_by_end: Vec<WriteId> = writes.indexes().collect();
        writes_by_end.sort_unstable_by_key(|write| writes[*write].end);
        for (rank, write) in indexes(writes.len()).zip(&writes_by_end) {
            writes[*write].end_rank = rank;
        }

        Self {
            k,
            unplaced_writes: DancingLinks::new(writes.len()),
            unplaced_writes_by_end: DancingLinks::new(writes.len()),
            unplaced_reads: DancingLinks::new(reads.len()),
            writes,
            writes_by_end: writes_by_end.into(),
            reads: reads.into(),
            required: Vec::new(),
            counts: Counts::default(),
            largest_k: 1,
            trail: Vec::new(),
            frames: Vec::new(),
        }
    }

    /// Returns whether there is a k-atomic order, or `None` if the steps did not suffice.
    fn run(&mut self, steps: &mut u64) -> Option<bool> {
        while let Some(last_to_begin) = self.unplaced_writes.last() {
            // No write is required, so the search never backtracks beyond this point.
            if self.counts.required_and_unplaced == 0 {
                self.frames.clear();
                self.trail.clear();
            }

            let choices = self.choices(last_to_begin);
            self.frames.push(Frame {
                choices,
                trail_len: self.trail.len(),
                required_len: self.required.len(),
                counts: self.counts,
            });
            let Some(write) = self.next_choice() else { return Some(false) };

            *steps = steps.checked_sub(1)?;
            self.restore_last_frame();
            self.place_write(write);
        }
        Some(true)
    }

    /// The writes that can be the last of the unplaced ones. The most promising one comes last.
    fn choices(&mut self, last_to_begin: WriteId) -> Vec<WriteId> {
        let last_begin = self.writes[last_to_begin].begin;
        let can_be_last = |write: WriteId| self.writes[write].end > last_begin;

        // If the oldest required write has reached its deadline, it is the only choice.
        while let Some(&oldest) = self.required.get(self.counts.required_and_placed) {
            if self.writes[oldest].is_placed {
                self.counts.required_and_placed += 1;
                continue;
            }

            let deadline = self.writes[oldest].required_since.unwrap_or(0).saturating_add(self.k - 1);
            if deadline > self.counts.placed_writes {
                break;
            }
            let is_in_time = deadline == self.counts.placed_writes && can_be_last(oldest);
            return if is_in_time { vec![oldest] } else { Vec::new() };
        }

        let by_end = &self.unplaced_writes_by_end;
        let last_ends_first = core::iter::successors(by_end.last(), |rank| by_end.previous(*rank));
        let mut choices: Vec<WriteId> = last_ends_first
            .map(|rank| self.writes_by_end[rank])
            .take_while(|write| can_be_last(*write))
            .collect();

        // Prefer the write that has been required for longest, and then the one that begins last.
        choices.sort_unstable_by_key(|write| {
            (Reverse(self.writes[*write].required_since.unwrap_or(usize::MAX)), *write)
        });
        choices
    }

    /// Takes a choice from the latest frame that has one left, and drops the frames above it.
    fn next_choice(&mut self) -> Option<WriteId> {
        loop {
            if let Some(write) = self.frames.last_mut()?.choices.pop() {
                return Some(write);
            }
            self.frames.pop();
        }
    }

    fn restore_last_frame(&mut self) {
        let Some(frame) = self.frames.last() else { return };
        self.counts = frame.counts;
        self.required.truncate(frame.required_len);

        for change in self.trail.drain(frame.trail_len..).rev() {
            match change {
                Change::PlacedWrite(write) => {
                    self.unplaced_writes.restore(write);
                    self.unplaced_writes_by_end.restore(self.writes[write].end_rank);
                    self.writes[write].is_placed = false;
                }
                Change::PlacedRead(read) => self.unplaced_reads.restore(read),
                Change::Required(write) => self.writes[write].required_since = None,
            }
        }
    }

    /// Places a write before all placed ones, and directly after it the reads that must follow it.
    fn place_write(&mut self, id: WriteId) {
        let write = &mut self.writes[id];
        write.is_placed = true;
        self.unplaced_writes.remove(id);
        self.unplaced_writes_by_end.remove(write.end_rank);
        self.trail.push(Change::PlacedWrite(id));

        if let Some(since) = write.required_since {
            self.counts.required_and_unplaced -= 1;
            self.largest_k = self.largest_k.max(self.counts.placed_writes - since + 1);
        }

        for &read in &write.reads {
            if self.unplaced_reads.contains(read) {
                self.unplaced_reads.remove(read);
                self.trail.push(Change::PlacedRead(read));
            }
        }

        let end = write.end;
        while let Some(read) = self.unplaced_reads.last().filter(|read| self.reads[*read].begin > end) {
            self.unplaced_reads.remove(read);
            self.trail.push(Change::PlacedRead(read));
            self.require(self.reads[read].write);
        }
        self.counts.placed_writes += 1;
    }

    fn require(&mut self, write: WriteId) {
        if self.writes[write].required_since.is_none() {
            self.writes[write].required_since = Some(self.counts.placed_writes);
            self.required.push(write);
            self.counts.required_and_unplaced += 1;
            self.trail.push(Change::Required(write));
        }
    }
}

/// A lower bound of k, from the number of writes that lie entirely between a write and a read of its value.
fn lower_bound(clusters: &[Cluster]) -> usize {
    let mut begins: Vec<_> = clusters.iter().filter_map(|cluster| cluster.begin).collect();
    let mut ends: Vec<_> = clusters.iter().map(|cluster| cluster.end).collect();
    begins.sort_unstable();
    ends.sort_unstable();

    let writes_between = |cluster: &Cluster| {
        let last_read = cluster.read_begins.iter().max()?;
        let ended_before_read = ends.partition_point(|end| end < last_read);
        let begun_before_end = begins.partition_point(|begin| *begin < cluster.end);
        Some(ended_before_read.saturating_sub(begun_before_end))
    };
    clusters.iter().filter_map(writes_between).max().unwrap_or(0) + 1
}
