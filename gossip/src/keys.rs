//! What nodes publish: each changes only its own keys, and others fetch the changes that they lack.

use alloc::{collections::BTreeMap, vec::Vec};

use bytes::Bytes;
use quorate_machine::{NodeId, OutboxOf, Time};

use crate::{
    event::{Event, Refusal},
    message::{Body, Entry},
    node::Gossip,
    task::Task,
};

/// The keys and values of one node.
#[derive(Clone, Debug, Default, Hash)]
pub(crate) struct Published {
    /// With the version of the last change. A key that was taken back stays, so that others hear of it.
    entries: BTreeMap<Bytes, (u64, Option<Bytes>)>,
    /// All changes up to this version are known.
    upto: u64,
    bytes: usize,
    /// Whether changes were asked for.
    is_awaited: bool,
}

impl Published {
    fn apply(&mut self, entry: Entry) {
        self.bytes += entry.bytes();
        let Entry { at, key, value } = entry;
        if let Some((at, value)) = self.entries.insert(key.clone(), (at, value)) {
            self.bytes -= Entry { at, key, value }.bytes();
        }
    }

    /// The latest change of a key.
    fn get(&self, key: &Bytes) -> Option<Entry> {
        self.entries.get(key).map(|(at, value)| Entry { at: *at, key: key.clone(), value: value.clone() })
    }

    /// By how many bytes a change would grow the state.
    fn growth(&self, entry: &Entry) -> usize {
        entry.bytes().saturating_sub(self.get(&entry.key).map_or(0, |old| old.bytes()))
    }

    /// The changes after a version, oldest first.
    fn after(&self, after: u64) -> Vec<Entry> {
        let newer = self.entries.iter().filter(|(_, (at, _))| *at > after);
        let mut newer: Vec<Entry> = newer
            .map(|(key, (at, value))| Entry { at: *at, key: key.clone(), value: value.clone() })
            .collect();
        newer.sort_unstable_by_key(|entry| entry.at);
        newer
    }

    /// The values, by key.
    pub(crate) fn values(&self) -> impl Iterator<Item = (&Bytes, &Bytes)> {
        self.entries.iter().filter_map(|(key, (_, value))| Some((key, value.as_ref()?)))
    }
}

impl Gossip {
    pub(crate) fn set(&mut self, now: Time, key: Bytes, value: Option<Bytes>) -> Result<(), Refusal> {
        let at = self.own().version.number + 1;
        let entry = Entry { at, key, value };
        let empty = Body::Keys { node: self.config.id, life: 0, after: 0, upto: 0, entries: Vec::new() };
        let (bytes, max) = (entry.bytes(), self.room_for_claims(&empty));
        let published = self.published.entry(self.config.id).or_default();
        let old = published.get(&entry.key);
        if old.is_none() && entry.value.is_none() {
            return Ok(()); // no member has this key, so it needs no tombstone
        }
        // A higher version may take another byte. That does not count, or a full node could not even overwrite a key.
        if old.is_none_or(|old| bytes > Entry { at, ..old }.bytes()) {
            if bytes > max {
                return Err(Refusal::TooLarge { bytes, max });
            }
            if published.bytes + published.growth(&entry) > self.config.state_bytes_max {
                return Err(Refusal::Full);
            }
        }
        published.apply(entry);
        published.upto = at;
        self.renew(now, at, |own| own.keys = at);
        Ok(())
    }

    fn known_keys(&self, node: NodeId) -> u64 {
        self.published.get(&node).map_or(0, |published| published.upto)
    }

    /// Asks `teller` for the changes that this node lacks, unless it has asked somebody.
    pub(crate) fn want_keys(&mut self, now: Time, teller: NodeId, node: NodeId, out: &mut OutboxOf<Self>) {
        let lacks =
            self.table.get(node).is_some_and(|row| row.status.is_live() && row.keys > self.known_keys(node));
        if !lacks || node == self.config.id || teller == self.config.id {
            return;
        }
        let published = self.published.entry(node).or_default();
        if !core::mem::replace(&mut published.is_awaited, true) {
            let after = published.upto;
            self.agenda.add(now + self.config.probe_timeout, Task::Want(node));
            self.send(teller, Body::Want { node, after }, out);
        }
    }

    /// The answer is overdue, so another node is asked: the one that has published the keys, or any.
    pub(crate) fn on_want_due(&mut self, now: Time, node: NodeId, out: &mut OutboxOf<Self>) {
        let Some(published) = self.published.get_mut(&node) else { return };
        published.is_awaited = false;
        let any = self.table.sample(&mut self.rng, 1, Some(node)).first().copied();
        let other = any.filter(|_| self.rng.below(2) == 0).unwrap_or(node);
        self.want_keys(now, other, node, out);
    }

    pub(crate) fn on_want(&mut self, from: NodeId, (node, after): (NodeId, u64), out: &mut OutboxOf<Self>) {
        let Some(life) = self.table.get(node).map(|row| row.version.life) else { return };
        let Some(published) = self.published.get(&node).filter(|published| published.upto > after) else {
            return;
        };
        let (mut entries, mut upto) = (published.after(after), published.upto);
        let empty = Body::Keys { node, life, after, upto, entries: Vec::new() };
        let mut left = self.room_for_claims(&empty);
        let mut fits = |entry: &Entry| {
            let fits = entry.bytes() <= left;
            left -= entry.bytes().min(left);
            fits
        };
        // An entry that fitted when it was written can exceed the estimate once versions are longer. The estimate has slack for that.
        let fitting =
            entries.iter().take_while(|entry| fits(entry)).count().max(usize::from(node == self.config.id));
        if fitting < entries.len() {
            entries.truncate(fitting);
            upto = entries.last().map_or(after, |entry| entry.at);
        }
        self.send(from, Body::Keys { node, life, after, upto, entries }, out);
    }

    pub(crate) fn on_keys(
        &mut self,
        now: Time,
        from: NodeId,
        (node, life): (NodeId, u32),
        (after, upto, entries): (u64, u64, Vec<Entry>),
        out: &mut OutboxOf<Self>,
    ) {
        let is_current =
            self.table.get(node).is_some_and(|row| row.status.is_live() && row.version.life == life);
        let max = self.config.state_bytes_max;
        let Some(published) = self.published.get_mut(&node).filter(|_| is_current && node != self.config.id)
        else {
            return;
        };
        if after > published.upto || upto <= published.upto {
            return;
        }
        let news = entries.into_iter().filter(|entry| entry.at > published.upto).collect::<Vec<_>>();
        if published.bytes + news.iter().map(|entry| published.growth(entry)).sum::<usize>()
            > max.saturating_mul(2)
        {
            self.counters.nonsense += 1;
            return;
        }
        for entry in news {
            out.emit(Event::Set { node, key: entry.key.clone(), value: entry.value.clone() });
            published.apply(entry);
        }
        (published.upto, published.is_awaited) = (upto, false);
        self.want_keys(now, from, node, out);
    }
}
