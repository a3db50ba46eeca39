//! The peers, indexed by number. The data that every heartbeat needs is in one array, and all ring buffers
//! are in another.

use alloc::{vec, vec::Vec};
use core::hash::{BuildHasher, Hasher};

use hashbrown::HashMap;
use quorate_machine::NodeId;

use super::{check::Check, config::Config, event::Duty, pause::OwnTime};
use crate::{
    Beat, Model, Stamp,
    memory::{DecayStats, WindowStats},
    stamp::{LastHeartbeat, Received},
};

const MICROSECOND: u64 = 1_000;

/// The data that every heartbeat needs. Fits into a cache line with the statistics of a window or a decaying
/// memory.
#[derive(Clone, Copy, Debug)]
pub(super) struct Peer<S> {
    /// The start of the current silence.
    pub(super) last: OwnTime,
    stamp: Stamp,
    /// The instant of the next level, unless there is a heartbeat; [`OwnTime::NEVER`] if there is none.
    pub(super) due: OwnTime,
    /// How many microseconds before `due` its [check](super::check) is; 0 if it awaits none. The coarse unit
    /// keeps the peer within a cache line.
    pub(super) check_lead: u32,
    pub(super) stats: S,
    /// The number of levels that it has reached.
    pub(super) level: u8,
    received: Received,
    /// Whether the last interval was treated as an outage and not learned.
    pub(super) skipped_outage: bool,
    /// `None` if the place is free.
    pub(super) duty: Option<Duty>,
}

const _: () = assert!(size_of::<Peer<WindowStats>>() <= 64 && size_of::<Peer<DecayStats>>() <= 64);

impl<S> Peer<S> {
    /// A peer whose silence starts now.
    pub(super) const fn new(own: OwnTime, stats: S, duty: Option<Duty>) -> Self {
        let stamp = Stamp { generation: 0, sequence: 0 };
        Self {
            last: own,
            stamp,
            due: OwnTime::NEVER,
            check_lead: 0,
            stats,
            level: 0,
            received: Received::Never,
            skipped_outage: false,
            duty,
        }
    }

    /// Records a heartbeat. Returns its kind and the length of the silence before it.
    pub(super) fn on_heartbeat(&mut self, own: OwnTime, stamp: Option<Stamp>) -> (Beat, u64) {
        let mut last_heartbeat =
            LastHeartbeat { last: self.last.0, stamp: self.stamp, received: self.received };
        let received = last_heartbeat.on_heartbeat(quorate_machine::Time::from_nanos(own.0), stamp);

        self.last = OwnTime(last_heartbeat.last);
        self.stamp = last_heartbeat.stamp;
        self.received = last_heartbeat.received;
        received
    }

    /// Sets the instant of its next level, and of the check before the first one. `stall` is in nanoseconds.
    #[inline]
    pub(super) fn schedule<M: Model<Stats = S>>(&mut self, config: &Config<M>, stall: u64) {
        self.due = OwnTime::NEVER;
        self.check_lead = 0;
        if !self.expects_heartbeats() {
            return;
        }

        let Some(level) = config.levels.get(usize::from(self.level)) else { return };
        let timeout = config.model.timeout(&self.stats, level);
        self.due = self.last.plus(timeout);
        if self.level > 0 || self.due == OwnTime::NEVER || config.stall.is_none() {
            return;
        }
        // Without a heartbeat nothing says that the peer is punctual, and a wait within `stall` hides no
        // pause.
        if !self.was_heard() && timeout <= stall {
            return;
        }

        let check = Check::new(&config.model, &self.stats, timeout, stall);
        self.check_lead = u32::try_from((timeout - check.overdue) / MICROSECOND).unwrap_or(u32::MAX);
    }

    pub(super) const fn awaits_check(&self) -> bool {
        self.check_lead > 0
    }

    /// The instant of its check or else of its next level; [`OwnTime::NEVER`] if there is none.
    pub(super) fn timer_at(&self) -> OwnTime {
        OwnTime(self.due.0 - u64::from(self.check_lead) * MICROSECOND)
    }

    /// Its entry for the timer queue, which holds the nanoseconds of an [`OwnTime`].
    pub(super) fn timer(&self) -> Option<u64> {
        (self.due != OwnTime::NEVER).then(|| self.timer_at().0)
    }

    pub(super) fn stamp(&self) -> Option<Stamp> {
        (self.received == Received::Stamped).then_some(self.stamp)
    }

    pub(super) fn was_heard(&self) -> bool {
        self.received != Received::Never
    }

    pub(super) fn expects_heartbeats(&self) -> bool {
        self.duty.is_some_and(Duty::expects_heartbeats)
    }

    pub(super) fn beats(&self) -> bool {
        self.duty.is_some_and(Duty::beats)
    }
}

/// All peers.
#[derive(Clone, Debug)]
pub(super) struct Peers<M: Model> {
    /// By number, like `ids`.
    hot: Vec<Peer<M::Stats>>,
    /// The ring buffers of all peers, one after the other.
    rings: Vec<u32>,
    /// The length of one ring buffer.
    slots: usize,
    ids: Vec<NodeId>,
    numbers: HashMap<NodeId, u32, Mix>,
    /// The free places. The last one is reused first.
    free: Vec<u32>,
}

impl<M: Model> Peers<M> {
    pub(super) fn new(model: &M) -> Self {
        let numbers = HashMap::with_hasher(Mix);
        let slots = model.slots();
        Self { hot: vec![], rings: vec![], slots, ids: vec![], numbers, free: vec![] }
    }

    pub(super) fn reserve(&mut self, peers: usize) {
        self.hot.reserve(peers);
        self.rings.reserve(peers.saturating_mul(self.slots));
        self.ids.reserve(peers);
        self.numbers.reserve(peers);
        self.free.reserve(peers);
    }

    /// The number of peers.
    pub(super) fn len(&self) -> usize {
        self.numbers.len()
    }

    /// The number of places, including free ones.
    pub(super) fn entries(&self) -> usize {
        self.hot.len()
    }

    pub(super) fn number(&self, id: NodeId) -> Option<u32> {
        self.numbers.get(&id).copied()
    }

    pub(super) fn get(&self, number: u32) -> Option<&Peer<M::Stats>> {
        self.hot.get(number as usize)
    }

    pub(super) fn id(&self, number: u32) -> Option<NodeId> {
        self.ids.get(number as usize).copied()
    }

    pub(super) fn get_mut(&mut self, number: u32) -> Option<(&mut Peer<M::Stats>, &mut [u32])> {
        let index = number as usize;
        let peer = self.hot.get_mut(index)?;
        let ring = self.rings.get_mut(index * self.slots..(index + 1) * self.slots)?;
        Some((peer, ring))
    }

    /// Adds a new peer without a duty, and returns its number. A reused place was already cleared when it
    /// became free.
    pub(super) fn insert(&mut self, id: NodeId, model: &M, own: OwnTime) -> Option<u32> {
        let number = match self.free.pop() {
            Some(number) => number,
            None => u32::try_from(self.hot.len()).ok()?,
        };

        let index = number as usize;
        if index == self.hot.len() {
            self.rings.resize(self.rings.len() + self.slots, 0);
            let ring = self.rings.get_mut(index * self.slots..)?;
            self.hot.push(Peer::new(own, model.start(ring), None));
            self.ids.push(id);
            self.free.reserve(self.hot.len());
        } else {
            *self.ids.get_mut(index)? = id;
        }

        self.numbers.insert(id, number);
        Some(number)
    }

    /// Clears the statistics of a peer, but keeps its duty.
    pub(super) fn renew(&mut self, number: u32, model: &M, own: OwnTime) {
        let Some((peer, ring)) = self.get_mut(number) else { return };
        ring.fill(0);
        *peer = Peer::new(own, model.start(ring), peer.duty);
    }

    /// Frees the place of a peer.
    pub(super) fn remove(&mut self, id: NodeId) -> Option<u32> {
        let number = self.numbers.remove(&id)?;
        self.free.push(number);
        Some(number)
    }

    /// All peers with their ring buffers, in the order of their places.
    pub(super) fn iter(&self) -> impl Iterator<Item = (NodeId, &Peer<M::Stats>, &[u32])> {
        let entries = self.hot.iter().zip(&self.ids).enumerate();
        entries.filter(|(_, (peer, _))| peer.duty.is_some()).map(|(index, (peer, id))| {
            let ring = self.rings.get(index * self.slots..(index + 1) * self.slots);
            (*id, peer, ring.unwrap_or(&[]))
        })
    }
}

/// Hashes ids for a table. Only the local caller adds ids to it, so no attacker can cause collisions.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Mix;

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Mixer(u64);

impl BuildHasher for Mix {
    type Hasher = Mixer;

    fn build_hasher(&self) -> Mixer {
        Mixer(0)
    }
}

impl Hasher for Mixer {
    fn write(&mut self, bytes: &[u8]) {
        for byte in bytes {
            self.write_u64(u64::from(*byte));
        }
    }

    /// XOR of both halves of a product with the golden ratio. Every bit of the id affects the lowest and the
    /// highest bits.
    #[expect(clippy::cast_possible_truncation, reason = "the two halves")]
    fn write_u64(&mut self, word: u64) {
        let product = u128::from((self.0 ^ word).wrapping_add(OFFSET)) * u128::from(GOLDEN);
        self.0 = (product >> 64) as u64 ^ product as u64;
    }

    fn finish(&self) -> u64 {
        self.0
    }
}

/// 2⁶⁴ divided by the golden ratio.
const GOLDEN: u64 = 0x9e37_79b9_7f4a_7c15;
/// Keeps small ids from being small factors.
const OFFSET: u64 = 0x7175_6f72_6174_6531;

#[cfg(test)]
mod tests {
    use alloc::collections::BTreeSet;

    use super::*;

    /// Ids that differ in only a few bits, at any position, collide about as often as random ones.
    #[test]
    fn ids_are_spread() {
        for shift in (0..=56).step_by(4) {
            let hashes: Vec<u64> = (0..256_u64).map(|id| Mix.hash_one(NodeId(id << shift))).collect();
            // The table uses the low bits for the bucket and the high bits as a tag. Random hashes would give
            // 162 of 256 and 111 of 128 distinct values.
            let low: BTreeSet<_> = hashes.iter().map(|hash| hash & 0xff).collect();
            let high: BTreeSet<_> = hashes.iter().map(|hash| hash >> 57).collect();
            assert!(low.len() > 130 && high.len() > 85, "shift {shift}: {} and {}", low.len(), high.len());
        }
    }
}
