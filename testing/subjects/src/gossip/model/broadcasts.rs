//! Broadcasts: each is delivered once and unchanged, and an acknowledgement covers only members that have it.

use core::ops::RangeInclusive;
use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use quorate_gossip::{
    Config, Event,
    message::{Body, BroadcastId},
};
use quorate_machine::{NodeId, Tag, Time};

use super::{
    Check, Members, Step,
    window::{WINDOW, Window},
};

/// A process with this many ranges in flight may ignore further ones.
const RELAYED_MAX: usize = 4_096;
/// Of how many processes with one id a member deduplicates the broadcasts.
const PROCESSES_MAX: usize = 2;

/// The position of an id in the ranges of an [`BroadcastId`]. It is part of the wire format.
const fn position(id: NodeId) -> u64 {
    let mixed = (id.0 ^ (id.0 >> 32)).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    let mixed = (mixed ^ (mixed >> 29)).wrapping_mul(0xd6e8_feb8_6659_fd93);
    mixed ^ (mixed >> 32)
}

/// The same broadcast for all members.
const fn whole(broadcast_id: BroadcastId) -> BroadcastId {
    BroadcastId { first: 0, last: u64::MAX, ..broadcast_id }
}

fn is_origin_up(broadcast_id: BroadcastId, members: &Members) -> bool {
    members.live(broadcast_id.origin).is_some_and(|row| row.version.life == broadcast_id.life)
}

#[derive(Clone, Debug, Default)]
struct Broadcast {
    message: Bytes,
    /// Whether the process has the message, or may discard it as too old.
    is_settled: bool,
    /// The ranges that other nodes have acknowledged.
    acked: Vec<RangeInclusive<u64>>,
}

#[derive(Clone, Debug)]
pub(super) struct Broadcasts {
    /// The latest broadcast of this process.
    latest: BroadcastId,
    open: BTreeMap<Tag, BroadcastId>,
    window: Window,
    /// All broadcasts that the process has seen, by their [`whole`] range.
    seen: BTreeMap<BroadcastId, Broadcast>,
    /// The ranges that it was asked to serve, each with [`Members::admissions`] at the first request.
    requested: BTreeMap<BroadcastId, u64>,
    /// The node that has last asked for each range. An earlier one may have given up.
    requesters: BTreeMap<BroadcastId, NodeId>,
    /// The numbers that it has delivered, by origin and process id.
    delivered: BTreeMap<NodeId, BTreeMap<u32, BTreeSet<u64>>>,
}

impl Broadcasts {
    pub(super) fn new(config: &Config, life: u32) -> Self {
        Self {
            latest: BroadcastId { origin: config.id, life, number: 0, first: 0, last: u64::MAX },
            open: BTreeMap::new(),
            window: Window::new(config.probe_every),
            seen: BTreeMap::new(),
            requested: BTreeMap::new(),
            requesters: BTreeMap::new(),
            delivered: BTreeMap::new(),
        }
    }

    pub(super) fn is_idle(&self) -> bool {
        self.open.is_empty()
    }

    pub(super) fn detect_stall(&mut self, now: Time) {
        self.window.detect_stall(now);
    }

    pub(super) fn is_busy(&self) -> bool {
        self.window.is_full()
    }

    /// Applies an accepted command.
    pub(super) fn begin(&mut self, now: Time, tag: Tag, message: &Bytes, members: &Members) -> Check {
        ensure!(!self.is_busy(), "too many broadcasts are in flight");
        self.latest.number = self.window.begin(now);
        self.open.insert(tag, self.latest);
        self.seen
            .insert(self.latest, Broadcast { message: message.clone(), is_settled: true, acked: Vec::new() });
        self.requested.insert(self.latest, members.admissions());
        Ok(())
    }

    /// Checks the completion of a command. A process that has stopped abandons its broadcasts.
    pub(super) fn end(&mut self, now: Time, tag: Tag, has_stopped: bool, members: &Members) -> Check {
        let Some(broadcast_id) = self.open.remove(&tag) else {
            return Err(format!("{tag:?} is no open command"));
        };
        self.window.end(now, broadcast_id.number);
        if has_stopped { Ok(()) } else { self.check_ack(broadcast_id, members) }
    }

    pub(super) fn on_step(&mut self, step: &Step<'_>, members: &Members) -> Check {
        for id in members.forgotten() {
            self.delivered.remove(id);
        }

        let body = step.received().map(|message| &message.body);
        match body {
            Some(Body::Tell { broadcast_id, message }) if broadcast_id.first <= broadcast_id.last => {
                let is_reported =
                    step.events().any(|event| matches!(event, Event::Told { .. } | Event::Replaced { .. }));
                ensure!(
                    is_reported || !self.is_due(step, *broadcast_id, members),
                    "it ignores a new broadcast"
                );
                self.on_request(*broadcast_id, message, members);
                if let Some(sender) = step.received().and_then(|received| members.row(received.sender.node)) {
                    self.requesters.insert(*broadcast_id, sender.node);
                }
            }
            Some(Body::Told(broadcast_id)) => {
                if let Some(broadcast) = self.seen.get_mut(&whole(*broadcast_id)) {
                    broadcast.acked.push(broadcast_id.first..=broadcast_id.last);
                }
            }
            _ => {}
        }

        for event in step.events() {
            let Event::Told { from, message: delivered } = event else { continue };
            let Some(Body::Tell { broadcast_id, message }) = body else {
                return Err("it invents a broadcast".into());
            };
            ensure!(
                *from == broadcast_id.origin && delivered == message,
                "it changes the origin or the message"
            );
            self.on_delivery(*broadcast_id, members)?;
        }

        for (to, sent) in step.sent() {
            match &sent.body {
                Body::Tell { broadcast_id, message } => {
                    let known = self.seen.get(&whole(*broadcast_id)).map(|broadcast| &broadcast.message);
                    ensure!(known == Some(message), "it sends another message than {known:?}");
                }
                Body::Told(broadcast_id) => {
                    self.check_ack(*broadcast_id, members)?;
                    ensure!(
                        self.requesters.get(broadcast_id) == Some(&to),
                        "{to} was not the last to ask for {broadcast_id:?}"
                    );
                }
                _ => {}
            }
        }
        Ok(())
    }

    /// Whether the process must deliver a broadcast that it has just received.
    fn is_due(&self, step: &Step<'_>, broadcast_id: BroadcastId, members: &Members) -> bool {
        let knows_sender = step.received().is_some_and(|message| members.row(message.sender.node).is_some());
        let may_be_in_flight =
            self.requested.contains_key(&broadcast_id) || self.requested.len() >= RELAYED_MAX;
        if !knows_sender || !is_origin_up(broadcast_id, members) || may_be_in_flight {
            return false;
        }

        let processes = self.delivered.get(&broadcast_id.origin);
        let Some(numbers) = processes.and_then(|processes| processes.get(&broadcast_id.life)) else {
            return true;
        };
        let is_too_old = numbers.last().is_some_and(|newest| *newest > broadcast_id.number + WINDOW);
        !is_too_old && !numbers.contains(&broadcast_id.number)
    }

    fn on_request(&mut self, broadcast_id: BroadcastId, message: &Bytes, members: &Members) {
        self.requested.entry(broadcast_id).or_insert(members.admissions());

        let numbers =
            self.delivered.get(&broadcast_id.origin).and_then(|processes| processes.get(&broadcast_id.life));
        let newest = numbers.and_then(BTreeSet::last).copied().unwrap_or(0);
        let broadcast = self.seen.entry(whole(broadcast_id)).or_default();
        broadcast.message.clone_from(message);
        broadcast.is_settled |= newest > broadcast_id.number + WINDOW;
    }

    fn on_delivery(&mut self, broadcast_id: BroadcastId, members: &Members) -> Check {
        ensure!(is_origin_up(broadcast_id, members), "it delivers a broadcast of a process that is not up");

        let processes = self.delivered.entry(broadcast_id.origin).or_default();
        let is_new = processes.entry(broadcast_id.life).or_default().insert(broadcast_id.number);
        ensure!(is_new || processes.len() > PROCESSES_MAX, "it delivers a broadcast twice");
        self.seen.entry(whole(broadcast_id)).or_default().is_settled = true;
        Ok(())
    }

    /// The process has the message, and an acknowledgement for each member of the range that was up throughout.
    fn check_ack(&self, broadcast_id: BroadcastId, members: &Members) -> Check {
        let Some(&admissions) = self.requested.get(&broadcast_id) else {
            return Err(format!("it acknowledges {broadcast_id:?} without a request"));
        };
        let broadcast = &self.seen[&whole(broadcast_id)];
        ensure!(broadcast.is_settled, "it acknowledges {broadcast_id:?} without delivering it");

        let is_acked = |at: u64| broadcast.acked.iter().any(|range| range.contains(&at));
        if broadcast_id.first == broadcast_id.last {
            let is_own = broadcast_id.first == position(self.latest.origin);
            ensure!(
                is_own || is_acked(broadcast_id.first),
                "it acknowledges {broadcast_id:?} for another node"
            );
            return Ok(());
        }

        for id in members.up_since(admissions) {
            let is_due = (broadcast_id.first..=broadcast_id.last).contains(&position(id));
            ensure!(!is_due || is_acked(position(id)), "it acknowledges {broadcast_id:?}, but {id} has not");
        }
        Ok(())
    }
}
