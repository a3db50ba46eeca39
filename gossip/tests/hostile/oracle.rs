//! The invariants of one process's events, and the marks of rare situations.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use quorate_gossip::{Event, Message, NodeId, Tag, Why, message::Body};

use super::Marks;

pub(super) const READS_AHEAD: &str = "a member has read ahead at its memory limit";
pub(super) const RESYNCS: &str = "a member is sent keys from an expiry onwards";
pub(super) const BACKLOG: &str = "more than 64 broadcasts wait for a member";

/// What the events have said about a process of another node.
#[derive(Default)]
pub(super) struct View {
    pub(super) life: u32,
    pub(super) is_up: bool,
    pub(super) values: BTreeMap<Bytes, Bytes>,
    /// The last value of each key, even if it is no longer visible.
    latest: BTreeMap<Bytes, Bytes>,
    deleted_values: BTreeSet<Bytes>,
    /// The version in the last request for keys.
    wanted_after: u64,
}

pub(super) struct Broadcast {
    pub(super) message: Bytes,
    /// The members that the sender has known throughout, with their process ids.
    pub(super) receivers: BTreeMap<NodeId, u32>,
}

#[derive(Default)]
pub(super) struct Oracle {
    pub(super) views: BTreeMap<NodeId, View>,
    pub(super) received: BTreeSet<Bytes>,
    /// The commands that have no outcome yet.
    pub(super) open: BTreeMap<Tag, Option<Broadcast>>,
}

impl Oracle {
    /// Checks an event, and returns the broadcast that it completes, if any.
    pub(super) fn on_event(&mut self, event: &Event, has_ttl: bool) -> Option<Broadcast> {
        match event {
            Event::Up(member) => {
                let view = self.views.entry(member.id).or_default();
                assert!(!view.is_up, "{} is up twice", member.id);
                if view.life != member.life {
                    *view = View { life: member.life, ..View::default() };
                }
                view.is_up = true;
            }
            Event::Gone { id, why } => {
                let view = self.live_view(*id);
                view.is_up = false;
                view.values.clear();
                view.wanted_after = 0;
                if *why == Why::Restarted {
                    *view = View::default();
                }
                for broadcast in self.open.values_mut().flatten() {
                    broadcast.receivers.remove(id);
                }
            }
            Event::Set { node, key, value } => self.live_view(*node).set(key, value.as_ref(), has_ttl),
            Event::Told { from, message } => {
                let life = self.live_view(*from).life;
                assert!(message.starts_with(&life.to_be_bytes()), "a broadcast of a process that is not up");
                assert!(self.received.insert(message.clone()), "a broadcast of {from} arrives twice");
            }
            Event::Done { tag } => return self.open.remove(tag).expect("a command has one outcome"),
            Event::Refused { tag, .. } => assert!(self.open.remove(tag).is_some(), "a second outcome"),
            _ => {}
        }
        None
    }

    fn live_view(&mut self, id: NodeId) -> &mut View {
        self.views.get_mut(&id).filter(|view| view.is_up).expect("an event is about a member that is up")
    }

    pub(super) fn on_send(&mut self, message: &Message, marks: &mut Marks) {
        if let Body::Keys { after, entries, .. } = &message.body
            && entries.first().is_some_and(|watermark| watermark.at == *after)
        {
            marks.insert(RESYNCS);
        }

        // Only the end of a search for changes that free memory makes a member ask for earlier versions.
        let Body::Want { node, after } = message.body else { return };
        let Some(view) = self.views.get_mut(&node) else { return };
        if after < view.wanted_after {
            marks.insert(READS_AHEAD);
        }
        view.wanted_after = after;
    }
}

impl View {
    fn set(&mut self, key: &Bytes, value: Option<&Bytes>, has_ttl: bool) {
        let Some(value) = value else {
            self.deleted_values.extend(self.values.remove(key));
            return;
        };

        // An empty value has neither a process id nor a serial number.
        if value.is_empty() {
            self.deleted_values.extend(self.values.insert(key.clone(), Bytes::new()));
            return;
        }

        assert!(value.starts_with(&self.life.to_be_bytes()), "{key:?} has a value of another process");
        let previous = self.latest.insert(key.clone(), value.clone());
        assert!(previous.as_ref() <= Some(value), "{key:?} has an overwritten value again");

        // After a missed expiry, a key that still exists can be reported as deleted. So with a TTL, only the final
        // comparison finds a deleted value that has returned.
        assert!(has_ttl || !self.deleted_values.contains(value), "{key:?} has a deleted value again");
        self.values.insert(key.clone(), value.clone());
    }
}
