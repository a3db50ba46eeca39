//! Decides whether a write or a deletion is issued, is rejected, or must wait.

use core::mem;

use bytes::Bytes;
use quorate_machine::{OutboxOf, Time};

use super::{
    event::{Command, Copies, Event, Refusal},
    image::next,
    keys::size,
    record::Record,
    request::{Admission, Request, Stage},
    state::Store,
    wait::{Counter, Progress, Wait},
    window::Window,
};
use crate::{
    Seen,
    clock::{Dot, Dots},
};

impl Store {
    /// Advances a write that is not issued yet. The caller has checked that it is one, and that this node has
    /// all writes in its session token.
    pub(super) fn proceed_put(
        &mut self,
        now: Time,
        request: &mut Request,
        out: &mut OutboxOf<Self>,
    ) -> Progress {
        let Request { tag, due, round, stage, admission, .. } = request;
        let Stage::Waiting { command, is_repairing } = stage else { return Progress::times_out() };
        let Command::Put { key, value, copies: level, seen: token } = command else {
            return Progress::times_out();
        };
        let copies = level.of(self.config.members.len());
        let mut refusal = self.refusal(key, value.as_ref(), token);

        // These outcomes depend on the key's values, and this node may lag. So read the key first.
        if value.is_none() && refusal.is_none() {
            // The client deletes a value that this node still has, but a completed write may have replaced it elsewhere.
            // A quorum's responses would bring that write. The replicas need not agree, which steady writes of the
            // key could prevent.
            if let Some(wait) = self.quorum_wait(*round, copies) {
                return Progress::waits_for(wait);
            }
        } else if matches!(refusal, Some(Refusal::Unread | Refusal::Siblings { .. })) {
            // The values that stand in the way may have been deleted or merged on other nodes.
            let versions = match self.read(*round, key, copies, is_repairing) {
                Ok(versions) => versions,
                Err(waits) if value.is_none() => return Progress::Waits(waits),
                // Once a merge of the siblings is on this node's disk, the write no longer needs the read.
                Err(waits) => return Progress::waits_for_any(&waits, Wait::Key(key.clone())),
            };

            // The client deletes a key that has no value, so there is nothing to record.
            if value.is_none() && versions.iter().all(|version| version.value.is_none()) {
                let tombstones = versions.iter().map(|version| version.dot).collect();
                out.emit(Event::Stored {
                    tag: *tag,
                    seen: self.next_token(tombstones, &token.read, &token.dropped),
                });
                return Progress::Ended;
            }
        }

        // The node has started with an empty disk or other members, or has noticed a loss. Its record of that is
        // not durable yet, and earlier records may still change the key.
        let Some(origin) = self.origin() else {
            return Progress::waits_for_any(&[Counter::HasOrigin.reaches(1)], Wait::Key(key.clone()));
        };
        let dot = next(&self.issued, origin);

        // Admission control applies only to a write that will wait for other nodes.
        if copies > 1 && dot.is_some() && refusal.is_none() {
            let window = self.window(*level);
            if window.is_full() {
                *admission = Admission::Held(*level);
                return Progress::waits_for(Wait::Window(*level));
            }

            // A write that was held for most of its timeout would load the links, and still end as `Unknown`.
            let is_late = due.since(now) < window.time_needed();
            if is_late && matches!(admission, Admission::Held(_)) {
                refusal = Some(Refusal::Busy);
            } else {
                *admission = Admission::Admitted(*level, window.send(now, size(key, value.as_ref())));
            }
        }

        // Without a dot, the counter of this origin is exhausted.
        let (Some(dot), None) = (dot, refusal) else {
            let command = Command::Put {
                key: mem::take(key),
                value: value.take(),
                copies: *level,
                seen: mem::take(token),
            };
            let refusal = refusal.unwrap_or(Refusal::Full);
            out.emit(Event::Refused { tag: *tag, command, refusal });
            return Progress::Ended;
        };

        let earlier = mem::take(&mut token.read);
        self.issue_write(dot, mem::take(key), value.take(), &earlier, out);
        *stage = Stage::Replicating { dot, copies, earlier, dropped: mem::take(&mut token.dropped) };
        Progress::waits_for(stored_on(dot, copies))
    }

    /// Whether enough nodes have this write on disk.
    pub(super) fn is_stored(&self, dot: Dot, copies: usize) -> bool {
        let is_stored_here = copies == 1 && self.disk.seen.contains(dot);
        is_stored_here || self.replicas_with(dot) >= copies
    }

    /// Records a write, which replaces the values that its client has `read`.
    fn issue_write(
        &mut self,
        dot: Dot,
        key: Bytes,
        value: Option<Bytes>,
        read: &Dots,
        out: &mut OutboxOf<Self>,
    ) {
        let replaces = if read.len() > 1 {
            // The token may also list other keys, and values that are gone.
            let held = self.disk.keys.get(&key).iter().map(|version| version.dot);
            held.filter(|dot| read.contains(dot)).collect()
        } else {
            read.clone()
        };

        self.issued.add(dot);
        self.pending.add(&key, value.as_ref());
        self.issue(Record::Write { key, value, replaces }, out);
    }

    pub(super) fn window(&mut self, level: Copies) -> &mut Window {
        if level == Copies::All { &mut self.all_writes } else { &mut self.majority_writes }
    }

    /// The reason to reject this write, if any. It would replace only the values that the caller has read.
    pub(super) fn refusal(&self, key: &[u8], value: Option<&Bytes>, token: &Seen) -> Option<Refusal> {
        let held = self.disk.keys.get(key);
        if held.iter().any(|held| held.value.is_some() && token.may_have_dropped(held.dot)) {
            return Some(Refusal::Unread);
        }

        let Some(value) = value else {
            // Deletes free space, so no size limit applies.
            let is_unread = !held.iter().any(|held| held.value.is_some() && token.read.contains(&held.dot));
            return if is_unread { Some(Refusal::Unread) } else { None };
        };

        let max = self.config.siblings_max;
        let stay = held.iter().filter(|held| held.value.is_some() && !token.read.contains(&held.dot));
        let siblings = stay.clone().count() + self.pending.of(key);
        if siblings >= max {
            return Some(Refusal::Siblings { max });
        }

        // During a partition, each member can fill its part of `sibling_bytes_max`. A first value always fits.
        let added = size(key, Some(value));
        let own = stay.filter(|held| held.dot.actor.node == self.config.id);
        let own_bytes =
            own.map(|held| size(key, held.value.as_ref())).sum::<usize>() + self.pending.bytes_of(key);
        if own_bytes > 0 && own_bytes + added > self.config.sibling_bytes_max / self.config.members.len() {
            return Some(Refusal::Siblings { max: siblings });
        }

        // Siblings can fill the store, so a full store must accept their merge.
        let bytes = self.disk.keys.bytes + self.pending.bytes + added;
        if bytes > self.config.bytes_max && added > self.bytes_freed(key, token) {
            return Some(Refusal::Full);
        }
        None
    }

    /// The size of the versions that a write of this key replaces. None count while another value of the key waits
    /// for the disk, because that write may replace the same ones.
    fn bytes_freed(&self, key: &[u8], token: &Seen) -> usize {
        if self.pending.of(key) > 0 {
            return 0;
        }

        let replaced = self.disk.keys.get(key).iter().filter(|held| token.read.contains(&held.dot));
        replaced.map(|held| size(key, held.value.as_ref())).sum()
    }
}

/// The wait until this many nodes have a write on disk.
pub(super) const fn stored_on(dot: Dot, copies: usize) -> Wait {
    Counter::Stored { origin: dot.actor, copies }.reaches(dot.counter.get())
}
