//! What becomes of commands.
//!
//! A read of a majority waits for nodes that agree. Merging their answers is not enough: two reads could each return one of two new values.

use core::{
    hash::{Hash, Hasher},
    mem,
};

use bytes::Bytes;
use quorate_machine::{OutboxOf, Tag, Time};

use super::{
    event::{Command, Event, Refusal},
    image::next,
    keys::size,
    message::{Message, Version},
    pop_front_if,
    record::Record,
    state::{Peer, Store},
};
use crate::{
    Few, Seen,
    clock::{Dot, Dots},
};

/// How many values of earlier answers a client's [`Seen`] names.
const EARLIER_MAX: usize = 64;

/// A command that waits for its outcome.
#[derive(Clone, Debug)]
pub(crate) struct Request {
    pub(crate) tag: Tag,
    pub(crate) due: Time,
    /// An answer to this question or a later one was given after the command was submitted.
    round: u64,
    stage: Stage,
}

#[derive(Clone, Debug, Hash)]
enum Stage {
    /// It waits for what the caller has seen elsewhere, or for the answers of other nodes. If `has_spread`, too few nodes had the
    /// values to be returned, so they were sent to the others.
    Asking { command: Command, has_spread: bool },
    /// The write is issued, and waits for this many disks. Its client has read these values before.
    Storing { dot: Dot, copies: usize, earlier: Dots },
}

/// Without the time, which belongs to one run.
impl Hash for Request {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (self.tag, self.round, &self.stage).hash(state);
    }
}

impl Store {
    pub(crate) fn submit(&mut self, now: Time, tag: Tag, command: Command, out: &mut OutboxOf<Self>) {
        if let Err(refusal) = self.admit(&command) {
            return out.emit(Event::Refused { tag, command, refusal });
        }
        let (due, round) = (now + self.config.give_up_after, self.rounds.1.saturating_add(1));
        let mut request = Request { tag, due, round, stage: Stage::Asking { command, has_spread: false } };
        if self.proceed(&mut request, out) {
            return;
        }
        if matches!(request.stage, Stage::Asking { .. }) {
            self.ask_at = self.ask_at.or(Some(now)); // the next wake asks once for all commands that have come
        }
        self.requests.push_back(request);
    }

    fn admit(&self, command: &Command) -> Result<(), Refusal> {
        let value = if let Command::Put { value: Some(value), .. } = command { value.len() } else { 0 };
        let sizes = [(command.key().len(), self.config.key_bytes_max), (value, self.config.value_bytes_max)];
        if let Some((bytes, max)) = sizes.into_iter().find(|(bytes, max)| bytes > max) {
            Err(Refusal::TooLarge { bytes, max })
        } else if self.requests.len() >= self.config.requests_max {
            Err(Refusal::Busy)
        } else {
            Ok(())
        }
    }

    /// Looks at all commands after something has changed that they may wait for.
    pub(crate) fn settle(&mut self, out: &mut OutboxOf<Self>) {
        if !self.requests.is_empty() {
            let mut requests = mem::take(&mut self.requests);
            requests.retain_mut(|request| !self.proceed(request, out));
            self.requests = requests;
            let sought = mem::take(&mut self.sought);
            self.spread(&sought, out);
        }
    }

    /// Does what can be done for a command now. Returns whether it has its outcome.
    fn proceed(&mut self, request: &mut Request, out: &mut OutboxOf<Self>) -> bool {
        let Request { tag, round, stage, .. } = request;
        match stage {
            Stage::Storing { dot, copies, earlier } => {
                let is_stored = self.copies_of(*dot) >= *copies;
                if is_stored {
                    let seen = self.seen(Few::one(*dot), earlier);
                    out.emit(Event::Stored { tag: *tag, seen });
                }
                is_stored
            }
            Stage::Asking { command, .. } if !self.disk.seen.includes(&command.seen().clock) => false,
            Stage::Asking { command: Command::Get { key, copies, seen }, has_spread } => {
                let copies = copies.of(self.config.members.len());
                let Some(versions) = self.read(*round, key, copies, has_spread) else { return false };
                let values = versions.iter().filter_map(|version| version.value.clone()).collect();
                let read = versions.iter().map(|version| version.dot).collect();
                out.emit(Event::Got { tag: *tag, values, seen: self.seen(read, &seen.read) });
                true
            }
            // There is nothing to delete here, but this node may lag. So this is a read: it ends when enough nodes agree, or brings values.
            Stage::Asking { command: Command::Put { key, value: None, copies, seen }, has_spread }
                if self.disk.keys.get(key).iter().all(|held| held.value.is_none()) =>
            {
                let asked = copies.of(self.config.members.len());
                let Some(deletions) = self.read(*round, key, asked, has_spread) else { return false };
                let read = deletions.iter().map(|version| version.dot).collect();
                out.emit(Event::Stored { tag: *tag, seen: self.seen(read, &seen.read) });
                true
            }
            Stage::Asking { command: Command::Put { key, value, copies: asked, seen }, .. } => {
                let Some(origin) = self.origin() else { return false };
                let copies = asked.of(self.config.members.len());
                let (dot, refusal) = (next(&self.issued, origin), self.refusal(key, value.as_ref(), seen));
                let (Some(dot), None) = (dot, refusal) else {
                    let (key, value, seen) = (mem::take(key), value.take(), mem::take(seen));
                    let command = Command::Put { key, value, copies: *asked, seen };
                    let refusal = refusal.unwrap_or(Refusal::Full);
                    out.emit(Event::Refused { tag: *tag, command, refusal });
                    return true;
                };
                let (key, value, mut replaces) = (mem::take(key), value.take(), mem::take(&mut seen.read));
                let earlier = replaces.clone();
                let is_deletion = value.is_none();
                if is_deletion || replaces.len() > 1 {
                    // The caller may have read other keys, and values that are gone. A key needs one deletion only.
                    let goes =
                        |held: &&Version| replaces.contains(&held.dot) || is_deletion && held.value.is_none();
                    let held = self.disk.keys.get(&key).iter().filter(goes);
                    replaces = held.map(|version| version.dot).collect();
                }
                self.issued.add(dot);
                self.pending.add(&key, size(&key, value.as_ref()));
                self.issue(Record::Write { key, value, replaces }, out);
                *stage = Stage::Storing { dot, copies, earlier };
                false
            }
        }
    }

    /// Returns a key's versions as soon as enough nodes have answered that have exactly these. So of two reads, one has found
    /// everything that the other one has returned.
    fn read(&mut self, round: u64, key: &[u8], copies: usize, has_spread: &mut bool) -> Option<&[Version]> {
        let versions = self.disk.keys.get(key);
        if copies > 1 {
            // This node includes the state of each peer that has answered. So if such a peer has seen all these versions, it has no others.
            let has_all = |peer: &&Peer| versions.iter().all(|version| peer.included.contains(version.dot));
            let answers = || self.peers.iter().filter(|peer| peer.answered >= round);
            let own = usize::from(self.vouches());
            if own + answers().filter(has_all).count() < copies {
                if own + answers().count() >= copies && !mem::replace(has_spread, true) {
                    self.sought.extend(versions.iter().map(|version| version.dot));
                }
                return None;
            }
        }
        Some(versions)
    }

    /// What a client has seen after an answer with these values. Of those that it had read `earlier`, under any key, it still knows the ones
    /// that nothing has replaced, so its next write to their key replaces them.
    fn seen(&self, read: Dots, earlier: &Dots) -> Seen {
        let stays = |dot: &&Dot| !read.contains(dot) && self.disk.keys.has(**dot);
        let read = if earlier.iter().any(|dot| stays(&dot)) {
            read.iter().chain(earlier.iter().filter(stays).take(EARLIER_MAX)).copied().collect()
        } else {
            read // the usual case
        };
        Seen { clock: self.disk.seen.clone(), read }
    }

    /// Sends what they lack to the nodes that do not have all these writes. One that also lacks a forgotten deletion has to ask.
    fn spread(&self, writes: &[Dot], out: &mut OutboxOf<Self>) {
        let lacks_some = |peer: &&Peer| writes.iter().any(|dot| !peer.known.contains(*dot));
        let can_follow = |peer: &&Peer| peer.known.includes(&self.disk.purged);
        for peer in self.peers.iter().filter(lacks_some).filter(can_follow) {
            let changes = self.disk.changes(Some(&peer.known), false, self.config.message_bytes_max);
            if changes.part.is_none() {
                out.send(peer.id, Message::Tell(changes));
            }
        }
    }

    /// Why this write cannot be taken, if so. It would replace the values that the caller has read, and no others.
    fn refusal(&self, key: &[u8], value: Option<&Bytes>, seen: &Seen) -> Option<Refusal> {
        let held = self.disk.keys.get(key);
        let Some(value) = value else {
            // Deletions make room.
            let is_unread = !held.iter().any(|held| held.value.is_some() && seen.read.contains(&held.dot));
            return is_unread.then_some(Refusal::Unread);
        };
        let max = self.config.siblings_max;
        let stay = held.iter().filter(|held| !seen.read.contains(&held.dot));
        if stay.count() + self.pending.of(key) >= max {
            return Some(Refusal::Siblings { max });
        }
        let bytes = self.disk.keys.bytes + self.pending.bytes + size(key, Some(value));
        (bytes > self.config.bytes_max).then_some(Refusal::Full)
    }

    /// Ends the commands that have taken too long.
    pub(crate) fn expire(&mut self, now: Time, out: &mut OutboxOf<Self>) {
        while let Some(Request { tag, stage, .. }) =
            pop_front_if(&mut self.requests, |first| first.due <= now)
        {
            out.emit(match stage {
                Stage::Storing { .. } => Event::Unknown { tag },
                Stage::Asking { command, .. } => Event::Refused { tag, command, refusal: Refusal::NoAnswer },
            });
        }
    }
}
