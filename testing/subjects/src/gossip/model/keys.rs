//! Keys: a process's own ones are its accepted commands, and those of its members are the fold of its events.

use core::time::Duration;
use std::collections::BTreeMap;

use bytes::Bytes;
use quorate_gossip::{Command, Config, Event, Gossip, Message, message::Body};
use quorate_machine::{Input, NodeId, Time};

use super::{Check, Members, Step};

/// The most bytes that an entry takes besides its key and value, with the versions that tests reach.
const ENTRY_OVERHEAD_MAX: usize = 10;
/// The fewest such bytes: the version, the length of the key, and whether there is a value.
const ENTRY_OVERHEAD_MIN: usize = 3;

type Values = BTreeMap<Bytes, Bytes>;

/// A repeated deletion renews a tombstone, unless that has already expired.
#[derive(Clone, Debug)]
struct Tombstone {
    first_deleted_at: Time,
    last_deleted_at: Time,
}

#[derive(Clone, Debug)]
pub(super) struct Keys {
    id: NodeId,
    bytes_max: usize,
    tombstone_ttl: Option<Duration>,
    own: Values,
    tombstones: BTreeMap<Bytes, Tombstone>,
    others: BTreeMap<NodeId, Values>,
}

fn bytes(values: &Values, overhead: usize) -> usize {
    values.iter().map(|(key, value)| key.len() + value.len() + overhead).sum()
}

impl Keys {
    pub(super) const fn new(config: &Config, tombstone_ttl: Option<Duration>) -> Self {
        Self {
            id: config.id,
            bytes_max: config.state_bytes_max,
            tombstone_ttl,
            own: Values::new(),
            tombstones: BTreeMap::new(),
            others: BTreeMap::new(),
        }
    }

    /// Whether a write is neither a deletion, nor a value that is no longer than the one it replaces.
    pub(super) fn grows(&self, key: &Bytes, value: Option<&Bytes>) -> bool {
        value.map(Bytes::len) > self.own.get(key).map(Bytes::len)
    }

    /// Whether the values after this write, and the tombstones within their TTL, can exceed the limit.
    pub(super) fn may_be_full(&self, now: Time, key: &Bytes, value: &Bytes) -> bool {
        let mut values = self.own.clone();
        values.insert(key.clone(), value.clone());

        let mut total = bytes(&values, ENTRY_OVERHEAD_MAX);
        for (deleted, tombstone) in &self.tombstones {
            if deleted != key && self.is_within_ttl(now, tombstone.last_deleted_at) {
                total += deleted.len() + ENTRY_OVERHEAD_MAX;
            }
        }
        total > self.bytes_max
    }

    fn is_within_ttl(&self, now: Time, deleted_at: Time) -> bool {
        self.tombstone_ttl.is_none_or(|ttl| now.since(deleted_at) < ttl)
    }

    /// Applies an accepted command.
    pub(super) fn write(&mut self, now: Time, key: &Bytes, value: Option<&Bytes>) -> Check {
        if let Some(value) = value {
            self.tombstones.remove(key);
            self.own.insert(key.clone(), value.clone());
        } else if self.own.contains_key(key) || self.tombstones.contains_key(key) {
            self.own.remove(key);
            let new = Tombstone { first_deleted_at: now, last_deleted_at: now };
            self.tombstones.entry(key.clone()).or_insert(new).last_deleted_at = now;
        }

        let mut total = bytes(&self.own, ENTRY_OVERHEAD_MIN);
        for (deleted, tombstone) in &self.tombstones {
            if self.is_within_ttl(now, tombstone.first_deleted_at) {
                total += deleted.len() + ENTRY_OVERHEAD_MIN;
            }
        }
        ensure!(total <= self.bytes_max, "it publishes {total} bytes");
        Ok(())
    }

    pub(super) fn on_step(&mut self, step: &Step<'_>, members: &Members) -> Check {
        for event in step.events() {
            match event {
                Event::Gone { id, .. } => {
                    self.others.remove(id);
                }
                Event::Set { node, key, value } => {
                    ensure!(
                        has_page_of(step, *node, members),
                        "it has no page of the process of {node} that is up"
                    );
                    let values = self.others.entry(*node).or_default();
                    match value {
                        Some(value) => values.insert(key.clone(), value.clone()),
                        None => values.remove(key),
                    };
                }
                _ => {}
            }
        }
        Ok(())
    }

    pub(super) fn compare(&self, gossip: &Gossip, id: NodeId) -> Check {
        if id == self.id {
            ensure!(gossip.published(id).eq(&self.own), "its keys differ from its accepted commands");
        } else if let Some(values) = self.others.get(&id) {
            ensure!(gossip.published(id).eq(values), "the keys of {id} differ from the events");
            ensure!(bytes(values, 0) <= 2 * self.bytes_max, "it holds too many bytes for {id}");
        } else {
            ensure!(gossip.published(id).next().is_none(), "no event has reported the keys of {id}");
        }
        Ok(())
    }

    /// Looks up each key that the step's command or page names. Those include the deleted and the hidden ones.
    pub(super) fn compare_lookups(&self, step: &Step<'_>, gossip: &Gossip) -> Check {
        if let Input::Submit { command: Command::Set { key, .. }, .. } = step.input {
            self.compare_lookup(gossip, self.id, key)?;
        }
        if let Some(Message { body: Body::Keys { node, entries, .. }, .. }) = step.received() {
            for entry in entries {
                self.compare_lookup(gossip, *node, &entry.key)?;
            }
        }
        Ok(())
    }

    fn compare_lookup(&self, gossip: &Gossip, id: NodeId, key: &Bytes) -> Check {
        let values = if id == self.id { Some(&self.own) } else { self.others.get(&id) };
        let expected = values.and_then(|values| values.get(key));
        ensure!(gossip.published_value(id, key) == expected, "`published_value` differs for {key:?} of {id}");
        Ok(())
    }
}

fn has_page_of(step: &Step<'_>, id: NodeId, members: &Members) -> bool {
    let Some(&Body::Keys { node, life, .. }) = step.received().map(|message| &message.body) else {
        return false;
    };
    node == id && members.live(id).is_some_and(|row| row.version.life == life)
}
