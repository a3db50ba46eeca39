//! Extra heartbeats: those without a stamp, from a peer whose other heartbeats are numbered.
//!
//! They are not on the sender's schedule, so a model that tracks the schedule must not learn them. They only
//! postpone the suspicion: each counts like the first heartbeat of a peer, and the later deadline applies.

use alloc::{collections::BTreeMap, vec};
use core::hash::{Hash, Hasher};

use super::{config::Config, pause::OwnTime, peers::Peer};
use crate::Model;

/// What the deadlines of a peer are computed from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Basis<S> {
    /// The start of the silence.
    pub(super) last: OwnTime,
    pub(super) stats: S,
}

impl<S: Copy> Basis<S> {
    pub(super) const fn of(peer: &Peer<S>) -> Self {
        Self { last: peer.last, stats: peer.stats }
    }

    /// The instant of the first level.
    fn due<M: Model<Stats = S>>(&self, config: &Config<M>) -> OwnTime {
        let timeout = config.levels.first().map_or(0, |level| config.model.timeout(&self.stats, level));
        self.last.plus(timeout)
    }
}

/// The last heartbeat of each kind from one peer. The [`Peer`] has a copy of the one with the later deadline.
#[derive(Clone, Copy, Debug)]
struct Mixed<S> {
    numbered: Basis<S>,
    extra: Basis<S>,
    /// The highest `Peer::level` since the last numbered heartbeat. An extra one ends the suspicion, but the next
    /// numbered interval still includes the outage.
    level: u8,
}

/// The peers that have extra heartbeats. There are none unless the model tracks the schedule.
#[derive(Clone, Debug)]
pub(super) struct Extras<M: Model> {
    /// The statistics of a peer before its second heartbeat.
    initial_stats: M::Stats,
    /// By the number of the peer.
    peers: BTreeMap<u32, Mixed<M::Stats>>,
}

impl<M: Model> Extras<M> {
    pub(super) fn new(model: &M) -> Self {
        Self { initial_stats: model.start(&mut vec![0; model.slots()]), peers: BTreeMap::new() }
    }

    /// Records an extra heartbeat. If it is the peer's first, `before` is that of its numbered heartbeats.
    pub(super) fn insert(&mut self, number: u32, at: OwnTime, before: Basis<M::Stats>, level: u8) {
        let extra = Basis { last: at, stats: self.initial_stats };
        let mixed = self.peers.entry(number).or_insert(Mixed { numbered: before, extra, level });
        mixed.level = mixed.level.max(level);
        mixed.extra = extra;
    }

    #[inline]
    pub(super) fn level(&self, number: u32) -> u8 {
        self.peers.get(&number).map_or(0, |mixed| mixed.level)
    }

    pub(super) fn remove(&mut self, number: u32) {
        self.peers.remove(&number);
    }

    /// The last numbered heartbeat of a peer that has extra ones.
    #[inline]
    pub(super) fn numbered(&self, number: u32) -> Option<Basis<M::Stats>> {
        self.peers.get(&number).map(|mixed| mixed.numbered)
    }

    /// Call this when a peer has taken a heartbeat. If it has extra ones, it gets the later of its deadlines.
    #[inline]
    pub(super) fn postpone(
        &mut self,
        config: &Config<M>,
        number: u32,
        peer: &mut Peer<M::Stats>,
        is_numbered: bool,
    ) {
        let Some(mixed) = self.peers.get_mut(&number) else { return };
        if is_numbered {
            mixed.numbered = Basis::of(peer);
            mixed.level = 0;
        }

        let is_extra_later = mixed.extra.due(config) > mixed.numbered.due(config);
        let later = if is_extra_later { mixed.extra } else { mixed.numbered };
        peer.last = later.last;
        peer.stats = later.stats;
    }

    pub(super) fn digest(&self, mut hasher: &mut dyn Hasher) {
        for (number, mixed) in &self.peers {
            (number, &mixed.numbered.stats, mixed.level).hash(&mut hasher);
        }
    }
}
