//! Sends heartbeats in batches that are spread over the interval. Each peer keeps its offset.

use alloc::{collections::BTreeSet, vec::Vec};
use core::hash::{Hash, Hasher};

use hashbrown::HashSet;
use quorate_machine::{NodeId, OutboxOf, Time};

use super::{message::Message, peers::Mix, state::Monitor};
use crate::{Model, Stamp};

/// The highest phase. If it is done, no slot of this round is left.
const END_OF_ROUND: u32 = u32::MAX;

/// The schedule of heartbeats.
///
/// Peers are assigned to slots by their number, `batch` peers to each. The times of the slots are 0, ½, ¼, ¾,
/// ⅛ … of a round (van der Corput's sequence). So any number of slots is spread evenly, and no slot moves
/// when another is added; otherwise a peer would suspect this node because its heartbeats shift. The number
/// of the round is the sequence number of its heartbeats.
#[derive(Clone, Debug)]
pub(super) struct Schedule {
    interval: u64,
    batch: u32,
    /// The number of peers in each slot that get heartbeats.
    slots: Vec<u32>,
    /// The start of the current round.
    round_start: Time,
    round: u64,
    /// The peers that have been sent this round's heartbeat. One that is forgotten and watched again can move to
    /// a later slot, and must not get the same stamp twice.
    recipients: HashSet<NodeId, Mix>,
    /// The phase of the last slot of this round that has been handled, or [`END_OF_ROUND`].
    done: Option<u32>,
    next: Option<Next>,
}

/// The slot that is due next. Earlier slots compare as less.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Next {
    is_of_next_round: bool,
    /// Its time, in units of 2⁻³² of a round: the number of the slot with its bits reversed.
    phase: u32,
}

impl Next {
    const fn this_round(phase: u32) -> Self {
        Self { is_of_next_round: false, phase }
    }

    const fn next_round(phase: u32) -> Self {
        Self { is_of_next_round: true, phase }
    }
}

impl Schedule {
    pub(super) fn new(interval: u64, batch: usize) -> Self {
        Self {
            interval,
            batch: u32::try_from(batch).unwrap_or(u32::MAX),
            slots: Vec::new(),
            round_start: Time::ZERO,
            round: 0,
            recipients: HashSet::with_hasher(Mix),
            done: None,
            next: None,
        }
    }

    /// Allocates memory for this number of peers.
    pub(super) fn reserve(&mut self, peers: usize) {
        self.slots.reserve(peers / self.batch as usize + 1);
        self.recipients.reserve(peers);
    }

    pub(super) const fn round(&self) -> u64 {
        self.round
    }

    /// Hashes the position within the round, without absolute times.
    pub(super) fn digest(&self, mut hasher: &mut dyn Hasher) {
        (self.round, self.done, self.next, &self.slots).hash(&mut hasher);

        let sorted: BTreeSet<&NodeId> = self.recipients.iter().collect();
        sorted.hash(&mut hasher);
    }

    /// Adds a peer that gets heartbeats.
    pub(super) fn add(&mut self, now: Time, number: u32) {
        // A round has at most one recipient for each number, so sending allocates nothing.
        let numbers = number as usize + 1;
        self.recipients.reserve(numbers.saturating_sub(self.recipients.len()));

        let slot = number / self.batch;
        let index = slot as usize;
        if self.slots.len() <= index {
            self.slots.resize(index + 1, 0);
        }
        let Some(peers) = self.slots.get_mut(index) else { return };
        *peers += 1;
        if *peers > 1 {
            return;
        }

        let phase = slot.reverse_bits();
        if self.next.is_none() {
            self.begin(now);
            return;
        }

        self.roll(now);
        // If the time of the new slot has passed in this round, it is first due in the next one.
        let is_over = self.done.is_some_and(|done| phase <= done) || self.at(Next::this_round(phase)) < now;
        let added = Next { is_of_next_round: is_over, phase };
        self.next = self.next.map(|next| next.min(added));
    }

    /// Starts the next round if this one is over and has no slot left, so that the times of all slots are
    /// unambiguous.
    fn roll(&mut self, now: Time) {
        let Some(Next { is_of_next_round: true, phase }) = self.next else { return };
        let round_start = self.round_start.as_nanos().saturating_add(self.interval);
        if round_start <= now.as_nanos() {
            self.round_start = Time::from_nanos(round_start);
            self.done = None;
            self.advance_round();
            self.next = Some(Next::this_round(phase));
        }
    }

    /// Starts a round now.
    fn begin(&mut self, now: Time) {
        self.round_start = now;
        self.done = None;
        self.advance_round();
        self.next = self.next_slot();
    }

    fn advance_round(&mut self) {
        self.round = self.round.saturating_add(1);
        self.recipients.clear();
    }

    /// Removes a peer that gets no more heartbeats.
    pub(super) fn remove(&mut self, number: u32) {
        let slot = number / self.batch;
        let Some(peers) = self.slots.get_mut(slot as usize) else { return };
        *peers = peers.saturating_sub(1);
        if *peers > 0 {
            return;
        }

        // No slot of this round comes before the one that was next.
        let Some(next) = self.next else { return };
        if next.phase == slot.reverse_bits() {
            self.done = Some(if next.is_of_next_round { END_OF_ROUND } else { next.phase });
            self.next = self.next_slot();
        }
    }

    /// The time of the next batch.
    pub(super) fn deadline(&self) -> Option<Time> {
        self.next.map(|next| self.at(next))
    }

    fn at(&self, next: Next) -> Time {
        let mut round_start = self.round_start.as_nanos();
        if next.is_of_next_round {
            round_start = round_start.saturating_add(self.interval);
        }
        let offset = (u128::from(self.interval) * u128::from(next.phase)) >> u32::BITS;
        Time::from_nanos(round_start.saturating_add(u64::try_from(offset).unwrap_or(u64::MAX)))
    }

    /// Takes the slot that is due.
    fn take(&mut self, now: Time) -> Option<u32> {
        let at = self.deadline().filter(|at| *at <= now)?;
        let Next { is_of_next_round, phase } = self.next?;

        let late = now.as_nanos().saturating_sub(at.as_nanos());
        let round_start = self.round_start.as_nanos().saturating_add(self.skipped(late));
        self.round_start = Time::from_nanos(round_start);
        if is_of_next_round {
            self.round_start = Time::from_nanos(round_start.saturating_add(self.interval));
            self.advance_round();
        }

        self.done = Some(phase);
        self.next = self.next_slot();
        Some(phase.reverse_bits())
    }

    /// The time by which the schedule moves if its next slot is this late. Rounds that were missed completely
    /// are skipped, because their heartbeats would be redundant. Every slot is then due exactly once.
    ///
    /// For that, the next slot must remain late by less than an interval, or it would be due twice. It must
    /// also remain late by at least the time from the first slot to the last, or that one would not be due.
    /// The schedule moves by whole intervals if that satisfies both. For example, four slots in a second span
    /// 0.75 s. If the next is 3.9 s late, the schedule moves by 3 s. If it is 3.1 s late, it moves by 2.35 s.
    fn skipped(&self, late: u64) -> u64 {
        if late < self.interval {
            return 0;
        }

        let first_to_last_slot = self.interval - (self.interval >> self.phase_bits());
        let remaining_delay = (late % self.interval).max(first_to_last_slot);
        late - remaining_delay
    }

    /// The phases of all slots differ only in this number of their highest bits.
    fn phase_bits(&self) -> u32 {
        self.slots.len().next_power_of_two().trailing_zeros()
    }

    /// The next slot after `done` that has any peers.
    fn next_slot(&self) -> Option<Next> {
        let is_used =
            |phase: &u32| self.slots.get(phase.reverse_bits() as usize).is_some_and(|peers| *peers > 0);

        let bits = self.phase_bits();
        let shift = u32::BITS - bits;
        let phases = |from: u32| (from..1 << bits).map(move |nth| nth.checked_shl(shift).unwrap_or(0));
        let slots_over = self.done.map_or(0, |done| done.checked_shr(shift).unwrap_or(0) + 1);

        if let Some(phase) = phases(slots_over).find(is_used) {
            return Some(Next::this_round(phase));
        }
        phases(0).find(is_used).map(Next::next_round)
    }
}

impl<M: Model> Monitor<M> {
    /// Starts to send heartbeats, now that the generation is durable.
    pub(super) fn start_heartbeats(&mut self, now: Time) {
        if let Some(beats) = &mut self.beats {
            beats.begin(now);
        }
    }

    /// Sends the heartbeats that are due, at most one to each peer. That is one batch, unless the wake is
    /// late. Returns whether it was the turn of any peer.
    pub(super) fn beat(&mut self, now: Time, out: &mut OutboxOf<Self>) -> bool {
        if !self.may_send() {
            return false;
        }
        let Some(beats) = &mut self.beats else { return false };

        let mut was_any_due = false;
        for _ in 0..beats.slots.len() {
            let Some(slot) = beats.take(now) else { break };
            let stamp = Stamp { generation: self.generation, sequence: beats.round() };
            let first = slot.saturating_mul(beats.batch);
            for number in first..first.saturating_add(beats.batch) {
                let Some(peer) = self.peers.get(number) else { break };
                if !peer.beats() {
                    continue;
                }
                let Some(to) = self.peers.id(number) else { continue };
                was_any_due = true;

                let is_first = beats.recipients.insert(to);
                if is_first {
                    out.send(to, Message::Heartbeat(stamp));
                    self.counts.sent += 1;
                }
            }
        }
        was_any_due
    }
}
