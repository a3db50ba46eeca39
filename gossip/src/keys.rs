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

impl Gossip {
    pub(crate) fn set(&mut self, now: Time, key: &Bytes, value: Option<&Bytes>) -> Result<(), Refusal> {
        let result = self.write(now, key.clone(), value.cloned());
        if result == Err(Refusal::Full) && self.expire_tombstones(now) {
            return self.write(now, key.clone(), value.cloned());
        }
        result
    }

    fn write(&mut self, now: Time, key: Bytes, value: Option<Bytes>) -> Result<(), Refusal> {
        let at = self.last_version() + 1;
        let entry = Entry { at, key, value };
        let expires = self.tuning.tombstone_ttl.is_some();
        let reserved = if expires { Page::WATERMARK_BYTES_MAX } else { 0 };
        let (bytes, max) = (entry.bytes(), self.capacity_for_entries() - reserved);
        let published = self.published.entry(self.config.id).or_default();
        let old = published.get(&entry.key);
        if old.is_none() && entry.value.is_none() {
            return Ok(()); // no member has this key, so it needs no tombstone
        }
        // A higher version may take another byte. Ignore that, or a full node could not even overwrite a key.
        if old.clone().is_none_or(|old| bytes > Entry { at, ..old }.bytes()) {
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

    fn capacity_for_entries(&self) -> usize {
        self.capacity_for_claims(&Body::Keys {
            node: NodeId(0),
            life: 0,
            after: 0,
            upto: 0,
            entries: Vec::new(),
        })
    }

    fn known_keys(&self, node: NodeId) -> u64 {
        self.published.get(&node).map_or(0, Published::upto)
    }

    /// Requests the missing changes of `node` from `source`, unless a request is already pending.
    pub(crate) fn want_keys(&mut self, now: Time, source: NodeId, node: NodeId, out: &mut OutboxOf<Self>) {
        let lacks =
            self.table.get(node).is_some_and(|row| row.status.is_live() && row.keys > self.known_keys(node));
        if !lacks
            || node == self.config.id
            || source == self.config.id
            || self.key_requests.contains_key(&node)
        {
            return;
        }
        let (after, due) = (self.published.entry(node).or_default().upto(), now + self.config.probe_timeout);
        self.key_requests.insert(node, due);
        self.timers.add(due, Timer::Want(node));
        self.send(source, Body::Want { node, after }, out);
    }

    /// Ends the pending request. If its timer stayed, it would retry the next request and set another timer.
    pub(crate) fn cancel_key_request(&mut self, node: NodeId) {
        if let Some(due) = self.key_requests.remove(&node) {
            self.timers.cancel(due, Timer::Want(node));
        }
    }

    /// The response is overdue, so retry with the publisher or a random member.
    pub(crate) fn on_want_due(&mut self, now: Time, node: NodeId, out: &mut OutboxOf<Self>) {
        self.key_requests.remove(&node);
        let any = self.table.sample(&mut self.rng, 1, Some(node)).first().copied();
        let other = any.filter(|_| self.rng.below(2) == 0).unwrap_or(node);
        self.want_keys(now, other, node, out);
    }

    pub(crate) fn on_want(&mut self, from: NodeId, (node, after): (NodeId, u64), out: &mut OutboxOf<Self>) {
        let Some(life) = self.table.get(node).map(|row| row.version.life) else { return };
        let Some(published) = self.published.get(&node).filter(|published| published.can_serve(after)) else {
            return;
        };
        // A member that is behind the watermark must know how far it has to catch up, or it would delete keys
        // that are on later pages. Any other member may have to pass that on.
        let mut page = published.page_after(after);
        let first = Page::WATERMARK_BYTES_MAX + page.entries.first().map_or(0, Entry::bytes);
        let fits = |claim: &Claim| first + claim.bytes() <= self.capacity_for_entries();
        let mut claim = self.claim_about(node).filter(|_| page.watermark > 0 && node != self.config.id);
        if let Some(claim) = claim.take_if(|claim| page.watermark <= after && !fits(claim)) {
            self.send_claims(from, Body::News, alloc::vec![claim], out);
        }
        let capacity = self.capacity_for_entries().saturating_sub(claim.as_ref().map_or(0, Claim::bytes));
        // An entry that fitted when it was written can exceed the estimate once versions are longer. The
        // estimate has slack for that.
        page.truncate(capacity, usize::from(node == self.config.id));
        let body = Body::Keys { node, life, after: page.after, upto: page.upto, entries: page.encode() };
        match claim {
            Some(claim) => self.send_claims(from, body, alloc::vec![claim], out),
            None => self.send(from, body, out),
        }
    }

    pub(crate) fn on_keys(
        &mut self,
        now: Time,
        from: NodeId,
        (node, life): (NodeId, u32),
        page: Page,
        out: &mut OutboxOf<Self>,
    ) {
        let row = self.table.get(node).filter(|row| row.status.is_live() && row.version.life == life);
        let Some(latest) = row.map(|row| row.keys).filter(|_| node != self.config.id) else { return };
        let Some(published) = self.published.get_mut(&node).filter(|it| it.is_continued_by(&page)) else {
            return;
        };
        let bytes_max = self.config.state_bytes_max.saturating_mul(2);
        let mut notify = |key, value| out.emit(Event::Set { node, key, value });
        if published.merge(page, latest, bytes_max, &mut notify).is_err() {
            self.counters.nonsense += 1;
            return;
        }
        self.cancel_key_request(node);
        self.want_keys(now, from, node, out);
    }
}
