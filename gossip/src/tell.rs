//! Messages for all members, over a tree that every message makes anew: a node divides its part of the members into shares, and hands
//! each share with the message to one member of it. If that one does not confirm the share in time, another one gets it.
//!
//! A node can pass a message on only to those whom it knows. So the members that came last have shares of their own.

use alloc::{vec, vec::Vec};

use bytes::Bytes;
use quorate_machine::{NodeId, OutboxOf, Tag, Time};

use crate::{
    claim::varint,
    event::{Event, Refusal},
    message::Body,
    node::Gossip,
    table::position,
    task::Task,
};

/// How many members have shares of their own. In a group of up to so many others, each member confirms for itself.
const NEWEST_MAX: usize = 64;
/// How many messages may be on their way through this node.
const PASSED_MAX: usize = 4_096;
/// How often a node tries to pass on a part for somebody else, who then asks another node.
const ATTEMPTS_MAX: u32 = 3;
/// Through how many other members the origin retries a share after as many attempts have failed.
const DETOURS: usize = 3;

/// Identifies a broadcast, or a share of one: the message, and the range of members that it is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Errand {
    /// The node that began the broadcast.
    pub origin: NodeId,
    /// In which process.
    pub life: u32,
    /// The number of the message in that process.
    pub number: u64,
    /// The first position on the ring of mixed ids that it is for.
    pub first: u64,
    /// The last one.
    pub last: u64,
}

impl Errand {
    fn contains(&self, position: u64) -> bool {
        (self.first..=self.last).contains(&position)
    }

    fn part(self, first: u64, last: u64) -> Option<Self> {
        (first <= last).then_some(Self { first, last, ..self })
    }

    fn halves(self) -> impl Iterator<Item = Self> {
        let middle = self.first + (self.last - self.first) / 2;
        let upper = middle.checked_add(1).and_then(|begin| self.part(begin, self.last));
        [self.part(self.first, middle), upper].into_iter().flatten()
    }

    /// Cuts out a position, which becomes a part of its own.
    fn cut_out(self, at: u64) -> impl Iterator<Item = Self> {
        let lower = at.checked_sub(1).and_then(|end| self.part(self.first, end.min(self.last)));
        let alone = self.contains(at).then_some(Self { first: at, last: at, ..self });
        let upper = at.checked_add(1).and_then(|begin| self.part(begin.max(self.first), self.last));
        [lower, alone, upper].into_iter().flatten()
    }
}

/// A broadcast that this node passes on, until all shares are confirmed.
#[derive(Clone, Debug, Hash)]
pub(crate) struct Broadcast {
    message: Bytes,
    /// Who waits for the confirmation.
    above: Above,
    /// The shares that are not confirmed yet.
    open: Vec<Errand>,
    attempts: u32,
}

#[derive(Clone, Copy, Debug)]
enum Above {
    Caller(Tag),
    Node(NodeId),
}

impl core::hash::Hash for Above {
    fn hash<H: core::hash::Hasher>(&self, state: &mut H) {
        if let Self::Node(node) = self {
            node.hash(state);
        }
    }
}

/// Which messages of one node have arrived.
#[derive(Clone, Debug, Default, Hash)]
pub(crate) struct Heard {
    life: u32,
    newest: u64,
    /// A bit for each of the numbers below the newest.
    before: u64,
}

impl Heard {
    /// How many messages of one node may be on their way: as many as there are bits.
    const WINDOW: u64 = 64;

    /// Whether this message is a new one.
    fn is_new(&mut self, life: u32, number: u64) -> bool {
        if life != self.life {
            *self = Self { life, newest: number, before: 0 };
            return true;
        }
        let bit = |distance: u64| match distance {
            1..=Self::WINDOW => 1 << (distance - 1),
            _ => 0_u64,
        };
        if number > self.newest {
            let ahead = number - self.newest;
            let before = if ahead < Self::WINDOW { self.before << ahead } else { 0 };
            (self.newest, self.before) = (number, before | bit(ahead));
            return true;
        }
        let bit = bit(self.newest - number);
        let is_new = bit != 0 && self.before & bit == 0;
        self.before |= bit;
        is_new
    }
}

impl Gossip {
    /// Some of the others may not know this node yet, nor it them.
    pub(crate) fn note_newest(&mut self, id: NodeId) {
        if self.newest.len() == NEWEST_MAX {
            self.newest.remove(0);
        }
        self.newest.push(id);
    }

    pub(crate) fn tell(
        &mut self,
        now: Time,
        tag: Tag,
        message: Bytes,
        out: &mut OutboxOf<Self>,
    ) -> Result<(), Refusal> {
        let (origin, life, number) = (self.config.id, self.own().version.life, self.told + 1);
        let errand = Errand { origin, life, number, first: 0, last: u64::MAX };
        let oldest = self.broadcasts.keys().find(|errand| (errand.origin, errand.life) == (origin, life));
        if oldest.is_some_and(|oldest| number - oldest.number >= Heard::WINDOW) {
            return Err(Refusal::Busy);
        }
        let room = self.room_for_claims(&Body::Tell { errand, message: Bytes::new() });
        let max = room.saturating_sub(varint(room as u64) - 1); // an empty message has a length of one byte
        if message.len() > max {
            return Err(Refusal::TooLarge { bytes: message.len(), max });
        }
        self.told = number;
        self.pass_on(now, errand, message, Above::Caller(tag), out);
        Ok(())
    }

    pub(crate) fn on_tell(
        &mut self,
        now: Time,
        from: NodeId,
        errand: Errand,
        message: Bytes,
        out: &mut OutboxOf<Self>,
    ) {
        if errand.first > errand.last {
            self.counters.nonsense += 1;
            return;
        }
        let above = Above::Node(from);
        if let Some(broadcast) = self.broadcasts.get_mut(&errand) {
            broadcast.above = above;
            return;
        }
        // What is not accepted is not confirmed either, so that the sender tries again.
        let Errand { origin, life, number, .. } = errand;
        let is_known =
            self.table.get(origin).is_some_and(|row| row.status.is_live() && row.version.life == life);
        if self.broadcasts.len() >= PASSED_MAX || !is_known {
            return;
        }
        if origin != self.config.id && self.heard.entry(origin).or_default().is_new(life, number) {
            out.emit(Event::Told { from: origin, message: message.clone() });
        }
        self.pass_on(now, errand, message, above, out);
    }

    fn pass_on(&mut self, now: Time, errand: Errand, message: Bytes, above: Above, out: &mut OutboxOf<Self>) {
        let broadcast = Broadcast { message, above, open: self.shares(errand), attempts: 0 };
        self.hand_out(now, errand, broadcast, out);
    }

    /// Divides an errand into sorted shares, without this node: nobody need tell it again.
    fn shares(&self, errand: Errand) -> Vec<Errand> {
        let mut shares: Vec<Errand> = errand.halves().flat_map(Errand::halves).collect();
        for id in self.newest.iter().chain([&self.config.id]) {
            shares = shares.into_iter().flat_map(|share| share.cut_out(position(*id))).collect();
        }
        shares
    }

    /// Hands every open share to one of its members. Those without members are done.
    fn hand_out(&mut self, now: Time, errand: Errand, mut broadcast: Broadcast, out: &mut OutboxOf<Self>) {
        let (fullest, delegates) = self.pick_delegates(&broadcast.open);
        broadcast.open.clear();
        let is_own = matches!(broadcast.above, Above::Caller(_));
        for (share, delegate) in delegates {
            broadcast.open.push(share);
            // If only the link to a member is broken, somebody else can reach it. If most links are, finding that node takes more tries.
            let is_detour = is_own && broadcast.attempts % 2 == 1;
            let count = if broadcast.attempts < ATTEMPTS_MAX { 1 } else { DETOURS };
            let receivers =
                if is_detour { self.table.sample(&mut self.rng, count, None) } else { vec![delegate] };
            for to in receivers {
                self.send(to, Body::Tell { errand: share, message: broadcast.message.clone() }, out);
            }
        }
        if broadcast.open.is_empty() {
            // Nobody but the member itself can confirm that it was told. The teller may know it although this node does not.
            let is_for_other = errand.first == errand.last && errand.first != position(self.config.id);
            if !is_for_other {
                self.confirm_broadcast(errand, broadcast.above, out);
            }
            return;
        }
        broadcast.attempts += 1;
        // The deeper the tree below, the longer the confirmation takes.
        let depth = 2 + fullest.max(1).ilog2() / 2;
        let wait = self.config.probe_timeout.saturating_mul(depth * broadcast.attempts.min(4));
        self.agenda.add(now + wait, Task::Tell(errand));
        self.broadcasts.insert(errand, broadcast);
    }

    /// Smaller shares need fewer messages to arrive, so those that were not confirmed in time are halved.
    pub(crate) fn on_tell_due(&mut self, now: Time, errand: Errand, out: &mut OutboxOf<Self>) {
        let Some(mut broadcast) = self.broadcasts.remove(&errand) else { return };
        if broadcast.attempts < ATTEMPTS_MAX || matches!(broadcast.above, Above::Caller(_)) {
            broadcast.open = broadcast.open.into_iter().flat_map(Errand::halves).collect();
            self.hand_out(now, errand, broadcast, out);
        }
    }

    /// For each share that has live members a random one of them, and how many there are in the fullest.
    fn pick_delegates(&mut self, shares: &[Errand]) -> (u64, Vec<(Errand, NodeId)>) {
        let mut found: Vec<_> = shares.iter().map(|share| (0, *share, NodeId(0))).collect();
        for row in self.table.rows() {
            if row.id == self.config.id || !row.status.is_live() {
                continue;
            }
            let at = position(row.id);
            let nth = found.partition_point(|(_, share, _)| share.last < at);
            if let Some((count, _, delegate)) = found.get_mut(nth).filter(|(_, share, _)| share.contains(at))
            {
                *count += 1;
                if self.rng.below(*count) == 0 {
                    *delegate = row.id;
                }
            }
        }
        let fullest = found.iter().map(|(count, ..)| *count).max().unwrap_or(0);
        let found = found.into_iter().filter(|(count, ..)| *count > 0);
        (fullest, found.map(|(_, share, delegate)| (share, delegate)).collect())
    }

    fn confirm_broadcast(&mut self, errand: Errand, above: Above, out: &mut OutboxOf<Self>) {
        match above {
            Above::Caller(tag) => out.emit(Event::Done { tag }),
            Above::Node(node) => self.send(node, Body::Told(errand), out),
        }
    }

    /// A share is done, and with it all that it includes.
    pub(crate) fn on_told(&mut self, share: Errand, out: &mut OutboxOf<Self>) {
        let of_message =
            Errand { first: 0, last: 0, ..share }..=Errand { first: u64::MAX, last: u64::MAX, ..share };
        let mut done = Vec::new();
        for (errand, broadcast) in self.broadcasts.range_mut(of_message) {
            broadcast.open.retain(|open| open.first < share.first || open.last > share.last);
            if broadcast.open.is_empty() {
                done.push((*errand, broadcast.above));
            }
        }
        for (errand, above) in done {
            self.broadcasts.remove(&errand);
            self.confirm_broadcast(errand, above, out);
        }
    }

    /// Ends all commands to tell something, because this node goes.
    pub(crate) fn end_broadcasts(&mut self, out: &mut OutboxOf<Self>) {
        for broadcast in core::mem::take(&mut self.broadcasts).into_values() {
            if let Above::Caller(tag) = broadcast.above {
                out.emit(Event::Done { tag });
            }
        }
    }
}
