//! The search for changes that free memory.
//!
//! A page has only the latest change of each key. So a member that lags can collect large values whose
//! smaller replacements are all on later pages, until the next page exceeds its memory limit. It then reads
//! ahead, takes only the changes that free memory, and continues where it had stopped.

use bytes::Bytes;

use super::{Notify, Page, Published};
use crate::message::Entry;

/// The progress of a search. It is all zero unless a page has exceeded the memory limit.
#[derive(Clone, Copy, Debug, Default, Hash)]
pub(super) struct Search {
    /// The version up to which the pages have been searched.
    upto: u64,
    /// The bytes merged since the search began. It may have passed their replacements.
    merged_bytes: usize,
}

impl Search {
    /// Notes that the changes up to `upto` were merged. The next search starts from there if this one is
    /// overtaken, or may have missed much. To start again after each page would be too costly if the
    /// publisher's keys really are too large.
    pub(super) fn note_merge(&mut self, entries: &[Entry], upto: u64, bytes_max: usize) {
        self.merged_bytes += entries.iter().map(Entry::bytes).sum::<usize>();
        if self.upto <= upto || self.merged_bytes > bytes_max / 4 {
            *self = Self::default();
        }
    }
}

impl Published {
    /// The version after which to request changes. A search ends at the `latest` change, or once the entries
    /// are within the publisher's own limit.
    pub(in crate::keys) const fn wanted_after(&self, latest: u64, state_bytes_max: usize) -> u64 {
        let is_searching = self.upto < self.search.upto && self.search.upto < latest;
        if is_searching && self.bytes > state_bytes_max { self.search.upto } else { self.upto }
    }

    /// Whether a page goes beyond those that were merged or searched, and leaves no gap.
    pub(super) fn can_search(&self, page: &Page) -> bool {
        let searched = self.search.upto.max(self.upto);
        page.after <= searched && page.upto > searched
    }

    /// Takes the changes that free memory from a page that cannot be merged.
    pub(super) fn search(&mut self, page: Page, notify: Notify<'_>) {
        self.search.upto = page.upto;
        for entry in page.entries {
            if !self.frees_memory(&entry) || !self.is_new(&entry) {
                continue;
            }
            if self.is_visible() {
                notify(entry.key.clone(), entry.value.clone());
            }
            self.insert(entry);
        }
    }

    /// Whether a change deletes a known value, or replaces it by a shorter one.
    fn frees_memory(&self, entry: &Entry) -> bool {
        let Some(known) = self.entries.get(&entry.key) else { return false };
        entry.value.as_ref().map(Bytes::len) < known.value.as_ref().map(Bytes::len)
    }
}
