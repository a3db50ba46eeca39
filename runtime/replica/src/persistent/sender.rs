//! The sending end of snapshot streams: lets the applier read ahead, sends what followers allow, and keeps it
//! until it is acknowledged.
//!
//! A stream has only committed entries, so it continues if its sender no longer leads.

use alloc::{
    collections::{BTreeMap, VecDeque},
    vec::Vec,
};
use core::time::Duration;

use bytes::Bytes;
use quorate_machine::{NodeId, Time};
use quorate_raft::Index;

use super::{
    Task,
    message::StreamMessage,
    pacing::{Pacing, WINDOW_CHUNKS},
    task::Effects,
};
use crate::Config;

/// After how many stream timeouts a follower that responds, but accepts nothing, counts as stalled.
const STALLED_TIMEOUTS: u32 = 10;

#[derive(Clone, Debug)]
pub(super) struct Sender {
    timeout: Duration,
    chunk_bytes_max: u64,
    /// The initial pacing of a new stream.
    pacing: Pacing,
    /// At most one stream for each follower.
    streams: BTreeMap<NodeId, Outgoing>,
    opened: u64,
}

/// The fields of [`StreamMessage::Open`] or [`StreamMessage::Resume`].
#[derive(Clone, Copy)]
pub(super) struct Open {
    pub(super) request: u64,
    pub(super) applied: Option<Index>,
}

/// The fields of [`StreamMessage::Pull`].
#[derive(Clone, Copy)]
pub(super) struct Pull {
    pub(super) next: u64,
    pub(super) until: u64,
    pub(super) attempt: u64,
    pub(super) is_probe: bool,
}

#[derive(Clone, Debug)]
struct Outgoing {
    request: u64,
    id: u64,
    attempt: u64,
    /// The chunks from `acknowledged` to `sent`, each with the time at which it was sent.
    inflight: VecDeque<(Bytes, Time)>,
    /// The bytes from `sent` to `read`.
    unsent: VecDeque<Bytes>,
    /// Offsets in the stream. `acknowledged` ≤ `sent` ≤ `read`.
    acknowledged: u64,
    sent: u64,
    read: u64,
    /// The follower has capacity for the bytes before this offset.
    allowed: u64,
    /// How many chunks the applier is reading.
    reading: u64,
    pacing: Pacing,
    expires_at: Time,
    /// When it was opened, or the follower last acknowledged new bytes.
    progress_at: Time,
}

impl Sender {
    pub(super) fn new(config: &Config) -> Self {
        let chunk_bytes_max = config.raft.snapshot_part_bytes_max as u64;
        let pacing = Pacing::new(
            chunk_bytes_max,
            config.persistent.stream_bytes_per_second,
            config.raft.election_timeout,
        );
        Self {
            timeout: config.persistent.stream_timeout,
            chunk_bytes_max,
            pacing,
            streams: BTreeMap::new(),
            opened: 0,
        }
    }

    pub(super) const fn opened(&self) -> u64 {
        self.opened
    }

    pub(super) fn streams_to(&self, follower: NodeId) -> bool {
        self.streams.contains_key(&follower)
    }

    pub(super) fn deadline(&self) -> Option<Time> {
        let send_at = |stream: &Outgoing| if stream.can_send() { stream.pacing.next_at() } else { Time::MAX };
        self.streams.values().map(|stream| stream.expires_at.min(send_at(stream))).min()
    }

    /// Returns the followers whose streams have expired.
    pub(super) fn on_wake(&mut self, now: Time, out: &mut Effects) -> Vec<NodeId> {
        let mut expired = Vec::new();
        self.streams.retain(|to, stream| {
            if stream.expires_at <= now {
                out.emit(Task::Close { stream: stream.id });
                expired.push(*to);
                return false;
            }
            stream.send(now, *to, out);
            true
        });
        expired
    }

    /// `origin` is random for each run of the node, so that ids are not used again after a restart.
    pub(super) fn on_open(&mut self, now: Time, from: NodeId, open: Open, origin: u64, out: &mut Effects) {
        let Open { request, applied } = open;
        if let Some(stream) = self.streams.get(&from).filter(|stream| stream.request == request) {
            out.send(from, StreamMessage::Opened { request, stream: stream.id });
            return;
        }

        self.opened += 1;
        let id = origin.wrapping_add(self.opened);
        let new = Outgoing::new(request, id, self.pacing.clone(), now, self.timeout);
        if let Some(old) = self.streams.insert(from, new) {
            out.emit(Task::Close { stream: old.id });
        }

        out.emit(Task::Open { stream: id, after: applied });
        out.send(from, StreamMessage::Opened { request, stream: id });
    }

    pub(super) fn on_pull(&mut self, now: Time, from: NodeId, id: u64, pull: Pull, out: &mut Effects) {
        let Some(stream) = self.streams.get_mut(&from).filter(|stream| stream.id == id) else {
            out.send(from, StreamMessage::Closed { stream: id });
            return;
        };

        stream.expires_at = now + self.timeout;
        stream.allowed = stream.allowed.max(pull.until);
        if pull.next > stream.acknowledged {
            stream.progress_at = now;
        } else if now.since(stream.progress_at) > self.timeout.saturating_mul(STALLED_TIMEOUTS) {
            stream.progress_at = now;
            out.emit(Task::Stalled { stream: id });
        }

        stream.acknowledge(now, pull.next);
        if pull.attempt > stream.attempt {
            stream.rewind(pull.attempt);
        }
        stream.send(now, from, out);
        if pull.is_probe {
            out.send(from, StreamMessage::Sent { stream: id, upto: stream.sent, attempt: stream.attempt });
        }

        let window = WINDOW_CHUNKS.saturating_mul(self.chunk_bytes_max);
        let wanted = stream.allowed.min(stream.acknowledged.saturating_add(window));
        while stream.read.saturating_add(stream.reading.saturating_mul(self.chunk_bytes_max)) < wanted {
            stream.reading += 1;
            out.emit(Task::Read { stream: id });
        }
    }

    pub(super) fn on_close(&mut self, from: NodeId, id: u64, out: &mut Effects) {
        if self.streams.get(&from).is_some_and(|stream| stream.id == id) {
            self.streams.remove(&from);
            out.emit(Task::Close { stream: id });
        }
    }

    /// Closes the streams of nodes that are no longer members, which would otherwise receive all later
    /// writes.
    pub(super) fn close_unless(&mut self, is_member: impl Fn(NodeId) -> bool, out: &mut Effects) {
        self.streams.retain(|to, stream| {
            if !is_member(*to) {
                out.emit(Task::Close { stream: stream.id });
            }
            is_member(*to)
        });
    }

    pub(super) fn on_read(&mut self, now: Time, id: u64, bytes: Bytes, out: &mut Effects) {
        let Some((to, stream)) = self.streams.iter_mut().find(|(_, stream)| stream.id == id) else { return };
        stream.reading -= 1;
        if !bytes.is_empty() {
            stream.read += bytes.len() as u64;
            stream.unsent.push_back(bytes);
            stream.send(now, *to, out);
        }
    }

    /// Forgets a stream, and returns its follower, which learns of the failure at its next `Pull`.
    pub(super) fn on_failed(&mut self, id: u64) -> Option<NodeId> {
        let (&to, _) = self.streams.iter().find(|(_, stream)| stream.id == id)?;
        self.streams.remove(&to);
        Some(to)
    }
}

impl Outgoing {
    fn new(request: u64, id: u64, pacing: Pacing, now: Time, timeout: Duration) -> Self {
        Self {
            request,
            id,
            attempt: 0,
            inflight: VecDeque::new(),
            unsent: VecDeque::new(),
            acknowledged: 0,
            sent: 0,
            read: 0,
            allowed: 0,
            reading: 0,
            pacing,
            expires_at: now + timeout,
            progress_at: now,
        }
    }

    /// Whether only the rate limit can hold back the next chunk.
    fn can_send(&self) -> bool {
        self.sent < self.read.min(self.allowed).min(self.acknowledged + self.pacing.window())
    }

    fn send(&mut self, now: Time, to: NodeId, out: &mut Effects) {
        while self.can_send() && self.pacing.next_at() <= now {
            let offset = self.sent;
            let bytes = self.take(self.pacing.chunk_bytes().min(self.allowed - self.sent));
            self.pacing.on_sent(now, bytes.len() as u64);
            self.inflight.push_back((bytes.clone(), now));
            out.send(to, StreamMessage::Chunk { stream: self.id, offset, bytes });
        }
    }

    /// Takes the next unsent bytes.
    fn take(&mut self, bytes_max: u64) -> Bytes {
        let mut bytes = self.unsent.pop_front().unwrap_or_default();
        let length = usize::try_from(bytes_max).unwrap_or(usize::MAX);
        if length < bytes.len() {
            self.unsent.push_front(bytes.split_off(length));
        }
        self.sent += bytes.len() as u64;
        bytes
    }

    fn acknowledge(&mut self, now: Time, next: u64) {
        let next = next.min(self.read);
        while self.acknowledged < next {
            let missing = next - self.acknowledged;
            let Some((mut bytes, sent_at)) = self.inflight.pop_front() else {
                // A chunk of an earlier attempt has arrived after all.
                self.acknowledged += self.take(missing).len() as u64;
                continue;
            };

            let length = usize::try_from(missing).unwrap_or(usize::MAX);
            if length < bytes.len() {
                self.inflight.push_front((bytes.split_off(length), sent_at));
            }
            self.acknowledged += bytes.len() as u64;
            self.pacing.on_acknowledged(now, bytes.len() as u64, sent_at);
        }
    }

    fn rewind(&mut self, attempt: u64) {
        self.attempt = attempt;
        self.sent = self.acknowledged;
        while let Some((bytes, _)) = self.inflight.pop_back() {
            self.unsent.push_front(bytes);
        }
    }
}
