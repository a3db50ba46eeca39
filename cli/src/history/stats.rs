//! `quorate history stats`: counts the operations of a history and their concurrency.

use std::collections::{BTreeMap, BTreeSet};

use quorate_consistency::format::{Entry, Kind};
use serde::Serialize;

use crate::{problem::LineError, terminal};

/// Statistics of a history.
#[derive(Debug, Default, Serialize)]
pub(super) struct Stats {
    operations: u64,
    returned: u64,
    failed: u64,
    /// Operations without a completion, or whose outcome is unknown.
    pending: u64,
    processes: usize,
    /// The maximum number of concurrent operations. Pending ones stay open.
    open_max: usize,
    /// The maximum number of concurrent operations, without the pending ones.
    concurrent_max: usize,
    keys: usize,
    /// Number of operations of each kind.
    by_operation: BTreeMap<String, u64>,
}

/// The JSON object of a file.
#[derive(Serialize)]
pub(super) struct JsonStats<'a> {
    file: &'a str,
    #[serde(flatten)]
    stats: &'a Stats,
}

impl Stats {
    /// Counts the entries. Fails unless the invocations and completions of each process alternate.
    pub(super) fn of(entries: &[Entry]) -> Result<Self, LineError> {
        let mut stats = Self::default();
        let mut processes = BTreeSet::new();
        let mut keys = BTreeSet::new();
        // For each process, the index of its open invocation.
        let mut open = BTreeMap::new();

        // The change in the number of open operations at each entry, without pending ones.
        let mut deltas = vec![0_i8; entries.len()];
        let mut open_now = 0;
        for (index, entry) in entries.iter().enumerate() {
            let error = |message: &str| LineError { line: entry.line, message: message.to_owned() };
            processes.insert(entry.process);
            keys.extend(&entry.key);
            if entry.kind == Kind::Invoke {
                if open.insert(entry.process, index).is_some() {
                    return Err(error("this process already has an open operation"));
                }
                *stats.by_operation.entry(entry.f.clone()).or_default() += 1;
                stats.operations += 1;
                open_now += 1;
                stats.open_max = stats.open_max.max(open_now);
                continue;
            }

            let Some(invoked_at) = open.remove(&entry.process) else {
                return Err(error("this process has no open operation"));
            };

            match entry.kind {
                Kind::Ok => stats.returned += 1,
                Kind::Fail => stats.failed += 1,
                Kind::Invoke | Kind::Info => continue,
            }

            deltas[invoked_at] = 1;
            deltas[index] = -1;
            open_now -= 1;
        }

        let mut concurrent = 0;
        for delta in deltas {
            concurrent += isize::from(delta);
            stats.concurrent_max = stats.concurrent_max.max(concurrent.unsigned_abs());
        }

        stats.pending = stats.operations - stats.returned - stats.failed;
        stats.processes = processes.len();
        stats.keys = keys.len();
        Ok(stats)
    }

    pub(super) const fn to_json<'a>(&'a self, file: &'a str) -> JsonStats<'a> {
        JsonStats { file, stats: self }
    }

    /// The statistics as text.
    pub(super) fn lines(&self) -> Vec<String> {
        let Self { operations, returned, failed, pending, .. } = self;
        let count = |number: &u64| terminal::format_count(*number);
        let mut kinds: Vec<_> =
            self.by_operation.iter().map(|(f, number)| format!("{} {f}", count(number))).collect();
        if self.keys > 0 {
            kinds.push(format!("on {} keys", self.keys));
        }

        vec![
            format!(
                "operations   {}: {} returned, {} failed, {} pending",
                count(operations),
                count(returned),
                count(failed),
                count(pending)
            ),
            format!("             {}", kinds.join(", ")),
            format!("processes    {}", self.processes),
            format!("concurrent   {}, or {} with pending operations", self.concurrent_max, self.open_max),
        ]
    }
}
