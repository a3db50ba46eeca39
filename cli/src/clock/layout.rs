//! Places the events of an execution in columns and rows.

use std::collections::{BTreeMap, BTreeSet};

use quorate_vclock::shiviz::{Broken, Event, Execution, Message};

/// The maximum number of events in a diagram.
const EVENTS_MAX: usize = 5_000;

/// Each host has a column. Each event has a row below all of its causes.
pub(super) struct Layout<'a> {
    /// The hosts, in the order of the file.
    pub(super) hosts: Vec<&'a str>,
    pub(super) rows: Vec<Row<'a>>,
    /// The messages, whose `from` and `to` are rows.
    pub(super) messages: Vec<Message>,
    /// The invalid clocks, by row.
    pub(super) broken: BTreeMap<usize, Broken>,
}

pub(super) struct Row<'a> {
    pub(super) event: &'a Event,
    /// The column of its host.
    pub(super) column: usize,
}

impl<'a> Layout<'a> {
    pub(super) fn new(execution: &'a Execution) -> Self {
        let depths = execution.depths();
        let mut event_order: Vec<usize> = (0..execution.events.len()).collect();

        // Events of equal depth stay in the order of the file.
        event_order.sort_by_key(|index| depths.get(*index));
        event_order.truncate(EVENTS_MAX);
        let row_of: BTreeMap<usize, usize> =
            event_order.iter().enumerate().map(|(row, index)| (*index, row)).collect();

        let mut columns: BTreeMap<&str, usize> = BTreeMap::new();
        let mut hosts = Vec::new();
        for event in row_of.keys().filter_map(|index| execution.events.get(*index)) {
            columns.entry(&event.host).or_insert_with(|| {
                hosts.push(event.host.as_str());
                hosts.len() - 1
            });
        }

        let row = |index: &usize| {
            let event = execution.events.get(*index)?;
            Some(Row { event, column: *columns.get(event.host.as_str())? })
        };
        let rows = event_order.iter().filter_map(row).collect();

        // Messages and invalid clocks are left out if their events are beyond `EVENTS_MAX`.
        let to_rows =
            |Message { from, to }| Some(Message { from: *row_of.get(&from)?, to: *row_of.get(&to)? });
        let messages = execution.messages().into_iter().filter_map(to_rows).collect();
        let with_row = |broken: Broken| Some((*row_of.get(&broken.event)?, broken));
        let broken = execution.check().into_iter().filter_map(with_row).collect();

        Self { hosts, rows, messages, broken }
    }

    /// The first and the last row of each host.
    pub(super) fn host_row_ranges(&self) -> Vec<(usize, usize)> {
        let mut ranges = vec![None; self.hosts.len()];
        for (index, row) in self.rows.iter().enumerate() {
            let range = &mut ranges[row.column];
            let first = range.map_or(index, |(first, _)| first);
            *range = Some((first, index));
        }
        ranges.into_iter().flatten().collect()
    }

    /// The rows of events that send messages.
    pub(super) fn senders(&self) -> BTreeSet<usize> {
        self.messages.iter().map(|message| message.from).collect()
    }
}
