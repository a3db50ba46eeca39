//! Answers queries from the store.

use bytes::Bytes;

use super::{Slot, Store};
use crate::{
    clock_step::Skip,
    glob,
    query::{Query, Scan, TtlShape},
    reply::Reply,
};

/// The only type of values.
const STRING: &str = "string";

impl Store {
    /// Answers a query. `now_ms` is the caller's wall clock. It affects only a key's remaining TTL, not
    /// whether the key exists.
    pub fn answer(&self, query: &Query, now_ms: u64) -> Reply {
        self.answer_ahead(query, now_ms, 0, Skip::default())
    }

    /// Answers a query while the log's time is `ahead_ms` ahead of the wall clock. A key then expires that
    /// much earlier than the log says. Its TTL does not include the time that the log will skip.
    pub(crate) fn answer_ahead(&self, query: &Query, now_ms: u64, ahead_ms: u64, skip: Skip) -> Reply {
        match query {
            Query::Get { key } => Reply::optional(self.value(key)),
            Query::GetAll { keys } => {
                Reply::Array(keys.iter().map(|key| Reply::optional(self.value(key))).collect())
            }
            Query::Strlen { key } => {
                Reply::count(self.get(&Slot::of(key)).map_or(0, |item| item.value.len()))
            }
            Query::Exists { keys } => {
                Reply::count(keys.iter().filter(|key| self.get(&Slot::of(key)).is_some()).count())
            }
            Query::Type { key } => {
                let exists = self.get(&Slot::of(key)).is_some();
                Reply::Simple(if exists { STRING } else { "none" }.into())
            }
            Query::Ttl { key, shape } => self.ttl(key, *shape, now_ms, ahead_ms, skip),
            Query::Keys { pattern } => self.keys(pattern),
            Query::Scan(scan) => self.scan(scan),
            Query::DbSize => Reply::count(self.items.len()),
            Query::Dump => Reply::Array(self.parts(DUMP_PART_BYTES).into_iter().map(Reply::Bulk).collect()),
        }
    }

    /// Whether the reply to a query may show a key that is live, but would be gone at the log's time `log_ms`.
    pub(crate) fn shows_overdue_key(&self, query: &Query, log_ms: u64) -> bool {
        let is_due = |end_ms: u64| end_ms <= log_ms;
        // Usually no key is due, which saves the lookups.
        if log_ms <= self.log_time_ms || !self.next_end_ms().is_some_and(is_due) {
            return false;
        }

        let is_overdue = |key| self.get(&Slot::of(key)).and_then(|item| item.ends_at_ms).is_some_and(is_due);
        match query {
            Query::Get { key } | Query::Strlen { key } | Query::Type { key } | Query::Ttl { key, .. } => {
                is_overdue(key)
            }
            Query::GetAll { keys } | Query::Exists { keys } => keys.iter().any(is_overdue),
            Query::Keys { .. } | Query::Scan(_) | Query::DbSize => true,
            // A dump has the expiry of each key.
            Query::Dump => false,
        }
    }

    fn value(&self, key: &Bytes) -> Option<Bytes> {
        self.get(&Slot::of(key)).map(|item| item.value.clone())
    }

    fn ttl(&self, key: &Bytes, shape: TtlShape, now_ms: u64, ahead_ms: u64, skip: Skip) -> Reply {
        let Some(item) = self.get(&Slot::of(key)) else { return Reply::Integer(NO_KEY) };
        let Some(at_ms) = item.ends_at_ms else { return Reply::Integer(NO_EXPIRY) };

        let milliseconds = if shape.absolute {
            // The client gets the time of its wall clock.
            at_ms.saturating_sub(ahead_ms)
        } else {
            let log_now_ms = now_ms.saturating_add(ahead_ms).max(self.log_time_ms);
            skip.subtract_from(at_ms.saturating_sub(log_now_ms))
        };
        let rounded_seconds = milliseconds.saturating_add(500) / 1_000;
        Reply::count(if shape.milliseconds { milliseconds } else { rounded_seconds })
    }

    fn keys(&self, pattern: &Bytes) -> Reply {
        let live = self.items.iter().filter(|(_, item)| self.is_live(item));
        let matching = live.filter(|(slot, _)| glob::matches(pattern, &slot.key));
        Reply::Array(matching.map(|(slot, _)| Reply::Bulk(slot.key.clone())).collect())
    }

    /// Returns each key that exists during the whole scan exactly once, because its position is fixed and the
    /// cursor passes every position. Keys with the same cursor are returned together, so the cursor need not
    /// distinguish them.
    fn scan(&self, scan: &Scan) -> Reply {
        let mut found = Vec::new();
        let mut last = None;
        let mut cursor = 0;
        let count = scan.count.min(SCANNED_MAX);

        for (scanned, (slot, item)) in self.items_from(position_of(scan.cursor)).enumerate() {
            let key_cursor = cursor_of(slot.position);
            if scanned >= count && last != Some(key_cursor) {
                cursor = key_cursor;
                break;
            }

            last = Some(key_cursor);
            if self.is_live(item) && scan.matches_key(&slot.key) {
                found.push(Reply::Bulk(slot.key.clone()));
            }
        }

        Reply::Array(vec![Reply::bulk(cursor.to_string()), Reply::Array(found)])
    }
}

/// The cursor that continues with the key at `position`. Clients in JavaScript store cursors in a double, so
/// it has at most 53 bits. 0 would end the scan.
const fn cursor_of(position: u64) -> u64 {
    (position >> CURSOR_SHIFT) + 1
}

/// The first position of a cursor.
const fn position_of(cursor: u64) -> u64 {
    cursor.saturating_sub(1) << CURSOR_SHIFT
}

/// A position has 63 bits, and a cursor 53.
const CURSOR_SHIFT: u32 = 10;
/// The most keys that one SCAN looks at, whatever its COUNT, because all other commands wait for it.
pub(crate) const SCANNED_MAX: usize = 10_000;
/// The reply to TTL for a missing key.
const NO_KEY: i64 = -2;
/// The reply to TTL for a key that does not expire.
const NO_EXPIRY: i64 = -1;
/// The size of a dump's parts.
const DUMP_PART_BYTES: usize = 256 << 10;

impl Scan {
    fn matches_key(&self, key: &[u8]) -> bool {
        self.pattern.as_ref().is_none_or(|pattern| glob::matches(pattern, key))
            && self.type_name.as_ref().is_none_or(|name| name.eq_ignore_ascii_case(STRING.as_bytes()))
    }
}
