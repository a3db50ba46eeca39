//! The writes and reads of the simulated client, and the checks of their outcomes.

use std::{collections::BTreeMap, sync::LazyLock};

use quorate_raft::{Bytes, Entries, Event, Index, Tag};

use super::model::{State, number_of};

pub(super) const WRITE_BYTES: usize = 500_000;

/// All proposals are slices of this buffer, so a log of gigabytes takes no real memory.
static NUMBERS: LazyLock<Bytes> = LazyLock::new(|| (0..300_000_u64).flat_map(u64::to_le_bytes).collect());

/// What a committed entry has, and the state after it.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
struct Committed {
    write: Option<u64>,
    state: State,
}

#[derive(Default)]
pub(super) struct History {
    /// The position of an entry is its index minus one.
    log: Vec<Committed>,
    pub(super) writes_begun: usize,
    /// The number of each write without an outcome.
    pub(super) open_writes: BTreeMap<Tag, u64>,
    /// The last acknowledged index when each read without an outcome began.
    pub(super) open_reads: BTreeMap<Tag, Index>,
    pub(super) acknowledged: Index,
    pub(super) writes_acknowledged: u64,
    pub(super) writes_rejected: u64,
    pub(super) reads_served: u64,
}

impl History {
    pub(super) fn next_proposal(&mut self) -> Bytes {
        self.writes_begun += 1;
        NUMBERS.slice(self.writes_begun * 8..).slice(..WRITE_BYTES)
    }

    pub(super) fn last_state(&self) -> State {
        self.log.last().map_or_default(|entry| entry.state)
    }

    /// Checks an event of a node whose database has this state after it.
    pub(super) fn check(&mut self, event: &Event, state: State) {
        let write = event.tag().and_then(|tag| self.open_writes.remove(&tag));
        let read = event.tag().and_then(|tag| self.open_reads.remove(&tag));
        match event {
            Event::Committed { first, entries } => self.check_entries(*first, entries),
            Event::Proposed { at, .. } if write.is_some() => {
                assert_eq!(self.entry(at.index).write, write, "an acknowledged write is lost");
                self.acknowledged = self.acknowledged.max(at.index);
                self.writes_acknowledged += 1;
            }
            Event::Readable { .. } => {
                assert!(read.unwrap() <= state.applied, "a read is stale");
                self.reads_served += 1;
            }
            Event::Rejected { .. } if write.is_some() => self.writes_rejected += 1,
            _ => {}
        }
        assert_eq!(state, self.entry(state.applied).state, "a database differs from the log");
    }

    fn check_entries(&mut self, first: Index, entries: &Entries) {
        for (index, entry) in (first.0..).map(Index).zip(entries.iter()) {
            let proposal = entry.payload.data();
            let write = proposal.map(number_of);

            let mut state = self.last_state();
            if index == state.applied.next() {
                state.applied = index;
                if let Some(proposal) = proposal {
                    state.add(proposal);
                }
                self.log.push(Committed { write, state });
            }
            assert_eq!(self.entry(index).write, write, "nodes deliver different entries");
        }
    }

    fn entry(&self, index: Index) -> Committed {
        if index == Index::ZERO {
            return Committed::default();
        }
        self.log[usize::try_from(index.0 - 1).unwrap()]
    }
}
