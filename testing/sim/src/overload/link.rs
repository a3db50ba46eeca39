//! One direction between two nodes, on any [`Transport`].
//!
//! [`Transport::Streams`] is processor sharing, computed with a virtual time as in fair queueing. With n open
//! streams, the virtual time advances at 1/n of the real rate. A stream is complete when the virtual time has
//! advanced by as much as the stream would take alone.

use std::{collections::BTreeMap, time::Duration};

use quorate_machine::{Chance, NodeId, Rng, Time};

use super::{Scenario, Transport};

/// The size of the send queue in `quorate-host`. A message that does not fit is lost.
const QUEUE_BYTES: usize = 32 << 20;
/// The share of messages that arrive twice on [`Transport::Lossy`].
const DUPLICATES: Chance = Chance::ppm(10_000);

struct Packet<M> {
    /// What it occupies of the send queue.
    bytes: usize,
    /// `None` if it uses the link, but is lost.
    message: Option<M>,
}

pub(super) struct Link<M> {
    pub(super) from: NodeId,
    pub(super) to: NodeId,
    /// The rate and the delays of this link.
    pub(super) scenario: Scenario,
    rng: Rng,
    /// When the send queue becomes empty. With streams, it is the real time that `virtual_time` corresponds
    /// to.
    free_at: Time,
    /// The transmission time that a stream would have received if it had always been open.
    virtual_time: Duration,
    /// The open streams, by the virtual time at which each is complete, and by sequence number.
    streams: BTreeMap<(Duration, u64), Packet<M>>,
    /// The packets that have left the sender, by their time of arrival and sequence number.
    arrivals: BTreeMap<(Time, u64), Packet<M>>,
    /// Keeps the order of packets with equal times.
    sequence: u64,
    /// The bytes that were sent and have not arrived yet.
    queued_bytes: usize,
    /// The highest value of `queued_bytes` so far.
    pub(super) queued_bytes_max: usize,
    /// All that was sent, including what was lost.
    pub(super) bytes_sent: usize,
    /// The next time at which a packet arrives or a stream is complete.
    deadline: Time,
}

impl<M: Clone> Link<M> {
    pub(super) fn new(from: NodeId, to: NodeId, scenario: Scenario) -> Self {
        Self {
            from,
            to,
            scenario,
            rng: Rng::new(scenario.seed).fork(2).fork(from.0).fork(to.0),
            free_at: Time::ZERO,
            virtual_time: Duration::ZERO,
            streams: BTreeMap::new(),
            arrivals: BTreeMap::new(),
            sequence: 0,
            queued_bytes: 0,
            queued_bytes_max: 0,
            bytes_sent: 0,
            deadline: Time::MAX,
        }
    }

    /// When to call [`receive`](Self::receive) next.
    pub(super) const fn deadline(&self) -> Time {
        self.deadline
    }

    /// A message that is `None` takes its time on the link, but never arrives.
    pub(super) fn send(&mut self, now: Time, bytes: usize, message: Option<M>) {
        self.bytes_sent += bytes;
        if self.queued_bytes + bytes > QUEUE_BYTES {
            return;
        }
        self.serve(now);

        let packet = Packet { bytes, message };
        let transmission_time = self.scenario.time_for(bytes);
        self.queued_bytes += bytes;
        self.queued_bytes_max = self.queued_bytes_max.max(self.queued_bytes);
        if self.scenario.transport == Transport::Streams {
            self.sequence += 1;
            self.streams.insert((self.virtual_time + transmission_time, self.sequence), packet);
        } else {
            self.free_at += transmission_time;
            self.depart(packet);
        }

        self.update_deadline();
    }

    /// Takes a message that has arrived by now.
    pub(super) fn receive(&mut self, now: Time) -> Option<M> {
        self.serve(now);

        let mut message = None;
        if self.next_arrival() <= now {
            let (_, packet) = self.arrivals.pop_first()?;
            self.queued_bytes -= packet.bytes;
            message = packet.message;
        }
        self.update_deadline();
        message
    }

    pub(super) fn stall(&mut self, now: Time, duration: Duration) {
        self.serve(now);
        self.free_at += duration;
        self.update_deadline();
    }

    fn update_deadline(&mut self) {
        self.deadline = self.next_arrival().min(self.next_completion());
    }

    fn next_arrival(&self) -> Time {
        self.arrivals.first_key_value().map_or(Time::MAX, |((at, _), _)| *at)
    }

    /// The real time at which the next stream is complete, if no other one opens.
    fn next_completion(&self) -> Time {
        let Some(((end, _), _)) = self.streams.first_key_value() else { return Time::MAX };
        self.free_at + end.saturating_sub(self.virtual_time) * self.streams.len() as u32
    }

    /// Shares the time until `now` equally among the open streams.
    fn serve(&mut self, now: Time) {
        while self.next_completion() <= now {
            self.free_at = self.next_completion();
            let Some(((end, _), packet)) = self.streams.pop_first() else { break };
            self.virtual_time = end;
            self.depart(packet);
        }

        if !self.streams.is_empty() {
            self.virtual_time += now.since(self.free_at) / self.streams.len() as u32;
        }
        self.free_at = self.free_at.max(now);
    }

    /// Sends off a packet whose last byte leaves at `free_at`. A lossy link may lose or duplicate it.
    fn depart(&mut self, mut packet: Packet<M>) {
        if self.scenario.transport == Transport::Lossy {
            if self.rng.chance(self.scenario.loss) {
                packet.message = None;
            } else if self.rng.chance(DUPLICATES) {
                self.schedule_arrival(Packet { bytes: 0, message: packet.message.clone() });
            }
        }
        self.schedule_arrival(packet);
    }

    fn schedule_arrival(&mut self, packet: Packet<M>) {
        let jitter = match self.scenario.transport {
            Transport::Ordered | Transport::Streams => Duration::ZERO,
            Transport::Jitter | Transport::Lossy => self.rng.span(Duration::ZERO..self.scenario.jitter),
        };
        let arrival = self.free_at + self.scenario.round_trip / 2 + jitter;

        self.sequence += 1;
        self.arrivals.insert((arrival, self.sequence), packet);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The numbers of the messages in the order of their arrival, and the time of the last one.
    fn transmit(transport: Transport, sizes: &[usize]) -> (Vec<usize>, Time) {
        let scenario = Scenario { transport, ..Scenario::lan(8.0, 0) };
        let mut link = Link::new(NodeId(0), NodeId(1), scenario);
        for (nth, bytes) in sizes.iter().enumerate() {
            link.send(Time::ZERO, *bytes, Some(nth));
        }

        let mut arrived = Vec::new();
        let mut now = Time::ZERO;
        while link.deadline() < Time::MAX {
            now = link.deadline();
            arrived.extend(link.receive(now));
        }
        (arrived, now)
    }

    #[test]
    fn small_streams_overtake_large_ones_at_the_same_total_rate() {
        let sizes = [500_000, 1_000, 250_000];
        let end = Time::ZERO + Duration::from_millis(752);
        assert_eq!(transmit(Transport::Ordered, &sizes), (vec![0, 1, 2], end));
        assert_eq!(transmit(Transport::Streams, &sizes), (vec![1, 2, 0], end));
    }

    #[test]
    fn jitter_reorders_messages_and_loses_none() {
        let (mut arrived, _) = transmit(Transport::Jitter, &[10; 1_000]);
        assert!(!arrived.is_sorted());

        arrived.sort_unstable();
        assert!(arrived.into_iter().eq(0..1_000));
    }

    #[test]
    fn a_lossy_link_loses_and_duplicates_messages() {
        let (mut arrived, _) = transmit(Transport::Lossy, &[10; 1_000]);
        let with_duplicates = arrived.len();
        arrived.sort_unstable();
        arrived.dedup();

        assert!(arrived.len() < with_duplicates);
        assert!((970..1_000).contains(&arrived.len()), "{}", arrived.len());
    }
}
