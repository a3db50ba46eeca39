//! Serves [`Export`] requests: copies the state of shards, and pauses writes for a backup.
//!
//! None of this is stored, and no safety property depends on the pause. It only lets the shards become idle,
//! so that the backup finds the same applied indexes twice.

use std::{collections::BTreeMap, time::Duration};

use bytes::Bytes;
use quorate_machine::{NodeId, OutboxOf, Time};

use super::{Node, message::Item};
use crate::{
    Error, Layout,
    directory::HASHING,
    export::{Action, Chunk, Description, Export, Query, Step},
    id::{CallId, DIRECTORY, GroupId},
    request::{Answer, Outcome, Request},
    state::{State, encode},
};

/// How long a node keeps the copies for a backup that does not ask for them.
const BACKUP_IDLE_MAX: Duration = Duration::from_secs(3_600);
/// How many copies of single shards a node keeps. More requests wait.
const READS_MAX: usize = 16;

#[derive(Clone, Default)]
pub(super) struct Exports {
    /// The latest backup that each node has started.
    backups: BTreeMap<NodeId, Backup>,
    /// The copies for [`Query::Copy`].
    reads: BTreeMap<CallId, ShardRead>,
}

#[derive(Clone)]
struct Backup {
    session: CallId,
    /// `None` once the backup has resumed writes. After that, its copies do not change.
    paused_until: Option<Time>,
    used_at: Time,
    copies: BTreeMap<GroupId, ShardCopy>,
}

#[derive(Clone)]
struct ShardRead {
    used_at: Time,
    description: Description,
    copy: ShardCopy,
}

#[derive(Clone)]
struct ShardCopy {
    applied: u64,
    data: Data,
}

/// A copy is encoded when it is first fetched, so that writes do not wait for that.
#[derive(Clone)]
enum Data {
    State(Box<dyn State>),
    Encoded { hash: u64, bytes: Bytes },
}

impl Exports {
    /// Finds or starts the backup of a session. Returns `None` if a later backup has replaced it.
    fn backup(&mut self, now: Time, session: CallId, pause: Duration) -> Option<&mut Backup> {
        if self.backups.get(&session.node).is_none_or(|known| known.session < session) {
            let new =
                Backup { session, paused_until: Some(now + pause), used_at: now, copies: BTreeMap::new() };
            self.backups.insert(session.node, new);
        }
        self.use_backup(now, session)
    }

    /// Finds the backup of a session, and postpones its expiry.
    fn use_backup(&mut self, now: Time, session: CallId) -> Option<&mut Backup> {
        let backup = self.backups.get_mut(&session.node)?;
        if backup.session != session {
            return None;
        }
        backup.used_at = now;
        Some(backup)
    }

    fn perform(
        &mut self,
        now: Time,
        shard: GroupId,
        session: CallId,
        action: Action,
        bytes_max: usize,
    ) -> Outcome {
        match action {
            Action::Fetch { offset } => return self.fetch(now, shard, session, offset, bytes_max),
            Action::EndRead => {
                self.reads.remove(&session);
            }
            // An unknown backup is recorded as resumed, so that a delayed capture starts no pause.
            Action::Resume | Action::EndBackup => {
                if let Some(backup) = self.backup(now, session, Duration::ZERO) {
                    backup.paused_until = None;
                    if action == Action::EndBackup {
                        backup.copies.clear();
                    }
                }
            }
        }
        Ok(Bytes::new().into())
    }

    fn fetch(&mut self, now: Time, shard: GroupId, session: CallId, offset: usize, max: usize) -> Outcome {
        let copy = if let Some(read) = self.reads.get_mut(&session) {
            read.used_at = now;
            Some(&mut read.copy)
        } else {
            self.use_backup(now, session).and_then(|backup| backup.copies.get_mut(&shard))
        };

        let chunk = copy.map(|copy| copy.chunk(offset, max)).transpose()?;
        Ok(encode(&chunk).into())
    }
}

impl Backup {
    fn is_paused(&self, now: Time) -> bool {
        self.paused_until.is_some_and(|until| now < until)
    }
}

impl ShardCopy {
    fn chunk(&mut self, offset: usize, bytes_max: usize) -> Result<Chunk, Error> {
        let (hash, all) = match &mut self.data {
            Data::Encoded { hash, bytes } => (*hash, bytes.clone()),
            Data::State(state) => {
                let bytes = encode(&state.snapshot().map_err(|why| Error::NoReply(why.to_string()))?);
                (HASHING.key(&bytes).get(), bytes)
            }
        };

        let end = all.len().min(offset.saturating_add(bytes_max));
        let bytes = all.slice(offset.min(end)..end);
        let is_last = end == all.len();
        self.data = Data::Encoded { hash, bytes: all };
        Ok(Chunk { applied: self.applied, hash, bytes, is_last })
    }
}

impl Node {
    /// Takes a request that must not go to the leader of its group, and returns whether it did. A request for
    /// the holder of a copy is served or forwarded. During a pause, a write is dropped, and its caller
    /// retransmits it.
    pub(super) fn intercept(&mut self, shard: GroupId, request: &Request, out: &mut OutboxOf<Self>) -> bool {
        let now = self.clock.latest();
        let &Request::Export(Export { call, step: Step::Holder { node, session, action } }) = request else {
            let is_write = matches!(request, Request::Write(_) | Request::Transact(_)) && shard != DIRECTORY;
            return is_write && self.are_writes_paused(now);
        };

        if node == self.id {
            let outcome =
                self.exports.perform(now, shard, session, action, self.view.config.settings.piece_bytes);
            self.reply(call, Answer::Outcome(0, outcome), out);
        } else {
            self.peers.send(node, Item::Request { group: shard, hops: 1, request: request.clone() }, out);
        }
        true
    }

    /// The pause of a backup holds only while the node that takes the backup is reachable.
    fn are_writes_paused(&self, now: Time) -> bool {
        let mut backups = self.exports.backups.values();
        backups.any(|backup| backup.is_paused(now) && self.view.reaches(backup.session.node))
    }

    /// Answers a query, after a quorum has confirmed that this node leads the shard.
    pub(super) fn on_export(&mut self, shard: GroupId, export: &Export, out: &mut OutboxOf<Self>) {
        let Step::Leader(query) = export.step else { return };
        let answer = match self.describe(shard, export.call, query) {
            Some(description) => Answer::Outcome(0, Ok(encode(&description).into())),
            None => Answer::Again,
        };
        self.reply(export.call, answer, out);
    }

    /// Describes a shard, and copies it if the query asks for that. Returns `None` if the caller must retry.
    fn describe(&mut self, shard: GroupId, call: CallId, query: Query) -> Option<Description> {
        let now = self.clock.latest();
        let table = &self.view.table;
        let group = self.groups.get(&shard)?;
        let applied = group.applied.0;
        let end = group.replicated.range.end().cloned();
        let next = match table.layout? {
            Layout::Hash(shards) => (shard < shards).then(|| shard + 1),
            Layout::Ranges => end.as_ref().and_then(|end| table.ranges.get(end).copied()),
        };

        // Until a split is complete, some keys are in neither of its two shards, or in both.
        let is_splitting = (end.is_some() && next.is_none()) || table.parts.get(&shard)?.source.is_some();
        let has_locks = !group.replicated.locks.is_empty();
        let leader = self.id;
        let bytes = group.bytes();
        let mut description =
            Description { call, leader, applied, bytes, has_locks, end, next, is_paused: false };
        let copy = || ShardCopy { applied, data: Data::State(group.replicated.state.clone()) };

        match query {
            Query::Status => {}
            _ if is_splitting => return None,
            Query::Describe => {}
            Query::Copy => {
                let reads = &mut self.exports.reads;
                if reads.len() >= READS_MAX && !reads.contains_key(&call) {
                    return None;
                }
                let read = reads.entry(call).or_insert_with(|| ShardRead {
                    used_at: now,
                    description,
                    copy: copy(),
                });
                return Some(read.description.clone());
            }
            Query::Capture { session, at } => {
                let pause = self.view.config.settings.call_timeout / 2;
                let backup = self.exports.backup(now, session, pause)?;
                let has_resumed = backup.paused_until.is_none();
                if has_resumed {
                    return None;
                }
                // The transaction that holds a lock may already be applied in another shard.
                if has_locks {
                    return None;
                }

                let has_current_copy = backup.copies.get(&shard).is_some_and(|copy| copy.applied == applied);
                if at == Some(applied) && !has_current_copy {
                    backup.copies.insert(shard, copy());
                }
                description.is_paused = backup.is_paused(now);
            }
        }
        Some(description)
    }

    /// Drops the copies whose callers have gone away.
    pub(super) fn expire_exports(&mut self, now: Time) {
        let timeout = self.view.config.settings.call_timeout;
        self.exports.reads.retain(|_, read| now.since(read.used_at) < timeout);
        self.exports.backups.retain(|node, Backup { session, used_at, .. }| {
            let has_restarted =
                self.peers.oldest_calls().any(|call| call.node == *node && call.start > session.start);
            !has_restarted && now.since(*used_at) < BACKUP_IDLE_MAX
        });
    }

    fn reply(&mut self, call: CallId, answer: Answer, out: &mut OutboxOf<Self>) {
        if call.node == self.id {
            self.local.push_back(Item::Answer(call, answer));
        } else {
            self.peers.send(call.node, Item::Answer(call, answer), out);
        }
    }
}
