//! Key-value metadata. Each node writes only its own keys, and the others fetch the changes that they lack.

use alloc::vec::Vec;

use bytes::Bytes;
use quorate_machine::{NodeId, OutboxOf, Time};

use crate::{
    claim::Claim,
    event::{Event, Refusal},
    message::{Body, Entry},
    node::Gossip,
    published::{Page, Published},
    timer::Timer,
};

/// A pending request for the changes of a publisher.
#[derive(Clone, Copy, Debug)]
pub(crate) struct KeyRequest {
    /// The member that was asked.
    pub(crate) source: NodeId,
    /// When the request is retried.
    due: Time,
}

impl Gossip {
    pub(crate) fn set(&mut self, now: Time, key: &Bytes, value: Option<&Bytes>) -> Result<(), Refusal> {
        let result = self.write(now, key.clone(), value.cloned());
        if result != Err(Refusal::Full) {
            return result;
        }

        let has_freed_space = self.expire_tombstones(now);
        if has_freed_space { self.write(now, key.clone(), value.cloned()) } else { result }
    }

    fn write(&mut self, now: Time, key: Bytes, value: Option<Bytes>) -> Result<(), Refusal> {
        let at = self.last_version() + 1;
        let entry = Entry { at, key, value };
        let expires = self.tuning.tombstone_ttl.is_some();
        let reserved = if expires { Page::WATERMARK_BYTES_MAX } else { 0 };
        let bytes = entry.bytes();
        let max = self.capacity_for_entries() - reserved;

        let published = self.published.entry(self.config.id).or_default();
        let old = published.get(&entry.key);
        if old.is_none() && entry.value.is_none() {
            return Ok(()); // no member has this key, so it needs no tombstone
        }

        // A higher version may take another byte. Ignore that, or a full node could not even overwrite a key.
        let grows = old.clone().is_none_or(|old| bytes > Entry { at, ..old }.bytes());
        if grows {
            if bytes > max {
                return Err(Refusal::TooLarge { bytes, max });
            }
            if published.bytes() + published.growth(&entry) > self.config.state_bytes_max {
                return Err(Refusal::Full);
            }
        }

        if let Some(old) = old {
            self.tombstones.remove(&old.at);
        }
        if expires && entry.value.is_none() {
            self.tombstones.insert(at, now);
        }
        published.write(entry);
        self.announce_keys(now);
        Ok(())
    }

    /// The highest version that this node has used, whether or not it is announced.
    fn last_version(&self) -> u64 {
        self.own().version.number.max(self.known_keys(self.config.id))
    }

    /// Raises this node's version to that of its last write. A higher version also refutes suspicions, so a
    /// node that receives nothing holds it back: no member could fetch its keys anyway.
    pub(crate) fn announce_keys(&mut self, now: Time) {
        let at = self.known_keys(self.config.id);
        if at > self.own().version.number && !self.is_isolated {
            self.update_own_claim(now, at, |own| own.keys = at);
        }
    }

    /// Drops this node's tombstones that have outlived their TTL, and returns whether there were any.
    fn expire_tombstones(&mut self, now: Time) -> bool {
        let Some(ttl) = self.tuning.tombstone_ttl else { return false };
        let expired = self.tombstones.iter().take_while(|(_, deleted)| now.since(**deleted) >= ttl);
        let Some((&watermark, _)) = expired.last() else { return false };

        self.tombstones = self.tombstones.split_off(&(watermark + 1));
        let version = self.last_version();
        let published = self.published.entry(self.config.id).or_default();
        published.expire(watermark, version);
        self.announce_keys(now);
        true
    }

    /// The bytes that a message has left for entries.
    fn capacity_for_entries(&self) -> usize {
        let empty = Body::Keys { node: NodeId(0), life: 0, after: 0, upto: 0, entries: Vec::new() };
        self.capacity_for_claims(&empty)
    }

    /// The version up to which this node has the changes of a publisher.
    fn known_keys(&self, node: NodeId) -> u64 {
        self.published.get(&node).map_or(0, Published::upto)
    }

    /// Requests the missing changes of `node` from `source`, unless a request is already pending.
    pub(crate) fn want_keys(&mut self, now: Time, source: NodeId, node: NodeId, out: &mut OutboxOf<Self>) {
        let Some(row) = self.table.get(node) else { return };
        let lacks = row.status.is_live() && row.keys > self.known_keys(node);
        let involves_self = node == self.config.id || source == self.config.id;
        if !lacks || involves_self || self.key_requests.contains_key(&node) {
            return;
        }

        let published = self.published.entry(node).or_default();
        let after = published.wanted_after(row.keys, self.config.state_bytes_max);
        let due = now + self.config.probe_timeout;
        self.key_requests.insert(node, KeyRequest { source, due });
        self.timers.add(due, Timer::Want(node));
        self.send_without_updates(source, Body::Want { node, after }, out);
    }

    /// Ends the pending request. If its timer stayed, it would retry the next request and set another timer.
    pub(crate) fn cancel_key_request(&mut self, node: NodeId) {
        if let Some(KeyRequest { due, .. }) = self.key_requests.remove(&node) {
            self.timers.cancel(due, Timer::Want(node));
        }
    }

    /// The response is overdue, so retry. Another member may know only the version, whereas the publisher has
    /// the changes. If the publisher itself has not responded, the link to it may be broken.
    pub(crate) fn on_want_due(&mut self, now: Time, node: NodeId, out: &mut OutboxOf<Self>) {
        let request = self.key_requests.remove(&node);
        if request.is_some_and(|request| request.source != node) {
            self.want_keys(now, node, node, out);
            return;
        }

        let source = match self.table.sample(&mut self.rng, 1, Some(node)).first() {
            Some(&other) => {
                let asks_other = self.rng.below(2) == 0;
                if asks_other { other } else { node }
            }
            None => node,
        };
        self.want_keys(now, source, node, out);
    }

    /// Responds with one page of the changes of `node` after the version `after`.
    pub(crate) fn on_want(&mut self, from: NodeId, node: NodeId, after: u64, out: &mut OutboxOf<Self>) {
        let Some(life) = self.table.get(node).map(|row| row.version.life) else { return };
        let Some(published) = self.published.get(&node).filter(|published| published.can_serve(after)) else {
            return;
        };
        let mut page = published.page_after(after);
        let is_own = node == self.config.id;

        // A member that is behind the watermark must know how far it has to catch up, or it would delete keys
        // that are on later pages. Any other member may have to pass that on, and gets the claim separately
        // if it leaves no space for an entry.
        let mut claim = if page.watermark > 0 && !is_own { self.claim_about(node) } else { None };
        let first_bytes = Page::WATERMARK_BYTES_MAX + page.entries.first().map_or(0, Entry::bytes);
        let is_too_long = |claim: &mut Claim| first_bytes + claim.bytes() > self.capacity_for_entries();
        if page.watermark <= after {
            if let Some(claim) = claim.take_if(is_too_long) {
                self.send_claims(from, Body::News, alloc::vec![claim], out);
            }
        }

        // An entry that fitted when it was written can exceed the estimate once versions are longer. The
        // estimate has slack for that.
        let entries_min = usize::from(is_own);
        let capacity = self.capacity_for_entries().saturating_sub(claim.as_ref().map_or(0, Claim::bytes));
        page.truncate(capacity, entries_min);

        let body = Body::Keys { node, life, after: page.after, upto: page.upto, entries: page.encode() };
        match claim {
            Some(claim) => self.send_claims(from, body, alloc::vec![claim], out),
            None => self.send_without_updates(from, body, out),
        }
    }

    /// Merges or searches a page of the changes of `node`, and requests the next one if some are still missing.
    pub(crate) fn on_keys(
        &mut self,
        now: Time,
        from: NodeId,
        node: NodeId,
        life: u32,
        page: Page,
        out: &mut OutboxOf<Self>,
    ) {
        let Some(row) = self.table.get(node) else { return };
        if node == self.config.id || !row.status.is_live() || row.version.life != life {
            return;
        }
        let Some(published) = self.published.get_mut(&node) else { return };

        let bytes_max = self.config.state_bytes_max.saturating_mul(2);
        let mut notify = |key, value| out.emit(Event::Set { node, key, value });
        if published.is_continued_by(&page) {
            let merged = published.merge(&page, row.keys, bytes_max, &mut notify);
            if merged.is_err() && !published.search(page, &mut notify) {
                self.counters.nonsense += 1;
                return;
            }
        } else if !published.search(page, &mut notify) {
            return;
        }

        self.cancel_key_request(node);
        self.want_keys(now, from, node, out);
    }
}
