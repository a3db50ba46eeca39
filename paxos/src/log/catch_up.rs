//! Catching up: a node that lacks entries fetches them from any node that has them. What is committed never changes, so
//! it does not matter who sends it.

use alloc::{collections::BTreeMap, vec::Vec};

use bytes::Bytes;
use quorate_machine::{NodeId, OutboxOf, Time};

use super::{
    entry::Entries,
    epoch::Epoch,
    id::{Index, LogId},
    message::{Body, part_bound},
    record::Record,
    snapshot::Snapshot,
    state::{Log, State},
};

/// How many parts of a snapshot are sent at once. The receiver then asks for more.
const PARTS_AT_ONCE: u32 = 16;

/// A snapshot that is being fetched. Always from one node, because others may have cut theirs differently.
#[derive(Clone, Debug, Hash)]
pub(crate) struct Partial {
    from: NodeId,
    last: LogId,
    parts: Vec<Bytes>,
    /// What these parts take in memory, at most.
    bytes: usize,
    /// Later parts, which have overtaken others.
    early: BTreeMap<u32, Bytes>,
}

/// The latest request, which is not repeated before an answer is overdue.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Fetch {
    to: NodeId,
    after: Index,
    held: Option<(LogId, u32)>,
    at: Time,
}

impl Log {
    /// Asks `from` for what follows on this node's log.
    pub(crate) fn fetch(&mut self, now: Time, to: NodeId, out: &mut OutboxOf<Self>) {
        let after = self.known_from(to);
        let partial = self.partial.as_ref().filter(|partial| partial.from == to);
        let held = partial.map(|partial| (partial.last, partial.count()));
        let patience = self.config.heartbeat.saturating_mul(2);
        let same = |fetch: &Fetch| (fetch.to, fetch.after, fetch.held) == (to, after, held);
        if self.fetch.is_some_and(|fetch| same(&fetch) && now < fetch.at + patience) {
            return;
        }
        self.fetch = Some(Fetch { to, after, held, at: now });
        self.send(to, Body::Fetch { after, held }, out);
    }

    /// Up to where this node's log is known to equal that of `other`.
    fn known_from(&self, other: NodeId) -> Index {
        match &self.state {
            State::Follower(following) if self.leader == Some(other) => following.matched,
            State::Preparing(preparing) if preparing.copies_from(other) => preparing.copied(),
            State::Follower(_) | State::Asking(_) | State::Preparing(_) | State::Leader(_) => Index::ZERO,
        }
        .max(self.committed)
    }

    /// Fetches from a node that knows more entries to be committed, unless this node's own leader will send them.
    pub(crate) fn fetch_committed(
        &mut self,
        now: Time,
        from: NodeId,
        committed: Index,
        out: &mut OutboxOf<Self>,
    ) {
        let waits = matches!(self.state, State::Follower(_) | State::Asking(_)) && self.leader.is_none();
        if waits && committed > self.committed {
            self.fetch(now, from, out);
        }
    }

    pub(crate) fn on_fetch(
        &mut self,
        now: Time,
        (from, epoch): (NodeId, Index),
        (after, held): (Index, Option<(LogId, u32)>),
        copies_vote: bool,
        out: &mut OutboxOf<Self>,
    ) {
        let base = self.slots.base().index;
        if epoch > self.epoch() {
            return self.fetch(now, from, out);
        }
        if epoch == self.epoch() && self.go_back(now, from, after) {
            return;
        }
        if self.disk.epoch < self.epoch() {
            return; // whoever is answered relies on this node to stay in its epoch
        }
        if after < base {
            return self.send_parts(from, held, out);
        }
        let last = if copies_vote { self.slots.sealed().index } else { self.committed };
        if after > last {
            return;
        }
        let (prev, entries) = self.slots.slice(after.next(), last);
        self.send(from, Body::Fetched { prev, entries }, out);
    }

    fn send_parts(&self, to: NodeId, held: Option<(LogId, u32)>, out: &mut OutboxOf<Self>) {
        let Some(snapshot) = &self.snapshot else { return };
        let (last, parts) = (snapshot.last, snapshot.count());
        let held = held.map_or(0, |(of, held)| if of == last { held } else { 0 });
        let next = (0..).zip(snapshot.parts()).skip(held as usize).take(PARTS_AT_ONCE as usize);
        for (part, bytes) in next {
            let (epoch, bytes) = (self.epoch_to_send(&snapshot.epoch), bytes.clone());
            self.send(to, Body::Part { last, epoch, part, parts, bytes }, out);
        }
    }

    /// Takes over what is committed at the sender. A candidate takes all, if it copies the sender's log.
    pub(crate) fn on_fetched(
        &mut self,
        now: Time,
        (from, committed): (NodeId, Index),
        (prev, entries): (LogId, Entries),
        copies_vote: bool,
        out: &mut OutboxOf<Self>,
    ) {
        let end = prev.index.plus(entries.len() as u64);
        let copies = copies_vote && matches!(&self.state, State::Preparing(it) if it.copies_from(from));
        if !self.is_sane(prev, &entries) {
            self.counters.nonsense += 1;
            return;
        }
        if matches!(self.state, State::Leader(_)) || !self.matches(prev) || (!copies && end > committed) {
            self.counters.stale += 1;
            return;
        }
        if self.write(prev.index, entries, committed, out).is_none() {
            return;
        }
        let epoch = self.epoch();
        self.advance_commit(now, committed.min(end), out);
        if copies && self.epoch() == epoch {
            return self.on_copied(now, from, end, out);
        }
        self.fetch_committed(now, from, committed, out);
    }

    pub(crate) fn on_part(
        &mut self,
        now: Time,
        (from, committed): (NodeId, Index),
        (last, epoch): (LogId, Epoch),
        (part, parts, bytes): (u32, u32, Bytes),
        out: &mut OutboxOf<Self>,
    ) {
        let fits = part_bound(&epoch.voters, &bytes) <= self.config.batch_bytes_max;
        if part >= parts || !fits || last.index > committed || last.index == Index::END {
            self.counters.nonsense += 1;
            return;
        }
        if last.index <= self.committed || matches!(self.state, State::Leader(_)) {
            return;
        }
        let same = |partial: &Partial| partial.from == from && partial.last == last;
        if self.partial.is_none() || part == 0 && !self.partial.as_ref().is_some_and(same) {
            self.partial = Some(Partial { from, last, parts: Vec::new(), bytes: 0, early: BTreeMap::new() });
        }
        if self.refuses_snapshot().is_some() {
            return;
        }
        let Some(partial) = self.partial.as_mut().filter(|partial| same(partial)) else { return };
        let held = partial.count();
        partial.take(part, bytes);
        if partial.count() == parts {
            let parts = self.partial.take().map(|partial| partial.parts).unwrap_or_default();
            self.install(Snapshot::new(last, self.epoch_to_install(epoch), parts), out);
            self.advance_commit(now, last.index, out);
            self.fetch(now, from, out);
        } else if partial.count() / PARTS_AT_ONCE > held / PARTS_AT_ONCE {
            self.fetch(now, from, out);
        }
    }
}

impl Partial {
    fn take(&mut self, part: u32, bytes: Bytes) {
        let next = self.count();
        if next <= part && part - next < PARTS_AT_ONCE {
            self.early.insert(part, bytes);
        }
        while let Some(bytes) = self.early.remove(&self.count()) {
            self.bytes = self.bytes.saturating_add(Record::OVERHEAD_BYTES + bytes.len());
            self.parts.push(bytes);
        }
    }

    pub(crate) const fn bytes(&self) -> usize {
        self.bytes
    }

    fn count(&self) -> u32 {
        u32::try_from(self.parts.len()).unwrap_or(u32::MAX)
    }
}
